//! Interprets the instructions of a stopped thread on a copy of its state, in which values may be unknown.
//!
//! A step fails at an unsupported instruction, and if an unknown value would decide an address or a destination.

use crate::backend::integer::{self, ACCUMULATOR, Arithmetic, Decoded, Operand, Operation, RDX, Shift, UNUSED};
use crate::backend::x86::{Base, WINDOW};
use std::collections::BTreeMap;

/// A waiting loop touches few words of memory, and has few instructions.
const WORDS_MAX: usize = 96;
const INSTRUCTIONS_MAX: usize = 4096;
const STACK_POINTER: Operand = Operand::Register(4);
const FRAME_POINTER: Operand = Operand::Register(5);

/// The memory of the thread, which the interpreter never changes.
pub(super) trait Memory {
    fn load<const N: usize>(&self, address: u64) -> Option<[u8; N]>;
    fn is_writable(&self, word: u64) -> bool;
}

/// A number of which some bits may be unknown.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Value {
    /// The unknown bits are 0 here.
    bits: u64,
    /// The unknown bits are 1 here.
    unknown: u64,
}

impl Value {
    const UNKNOWN: Value = Value { bits: 0, unknown: u64::MAX };
    /// A number below 2^56. Counting to that in steps of one takes months.
    const COUNT: Value = Value { bits: 0, unknown: u64::MAX >> 8 };

    pub fn of(bits: u64) -> Value {
        Value { bits, unknown: 0 }
    }

    fn known(self) -> Option<u64> {
        (self.unknown == 0).then_some(self.bits)
    }

    /// The value that stands for both.
    fn join(self, other: Value) -> Value {
        let differing = (self.bits ^ other.bits).to_le_bytes().map(|byte| if byte == 0 { 0 } else { 0xff });
        let unknown = self.unknown | other.unknown | u64::from_le_bytes(differing);
        Value { bits: self.bits & !unknown, unknown }
    }

    fn part(self, shift: u64, bytes: usize) -> Value {
        Value { bits: self.bits >> shift & mask(bytes), unknown: self.unknown >> shift & mask(bytes) }
    }

    fn set_part(&mut self, shift: u64, bytes: usize, new: Value) {
        let merged = |old: u64, new: u64| old & !(mask(bytes) << shift) | (new & mask(bytes)) << shift;
        *self = Value { bits: merged(self.bits, new.bits), unknown: merged(self.unknown, new.unknown) };
    }
}

fn signed(bits: u64, bytes: usize) -> i64 {
    let unused = 64 - 8 * bytes;
    (bits << unused).cast_signed() >> unused
}

fn mask(bytes: usize) -> u64 {
    u64::MAX >> (64 - 8 * bytes)
}

/// The bits of `rflags` that are interpreted.
const CARRY: u64 = 1;
const ZERO: u64 = 1 << 6;
const SIGN: u64 = 1 << 7;
const OVERFLOW: u64 = 1 << 11;
/// The position of the flags among the values of a state.
const FLAGS: usize = 16;

#[derive(Clone, PartialEq, Eq)]
pub(super) struct State {
    pub instruction: u64,
    /// The return addresses of the calls that have been interpreted and have not returned.
    pub calls: Vec<u64>,
    /// The registers by their numbers, the flags, and then the interpreter's words of memory.
    pub values: Vec<Value>,
}

impl State {
    /// Lets it stand for the values of `other` too.
    pub fn widen(&mut self, other: &State) {
        for (new, old) in self.values.iter_mut().zip(&other.values) {
            *new = new.join(*old);
        }
    }
}

struct Word {
    address: u64,
    original: Value,
    is_written: bool,
}

pub(super) struct Interpreter<M> {
    pub state: State,
    pub steps_left: usize,
    /// Whether the caller follows both ways of a branch. Otherwise unknown values may only be copied and counted.
    pub explores: bool,
    /// Where the last step would have gone if its undecided branch had been taken.
    pub other_way: Option<u64>,
    memory: M,
    thread_pointer: u64,
    words: Vec<Word>,
    decoded: BTreeMap<u64, Decoded>,
}

