//! Decodes as much of x86-64 as it takes to find the instructions that the simulator intercepts.
//!
//! It reads all code of a test program, usually without optimisation, so it avoids iterators and finds only lengths.

use libc::{REG_R8, REG_RAX, REG_RBP, REG_RBX, REG_RCX, REG_RDI, REG_RDX, REG_RSI, REG_RSP};

/// What follows each opcode: `m` a ModRM byte; `b`, `w` and `d` 1, 2 and 4 bytes; `z` 2 or 4 bytes, and `v` also 8; `B` and
/// `Z` a ModRM byte and then those. `p` and `r` are prefixes, `E` leads to another table, and `x` is invalid.
const ONE_BYTE: &[u8; 256] = b"\
    mmmmbzxxmmmmbzxEmmmmbzxxmmmmbzxxmmmmbzpxmmmmbzpxmmmmbzpxmmmmbzpx\
    rrrrrrrrrrrrrrrr................xxEmppppzZbB....bbbbbbbbbbbbbbbb\
    BZxBmmmmmmmmmmmg..........x.....oooo....bz......bbbbbbbbvvvvvvvv\
    BBw.EEBZe.w..bx.mmmmxxx.mmmmmmmmbbbbbbbbddxb....p.pp..gg......mm";
/// This table says what follows each opcode after the escape `0f`, in the letters of [`ONE_BYTE`].
const TWO_BYTES: &[u8; 256] = b"\
    mmmmx.....x.xm.Bmmmmmmmmmmmmmmmmxxxxxxxxmmmmmmmm......x.xxxxxxxx\
    mmmmmmmmmmmmmmmmmmmmmmmmmmmmmmmmmmmmmmmmmmmmmmmmBBBBmmm.xmxxmmmm\
    ddddddddddddddddmmmmmmmmmmmmmmmm...mBmxx...mBmmmmmmmmmmmmmBmmmmm\
    mmBmBBBm........mmmmmmmmmmmmmmmmmmmmmmmmmmmmmmmmmmmmmmmmmmmmmmmm";
/// `hlt`, which a program may not execute. Debuggers keep `int3` for themselves.
pub const TRAP: u8 = 0xf4;
/// The first two bytes of `pause`, `cpuid`, `rdtsc`, `rdtscp`, and of `rdrand` and `rdseed`, each repeated to fill a block.
const OPCODES: [[u16; BLOCK / 2]; 5] = [[0x90f3; _], [0xa20f; _], [0x310f; _], [0x010f; _], [0xc70f; _]];
const BLOCK: usize = 16;
const PREFIXES_MAX: usize = 14;
/// The decoder reads up to this many bytes, so the code must not end sooner.
pub const WINDOW: usize = 32;
pub const LOCK: u8 = 0xf0;
/// The arithmetic flags, and the one with which `rdrand` reports success.
pub(crate) const ARITHMETIC: usize = 0x8d5;
pub(crate) const CARRY: usize = 1;
const OPERAND_SIZE: u8 = 0x66;
const ADDRESS_SIZE: u8 = 0x67;

/// The length of the instruction at `start`, or 0 if it is unknown.
pub fn length(code: &[u8], start: usize) -> usize {
    if start + WINDOW > code.len() {
        return 0;
    }
    let (mut at, mut operand_bytes, mut address_bytes) = (start, 4, 8);
    let mut form = ONE_BYTE[code[at] as usize];
    while (form == b'p' || form == b'r') && at - start < PREFIXES_MAX {
        match code[at] {
            OPERAND_SIZE => operand_bytes = 2,
            ADDRESS_SIZE => address_bytes = 4,
            0x48..=0x4f => operand_bytes = 8,
            _ => {}
        }
        at += 1;
        form = ONE_BYTE[code[at] as usize];
    }
    if form == b'E' {
        let (table, skipped) = match (code[at], code[at + 1]) {
            (0x0f, 0x38) => (2, 2),
            (0x0f, 0x3a) => (3, 2),
            (0x0f, _) => (1, 1),
            (0xc5, _) => (1, 2),
            (0xc4, next) => (next & 0x1f, 3),
            (_, next) => (next & 7, 4),
        };
        at += skipped;
        form = match table {
            1 => TWO_BYTES[code[at] as usize],
            2 => b'm',
            3 => b'B',
            _ => b'x',
        };
    } else if form == b'g' {
        form = match (code[at], code[at + 1] >> 3 & 7) {
            (0x8f, 1..) => b'x',
            (0xf6, 0 | 1) => b'B',
            (0xf7, 0 | 1) => b'Z',
            _ => b'm',
        };
    }
    at += 1;
    let immediate = if operand_bytes == 2 { 2 } else { 4 };
    let rest = match form {
        b'm' => modrm_bytes(code, at),
        b'B' => modrm_bytes(code, at) + 1,
        b'Z' => modrm_bytes(code, at) + immediate,
        b'.' => 0,
        b'b' => 1,
        b'w' => 2,
        b'e' => 3,
        b'd' => 4,
        b'z' => immediate,
        b'v' => operand_bytes,
        b'o' => address_bytes,
        _ => return 0,
    };
    at + rest - start
}

