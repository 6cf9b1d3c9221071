//! Turns a fault of the processor in a program, such as a stack overflow, into the failure of its run.

use super::fiber::{self, Stack};
use super::gate;
use super::trap::Watch;
use crate::abi::{PAGE, Registers, private};
use libc::{REG_RIP, REG_RSP, c_void, siginfo_t, ucontext_t};
use std::arch::naked_asm;
use std::cell::OnceCell;
use std::mem::offset_of;
use std::sync::OnceLock;

const SIGNALS: [i32; 4] = [libc::SIGSEGV, libc::SIGBUS, libc::SIGILL, libc::SIGFPE];
/// The stack of the signal handler, and of any earlier handler that it calls.
const SIGNAL_STACK: usize = 256 << 10;
/// The stack on which a crash is reported. Finding the lines of a backtrace needs much of it.
const REPORT_STACK: usize = 2 << 20;
/// The flag of `rflags` that makes string instructions count down.
const DIRECTION: i64 = 1 << 10;
/// The registers that a call may change. An unwinder needs them too: a large frame is found through one while it is made.
const SCRATCH: [i32; 9] = {
    use libc::{REG_R8, REG_R9, REG_R10, REG_R11, REG_RAX, REG_RCX, REG_RDI, REG_RDX, REG_RSI};
    [REG_RAX, REG_RDX, REG_RCX, REG_RSI, REG_RDI, REG_R8, REG_R9, REG_R10, REG_R11]
};

/// The handlers that were there before, in the order of [`SIGNALS`].
static EARLIER: OnceLock<[libc::sigaction; SIGNALS.len()]> = OnceLock::new();

/// The start of a signal stack of ours. The handler cannot use thread-local variables to find the watch.
#[repr(C)]
struct Header {
    /// The address of [`EARLIER`], which no other signal stack begins with.
    mark: usize,
    watch: *const Watch,
}

/// What a crashed thread has on the report stack when it continues in [`report`].
#[repr(C, align(16))]
struct Frame {
    instruction: usize,
    stack_pointer: usize,
    call: Registers,
    /// The values of [`SCRATCH`].
    scratch: [i64; SCRATCH.len()],
}

thread_local! {
    static RESCUE: OnceCell<Rescue> = const { OnceCell::new() };
}

/// Prepares this thread for crashes in guest mode.
///
/// # Safety
/// `watch` is this thread's.
#[inline]
pub unsafe fn enable(watch: *const Watch) {
    // SAFETY: a watch lives as long as its thread, and so does the result.
    RESCUE.with(|rescue| _ = rescue.get_or_init(|| unsafe { Rescue::new(watch) }));
}

/// The stacks on which one real thread handles crashes. The report stack ends where the signal stack starts.
struct Rescue {
    _memory: Stack,
}

impl Rescue {
    /// # Safety
    /// `watch` is this thread's, and outlives the result. The result is dropped on this thread.
    #[cold]
    unsafe fn new(watch: *const Watch) -> Rescue {
        EARLIER.get_or_init(|| SIGNALS.map(install));
        let memory = Stack::new(fiber::GUARD + REPORT_STACK + SIGNAL_STACK);
        let start = memory.end() - SIGNAL_STACK;
        let signal_stack = libc::stack_t { ss_sp: start as *mut c_void, ss_flags: 0, ss_size: SIGNAL_STACK };
        // SAFETY: the range is inside the new mapping, and `drop` withdraws it before it is unmapped.
        unsafe {
            (start as *mut Header).write(Header { mark: mark(), watch });
            libc::sigaltstack(&raw const signal_stack, std::ptr::null_mut());
        }
        Rescue { _memory: memory }
    }
}

impl Drop for Rescue {
    fn drop(&mut self) {
        let none = libc::stack_t { ss_sp: std::ptr::null_mut(), ss_flags: libc::SS_DISABLE, ss_size: 0 };
        // SAFETY: it only makes Linux forget an address.
        unsafe { libc::sigaltstack(&raw const none, std::ptr::null_mut()) };
    }
}

fn mark() -> usize {
    &raw const EARLIER as usize
}

/// Returns the earlier handler.
fn install(signal: i32) -> libc::sigaction {
    // SAFETY: zero is a valid `sigaction`, and the handler has the signature that `SA_SIGINFO` demands.
    unsafe {
        let [mut action, mut earlier]: [libc::sigaction; 2] = std::mem::zeroed();
        action.sa_sigaction = on_fault as *const () as usize;
        action.sa_flags = libc::SA_SIGINFO | libc::SA_ONSTACK;
        libc::sigaction(signal, &raw const action, &raw mut earlier);
        earlier
    }
}