impl<M: Memory> Interpreter<M> {
    pub fn new(state: State, memory: M, thread_pointer: u64, steps_left: usize) -> Self {
        Interpreter {
            state,
            steps_left,
            explores: false,
            other_way: None,
            memory,
            thread_pointer,
            words: Vec::new(),
            decoded: BTreeMap::new(),
        }
    }

    /// Adds to an earlier state the words that have been touched since.
    pub fn complete(&self, state: &mut State) {
        let missing = &self.words[state.values.len() - FLAGS - 1..];
        state.values.extend(missing.iter().map(|word| word.original));
    }

    pub fn step(&mut self) -> Option<()> {
        self.steps_left = self.steps_left.checked_sub(1)?;
        let Decoded { operation, target, source, bytes, len } = self.fetch()?;
        self.state.instruction += len as u64;
        let result = match operation {
            Operation::Move => self.read(source, bytes)?,
            Operation::Extend { bytes, is_signed: false } => self.read(source, bytes)?,
            Operation::Extend { bytes, is_signed: true } => {
                let known = self.read(source, bytes)?.known();
                self.result(known.map(|bits| signed(bits, bytes).cast_unsigned()))?
            }
            Operation::Address => self.address(source).map_or(Value::UNKNOWN, Value::of),
            // This idiom clears a register, whatever it holds.
            Operation::Compute(Arithmetic::Xor) if target == source => {
                self.compute(Arithmetic::Xor, Operand::Immediate(0), Operand::Immediate(0), bytes)?
            }
            Operation::Compute(arithmetic) => self.compute(arithmetic, target, source, bytes)?,
            Operation::Compare(arithmetic) => return self.compute(arithmetic, target, source, bytes).map(drop),
            Operation::Count(arithmetic) => {
                let before = self.state.values[FLAGS];
                let result = self.compute(arithmetic, target, source, bytes)?;
                let Value { bits, unknown } = &mut self.state.values[FLAGS];
                *bits = before.bits & CARRY | *bits & !CARRY;
                *unknown = before.unknown & CARRY | *unknown & !CARRY;
                result
            }
            Operation::Exchange | Operation::ExchangeAdd if target != source => {
                let old = self.read(target, bytes)?;
                let new = match operation {
                    Operation::Exchange => self.read(source, bytes)?,
                    _ => self.compute(Arithmetic::Add, target, source, bytes)?,
                };
                self.write(target, bytes, new)?;
                return self.write(source, bytes, old);
            }
            Operation::CompareExchange => {
                if self.compute(Arithmetic::Subtract, ACCUMULATOR, target, bytes)?.known()? != 0 {
                    let found = self.read(target, bytes)?;
                    return self.write(ACCUMULATOR, bytes, found);
                }
                self.read(source, bytes)?
            }
            Operation::Shift(shift) => self.shift(shift, target, source, bytes)?,
            Operation::Set(condition) => self.result(self.holds(condition).map(u64::from))?,
            Operation::MoveIf(condition) => match self.holds(condition) {
                Some(is_met) => self.read(if is_met { source } else { target }, bytes)?,
                None => self.result(None)?,
            },
            Operation::Opaque { sets_flags } => return self.forget(&[target], bytes, sets_flags),
            Operation::OpaquePair => return self.forget(&[ACCUMULATOR, RDX], bytes, true),
            _ => return self.control(operation, source),
        };
        self.write(target, bytes, result)
    }

    /// The value of a calculation. An unknown one could settle much later, and leave a short cycle.
    fn result(&self, known: Option<u64>) -> Option<Value> {
        known.map(Value::of).or(self.explores.then_some(Value::UNKNOWN))
    }

    fn forget(&mut self, targets: &[Operand], bytes: usize, sets_flags: bool) -> Option<()> {
        let unknown = self.result(None)?;
        if sets_flags {
            self.state.values[FLAGS] = unknown;
        }
        targets.iter().filter(|it| **it != UNUSED).try_for_each(|target| self.write(*target, bytes, unknown))
    }