#[inline(always)]
pub(super) fn modrm_bytes(code: &[u8], at: usize) -> usize {
    match (code[at] >> 6, code[at] & 7) {
        (0, 4) if code[at + 1] & 7 == 5 => 6,
        (2, 4) => 6,
        (0, 5) | (2, _) => 5,
        (1, 4) => 3,
        (0, 4) | (1, _) => 2,
        _ => 1,
    }
}

/// An instruction that the simulator can intercept. Registers have the processor's numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Instruction {
    /// Begins with `lock`.
    Locked,
    /// `xchg` with memory.
    Exchange(Access),
    /// `mov` to memory.
    Store(Access),
    Pause,
    Cpuid,
    /// `rdtsc` or `rdtscp`.
    Counter {
        names_processor: bool,
    },
    /// `rdrand` or `rdseed`.
    Random(Register),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Register {
    pub number: u8,
    pub bytes: usize,
}

impl Register {
    /// The whole register after a write to this part of it. A write of four bytes clears the other four.
    pub fn after_write(self, old: usize, value: usize) -> usize {
        let mask = usize::MAX >> (64 - 8 * self.bytes);
        let kept = if self.bytes < 4 { old & !mask } else { 0 };
        kept | value & mask
    }
}

/// The operands of an instruction that writes a register to memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Access {
    pub register: Register,
    pub base: Base,
    pub index: Option<u8>,
    pub scale: i64,
    pub displacement: i64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Base {
    Register(u8),
    NextInstruction,
    Absent,
}

/// Converts the processor's number of a register to its constant `REG_*`.
pub fn name(number: u8) -> i32 {
    let low = [REG_RAX, REG_RCX, REG_RDX, REG_RBX, REG_RSP, REG_RBP, REG_RSI, REG_RDI];
    low.get(usize::from(number)).copied().unwrap_or(REG_R8 + i32::from(number) - 8)
}

impl Access {
    /// The effective address. `get` reads a register by its constant `REG_*`, and `next` is the end of the instruction.
    pub fn address(&self, get: impl Fn(i32) -> usize, next: usize) -> usize {
        let base = match self.base {
            Base::Register(base) => get(name(base)),
            Base::NextInstruction => next,
            Base::Absent => 0,
        };
        let index = self.index.map_or(0, |index| get(name(index)).wrapping_mul(self.scale as usize));
        base.wrapping_add(index).wrapping_add(self.displacement as usize)
    }

    /// Whether the address is just a register, and not the stack pointer.
    pub fn is_through_pointer(&self) -> bool {
        const STACK_POINTER: u8 = 4;
        matches!(self.base, Base::Register(base) if base != STACK_POINTER)
            && self.index.is_none()
            && self.displacement == 0
    }
}

