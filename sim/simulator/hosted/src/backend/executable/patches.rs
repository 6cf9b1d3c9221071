//! Finds the instructions of a file whose real results would keep a run from repeating, so that traps can replace them:
//! `RDTSC`, `RDTSCP`, `CPUID`, `RDRAND` and `RDSEED`.
//!
//! The processor can trap some of them itself, but Linux then switches that on and off at each hand-over, which in a virtual
//! machine costs more than the rest of a system call.
//!
//! Go and hand-written assembly have no table of functions that tells code from data. So the instruction must lie in a long
//! run of valid ones, or be part of an idiom.

#![allow(clippy::disallowed_types, reason = "it reads real files")]

use crate::backend::x86::{self, Instruction, Register};
use object::LittleEndian as LE;
use object::elf::{self, FileHeader64};
use object::read::ReadCache;
use object::read::elf::{FileHeader, SectionHeader};
use std::collections::BTreeMap;
use std::fs::File;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};

const CPUID: [u8; 2] = [0x0f, 0xa2];
/// `RDTSC` becomes `RDMSR`, and `RDTSCP` becomes `SWAPGS`. Both fault, and no program has them, whereas `HLT` followed by
/// the rest of `RDTSC` is how musl aborts.
const TRAPPED_RDTSC: u8 = 0x32;
const TRAPPED_RDTSCP: u8 = 0xf8;
/// Decoding starts this many bytes early, because it takes a few instructions to fall into step with the code.
const LEAD: usize = 1024;
/// About one in ten random instructions is invalid, so a table of constants has no such run.
const RUN_MIN: usize = 150;

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Version {
    device: u64,
    inode: u64,
    changed: [i64; 2],
}

/// The byte that turns an instruction into a trap, and its place in a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Site {
    pub offset: usize,
    pub byte: u8,
}

/// Returns the sites of a file's instructions, or `None` if it does not say where its code is. They are cached only for a
/// file that `lasts`.
pub(super) fn of(path: &Path, lasts: bool) -> Option<Arc<[Site]>> {
    static KNOWN: Mutex<BTreeMap<Version, Option<Arc<[Site]>>>> = Mutex::new(BTreeMap::new());
    let file = File::open(path).ok()?;
    if !lasts {
        return in_file(file);
    }
    let status = file.metadata().ok()?;
    let version = Version { device: status.dev(), inode: status.ino(), changed: [status.ctime(), status.ctime_nsec()] };
    KNOWN.lock().unwrap_or_else(PoisonError::into_inner).entry(version).or_insert_with(|| in_file(file)).clone()
}

fn in_file(file: File) -> Option<Arc<[Site]>> {
    let file = &ReadCache::new(file);
    let mut sites = Vec::new();
    let mut has_code = false;
    for section in FileHeader64::<LE>::parse(file).ok()?.section_headers(LE, file).ok()? {
        if section.sh_flags(LE).0 & elf::SHF_EXECINSTR.0 != 0 {
            let start = section.sh_offset(LE) as usize;
            let code = section.data(LE, file).ok()?;
            sites.extend(in_code(code).into_iter().map(|site| Site { offset: start + site.offset, ..site }));
            has_code = true;
        }
    }
    has_code.then(|| sites.into())
}

pub(super) fn in_code(bytes: &[u8]) -> Vec<Site> {
    let site = |at: usize| {
        let (offset, byte) = match bytes[at..] {
            [0x0f, 0x31, ..] => (at + 1, TRAPPED_RDTSC),
            [0x0f, 0x01, 0xf9, ..] => (at + 2, TRAPPED_RDTSCP),
            _ if bytes[at..].starts_with(&CPUID) => (at, x86::TRAP),
            _ => return is_random(bytes, at).then_some(Site { offset: at, byte: x86::TRAP }),
        };
        (is_idiom(bytes, at) || is_instruction(bytes, at)).then_some(Site { offset, byte })
    };
    x86::find_opcodes(bytes).into_iter().filter_map(site).collect()
}