    fn shift(&mut self, shift: Shift, target: Operand, count: Operand, bytes: usize) -> Option<Value> {
        let count = self.read(count, 1)?.known().map(|count| count % if bytes == 8 { 64 } else { 32 });
        let known = self.read(target, bytes)?.known().zip(count).map(|(bits, count)| match shift {
            Shift::Left => bits << count,
            Shift::Right => bits >> count,
            Shift::RightSigned => (signed(bits, bytes) >> count).cast_unsigned(),
        });
        self.state.values[FLAGS] = Value::UNKNOWN;
        self.result(known)
    }

    /// Whether a condition code holds, if that is known. The parity flag is not interpreted.
    fn holds(&self, condition: u8) -> Option<bool> {
        let Value { bits, unknown } = self.state.values[FLAGS];
        let has = |flag| (unknown & flag == 0).then_some(bits & flag != 0);
        let is_met = match condition / 2 {
            0 => has(OVERFLOW)?,
            1 => has(CARRY)?,
            2 => has(ZERO)?,
            3 => has(CARRY | ZERO)?,
            4 => has(SIGN)?,
            6 => has(SIGN)? != has(OVERFLOW)?,
            7 => has(SIGN)? != has(OVERFLOW)? || has(ZERO)?,
            _ => return None,
        };
        Some(is_met == condition.is_multiple_of(2))
    }

    /// Interprets an instruction that uses the stack or jumps.
    fn control(&mut self, operation: Operation, operand: Operand) -> Option<()> {
        let (next, value) = (self.state.instruction, self.read(operand, 8)?);
        let destination =
            if let Operand::Immediate(by) = operand { Some(next.wrapping_add(by)) } else { value.known() };
        match operation {
            Operation::Nothing => {}
            Operation::Push => self.push(value)?,
            Operation::Pop => self.pop().and_then(|value| self.write(operand, 8, value))?,
            Operation::Leave => {
                let frame = self.read(FRAME_POINTER, 8)?;
                self.write(STACK_POINTER, 8, frame)?;
                self.control(Operation::Pop, FRAME_POINTER)?;
            }
            Operation::Branch(condition) => match self.holds(condition) {
                Some(is_taken) => self.state.instruction = if is_taken { destination? } else { next },
                None => self.other_way = Some(destination.filter(|_| self.explores)?),
            },
            Operation::Jump => self.state.instruction = destination?,
            Operation::Call => {
                self.state.instruction = self.push(Value::of(next)).and(destination)?;
                self.state.calls.push(next);
            }
            Operation::Return => {
                self.state.instruction = self.pop()?.known()?;
                self.state.calls.pop();
            }
            _ => return None,
        }
        Some(())
    }

    fn fetch(&mut self) -> Option<Decoded> {
        let address = self.state.instruction;
        if let Some(known) = self.decoded.get(&address) {
            return Some(*known);
        }
        let decoded = integer::decode(&self.memory.load::<WINDOW>(address)?)?;
        self.decoded.insert(address, decoded);
        (self.decoded.len() <= INSTRUCTIONS_MAX).then_some(decoded)
    }

