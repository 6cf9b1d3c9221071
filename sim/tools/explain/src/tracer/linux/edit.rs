//! Rewrites single instructions of x86-64, keeping their length.

use crate::tracer::Edit;
use iced_x86::{ConditionCode, Decoder, DecoderOptions, Instruction, Mnemonic, Register};

/// The instruction `nop`.
const NOTHING: u8 = 0x90;
/// Larger constants are mostly sizes and offsets that the compiler chose.
const CONSTANT_MAX: i8 = 16;

/// The edited instruction; `None` if the edit does not apply to it.
pub fn apply(instruction: &[u8], edit: Edit) -> Option<Vec<u8>> {
    let is_condition =
        || Decoder::new(64, instruction, DecoderOptions::NONE).decode().condition_code() != ConditionCode::None;
    match edit {
        Edit::Increased => add(instruction, 1),
        Edit::Decreased => add(instruction, -1),
        _ if !is_condition() => None,
        Edit::Holds(holds) => force(instruction, holds),
        Edit::Negated => recode(instruction, |code| Some(code ^ 1)),
        Edit::Boundary => recode(instruction, |code| match code {
            0x2 | 0x3 | 0x6 | 0x7 => Some(code ^ 4),
            0xC..=0xF => Some(code ^ 2),
            _ => None,
        }),
    }
}

/// An instruction of the same length that acts as if the condition of this one always or never held.
fn force(instruction: &[u8], holds: bool) -> Option<Vec<u8>> {
    let (prefixes, rest) =
        instruction.split_at(instruction.iter().position(|byte| matches!(byte, 0x0F | 0x70..=0x7F))?);
    Some(match (rest, holds) {
        // `setcc` becomes a move of 0 or 1.
        ([0x0F, 0x90..=0x9F, operand @ ..], _) => [prefixes, &[0xC6], operand, &[holds.into()]].concat(),
        (_, false) => vec![NOTHING; instruction.len()],
        // Short and near jumps, and `cmovcc`, become the plain ones.
        ([0x70..=0x7F, distance], _) => [prefixes, &[0xEB, *distance]].concat(),
        ([0x0F, 0x80..=0x8F, distance @ ..], _) => [&[NOTHING], prefixes, &[0xE9], distance].concat(),
        ([0x0F, 0x40..=0x4F, operands @ ..], _) => [&[NOTHING], prefixes, &[0x8B], operands].concat(),
        _ => return None,
    })
}

/// Changes the condition code, which is the lower half of the opcode's last byte.
fn recode(instruction: &[u8], change: fn(u8) -> Option<u8>) -> Option<Vec<u8>> {
    let first = instruction.iter().position(|byte| matches!(byte, 0x0F | 0x70..=0x7F))?;
    let mut bytes = instruction.to_vec();
    let opcode = bytes.get_mut(first + usize::from(instruction[first] == 0x0F))?;
    *opcode = *opcode & 0xF0 | change(*opcode & 0x0F)?;
    Some(bytes)
}

/// Adds to the constant that an instruction compares with, adds or stores.
fn add(bytes: &[u8], amount: i8) -> Option<Vec<u8>> {
    let mut decoder = Decoder::new(64, bytes, DecoderOptions::NONE);
    let instruction: Instruction = decoder.decode();
    let offsets = decoder.get_constant_offsets(&instruction);
    let (at, size) = match instruction.mnemonic() {
        _ if instruction.op0_register() == Register::RSP => return None,
        Mnemonic::Inc if amount < 0 => return Some(vec![NOTHING; bytes.len()]),
        Mnemonic::Dec if amount > 0 => return Some(vec![NOTHING; bytes.len()]),
        // Other displacements are fields.
        Mnemonic::Lea if matches!(instruction.memory_displacement32(), 1 | u32::MAX) => {
            (offsets.displacement_offset(), offsets.displacement_size())
        }
        Mnemonic::Add | Mnemonic::Sub | Mnemonic::Cmp | Mnemonic::Mov => {
            (offsets.immediate_offset(), offsets.immediate_size())
        }
        _ => return None,
    };
    let (low, high) = bytes.get(at..at + size)?.split_first()?;
    let old = low.cast_signed();
    let least = if instruction.mnemonic() == Mnemonic::Mov { 0 } else { -1 };
    let is_small = high.iter().all(|byte| byte.cast_signed() == old >> 7);
    // A stored byte is a truth value, or a variant's tag that must stay valid.
    let most = if instruction.mnemonic() == Mnemonic::Mov && size == 1 { 1 } else { CONSTANT_MAX };
    let new =
        old.checked_add(amount).filter(|new| is_small && [old, *new].iter().all(|it| (least..=most).contains(it)))?;
    Some([&bytes[..at], &i64::from(new).to_le_bytes()[..size], &bytes[at + size..]].concat())
}