/// Recognises the bytes of exactly one instruction.
pub fn classify(bytes: &[u8]) -> Option<Instruction> {
    let (size, rest) = match bytes {
        [LOCK, ..] => return Some(Instruction::Locked),
        [0xf3, 0x90] => return Some(Instruction::Pause),
        [0x0f, 0xa2] => return Some(Instruction::Cpuid),
        [0x0f, 0x31] | [0x0f, 0x01, 0xf9] => return Some(Instruction::Counter { names_processor: bytes.len() == 3 }),
        [OPERAND_SIZE, rest @ ..] => (2, rest),
        _ => (4, bytes),
    };
    let (rex, rest) = if let [rex @ 0x40..=0x4f, rest @ ..] = rest { (*rex, rest) } else { (0, rest) };
    let size = if rex & 8 == 0 { size } else { 8 };
    match *rest {
        [0x0f, 0xc7, modrm @ 0xf0..=0xff] => {
            Some(Instruction::Random(Register { number: modrm & 7 | rex << 3 & 8, bytes: size }))
        }
        [opcode @ 0x86..=0x89, modrm @ ..0xc0, ref rest @ ..] => {
            let access = access(rex, if opcode % 2 == 0 { 1 } else { size }, modrm, rest)?;
            // Compilers use neither `ah` to `bh` nor an address without a base for atomics.
            if access.base == Base::Absent || opcode % 2 == 0 && rex == 0 && access.register.number >= 4 {
                return None;
            }
            Some(if opcode < 0x88 { Instruction::Exchange(access) } else { Instruction::Store(access) })
        }
        _ => None,
    }
}

/// The memory operand of an arithmetic instruction such as `add [counter], 256`, whose result reaches no register.
pub(crate) struct Update {
    pub access: Access,
    pub is_thread_local: bool,
}

/// Recognises such an instruction at the start of `code`. A few that only read their operand, like `cmp`, count too.
pub(crate) fn update(code: &[u8; WINDOW]) -> Option<Update> {
    const FS: u8 = 0x64;
    let count = code[..PREFIXES_MAX].iter().position(|byte| !matches!(ONE_BYTE[*byte as usize], b'p' | b'r'))?;
    let (prefixes, rest) = code.split_at(count);
    let (is_byte, operands) = match rest {
        [opcode @ ..0x38, operands @ ..] if opcode & 6 == 0 => (opcode % 2 == 0, operands),
        [opcode @ (0x80..=0x83 | 0xc0 | 0xc1 | 0xd0..=0xd3 | 0xf6 | 0xf7 | 0xfe | 0xff), operands @ ..] => {
            (opcode % 2 == 0, operands)
        }
        [0x0f, 0xa4 | 0xa5 | 0xac | 0xad, operands @ ..] => (false, operands),
        _ => return None,
    };
    let [modrm @ ..0xc0, address @ ..] = &operands[..modrm_bytes(operands, 0)] else { return None };
    let rex = if let [.., rex @ 0x40..=0x4f] = prefixes { *rex } else { 0 };
    let bytes = match (is_byte, rex & 8 != 0, prefixes.contains(&OPERAND_SIZE)) {
        (true, ..) => 1,
        (_, true, _) => 8,
        (.., true) => 2,
        _ => 4,
    };
    Some(Update { access: access(rex, bytes, *modrm, address)?, is_thread_local: prefixes.contains(&FS) })
}

/// Decodes a memory operand. `rest` has exactly its SIB byte and its displacement.
pub(super) fn access(rex: u8, bytes: usize, modrm: u8, rest: &[u8]) -> Option<Access> {
    const NO_INDEX: u8 = 4;
    let register = Register { number: modrm >> 3 & 7 | rex << 1 & 8, bytes };
    let (sib, rest) =
        if modrm & 7 == 4 { rest.split_first().map(|(sib, rest)| (Some(*sib), rest))? } else { (None, rest) };
    let base = match (modrm >> 6, sib.unwrap_or(modrm) & 7) {
        (0, 5) if sib.is_some() => Base::Absent,
        (0, 5) => Base::NextInstruction,
        (_, low) => Base::Register(low | rex << 3 & 8),
    };
    let displacement = match *rest {
        [] => 0,
        [byte] => byte.cast_signed().into(),
        _ => i32::from_le_bytes(rest.try_into().ok()?).into(),
    };
    let index = sib.map(|sib| sib >> 3 & 7 | rex << 2 & 8).filter(|index| *index != NO_INDEX);
    Some(Access { register, base, index, scale: 1 << (sib.unwrap_or(0) >> 6), displacement })
}

/// Where the bytes look like an instruction that is always intercepted.
pub fn find_opcodes(bytes: &[u8]) -> Vec<usize> {
    let mut found = Vec::new();
    let mut from = 0;
    while from < bytes.len() {
        from += skip_blocks(&bytes[from..]);
        for at in from..bytes.len().min(from + BLOCK) {
            if let [0xf3, 0x90, ..] | [0x0f, 0xa2 | 0x31, ..] | [0x0f, 0x01, 0xf9, ..] | [0x0f, 0xc7, 0xf0..=0xff, ..] =
                bytes[at..]
            {
                found.push(at);
            }
        }
        from += BLOCK;
    }
    found
}