    /// Returns the result, and sets the flags.
    fn compute(&mut self, arithmetic: Arithmetic, left: Operand, right: Operand, bytes: usize) -> Option<Value> {
        let (left, right) = (self.read(left, bytes)?, self.read(right, bytes)?);
        let Some((left, right)) = left.known().zip(right.known()) else {
            // Checked arithmetic branches on these flags.
            if (arithmetic, bytes, right) == (Arithmetic::Add, 8, Value::of(1))
                && left.join(Value::COUNT) == Value::COUNT
            {
                self.state.values[FLAGS] = Value::of(0);
                return Some(Value::COUNT);
            }
            self.state.values[FLAGS] = Value::UNKNOWN;
            let is_counting = matches!(arithmetic, Arithmetic::Add | Arithmetic::Subtract);
            return if is_counting { Some(Value::UNKNOWN) } else { self.result(None) };
        };
        // In the high bits, operands of any size carry and overflow like those of 64 bits.
        let unused = 64 - 8 * bytes;
        let (left, right) = (left << unused, right << unused);
        let (signed, other) = (left.cast_signed(), right.cast_signed());
        let ((result, carries), overflows) = match arithmetic {
            Arithmetic::Add => (left.overflowing_add(right), signed.checked_add(other).is_none()),
            Arithmetic::Subtract => (left.overflowing_sub(right), signed.checked_sub(other).is_none()),
            Arithmetic::And => ((left & right, false), false),
            Arithmetic::Or => ((left | right, false), false),
            Arithmetic::Xor => ((left ^ right, false), false),
        };
        let flags = u64::from(carries) * CARRY + u64::from(overflows) * OVERFLOW;
        self.state.values[FLAGS] = Value::of(flags + u64::from(result == 0) * ZERO + (result >> 63) * SIGN);
        Some(Value::of(result >> unused))
    }

    fn push(&mut self, value: Value) -> Option<()> {
        let top = self.read(STACK_POINTER, 8)?.known()?.wrapping_sub(8);
        *self.word(top, 8, true)? = value;
        self.write(STACK_POINTER, 8, Value::of(top))
    }

    fn pop(&mut self) -> Option<Value> {
        let top = self.read(STACK_POINTER, 8)?.known()?;
        self.write(STACK_POINTER, 8, Value::of(top.wrapping_add(8)))?;
        self.word(top, 8, false).copied()
    }

    fn address(&self, operand: Operand) -> Option<u64> {
        let Operand::Memory { access, is_thread_local } = operand else { return None };
        let register = |number: u8| self.state.values[usize::from(number)].known();
        let base = match access.base {
            Base::Register(number) => register(number)?,
            Base::NextInstruction => self.state.instruction,
            Base::Absent => 0,
        };
        let index = access.index.map_or(Some(0), register)?.wrapping_mul(access.scale.cast_unsigned());
        let segment = if is_thread_local { self.thread_pointer } else { 0 };
        Some(segment.wrapping_add(base).wrapping_add(index).wrapping_add_signed(access.displacement))
    }

    fn read(&mut self, operand: Operand, bytes: usize) -> Option<Value> {
        Some(match operand {
            Operand::Immediate(number) => Value::of(number).part(0, bytes),
            Operand::Register(number) => self.state.values[usize::from(number)].part(0, bytes),
            Operand::Memory { .. } => {
                let address = self.address(operand)?;
                self.word(address, bytes, false)?.part(address % 8 * 8, bytes)
            }
        })
    }

    fn write(&mut self, operand: Operand, bytes: usize, value: Value) -> Option<()> {
        if let Operand::Register(number) = operand {
            // A write of four bytes clears the other four.
            self.state.values[usize::from(number)].set_part(
                0,
                if bytes == 4 { 8 } else { bytes },
                value.part(0, bytes),
            );
        } else {
            let address = self.address(operand)?;
            self.word(address, bytes, true)?.set_part(address % 8 * 8, bytes, value);
        }
        Some(())
    }

    /// The aligned word that contains these bytes. `None` if there is none, or if the access would fault.
    fn word(&mut self, first: u64, bytes: usize, is_write: bool) -> Option<&mut Value> {
        let address = (first % 8 + bytes as u64 <= 8).then_some(first & !7)?;
        let at = self.words.iter().position(|word| word.address == address).unwrap_or(self.words.len());
        if at == self.words.len() {
            let original = Value::of(u64::from_le_bytes(self.memory.load(address).filter(|_| at < WORDS_MAX)?));
            self.words.push(Word { address, original, is_written: false });
            self.state.values.push(original);
        }
        if is_write && !self.words[at].is_written {
            self.words[at].is_written = self.memory.is_writable(address).then_some(true)?;
        }
        Some(&mut self.state.values[FLAGS + 1 + at])
    }
}
