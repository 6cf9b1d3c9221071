//! Decodes the integer instructions of x86-64 that waiting loops and uncontended locks consist of.

use super::x86::{self, Access, LOCK, WINDOW};

#[derive(Clone, Copy, Debug)]
pub(super) struct Decoded {
    pub operation: Operation,
    pub target: Operand,
    pub source: Operand,
    /// The size of the target.
    pub bytes: usize,
    pub len: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Operation {
    Nothing,
    Move,
    /// `movzx` or `movsx`, from a source of this size.
    Extend {
        bytes: usize,
        is_signed: bool,
    },
    /// `lea`.
    Address,
    Compute(Arithmetic),
    /// `cmp` or `test`, which only set the flags.
    Compare(Arithmetic),
    /// `inc` or `dec`, which keep the carry flag.
    Count(Arithmetic),
    Shift(Shift),
    /// `setcc`, with this condition code.
    Set(u8),
    /// `cmovcc`, with this condition code.
    MoveIf(u8),
    /// Writes a result that is not interpreted. A vector register as the target is [`UNUSED`].
    Opaque {
        sets_flags: bool,
    },
    /// `mul` or `div`, which write `rax`, `rdx` and the flags.
    OpaquePair,
    Exchange,
    ExchangeAdd,
    CompareExchange,
    Push,
    Pop,
    Leave,
    /// The source is the destination; an immediate one counts from the next instruction.
    Jump,
    /// A jump with this condition code.
    Branch(u8),
    Call,
    Return,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Arithmetic {
    Add,
    Subtract,
    And,
    Or,
    Xor,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Shift {
    Left,
    Right,
    RightSigned,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Operand {
    Register(u8),
    Memory { access: Access, is_thread_local: bool },
    Immediate(u64),
}

pub(super) const ACCUMULATOR: Operand = Operand::Register(0);
pub(super) const RDX: Operand = Operand::Register(2);
pub(super) const UNUSED: Operand = Operand::Immediate(0);
/// The prefixes that select a scalar `float` or `double`.
const SINGLE: u8 = 0xf3;
const DOUBLE: u8 = 0xf2;

/// An instruction, split at its opcode.
struct Parts<'a> {
    rex: u8,
    is_thread_local: bool,
    /// The size of the operands, unless the opcode is one for bytes.
    bytes: usize,
    /// An opcode after the escape `0f` has that as its high byte.
    opcode: u16,
    /// The bytes after the opcode, to the end of the window.
    rest: &'a [u8],
    /// How many of those bytes belong to the instruction.
    rest_len: usize,
}

/// An operation with its target, its source and its size.
type Form = (Operation, Operand, Operand, usize);

/// Decodes the instruction at the start of `code`, if it is a supported one.
pub(super) fn decode(code: &[u8; WINDOW]) -> Option<Decoded> {
    const FS: u8 = 0x64;
    const CS: u8 = 0x2e;
    const OPERAND_SIZE: u8 = 0x66;
    let len = x86::length(code, 0);
    // These are `pause` and `endbr64`.
    if let [0xf3, 0x90, ..] | [0xf3, 0x0f, 0x1e, 0xfa, ..] = code {
        return Some(Decoded { operation: Operation::Nothing, target: UNUSED, source: UNUSED, bytes: 8, len });
    }
    let count = code[..len].iter().position(|byte| ![LOCK, FS, CS, OPERAND_SIZE, SINGLE, DOUBLE].contains(byte))?;
    let (prefixes, rest) = code.split_at(count);
    let (rex, rest) = if let [rex @ 0x40..=0x4f, rest @ ..] = rest { (*rex, rest) } else { (0, rest) };
    let (opcode, rest) = match rest {
        [0x0f, opcode, rest @ ..] => (0x0f00 | u16::from(*opcode), rest),
        _ => (u16::from(*rest.first()?), &rest[1..]),
    };
    let bytes = if rex & 8 != 0 { 8 } else { 4 >> usize::from(prefixes.contains(&OPERAND_SIZE)) };
    let rest_len = len.checked_sub(WINDOW - rest.len())?;
    let parts = Parts { rex, is_thread_local: prefixes.contains(&FS), bytes, opcode, rest, rest_len };
    let scalar = prefixes.iter().copied().rfind(|byte| [SINGLE, DOUBLE].contains(byte));
    let integer = || parts.data().or_else(|| parts.calculation()).or_else(|| parts.control());
    let (operation, target, source, bytes) = parts.vector(scalar).or_else(|| integer().filter(|_| scalar.is_none()))?;
    Some(Decoded { operation, target, source, bytes, len })
}

impl Parts<'_> {
    fn data(&self) -> Option<Form> {
        use Operation::{Compare, Count, Extend, Move};
        let Parts { opcode, bytes: full, .. } = *self;
        let bytes = if opcode % 2 == 0 { 1 } else { full };
        let store = |operation| Some((operation, self.operand(bytes)?, self.second(bytes)?, bytes));
        let load = |operation, to, from| Some((operation, self.second(to)?, self.operand(from)?, to));
        let constant = |operation| Some((operation, self.operand(bytes)?, self.immediate(self.modrm_bytes())?, bytes));
        match (opcode, self.extension()) {
            (..0x40, _) => match (arithmetic(opcode as u8 >> 3)?, opcode & 7) {
                (operation, 0 | 1) => store(operation),
                (operation, 2 | 3) => load(operation, bytes, bytes),
                (operation, 4 | 5) => Some((operation, ACCUMULATOR, self.immediate(0)?, bytes)),
                _ => None,
            },
            (0x63, _) if full == 8 => load(Extend { bytes: 4, is_signed: true }, 8, 4),
            (0x80 | 0x81 | 0x83, extension) => constant(arithmetic(extension)?),
            (0x84 | 0x85, _) => store(Compare(Arithmetic::And)),
            (0x86 | 0x87, _) => store(Operation::Exchange),
            (0x88 | 0x89, _) => store(Move),
            (0x8a | 0x8b, _) => load(Move, bytes, bytes),
            (0x8d, _) if !self.is_thread_local => load(Operation::Address, full, full),
            (0xa8 | 0xa9, _) => Some((Compare(Arithmetic::And), ACCUMULATOR, self.immediate(0)?, bytes)),
            (0xb8..=0xbf, _) => Some((Move, self.register(opcode as u8, 1, full)?, self.immediate(0)?, full)),
            (0xc6 | 0xc7, 0) => constant(Move),
            (0xf6 | 0xf7, 0) => constant(Compare(Arithmetic::And)),
            (0xfe | 0xff, 0) => Some((Count(Arithmetic::Add), self.operand(bytes)?, Operand::Immediate(1), bytes)),
            (0xfe | 0xff, 1) => Some((Count(Arithmetic::Subtract), self.operand(bytes)?, Operand::Immediate(1), bytes)),
            (0x0fb0 | 0x0fb1, _) => store(Operation::CompareExchange),
            (0x0fb6 | 0x0fb7 | 0x0fbe | 0x0fbf, _) => {
                let from = 1 + usize::from(opcode % 2);
                load(Extend { bytes: from, is_signed: opcode >= 0x0fbe }, full, from)
            }
            (0x0fc0 | 0x0fc1, _) => store(Operation::ExchangeAdd),
            _ => None,
        }
    }

    /// The instructions with which a loop may work on its counter.
    fn calculation(&self) -> Option<Form> {
        const OPAQUE: Operation = Operation::Opaque { sets_flags: true };
        let Parts { opcode, bytes: full, .. } = *self;
        let bytes = if opcode % 2 == 0 { 1 } else { full };
        let condition = opcode as u8 & 15;
        Some(match (opcode, self.extension()) {
            (0x11 | 0x19, _) | (0x81 | 0x83 | 0xf6 | 0xf7, 2 | 3) => (OPAQUE, self.operand(bytes)?, UNUSED, bytes),
            (0x69 | 0x6b | 0x0faf, _) => (OPAQUE, self.second(full)?, UNUSED, full),
            (0x98, _) => (Operation::Extend { bytes: full / 2, is_signed: true }, ACCUMULATOR, ACCUMULATOR, full),
            (0x99, _) => (Operation::Opaque { sets_flags: false }, RDX, UNUSED, full),
            (0xc0 | 0xc1 | 0xd0..=0xd3, extension) => {
                let operation = match extension {
                    4 => Operation::Shift(Shift::Left),
                    5 => Operation::Shift(Shift::Right),
                    7 => Operation::Shift(Shift::RightSigned),
                    _ => OPAQUE,
                };
                let count = match opcode {
                    0xd0 | 0xd1 => Operand::Immediate(1),
                    0xd2 | 0xd3 => Operand::Register(1),
                    _ => self.immediate(self.modrm_bytes())?,
                };
                (operation, self.operand(bytes)?, count, bytes)
            }
            (0xf7, 4..) => (Operation::OpaquePair, self.operand(full)?, UNUSED, full),
            (0x0f40..=0x0f4f, _) => (Operation::MoveIf(condition), self.second(full)?, self.operand(full)?, full),
            (0x0f90..=0x0f9f, _) => (Operation::Set(condition), self.operand(1)?, UNUSED, 1),
            _ => return None,
        })
    }

    /// Floating-point arithmetic with SSE. `scalar` is the prefix [`SINGLE`] or [`DOUBLE`].
    fn vector(&self, scalar: Option<u8>) -> Option<Form> {
        let operation = Operation::Opaque { sets_flags: matches!(self.opcode, 0x0f2e | 0x0f2f) };
        match self.opcode {
            0x0f10 | 0x0f28 | 0x0f2a | 0x0f2e | 0x0f2f | 0x0f51..=0x0f5f | 0x0fef => {
                Some((operation, UNUSED, UNUSED, 8))
            }
            0x0f11 if self.rest[0] < 0xc0 => {
                let bytes = if scalar? == DOUBLE { 8 } else { 4 };
                Some((operation, self.operand(bytes)?, UNUSED, bytes))
            }
            _ => None,
        }
    }

    fn control(&self) -> Option<Form> {
        let (operation, operand) = match (self.opcode, self.extension()) {
            (0x90, _) if self.rex == 0 => (Operation::Nothing, UNUSED),
            (0x0f1f, 0) => (Operation::Nothing, UNUSED),
            _ if self.bytes == 2 => return None,
            (0x50..=0x57, _) => (Operation::Push, self.register(self.opcode as u8, 1, 8)?),
            (0x58..=0x5f, _) => (Operation::Pop, self.register(self.opcode as u8, 1, 8)?),
            (0x70..=0x7f | 0x0f80..=0x0f8f, _) => (Operation::Branch(self.opcode as u8 & 15), self.immediate(0)?),
            (0xc3, _) => (Operation::Return, UNUSED),
            (0xc9, _) => (Operation::Leave, UNUSED),
            (0xe8, _) => (Operation::Call, self.immediate(0)?),
            (0xe9 | 0xeb, _) => (Operation::Jump, self.immediate(0)?),
            (0xff, 2) => (Operation::Call, self.operand(8)?),
            (0xff, 4) => (Operation::Jump, self.operand(8)?),
            _ => return None,
        };
        Some((operation, operand, operand, 8))
    }

    /// The middle bits of the ModRM byte, which name a register or select the operation.
    fn extension(&self) -> u8 {
        self.rest[0] >> 3 & 7
    }

    fn modrm_bytes(&self) -> usize {
        x86::modrm_bytes(self.rest, 0)
    }

    /// The register with these three low bits, and this bit of the REX prefix. `ah` to `bh` are not supported.
    fn register(&self, low: u8, rex_bit: u8, bytes: usize) -> Option<Operand> {
        let number = low & 7 | u8::from(self.rex & rex_bit != 0) << 3;
        (bytes > 1 || self.rex != 0 || number < 4).then_some(Operand::Register(number))
    }

    /// The operand of the ModRM byte that is always a register.
    fn second(&self, bytes: usize) -> Option<Operand> {
        self.register(self.extension(), 4, bytes)
    }

    /// The operand of the ModRM byte that may be in memory.
    fn operand(&self, bytes: usize) -> Option<Operand> {
        let (&modrm, address) = self.rest.get(..self.modrm_bytes())?.split_first()?;
        if modrm >= 0xc0 {
            return self.register(modrm, 1, bytes);
        }
        let access = x86::access(self.rex, bytes, modrm, address)?;
        Some(Operand::Memory { access, is_thread_local: self.is_thread_local })
    }

    /// The signed number at the end of the instruction.
    fn immediate(&self, start: usize) -> Option<Operand> {
        let (high, low) = self.rest.get(start..self.rest_len)?.split_last()?;
        let number = low.iter().rfold(i64::from(high.cast_signed()), |number, byte| number << 8 | i64::from(*byte));
        Some(Operand::Immediate(number.cast_unsigned()))
    }
}

fn arithmetic(number: u8) -> Option<Operation> {
    Some(match number {
        0 => Operation::Compute(Arithmetic::Add),
        1 => Operation::Compute(Arithmetic::Or),
        4 => Operation::Compute(Arithmetic::And),
        5 => Operation::Compute(Arithmetic::Subtract),
        6 => Operation::Compute(Arithmetic::Xor),
        7 => Operation::Compare(Arithmetic::Subtract),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::outside::Random;
    use iced_x86::{Decoder, DecoderOptions, Mnemonic as M, OpKind};

    fn pick(code: u8, halves: [&'static [M; 8]; 2]) -> &'static [M] {
        std::slice::from_ref(&halves[usize::from(code / 8)][usize::from(code % 8)])
    }

    fn mnemonics(operation: Operation) -> &'static [M] {
        use {Arithmetic as A, Operation as O};
        match operation {
            O::Nothing => &[M::Nop, M::Pause, M::Endbr64],
            O::Move => &[M::Mov],
            O::Extend { is_signed: true, .. } => &[M::Movsx, M::Movsxd, M::Cbw, M::Cwde, M::Cdqe],
            O::Extend { .. } => &[M::Movzx],
            O::Address => &[M::Lea],
            O::Compute(A::Add) => &[M::Add],
            O::Compute(A::Subtract) => &[M::Sub],
            O::Compute(A::And) => &[M::And],
            O::Compute(A::Or) => &[M::Or],
            O::Compute(A::Xor) => &[M::Xor],
            O::Compare(A::And) => &[M::Test],
            O::Compare(_) => &[M::Cmp],
            O::Count(A::Add) => &[M::Inc],
            O::Count(_) => &[M::Dec],
            O::Shift(Shift::Left) => &[M::Shl],
            O::Shift(Shift::Right) => &[M::Shr],
            O::Shift(Shift::RightSigned) => &[M::Sar],
            O::Set(code) => {
                let low = &[M::Seto, M::Setno, M::Setb, M::Setae, M::Sete, M::Setne, M::Setbe, M::Seta];
                pick(code, [low, &[M::Sets, M::Setns, M::Setp, M::Setnp, M::Setl, M::Setge, M::Setle, M::Setg]])
            }
            O::MoveIf(code) => {
                let low = &[M::Cmovo, M::Cmovno, M::Cmovb, M::Cmovae, M::Cmove, M::Cmovne, M::Cmovbe, M::Cmova];
                pick(code, [low, &[M::Cmovs, M::Cmovns, M::Cmovp, M::Cmovnp, M::Cmovl, M::Cmovge, M::Cmovle, M::Cmovg]])
            }
            O::Opaque { sets_flags: true } => {
                &[M::Adc, M::Sbb, M::Not, M::Neg, M::Imul, M::Rol, M::Ror, M::Rcl, M::Rcr, M::Sal]
            }
            O::Opaque { .. } => &[M::Cwd, M::Cdq, M::Cqo, M::Movss, M::Movsd],
            O::OpaquePair => &[M::Mul, M::Imul, M::Div, M::Idiv],
            O::Exchange => &[M::Xchg],
            O::ExchangeAdd => &[M::Xadd],
            O::CompareExchange => &[M::Cmpxchg],
            O::Push => &[M::Push],
            O::Pop => &[M::Pop],
            O::Leave => &[M::Leave],
            O::Jump => &[M::Jmp],
            O::Call => &[M::Call],
            O::Return => &[M::Ret],
            O::Branch(code) => {
                let low = &[M::Jo, M::Jno, M::Jb, M::Jae, M::Je, M::Jne, M::Jbe, M::Ja];
                let high = &[M::Js, M::Jns, M::Jp, M::Jnp, M::Jl, M::Jge, M::Jle, M::Jg];
                pick(code, [low, high])
            }
        }
    }

    #[test]
    fn random_instructions_mean_the_same_to_another_decoder() {
        let mut random = Random(1);
        let common = [0x0f, 0x48, 0x45, 0x66, 0x64, DOUBLE];
        let byte = |_| common.get(random.below(4 * common.len())).copied().unwrap_or(random.bits() as u8);
        let number = |register: iced_x86::Register| register.full_register().number() as u8;
        let value = |register: i32| 1_000_003 * (register as usize + 1);
        let mut checked = 0;
        for code in Vec::from_iter((0..100_000).map(byte)).windows(WINDOW) {
            let theirs = Decoder::new(64, code, DecoderOptions::NONE).decode();
            let Some(ours) = code.first_chunk().and_then(decode).filter(|_| !theirs.is_invalid()) else { continue };
            if matches!(ours.operation, Operation::Opaque { .. }) && ours.target == UNUSED {
                assert!(theirs.op0_register().is_xmm() || theirs.op0_register().is_mm(), "{code:02x?}");
                continue;
            }
            assert!(mnemonics(ours.operation).contains(&theirs.mnemonic()) && ours.len == theirs.len(), "{code:02x?}");
            let from = match ours.operation {
                Operation::Extend { bytes, .. } => bytes,
                Operation::Shift(_) => 1,
                _ => ours.bytes,
            };
            let count = match ours.operation {
                Operation::Nothing => 0,
                Operation::Opaque { .. } => theirs.op_count().min(1),
                _ => theirs.op_count(),
            };
            for (nth, (operand, bytes)) in (0..count).zip([(ours.target, ours.bytes), (ours.source, from)]) {
                let is_same = match (operand, theirs.op_kind(nth)) {
                    (Operand::Register(it), OpKind::Register) => {
                        (it, bytes) == (number(theirs.op_register(nth)), theirs.op_register(nth).size())
                    }
                    (Operand::Memory { access, is_thread_local }, OpKind::Memory) => {
                        let address = theirs.virtual_address(nth, 0, |it, _, _| {
                            let segment = usize::from(it == iced_x86::Register::FS);
                            Some(if it.is_gpr() { value(x86::name(number(it))) } else { segment } as u64)
                        });
                        address == Some(access.address(value, ours.len).wrapping_add(is_thread_local.into()) as u64)
                            && [0, bytes].contains(&theirs.memory_size().size())
                    }
                    (Operand::Immediate(it), OpKind::NearBranch64) => {
                        it.wrapping_add(ours.len as u64) == theirs.near_branch64()
                    }
                    (Operand::Immediate(it), _) => (it ^ theirs.immediate(nth)) << (64 - 8 * bytes) == 0,
                    _ => false,
                };
                assert!(is_same, "{code:02x?} is not {ours:?}");
                checked += 1;
            }
        }
        assert!(checked > 50_000, "{checked}");
    }
}