/// The length of the first blocks in which none of [`OPCODES`] begins. Every test program runs this over all its code, also
/// without optimisation.
#[allow(unsafe_code, reason = "only assembly is fast in a build without optimisation")]
fn skip_blocks(bytes: &[u8]) -> usize {
    let mut skipped = 0;
    // SAFETY: it reads the opcodes, and a block and one byte only where the slice has them.
    unsafe {
        std::arch::asm!(
            ".irp nth, 0, 1, 2, 3, 4",
            "movdqu xmm1\\nth, [rdx + {BLOCK} * \\nth]",
            ".endr",
            "2: cmp rax, rsi; jae 3f",
            "pxor xmm0, xmm0",
            ".irp nth, 0, 1, 2, 3, 4",
            "movdqu xmm1, [rdi + rax]; pcmpeqw xmm1, xmm1\\nth; por xmm0, xmm1",
            "movdqu xmm1, [rdi + rax + 1]; pcmpeqw xmm1, xmm1\\nth; por xmm0, xmm1",
            ".endr",
            "pmovmskb ecx, xmm0; test ecx, ecx; jnz 3f",
            "add rax, {BLOCK}; jmp 2b",
            "3:",
            BLOCK = const BLOCK,
            inout("rax") skipped, in("rdi") bytes.as_ptr(), in("rsi") bytes.len().saturating_sub(BLOCK), in("rdx") &OPCODES,
            clobber_abi("C"), options(nostack, readonly),
        );
    }
    skipped
}

/// Remembers the lengths of ordinary instructions, so that a scan of a whole program decodes only a few in a hundred.
///
/// The index is the opcode and the next byte, then one bit for the escape `0f` and one for REX.W. The entry is the length
/// from the opcode on, or 0 if the instruction must be decoded.
pub struct Lengths(Vec<u8>);

impl Default for Lengths {
    fn default() -> Lengths {
        Lengths(vec![0; 1 << 18])
    }
}

impl Lengths {
    /// Remembers the instruction of `len` bytes at `start`, if its index determines its length and it is never intercepted.
    /// A plain store counts as ordinary.
    pub fn learn(&mut self, code: &[u8], start: usize, len: usize) {
        let mut at = start + usize::from(code[start] >> 4 == 4);
        let is_escaped = code[at] == 0x0f;
        at += usize::from(is_escaped);
        let (opcode, next) = (code[at] as usize, code[at + 1] as usize);
        match (is_escaped, opcode, if is_escaped { TWO_BYTES[opcode] } else { ONE_BYTE[opcode] }) {
            (false, 0x86 | 0x87, _) | (true, 0x01 | 0x31 | 0xa2 | 0xc7, _) | (_, _, b'p' | b'r' | b'E' | b'x') => {}
            // After this ModRM byte, the SIB byte says whether a displacement follows.
            (_, _, b'm' | b'B' | b'Z' | b'g') if next & 0xc7 == 4 => {}
            _ => {
                let prefixes = usize::from(is_escaped) | usize::from(code[start] & 0xf8 == 0x48) << 1;
                self.0[opcode | next << 8 | prefixes << 16] = (start + len - at) as u8;
            }
        }
    }

    /// Skips remembered instructions from `at` on. Returns the start of the first one that is unknown or not before `end`.
    #[allow(unsafe_code, reason = "only assembly is fast in a build without optimisation")]
    pub fn skip(&self, code: &[u8], mut at: usize, end: usize) -> usize {
        // SAFETY: the loop reads four bytes at least a window before the end of the code, and an index has 18 bits.
        unsafe {
            std::arch::asm!(
                "2: cmp rax, rsi; jae 5f",
                "mov ecx, [rdi + rax]; mov r8, rax; xor r9d, r9d",
                "lea r10d, [rcx - 0x40]; cmp r10b, 0x0f; ja 3f", // A REX prefix gives bit 17.
                "mov r9d, ecx; and r9d, 8; shl r9d, 14; shr ecx, 8; inc r8",
                "3: cmp cl, 0x0f; jne 4f", // The escape gives bit 16.
                "bts r9d, 16; shr ecx, 8; inc r8",
                "4: mov r9w, cx; movzx ecx, byte ptr [rdx + r9]; test ecx, ecx; jz 5f",
                "lea rax, [r8 + rcx]; jmp 2b",
                "5:",
                inout("rax") at, in("rdi") code.as_ptr(), in("rdx") self.0.as_ptr(),
                in("rsi") end.min(code.len().saturating_sub(WINDOW)),
                clobber_abi("C"), options(nostack, readonly),
            );
        }
        at
    }
}

