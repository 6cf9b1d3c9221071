//! The handler of the real signals: trapped calls and instructions, faults, the timer, and single steps.

use super::divert::{Context, Outcome, SINGLE_STEP};
use super::port::Watch;
use super::{emulate, fiber, gate};
use crate::abi::{PAGE, copy, private};
use crate::backend::endless;
use crate::backend::spin::{Finding, State};
use libc::{REG_EFL, REG_RIP, REG_RSP, SIGSEGV, SIGSYS, SIGTRAP, c_void, siginfo_t, ucontext_t};
use std::sync::OnceLock;
use std::sync::atomic::Ordering::Relaxed;

pub const SIGNALS: [i32; 6] = [SIGSYS, SIGSEGV, SIGTRAP, libc::SIGBUS, libc::SIGILL, libc::SIGFPE];
/// The stack of the handler, and of any earlier handler that it calls.
pub const SIGNAL_STACK: usize = 256 << 10;
/// From asm-generic/siginfo.h.
const SYS_USER_DISPATCH: i32 = 2;

/// The handlers that were there before, in the order of [`SIGNALS`].
static EARLIER: OnceLock<[libc::sigaction; SIGNALS.len()]> = OnceLock::new();

/// The start of a signal stack of ours. The handler cannot use thread-local variables to find the watch.
#[repr(C)]
pub struct Header {
    /// The address of [`EARLIER`], which no other signal stack begins with.
    mark: usize,
    watch: *const Watch,
}

impl Header {
    pub fn new(watch: *const Watch) -> Header {
        Header { mark: &raw const EARLIER as usize, watch }
    }
}

/// Installs the handler once. Returns the address of the code that returns from it, whose call must not be trapped.
pub fn install() -> usize {
    // SAFETY: zero is a valid `sigaction`, and the handler has the signature that `SA_SIGINFO` demands.
    unsafe {
        let [mut action, mut found]: [libc::sigaction; 2] = std::mem::zeroed();
        action.sa_sigaction = on_signal as *const () as usize;
        // An emulated store may fault in its turn, but the timer must wait.
        action.sa_flags = libc::SA_SIGINFO | libc::SA_ONSTACK | libc::SA_RESTART | libc::SA_NODEFER;
        libc::sigaddset(&raw mut action.sa_mask, SIGSYS);
        EARLIER.get_or_init(|| {
            SIGNALS.map(|signal| {
                libc::sigaction(signal, &raw const action, &raw mut found);
                found
            })
        });
        libc::sigaction(SIGSYS, std::ptr::null(), &raw mut found);
        found.sa_restorer.map_or(0, |restorer| restorer as usize)
    }
}

unsafe extern "C" fn on_signal(signal: i32, info: *mut siginfo_t, raw: *mut c_void) {
    // SAFETY: Linux passes both pointers. A signal stack is readable, and with our mark it has a header whose watch is
    // alive. Each function below gets the kind of signal that it asks for.
    unsafe {
        let ucontext_t { uc_stack, uc_mcontext, .. } = &mut *raw.cast::<ucontext_t>();
        let header = uc_stack.ss_sp.cast::<Header>();
        let has_watch = uc_stack.ss_size == SIGNAL_STACK && header.read_unaligned().mark == &raw const EARLIER as usize;
        let watch = if has_watch { (*header).watch.as_ref() } else { None };
        let context = &mut Context(uc_mcontext);
        match (signal, (*info).si_code, watch) {
            (SIGSYS, libc::SI_TIMER, Some(watch)) if watch.is_in_guest_mode() => on_tick(watch, context),
            (SIGSYS, libc::SI_TIMER, _) => {}
            (SIGSYS, SYS_USER_DISPATCH, Some(watch)) => {
                watch.note_progress();
                context.divert(context.system_call(), Outcome::Returned);
            }
            (SIGTRAP, libc::TRAP_TRACE, Some(watch)) => on_step(watch, context),
            (_, 1.., Some(watch)) if on_fault(watch, &*info, context) => {}
            _ => pass_on(signal, info, raw),
        }
    }
}

/// # Safety
/// The thread is in guest mode.
unsafe fn on_tick(watch: &Watch, context: &mut Context<'_>) {
    let ticks = watch.ticks.fetch_add(1, Relaxed) + 1;
    // SAFETY: the call has no arguments, and handlers that use the detector do not interrupt each other. Outside the
    // gate, nothing refers to the `Os`.
    unsafe {
        if !context.is_in_gate() && (*(*watch.port.get()).os).busy.tick() {
            watch.note_progress();
            context.interrupt(private::SPIN);
        } else if ticks > 1 && ticks.is_power_of_two() && context.get(REG_EFL) & SINGLE_STEP == 0 {
            (*watch.detector.get()).begin(ticks, context.get(REG_RIP));
            context.set_flag(SINGLE_STEP, true);
        }
    }
}

