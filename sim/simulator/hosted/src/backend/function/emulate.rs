//! Carries out the instructions that [`super::code`] has replaced with traps. It runs in a signal handler.

use super::divert::{Context, Outcome};
use super::image::Image;
use crate::abi::{copy, private};
use crate::backend::x86::TRAP;
use crate::backend::x86::{self, ARITHMETIC, Access, CARRY, Instruction, Register, name};
use crate::linux::Os;
use libc::{REG_RAX, REG_RBX, REG_RCX, REG_RDX, REG_RIP};

/// Returns `false` if the thread is not at a trap, or if the instruction faults.
///
/// # Safety
/// This is the context of a thread in guest mode, whose process has this image.
pub unsafe fn emulate(context: &mut Context<'_>, image: &Image, os: &mut Os) -> bool {
    let at = context.get(REG_RIP);
    let code = &image.program.code;
    let bytes = code.instruction(at.wrapping_sub(image.base + code.offset));
    let Some(instruction) = x86::classify(bytes) else { return false };
    let next = at + bytes.len();
    // SAFETY: the address is in the image's code. The calls have no arguments, and the store is the program's own.
    unsafe {
        match instruction {
            _ if *(at as *const u8) != TRAP => return false,
            Instruction::Locked | Instruction::Exchange(_) | Instruction::Store(_) if !os.preemption.is_counting() => {
                context.interrupt(private::DISARM);
                return true;
            }
            Instruction::Locked | Instruction::Exchange(_) | Instruction::Store(_) if os.count_atomic() => {
                context.interrupt(private::PREEMPT);
                return true;
            }
            // No other thread runs, so it needs no prefix.
            Instruction::Locked => {
                context.set(REG_RIP, at + 1);
                return true;
            }
            Instruction::Exchange(access) | Instruction::Store(access) => {
                let Some(old) = exchange(context, access, next) else { return false };
                if let Instruction::Exchange(_) = instruction {
                    write(context, access.register, old);
                }
            }
            Instruction::Random(register) => {
                write(context, register, os.random_word() as usize);
                context.set_flag(ARITHMETIC, false);
                context.set_flag(CARRY, true);
            }
            Instruction::Cpuid => cpuid(context),
            Instruction::Counter { names_processor: true } => context.set(REG_RCX, 0),
            Instruction::Counter { .. } | Instruction::Pause => {}
        }
        context.set(REG_RIP, next);
        match instruction {
            Instruction::Counter { .. } => {
                context.divert([private::COUNTER as usize, 0, 0, 0, 0, 0, 0], Outcome::Split);
            }
            Instruction::Pause if os.preemption.count_pause() => context.interrupt(private::PAUSE),
            _ => {}
        }
    }
    true
}

fn write(context: &mut Context<'_>, register: Register, value: usize) {
    let name = name(register.number);
    context.set(name, register.after_write(context.get(name), value));
}

/// Stores the register, and returns the old value.
///
/// # Safety
/// The program was about to make this store.
unsafe fn exchange(context: &Context<'_>, access: Access, next: usize) -> Option<usize> {
    let address = access.address(|register| context.get(register), next);
    let (new, mut old) = (context.get(name(access.register.number)), 0_usize);
    // SAFETY: a register has at most the size of the two variables.
    unsafe {
        copy::copy(address, &raw mut old as usize, access.register.bytes).ok()?;
        copy::copy(&raw const new as usize, address, access.register.bytes).ok()?;
    }
    Some(old)
}

/// The real answer, but as on the first core.
fn cpuid(context: &mut Context<'_>) {
    let leaf = context.get(REG_RAX) as u32;
    let mut answer = std::arch::x86_64::__cpuid_count(leaf, context.get(REG_RCX) as u32);
    match leaf {
        1 => answer.ebx &= 0x00ff_ffff,
        0xb | 0x1f | 0x8000_0026 => answer.edx = 0,
        0x1a | 0x8000_001e => (answer.eax, answer.ebx, answer.ecx) = (0, 0, 0),
        _ => {}
    }
    for (register, value) in
        [(REG_RAX, answer.eax), (REG_RBX, answer.ebx), (REG_RCX, answer.ecx), (REG_RDX, answer.edx)]
    {
        context.set(register, value as usize);
    }
}