/// Decodes any bytes, and checks the remembered lengths against the decoder.
pub fn fuzz_instructions(code: &[u8]) {
    let mut lengths = Lengths::default();
    for start in 0..code.len() {
        let len = length(code, start);
        code[start..].first_chunk().and_then(update);
        code[start..].first_chunk().and_then(super::integer::decode);
        let is_ordinary = matches!(classify(&code[start..start + len]), None | Some(Instruction::Store(_)));
        match lengths.skip(code, start, start + 1) - start {
            0 if len > 0 => lengths.learn(code, start, len),
            0 => {}
            skipped => assert!(skipped == len && is_ordinary, "{:02x?} is skipped wrongly", &code[start..][..WINDOW]),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::outside::Random;
    use iced_x86::{Decoder, DecoderOptions};

    #[test]
    fn each_opcode_is_found_at_every_position() {
        for opcode in [&[0xf3, 0x90][..], &[0x0f, 0xa2], &[0x0f, 0x31], &[0x0f, 0x01, 0xf9], &[0x0f, 0xc7, 0xf8]] {
            for at in 0..=64 - opcode.len() {
                let mut bytes = [0; 64];
                bytes[at..at + opcode.len()].copy_from_slice(opcode);
                assert_eq!(find_opcodes(&bytes), [at]);
            }
        }
    }

    #[test]
    fn remembered_lengths_agree_with_the_decoder() {
        let mut random = Random(1);
        let common = [0x0f, 0x48, 0x41, 0x66, 0x04, 0x05, 0xf9];
        let byte = |_| common.get(random.below(2 * common.len())).copied().unwrap_or(random.bits() as u8);
        fuzz_instructions(&(0..200_000).map(byte).collect::<Vec<u8>>());
    }

    #[test]
    fn random_instructions_have_the_lengths_and_operands_of_another_decoder() {
        let mut random = Random(1);
        let code: Vec<u8> = (0..300_000).map(|_| random.bits() as u8).collect();
        let number = |register: iced_x86::Register| register.full_register().number() as u8;
        let mut accesses = 0;
        for start in 0..code.len() {
            let bytes = &code[start..start + length(&code, start)];
            let ours = classify(bytes);
            let theirs = Decoder::new(64, &code[start..], DecoderOptions::NONE).decode();
            // The processor ignores a REX prefix before another prefix, and no compiler writes one.
            let is_odd = |pair: &[u8]| pair[0] >> 4 == 4 && b"pr".contains(&ONE_BYTE[pair[1] as usize]);
            if bytes.is_empty() || theirs.is_invalid() || bytes.windows(2).any(is_odd) {
                continue;
            }
            assert_eq!(bytes.len(), theirs.len(), "{bytes:02x?}");
            let updated = code[start..].first_chunk().and_then(update).filter(|_| !bytes.contains(&ADDRESS_SIZE));
            let access = match (ours, updated) {
                (Some(Instruction::Exchange(access) | Instruction::Store(access)), _) => {
                    let source = theirs.op1_register();
                    assert_eq!(access.register, Register { number: number(source), bytes: source.size() });
                    accesses += 1;
                    access
                }
                (_, Some(update)) => update.access,
                _ => continue,
            };
            let value = |register: i32| 1_000_003 * (register as usize + 1);
            let read =
                |it: iced_x86::Register, _, _| Some(if it.is_gpr() { value(name(number(it))) as u64 } else { 0 });
            let address = access.address(value, bytes.len());
            assert_eq!(Some(address as u64), theirs.virtual_address(0, 0, read), "{bytes:02x?}");
        }
        assert!(accesses > 1_000);
    }
}
