//! Makes an interrupted thread call the host once its signal handler has returned. A thread that waited inside the
//! handler could not move to another real thread.

use super::{fiber, gate};
use crate::abi::{Registers, private};
use libc::{REG_EFL, REG_R8, REG_R9, REG_R10, REG_RAX, REG_RCX, REG_RDI, REG_RDX, REG_RIP, REG_RSI, REG_RSP};
use std::arch::naked_asm;
use std::mem::offset_of;

/// Bits of `rflags`.
pub const SINGLE_STEP: usize = 1 << 8;
const DIRECTION: usize = 1 << 10;
/// The ABI lets a function keep this many bytes of data below its stack pointer.
const RED_ZONE: usize = 128;
/// The segments of every 64-bit program on Linux.
const CODE_SEGMENT: usize = 0x33;
const STACK_SEGMENT: usize = 0x2b;

/// The registers of an interrupted thread, by the constants `REG_*`.
pub(crate) struct Context<'c>(pub &'c mut libc::mcontext_t);

/// Where the result of a diverted call goes.
#[derive(Clone, Copy)]
#[repr(usize)]
pub(crate) enum Outcome {
    Dropped,
    /// To `rax`.
    Returned,
    /// To `edx` and `eax`.
    Split,
}

#[repr(C, align(16))]
struct Frame {
    /// From `REG_R8` to `REG_RCX`.
    general: [usize; REG_RCX as usize + 1],
    // What `iretq` takes.
    instruction: usize,
    code_segment: usize,
    flags: usize,
    stack_pointer: usize,
    stack_segment: usize,
    /// A backtrace looks just before each address.
    shown: usize,
    call: Registers,
    outcome: Outcome,
}

impl Context<'_> {
    pub fn get(&self, register: i32) -> usize {
        self.0.gregs[register as usize] as usize
    }

    pub fn set(&mut self, register: i32, value: usize) {
        self.0.gregs[register as usize] = value as i64;
    }

    pub fn set_flag(&mut self, flag: usize, is_set: bool) {
        self.set(REG_EFL, self.get(REG_EFL) & !flag | if is_set { flag } else { 0 });
    }

    /// The call of a `syscall` instruction.
    pub fn system_call(&self) -> Registers {
        [REG_RAX, REG_RDI, REG_RSI, REG_RDX, REG_R10, REG_R8, REG_R9].map(|register| self.get(register))
    }

    /// Whether the thread is on the host's stack.
    ///
    /// # Safety
    /// This is the context of a thread in guest mode.
    pub unsafe fn is_in_gate(&self) -> bool {
        // SAFETY: it has the same precondition.
        unsafe { fiber::word::<{ fiber::HOST_TOP }>() }.wrapping_sub(self.get(REG_RSP)) < fiber::HOST_BYTES / 2
    }

    /// Makes a private call without arguments or result, before the current instruction.
    ///
    /// # Safety
    /// As for [`Context::divert`].
    pub unsafe fn interrupt(&mut self, number: i64) {
        // SAFETY: it has the same precondition.
        unsafe { self.divert([number as usize, 0, 0, 0, 0, 0, 0], Outcome::Dropped) };
    }

    /// # Safety
    /// This is the context of a thread in guest mode, which may make the call.
    pub unsafe fn divert(&mut self, call: Registers, outcome: Outcome) {
        self.set_flag(SINGLE_STEP, false);
        let (instruction, stack_pointer) = (self.get(REG_RIP), self.get(REG_RSP));
        let frame = Frame {
            general: std::array::from_fn(|register| self.get(register as i32)),
            instruction,
            code_segment: CODE_SEGMENT,
            flags: self.get(REG_EFL),
            stack_pointer,
            stack_segment: STACK_SEGMENT,
            shown: instruction.wrapping_add(matches!(outcome, Outcome::Dropped).into()),
            call,
            outcome,
        };
        // SAFETY: the host's stack of this fiber is free below its top, or below the stack pointer if the gate is using it.
        let at = unsafe {
            let top = fiber::word::<{ fiber::HOST_TOP }>();
            let at = (if self.is_in_gate() { (stack_pointer - RED_ZONE) / 16 * 16 } else { top } as *mut Frame).sub(1);
            at.write(frame);
            at
        };
        self.set_flag(DIRECTION, false);
        self.set(REG_RSP, at as usize);
        self.set(REG_RIP, diverted as *const () as usize);
    }
}

unsafe extern "C" fn call(frame: &mut Frame) {
    // SAFETY: `divert` was allowed to make this call, and the program's stack is free below the red zone.
    let result = unsafe { gate::cross(&frame.call, frame.stack_pointer.wrapping_sub(RED_ZONE)) } as usize;
    // SAFETY: the thread is in guest mode, and no handler changes the `Os` while it is in the gate.
    if unsafe { (*(*gate::port()).os).busy.is_stepping() } {
        frame.flags |= SINGLE_STEP;
    }
    match frame.outcome {
        // Most such loops go on, and the timer would take long to notice.
        Outcome::Dropped if frame.call[0] == private::CYCLE as usize => {
            // SAFETY: the port has this real thread's watch, and no handler uses the detector just after a call.
            unsafe { (*(*(*gate::port()).watch).detector.get()).begin_again() };
            frame.flags |= SINGLE_STEP;
        }
        Outcome::Dropped => {}
        Outcome::Returned => frame.general[REG_RAX as usize] = result,
        Outcome::Split => {
            frame.general[REG_RAX as usize] = result & u32::MAX as usize;
            frame.general[REG_RDX as usize] = result >> 32;
        }
    }
}

/// Makes the call of the [`Frame`] at the stack pointer, and restores every register. To an unwinder, the program called this.
#[unsafe(naked)]
unsafe extern "C" fn diverted() {
    naked_asm!(
        ".cfi_startproc",
        "mov rbx, rsp",
        // DW_CFA_def_cfa_expression: the caller's stack pointer is stored in the frame. Each offset has two bytes of LEB128.
        ".cfi_escape 0x0f, 4, 0x73, ({STACK} % 128) + 128, {STACK} / 128, 0x06",
        // DW_CFA_expression: so are the return address and the other registers, by their numbers in DWARF.
        ".cfi_escape 0x10, 16, 3, 0x73, ({SHOWN} % 128) + 128, {SHOWN} / 128",
        ".set .Lhosted_offset, 0",
        ".irp register, 8, 9, 10, 11, 12, 13, 14, 15, 5, 4, 6, 3, 1, 0, 2",
        ".cfi_escape 0x10, \\register, 3, 0x73, .Lhosted_offset + 128, 0",
        ".set .Lhosted_offset, .Lhosted_offset + 8",
        ".endr",
        // Room for the vector registers up to AVX-512. `xsave` needs its header cleared.
        "sub rsp, 3072; and rsp, -64",
        "xor eax, eax",
        ".irp word, 0, 1, 2, 3, 4, 5, 6, 7",
        "mov [rsp + 512 + 8 * \\word], rax",
        ".endr",
        "mov eax, 0xe7; xor edx, edx; xsave [rsp]; emms",
        "mov rdi, rbx; call {call}",
        "mov eax, 0xe7; xor edx, edx; xrstor [rsp]",
        "mov rsp, rbx",
        ".irp register, r8, r9, r10, r11, r12, r13, r14, r15, rdi, rsi, rbp, rbx, rdx, rax, rcx",
        "pop \\register",
        ".endr",
        "iretq",
        ".cfi_endproc",
        STACK = const offset_of!(Frame, stack_pointer),
        SHOWN = const offset_of!(Frame, shown),
        call = sym call,
    )
}
