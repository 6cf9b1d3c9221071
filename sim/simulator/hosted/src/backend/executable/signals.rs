//! Enters and leaves the signal handlers of an executable, with frames like those of Linux.

use super::context::{Context, DIRECTION, END, GENERAL, INFO, MASK, SIGNAL_STACK, SINGLE_STEP, VECTORS, to_bytes};
use crate::abi::Errno;
use crate::abi::remote::Remote;
use crate::abi::signal::SignalStack;
use crate::linux::signals::Delivery;
use libc::{REG_CSGSFS, REG_EFL, REG_RAX, REG_RDI, REG_RDX, REG_RIP, REG_RSI, REG_RSP};

const WORD: usize = size_of::<usize>();
/// The ABI lets a function keep this many bytes of data below its stack pointer.
const RED_ZONE: usize = 128;
/// The size of the area of `FXSAVE`.
const VECTOR_WORDS: usize = 64;
/// A handler that leaves by `siglongjmp` never takes its entry back.
const NESTED_MAX: usize = 64;

/// The registers that a thread's handlers have interrupted, by the addresses of their frames.
///
/// The wider vector registers stay here, because their layout differs between machines.
#[derive(Clone, Default)]
pub(super) struct Interrupted(Vec<(usize, Context)>);

impl Interrupted {
    /// Makes `context` call the handler, with a `siginfo_t` that begins with `info`.
    pub fn enter(
        &mut self,
        context: &mut Context,
        memory: &Remote,
        delivery: &Delivery,
        info: [usize; 4],
        stack: Option<SignalStack>,
    ) -> Result<(), Errno> {
        let below = context[REG_RSP].wrapping_sub(RED_ZONE);
        let wants_stack = delivery.action.flags as i32 & libc::SA_ONSTACK != 0;
        let other_stack = stack.filter(|stack| wants_stack && below.wrapping_sub(stack.start) >= stack.len);
        let top = other_stack.map_or(below, |stack| stack.start.wrapping_add(stack.len));
        let frame = (top / 64 * 64).checked_sub((END + VECTOR_WORDS) * WORD).ok_or(Errno(libc::EFAULT))?;
        let mut words = [0; END + VECTOR_WORDS];
        let stack = stack.map_or([0, libc::SS_DISABLE as usize, 0], |stack| [stack.start, 0, stack.len]);
        words[SIGNAL_STACK..GENERAL].copy_from_slice(&stack);
        for register in 0..=REG_CSGSFS {
            words[GENERAL + register as usize] = context[register];
        }
        words[VECTORS] = frame + END * WORD;
        words[MASK] = delivery.blocked as usize;
        words[INFO..][..info.len()].copy_from_slice(&info);
        words[END..][..context.vectors().len()].copy_from_slice(context.vectors());
        memory.write(frame - WORD, &[to_bytes(&[delivery.action.restorer]), to_bytes(&words)].concat())?;
        if self.0.len() == NESTED_MAX {
            self.0.remove(0);
        }
        self.0.push((frame, context.clone()));
        context[REG_RIP] = delivery.action.handler;
        context[REG_RSP] = frame - WORD;
        context[REG_RDI] = delivery.info.signal as usize;
        context[REG_RSI] = frame + INFO * WORD;
        context[REG_RDX] = frame;
        context[REG_RAX] = 0;
        context[REG_EFL] &= !DIRECTION;
        Ok(())
    }

    /// `rt_sigreturn`. The handler may have changed the general registers. Returns the signal mask.
    pub fn leave(&mut self, context: &mut Context, memory: &Remote) -> Result<u64, Errno> {
        let frame = context[REG_RSP];
        let mut words = [[0; WORD]; INFO];
        memory.read(frame, words.as_flattened_mut())?;
        if let Some(nth) = self.0.iter().rposition(|(address, _)| *address == frame) {
            *context = Context { thread_pointer: context.thread_pointer, ..self.0.remove(nth).1 };
        }
        for register in 0..=REG_EFL {
            context[register] = usize::from_ne_bytes(words[GENERAL + register as usize]);
        }
        context[REG_EFL] &= !SINGLE_STEP;
        Ok(u64::from_ne_bytes(words[MASK]))
    }
}