/// Makes a thread in guest mode continue in [`report`]. Any other fault is not ours.
unsafe extern "C" fn on_fault(signal: i32, info: *mut siginfo_t, context: *mut c_void) {
    // SAFETY: Linux passes both pointers. A signal stack is readable, and with our mark it has a header whose watch is
    // alive. In guest mode the thread pointer is a fiber's. Nothing else uses the report stack, since a crashed thread
    // never runs again.
    unsafe {
        let ucontext_t { uc_stack, uc_mcontext, .. } = &mut *context.cast::<ucontext_t>();
        let header = uc_stack.ss_sp.cast::<Header>();
        let has_watch = uc_stack.ss_size == SIGNAL_STACK && header.read_unaligned().mark == mark();
        let is_from_processor = (*info).si_code > 0;
        if !(has_watch && is_from_processor && (*(*header).watch).is_in_guest_mode()) {
            return pass_on(signal, info, context);
        }
        let registers = &mut uc_mcontext.gregs;
        let address = (*info).si_addr() as usize;
        let mut instruction = registers[REG_RIP as usize] as usize;
        let mut stack_pointer = registers[REG_RSP as usize] as usize;
        let is_overflow = fiber::is_beyond_stack(address) || fiber::is_beyond_stack(stack_pointer);
        if signal == libc::SIGSEGV && address == instruction {
            // A call through a bad pointer. No unwinder could read that code, so the backtrace begins at the caller.
            instruction = (stack_pointer as *const usize).read_unaligned() - 1;
            stack_pointer += size_of::<usize>();
        }
        let is_null = address < PAGE && (*info).si_code != libc::SI_KERNEL;
        let call = [private::CRASH as usize, signal as usize, is_overflow.into(), is_null.into(), 0, 0, 0];
        let frame = header.cast::<Frame>().sub(1);
        let scratch = SCRATCH.map(|register| registers[register as usize]);
        // A backtrace looks just before each address.
        frame.write(Frame { instruction: instruction + 1, stack_pointer, call, scratch });
        registers[REG_RSP as usize] = frame as i64;
        registers[REG_RIP as usize] = report as *const () as i64;
        registers[libc::REG_EFL as usize] &= !DIRECTION;
    }
}

/// # Safety
/// The arguments are those of a signal handler.
unsafe fn pass_on(signal: i32, info: *mut siginfo_t, context: *mut c_void) {
    let nth = SIGNALS.iter().position(|it| *it == signal);
    let earlier = EARLIER.get().zip(nth).map(|(all, nth)| all[nth]);
    // SAFETY: the flag says which signature the earlier handler has. A signal that is raised here arrives once this
    // handler returns.
    unsafe {
        match earlier.filter(|it| ![libc::SIG_DFL, libc::SIG_IGN].contains(&it.sa_sigaction)) {
            Some(it) if it.sa_flags & libc::SA_SIGINFO != 0 => {
                type Handler = unsafe extern "C" fn(i32, *mut siginfo_t, *mut c_void);
                std::mem::transmute::<usize, Handler>(it.sa_sigaction)(signal, info, context);
            }
            Some(it) => std::mem::transmute::<usize, unsafe extern "C" fn(i32)>(it.sa_sigaction)(signal),
            None => {
                libc::signal(signal, libc::SIG_DFL);
                libc::raise(signal);
            }
        }
    }
}

/// Makes the call of the [`Frame`] at the stack pointer, which never returns. To an unwinder, the crashed code called this.
#[unsafe(naked)]
unsafe extern "C" fn report() {
    naked_asm!(
        ".cfi_startproc",
        // DW_CFA_def_cfa_expression: the caller's stack pointer is stored at rsp + 8.
        ".cfi_escape 0x0f, 3, 0x77, 8, 0x06",
        // DW_CFA_expression: the return address is stored at rsp.
        ".cfi_escape 0x10, 16, 2, 0x77, 0",
        // The same for the scratch registers, by their numbers in DWARF. Each offset has two bytes of LEB128.
        ".set .Lhosted_offset, {SCRATCH_AT}",
        ".irp register, 0, 1, 2, 4, 5, 8, 9, 10, 11",
        ".cfi_escape 0x10, \\register, 3, 0x77, (.Lhosted_offset % 128) + 128, .Lhosted_offset / 128",
        ".set .Lhosted_offset, .Lhosted_offset + 8",
        ".endr",
        "lea rdi, [rsp + {CALL_AT}]",
        "call {serve}",
        "ud2",
        ".cfi_endproc",
        SCRATCH_AT = const offset_of!(Frame, scratch),
        CALL_AT = const offset_of!(Frame, call),
        serve = sym gate::serve,
    )
}
