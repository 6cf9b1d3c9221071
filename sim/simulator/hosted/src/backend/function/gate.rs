//! The way from guest mode to the simulated Linux and back.
//!
//! Each thread has a second stack for the host. So the program never finds the host's values, which differ between
//! runs, in the unwritten bytes of its own.

use super::fiber::{self, HOST_TOP, PORT};
use super::port::Port;
use crate::abi::signal::SignalInfo;
use crate::abi::syscall::Syscall;
use crate::abi::table::{self, Level};
use crate::abi::{Registers, copy, decode, private};
use crate::backend::endless::{self, Memory};
use crate::linux::call::Call;
use crate::linux::{End, Next, Os};
use std::arch::{asm, naked_asm};
use std::panic::{AssertUnwindSafe, catch_unwind};

/// # Safety
/// The thread is in guest mode.
#[inline(always)]
pub unsafe fn port() -> *mut Port {
    // SAFETY: it has the same precondition.
    unsafe { fiber::word::<PORT>() as *mut Port }
}

/// The first frame of a thread, where backtraces end. `Fiber::new` has set the registers.
#[unsafe(naked)]
pub unsafe extern "C" fn begin() {
    unsafe extern "C" fn enter(port: *mut Port, pointer: usize) {
        // SAFETY: `pointer` belongs to this new fiber, and only the program's code runs afterwards.
        unsafe {
            arm(port);
            begin_slice(port, 0);
            to_guest(port, pointer);
        }
    }
    naked_asm!(
        ".cfi_startproc",
        ".cfi_undefined rip",
        "mov rdi, r12; mov rsi, r13; call {enter}",
        "call {scrub}",
        "mov rsp, rbx; mov rdi, r15; xor eax, eax; xor r12d, r12d; xor r15d, r15d",
        "call r14",
        "ud2",
        ".cfi_endproc",
        enter = sym enter,
        scrub = sym scrub,
    )
}

/// Answers a system call. A negative result is an error number.
///
/// # Safety
/// The thread is in guest mode, and the program keeps the promises of [`crate::abi`].
#[unsafe(naked)]
pub unsafe extern "C" fn serve(registers: &Registers) -> isize {
    naked_asm!(
        ".cfi_startproc",
        "push rbp; mov rbp, rsp",
        ".cfi_def_cfa rbp, 16",
        ".cfi_offset rbp, -16",
        "mov rsi, rsp; mov rsp, fs:{HOST_TOP}",
        "call {cross}",
        "leave",
        "jmp {scrub}",
        ".cfi_endproc",
        HOST_TOP = const HOST_TOP,
        cross = sym cross,
        scrub = sym scrub,
    )
}

/// Clears the scratch registers, apart from `rax`.
#[unsafe(naked)]
unsafe extern "C" fn scrub() {
    naked_asm!(
        ".irp register, ecx, edx, esi, edi, r8d, r9d, r10d, r11d",
        "xor \\register, \\register",
        ".endr",
        ".irp number, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15",
        "xorps xmm\\number, xmm\\number",
        ".endr",
        "ret",
    )
}

/// # Safety
/// `pointer` is the running fiber's, and the caller uses no thread-local variable.
#[inline(always)]
unsafe fn to_guest(port: *mut Port, pointer: usize) {
    // SAFETY: the fiber has thread-local variables at `pointer`, and `Process::run` has stored this real thread's watch.
    unsafe {
        asm!("wrfsbase {}", in(reg) pointer, options(nostack, preserves_flags));
        (*(*port).watch).trap_calls();
        step_if_wanted(port);
    }
}

/// Not inlined, because it may allocate, and its callers must not use a thread-local variable.
#[inline(never)]
unsafe fn begin_slice(port: *mut Port, stack: usize) {
    // SAFETY: as in `answer`.
    unsafe { (*(*port).os).begin_slice(stack) };
}

/// # Safety
/// The thread is in guest mode, on the host's stack.
#[inline(always)]
unsafe fn step_if_wanted(port: *mut Port) {
    // SAFETY: bit 8 of the flags only raises a signal after each instruction, which our handler takes.
    unsafe {
        if (*(*port).os).busy.is_stepping() {
            asm!("pushfq; bts qword ptr [rsp], 8; popfq");
        }
    }
}

/// # Safety
/// The thread is in guest mode, and the caller uses no thread-local variable.
#[inline(always)]
unsafe fn to_host(port: *mut Port) {
    // SAFETY: the port describes the real thread, also after a switch has moved the process to another one.
    unsafe {
        (*(*port).watch).allow_calls();
        asm!("wrfsbase {}", in(reg) (*port).thread_pointer, options(nostack, preserves_flags));
    }
}

/// The thread that has made a call.
#[derive(Clone, Copy)]
struct Caller {
    port: *mut Port,
    thread_pointer: usize,
    /// The program's stack is free below this.
    stack: usize,
}

