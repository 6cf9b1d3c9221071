//! Finds the instructions of this program that a copy must not simply execute. A trap replaces the first byte of each.

#![allow(clippy::disallowed_types, reason = "it maps the program's own file")]

use crate::backend::region;
use crate::backend::x86::{self, Instruction, LOCK, Lengths, TRAP, find_opcodes};
use crate::shortage::{NO_MEMORY, Needed};
use std::fs::File;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::sync::OnceLock;

/// Without optimisation, an atomic store is a function of at most this size, with a branch for each ordering.
const STORE_FUNCTION_MAX: usize = 256;
/// The version and the encodings that every linker gives `.eh_frame_hdr`.
const TABLE_FORMAT: [u8; 4] = [1, 0x1b, 0x03, 0x3b];

/// The executable segment. Positions count from its first page.
pub struct Code {
    /// Where that page is in the program.
    pub offset: usize,
    /// From the file, because a debugger may have set breakpoints in memory.
    pub bytes: &'static [u8],
    /// The instructions that are always intercepted.
    pub traps: Vec<usize>,
    functions: Functions,
    armed: OnceLock<File>,
}

/// The unwinder's sorted table of functions. Only it tells code from data.
struct Functions {
    /// The address that the entries count from.
    origin: usize,
    /// The address of the code.
    code: usize,
    entries: &'static [Entry],
}

#[repr(C)]
struct Entry {
    start: i32,
    description: i32,
}

impl Functions {
    fn start(&self, entry: &Entry) -> usize {
        self.origin.wrapping_add_signed(entry.start as isize)
    }

    /// Empty if the description has an unusual encoding.
    fn range(&self, entry: &Entry) -> Range<usize> {
        let fields = self.origin.wrapping_add_signed(entry.description as isize) + 8;
        // SAFETY: a description is loaded, and has the function's start and length after two words.
        let [start, len] = unsafe { (fields as *const [i32; 2]).read_unaligned() };
        match self.start(entry).checked_sub(self.code) {
            Some(at) if fields.wrapping_add_signed(start as isize) == self.start(entry) => at..at + len as u32 as usize,
            _ => 0..0,
        }
    }

    fn around(&self, at: usize) -> Range<usize> {
        let after = self.entries.partition_point(|entry| self.start(entry) <= self.code + at);
        after.checked_sub(1).map_or(0..0, |nth| self.range(&self.entries[nth]))
    }
}

impl Code {
    /// # Safety
    /// The program at `base` has these bytes at `offset`, and its `.eh_frame_hdr` at `table`.
    pub unsafe fn read(base: usize, offset: usize, bytes: &'static [u8], table: usize) -> Option<Code> {
        let origin = base + table;
        // SAFETY: the section is loaded and aligned. In this format its third word counts the entries that follow.
        let entries = unsafe {
            if *(origin as *const [u8; 4]) != TABLE_FORMAT {
                return None;
            }
            std::slice::from_raw_parts((origin + 12) as *const Entry, *((origin + 8) as *const u32) as usize)
        };
        let functions = Functions { origin, code: base + offset, entries };
        let mut code = Code { offset, bytes, traps: Vec::new(), functions, armed: OnceLock::new() };
        let mut suspects: Vec<_> = find_opcodes(bytes).into_iter().map(|at| code.functions.around(at)).collect();
        suspects.dedup();
        let mut lengths = Lengths::default();
        for function in suspects {
            for Site { at, instruction } in code.sites(function, Some(&mut lengths)) {
                if !matches!(instruction, Instruction::Locked | Instruction::Exchange(_)) {
                    code.traps.push(at);
                }
            }
        }
        Some(code)
    }

    /// The bytes of the instruction at a position; empty if there is none.
    pub fn instruction(&self, at: usize) -> &[u8] {
        if at < self.bytes.len() { &self.bytes[at..at + x86::length(self.bytes, at)] } else { &[] }
    }

    /// A file with this code, in which the atomic instructions are traps too. Programs with one thread never need it.
    pub fn armed(&self) -> &File {
        // On another thread, because `explain` limits the processor time of this one.
        let build = || std::thread::scope(|scope| scope.spawn(|| self.arm()).join());
        self.armed.get_or_init(|| build().unwrap_or_else(|payload| std::panic::resume_unwind(payload)))
    }

    fn arm(&self) -> File {
        let mut bytes = self.bytes.to_vec();
        let mut lengths = Lengths::default();
        for entry in self.functions.entries {
            let function = self.functions.range(entry);
            let mut sites = self.sites(function.clone(), Some(&mut lengths));
            if let [Site { instruction: Instruction::Exchange(exchange), .. }] = sites[..]
                && exchange.is_through_pointer()
                && function.len() <= STORE_FUNCTION_MAX
            {
                // A store with a weaker ordering is a plain `mov` beside the `xchg`.
                sites = self.sites(function, None);
                sites.retain(
                    |site| !matches!(site.instruction, Instruction::Store(store) if !store.is_through_pointer()),
                );
            }
            for site in sites {
                bytes[site.at] = TRAP;
            }
        }
        let file = region::memory_file();
        file.write_all_at(&bytes, 0).or_report_shortage(NO_MEMORY);
        file
    }

    /// Finds nothing in a function that cannot be decoded to its very end, because that may hold data.
    /// Plain stores are found only without `skipping`.
    fn sites(&self, function: Range<usize>, mut skipping: Option<&mut Lengths>) -> Vec<Site> {
        let has_stores = skipping.is_none();
        let bytes = self.bytes;
        let mut sites = Vec::new();
        let mut at = function.start;
        while at < function.end {
            let len = x86::length(bytes, at);
            if len == 0 {
                break;
            }
            let opcode = if bytes[at] >> 4 == 4 { bytes[at + 1] } else { bytes[at] };
            if has_stores || matches!(opcode, LOCK | 0x0f | 0x66 | 0x86 | 0x87 | 0xf3) {
                match x86::classify(&bytes[at..at + len]) {
                    Some(Instruction::Store(_)) if !has_stores => {}
                    Some(instruction) => sites.push(Site { at, instruction }),
                    None => {}
                }
            }
            at = match &mut skipping {
                Some(lengths) => {
                    lengths.learn(bytes, at, len);
                    lengths.skip(bytes, at + len, function.end)
                }
                None => at + len,
            };
        }
        if at == function.end { sites } else { Vec::new() }
    }
}

struct Site {
    at: usize,
    instruction: Instruction,
}