/// # Safety
/// The thread has made a single step.
unsafe fn on_step(watch: &Watch, context: &mut Context<'_>) {
    let instruction = context.get(REG_RIP);
    if !watch.is_in_guest_mode() || instruction == gate::serve as *const () as usize {
        return context.set_flag(SINGLE_STEP, false);
    }
    // SAFETY: Linux has saved the x87 and vector registers, one after the other. The copy reads only what the program is
    // about to read, and survives a fault. The rest is as in `on_tick`.
    unsafe {
        let os = (*watch.port.get()).os;
        if (*os).busy.is_stepping() {
            if !context.is_in_gate() && (*os).busy.step(instruction, context.get(REG_RSP)) {
                (*os).busy.stop_at(endless::snapshot(|register| context.get(register), fiber::thread_pointer()));
                context.interrupt(private::BUSY_WAIT);
            }
            return context.set_flag(SINGLE_STEP, (*os).busy.is_stepping());
        }
        let vectors = &*(&raw const (*context.0.fpregs)._st).cast::<[usize; 48]>();
        let read = |at, into: &mut [u8]| _ = copy::copy(at, into.as_mut_ptr() as usize, into.len());
        let state = State::new(|register| context.get(register), vectors, fiber::thread_pointer(), read);
        match (*watch.detector.get()).step(state) {
            Finding::Unknown => {}
            Finding::Progress => context.set_flag(SINGLE_STEP, false),
            Finding::Cycle => {
                watch.note_progress();
                context.interrupt(private::CYCLE);
            }
        }
    }
}

/// Returns whether the fault is ours.
///
/// # Safety
/// The processor has raised it on the thread of this watch.
unsafe fn on_fault(watch: &Watch, info: &siginfo_t, context: &mut Context<'_>) -> bool {
    let port = watch.port.get();
    let is_guest = watch.is_in_guest_mode();
    let recovery = copy::recovery(context.get(REG_RIP));
    if port.is_null() || !is_guest && recovery.is_none() {
        return false;
    }
    // SAFETY: the port is the running process's. Nothing refers to its pages in guest mode or during a copy, and nothing to
    // its `Os` in the program's own code.
    unsafe {
        // A loop with a trap is no cycle, because traps are counted.
        if !is_guest || !(*(*port).os).busy.is_stepping() {
            context.set_flag(SINGLE_STEP, false);
        }
        let address = info.si_addr() as usize;
        let is_access = info.si_signo == SIGSEGV && info.si_code != libc::SI_KERNEL;
        if is_access && address != context.get(REG_RIP) {
            watch.allow_calls();
            let is_allowed = (*(*port).space).pages.allow_store(address);
            if is_guest {
                watch.trap_calls();
            }
            if is_allowed {
                return true;
            }
        }
        if let Some(recovery) = recovery {
            context.set(REG_RIP, recovery);
        } else if is_access || !emulate::emulate(context, &(*(*port).space).image, &mut *(*port).os) {
            watch.note_progress();
            crash(info.si_signo, is_access.then_some(address), context);
        }
    }
    true
}

/// # Safety
/// The thread is in guest mode.
unsafe fn crash(signal: i32, address: Option<usize>, context: &mut Context<'_>) {
    let stack_pointer = context.get(REG_RSP);
    let mut caller = 0_usize;
    // SAFETY: the variable has room for a word, and the call takes three numbers.
    unsafe {
        let is_overflow = fiber::is_beyond_stack(address.unwrap_or(0)) || fiber::is_beyond_stack(stack_pointer);
        // A call through a bad pointer. No unwinder could read that code, so the backtrace begins at the caller.
        if address == Some(context.get(REG_RIP)) && copy::copy(stack_pointer, &raw mut caller as usize, 8).is_ok() {
            context.set(REG_RIP, caller.wrapping_sub(1));
            context.set(REG_RSP, stack_pointer + 8);
        }
        // After a smashed stack there is no caller either. A backtrace ends at the address 0.
        if copy::copy(context.get(REG_RIP), &raw mut caller as usize, 1).is_err() {
            context.set(REG_RIP, usize::MAX);
        }
        let is_null = address.is_some_and(|address| address < PAGE);
        let call = [private::CRASH as usize, signal as usize, is_overflow.into(), is_null.into(), 0, 0, 0];
        context.divert(call, Outcome::Dropped);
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