/// Whether the opcode at `at` has its usual neighbour. That finds it in a short function between tables, as in GnuTLS.
fn is_idiom(bytes: &[u8], at: usize) -> bool {
    matches!(
        bytes.split_at(at),
        // xor eax, eax; cpuid. It comes after `mov r8, rbx` or `push rbx`, because two bytes could be chance.
        ([.., 0x49, 0x89, 0xd8, 0x31, 0xc0] | [.., 0x53, 0x31, 0xc0], [0x0f, 0xa2, ..])
            // mov eax, LEAF; cpuid
            | ([.., 0xb8, _, 0, 0, 0 | 0x40 | 0x80 | 0xc0], [0x0f, 0xa2, ..])
            // rdtsc; shl rdx, 32
            | (_, [0x0f, 0x31, 0x48, 0xc1, 0xe2, 0x20, ..])
    )
}

/// The length of the instruction that begins with these bytes, if it is a trapped `RDTSC` (2) or `RDTSCP` (3).
pub(super) fn trapped_counter(bytes: [u8; 5]) -> Option<usize> {
    match bytes {
        [0x0f, 0x31 | TRAPPED_RDTSC, ..] => Some(2),
        [0x0f, 0x01, 0xf9 | TRAPPED_RDTSCP, ..] => Some(3),
        _ => None,
    }
}

/// Whether the opcode at `at` is that of `RDRAND` or `RDSEED`, which have up to two prefixes.
fn is_random(bytes: &[u8], at: usize) -> bool {
    (at.saturating_sub(2)..=at).any(|start| {
        let instruction = bytes.get(start..at + 3).and_then(x86::classify);
        matches!(instruction, Some(Instruction::Random(_))) && is_instruction(bytes, start)
    })
}

/// The destination and the length of the instruction that begins with these bytes, if it is a trapped `RDRAND` or `RDSEED`.
pub(super) fn trapped_random(mut bytes: [u8; 5]) -> Option<(Register, usize)> {
    let opcode = bytes[..3].iter().position(|byte| *byte == x86::TRAP)?;
    bytes[opcode] = 0x0f;
    let Instruction::Random(register) = x86::classify(&bytes[..opcode + 3])? else { return None };
    Some((register, opcode + 3))
}

fn is_instruction(bytes: &[u8], wanted: usize) -> bool {
    const NOP: u8 = 0x90;
    let start = wanted.saturating_sub(LEAD);
    let mut window = bytes[start..bytes.len().min(wanted + LEAD)].to_vec();
    // The decoder reads ahead, and a small program may have too few instructions.
    window.resize(window.len() + x86::WINDOW + RUN_MIN, NOP);
    let mut at = 0;
    let mut run = 0;
    while start + at < wanted {
        let len = x86::length(&window, at);
        run = if len == 0 { 0 } else { run + 1 };
        at += len.max(1);
    }
    let is_in_step = start + at == wanted;
    while let len @ 1.. = x86::length(&window, at) {
        run += 1;
        at += len;
    }
    is_in_step && run >= RUN_MIN
}

#[cfg(test)]
mod tests {
    use super::{CPUID, Site, TRAPPED_RDTSC, in_code, x86};
    use crate::outside::Random;

    #[test]
    fn an_instruction_is_found_but_no_operand_and_no_constant() {
        // mov eax, 0xa20f; cpuid; ret
        assert_eq!(in_code(&[0xb8, 0x0f, 0xa2, 0, 0, 0x0f, 0xa2, 0xc3]), [Site { offset: 5, byte: x86::TRAP }]);
        // mov eax, 0x310f; rdtsc; ret
        assert_eq!(in_code(&[0xb8, 0x0f, 0x31, 0, 0, 0x0f, 0x31, 0xc3]), [Site { offset: 6, byte: TRAPPED_RDTSC }]);
        let mut random = Random(1);
        let mut table: Vec<u8> = (0..101_000).map(|_| random.bits() as u8).collect();
        for at in (0..100_000).step_by(100) {
            table[at..at + 2].copy_from_slice(if at % 200 == 0 { &CPUID } else { &[0x0f, 0x31] });
        }
        assert_eq!(in_code(&table), []);
        // mov eax, 0xc0000000; cpuid; rdtsc; shl rdx, 32
        table[5010..5023].copy_from_slice(&[0xb8, 0, 0, 0, 0xc0, 0x0f, 0xa2, 0x0f, 0x31, 0x48, 0xc1, 0xe2, 0x20]);
        assert_eq!(Vec::from_iter(in_code(&table).iter().map(|site| site.offset)), [5015, 5018]);
    }
}