/// [`serve`] on the host's stack.
///
/// # Safety
/// The same, and the program's stack is free below `stack`.
pub unsafe extern "C" fn cross(registers: &Registers, stack: usize) -> isize {
    // SAFETY: nothing else refers to the `Os` while a thread runs, and `clock_gettime` may write one `timespec`. This
    // function uses no thread-local variable, and `answer` is not inlined.
    unsafe {
        let port = port();
        if registers[0] == libc::SYS_clock_gettime as usize
            && registers[1] as i32 == libc::CLOCK_MONOTONIC
            && registers[2] != 0
            && let Some(reading) = (*(*port).os).quick_clock()
        {
            let stored = copy::copy(&raw const reading as usize, registers[2], size_of::<libc::timespec>());
            step_if_wanted(port);
            return if stored.is_ok() { 0 } else { -libc::EFAULT as isize };
        }
        let caller = Caller { port, thread_pointer: fiber::thread_pointer(), stack };
        to_host(port);
        let result = answer(&caller, registers);
        // Only a replay that watches tasks makes these calls, and its slices must have the same numbers.
        if !matches!(registers[0] as i64, private::CLONE_WAKER | private::WAKE | private::DROP_WAKER) {
            begin_slice(port, stack);
        }
        to_guest(port, caller.thread_pointer);
        result
    }
}

/// Tries the call until it has a result. A process that dies is never resumed, so this frame owns nothing.
#[inline(never)]
unsafe fn answer(caller: &Caller, registers: &Registers) -> isize {
    let port = caller.port;
    let mut call = Call::of(registers);
    // SAFETY: the program has made this call, which returns only after this function. The scheduler holds no reference to
    // the `Os` or the space while a thread runs, and resumes each thread once.
    unsafe {
        let mut syscall = decode(registers);
        loop {
            let next = attempt(port, &mut call, registers, &mut syscall);
            if let Next::Yield(_) | Next::Retry = next {
                fiber::switch(&raw mut (*port).thread, (*port).scheduler);
            }
            if !matches!(next, Next::Retry) {
                arm(port);
                if (*(*port).os).has_signal() {
                    run_handlers(caller);
                }
            }
            if let Next::Return(result) | Next::Yield(result) = next {
                return result;
            }
        }
    }
}

#[inline(always)]
unsafe fn arm(port: *mut Port) {
    // SAFETY: as in `answer`.
    unsafe { (*(*port).space).image.arm((*(*port).os).preemption.is_counting()) };
}

/// Not inlined, so that no address of a thread-local variable is kept across a switch.
#[inline(never)]
unsafe fn attempt(port: *mut Port, call: &mut Call, registers: &Registers, syscall: &mut Syscall<'_>) -> Next {
    // SAFETY: as in `answer`. The borrow of the pages ends before `os` copies anything, which may make one dirty.
    let (os, pages): (&mut Os, _) = unsafe { (&mut *(*port).os, || &mut (*(*port).space).pages) };
    let attempt = || {
        // Real time has decided what an overrun has stored, so that must not reach the disk.
        if pages().is_dirty() && call.number != private::SPIN && !os.write_back(pages().take_dirty()) {
            return Next::Retry;
        } else if let Err(error) = os.check_flags(registers) {
            *syscall = Syscall::Answered(Err(error));
        } else if matches!(syscall, Syscall::Other) && table::level(call.number) == Level::Mapping {
            *syscall = Syscall::Answered(pages().answer(os, registers));
        } else if call.number == private::BUSY_WAIT {
            os.busy.judge_loop(|thread| endless::is_waiting(thread, GuestMemory));
        }
        let next = os.attempt(call, syscall);
        os.trace_call(registers, syscall, next);
        next
    };
    catch_unwind(AssertUnwindSafe(attempt)).unwrap_or_else(|payload| {
        os.end = Some(End::Unwound(payload));
        Next::Retry
    })
}

/// The memory of the process whose call is being answered.
#[derive(Clone, Copy)]
struct GuestMemory;

impl Memory for GuestMemory {
    fn load<const N: usize>(&self, address: u64) -> Option<[u8; N]> {
        let mut bytes = [0; N];
        // SAFETY: it reads what the program's loop reads, and during a turn a copy survives a fault.
        unsafe { crate::abi::copy::copy(address as usize, bytes.as_mut_ptr() as usize, N) }.ok().and(Some(bytes))
    }

    /// A trial could make a mapped page dirty, and a store that faults ends a function's run anyway.
    fn is_writable(&self, _: u64) -> bool {
        true
    }
}

/// Calls the program's handlers of the signals that are due.
#[cold]
#[inline(never)]
unsafe fn run_handlers(&Caller { port, thread_pointer, stack }: &Caller) {
    // SAFETY: as in `answer`. Zero is valid for the context. The program has installed the handler, and on x86-64 one
    // that takes only the number ignores the other arguments.
    unsafe {
        while let Some(delivery) = (*(*port).os).take_signal() {
            let mut info = delivery.info;
            let mut context: libc::ucontext_t = std::mem::zeroed();
            begin_slice(port, stack);
            to_guest(port, thread_pointer);
            call_handler(info.signal, &raw mut info, &raw mut context, delivery.action.handler, stack);
            to_host(port);
            (*(*port).os).set_blocked(delivery.blocked);
        }
    }
}

/// Calls `handler` on the program's stack. Its own calls use the host's stack below this frame.
#[unsafe(naked)]
unsafe extern "C" fn call_handler(_: i32, _: *mut SignalInfo, _: *mut libc::ucontext_t, handler: usize, stack: usize) {
    naked_asm!(
        ".cfi_startproc",
        ".cfi_undefined rip",
        "push rbp; push qword ptr fs:{HOST_TOP}; push 0; mov rbp, rsp",
        "mov fs:{HOST_TOP}, rsp",
        "mov rsp, r8; and rsp, -16; call rcx",
        "lea rsp, [rbp + 8]; pop qword ptr fs:{HOST_TOP}; pop rbp",
        "ret",
        ".cfi_endproc",
        HOST_TOP = const HOST_TOP,
    )
}