#[cfg(test)]
mod tests {
    use super::*;
    use iced_x86::Mnemonic::{Jmp, Mov, Nop};

    #[test]
    fn a_forced_instruction_keeps_its_length_and_its_operands() {
        let last = |bytes: &[u8]| Decoder::new(64, bytes, DecoderOptions::NONE).into_iter().last().unwrap();
        let cases: [(&[u8], _); 5] = [
            (&[0x74, 0x0F], [Nop, Jmp]),
            (&[0x0F, 0x85, 0x74, 1, 0, 0], [Nop, Jmp]),
            (&[0x41, 0x0F, 0x94, 0xC7], [Mov, Mov]),
            (&[0x0F, 0x92, 0x44, 0x24, 0x0F], [Mov, Mov]),
            (&[0x4C, 0x0F, 0x45, 0xF0], [Nop, Mov]),
        ];
        for (bytes, expected) in cases {
            let (before, [never, always]) =
                (last(bytes), [false, true].map(|holds| last(&force(bytes, holds).unwrap())));
            assert_eq!(
                [never, always].map(|it| (it.mnemonic(), it.next_ip())),
                expected.map(|it| (it, before.next_ip()))
            );
            let operands = |it: Instruction| (it.near_branch_target(), it.op0_register(), it.memory_displacement64());
            assert_eq!(operands(always), operands(before));
        }
    }

    #[test]
    fn comparisons_and_small_constants_change_by_one_step() {
        let cases: [(&[u8], _, Option<&[u8]>); 11] = [
            (&[0x72, 0x0F], Edit::Boundary, Some(&[0x76, 0x0F])),
            (&[0x0F, 0x8F, 1, 0, 0, 0], Edit::Boundary, Some(&[0x0F, 0x8D, 1, 0, 0, 0])),
            (&[0x74, 0x0F], Edit::Boundary, None),
            (&[0x4C, 0x0F, 0x42, 0xF0], Edit::Negated, Some(&[0x4C, 0x0F, 0x43, 0xF0])),
            (&[0x48, 0x83, 0xC0, 0x01], Edit::Decreased, Some(&[0x48, 0x83, 0xC0, 0x00])),
            (&[0x48, 0x8D, 0x70, 0xFF], Edit::Increased, Some(&[0x48, 0x8D, 0x70, 0x00])),
            (&[0x48, 0xFF, 0xC0], Edit::Decreased, Some(&[NOTHING; 3])),
            (&[0xC6, 0x40, 0x70, 0x00], Edit::Increased, Some(&[0xC6, 0x40, 0x70, 0x01])),
            (&[0xC6, 0x40, 0x70, 0x00], Edit::Negated, None),
            (&[0xBE, 0x01, 0x01, 0, 0], Edit::Increased, None),
            (&[0x48, 0x83, 0xEC, 0x08], Edit::Increased, None),
        ];
        for (bytes, edit, expected) in cases {
            assert_eq!(apply(bytes, edit).as_deref(), expected, "{edit:?} of {bytes:02x?}");
        }
    }
}
