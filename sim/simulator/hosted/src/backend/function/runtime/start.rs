//! The start and the end of a process.

use super::handle::text;
use super::{call, environment, handle, heap, threads};
use crate::abi::private;
use crate::setup::{Entry, Setup};
use libc::c_char;
use std::ops::Range;
use std::sync::{Arc, OnceLock};

/// The host's parameters for a process, which only reads them.
pub struct Launch {
    pub setup: Arc<Setup>,
    /// [`Setup::main`] in the copy.
    pub main: usize,
    pub heap: Range<usize>,
    /// An array of functions in the copy.
    pub constructors: Range<usize>,
    /// The host's coverage counters, which an instrumented process does write to.
    pub probes: probe::Link,
    /// libgcc's `_Unwind_RaiseException`. In a copy that name means [`raise`].
    pub raise: Raise,
}

static RAISE: OnceLock<Raise> = OnceLock::new();

type Raise = unsafe extern "C-unwind" fn(usize) -> i32;
type Constructor = unsafe extern "C" fn(i32, *const *const c_char, *const *mut c_char);

/// The main thread.
pub unsafe extern "C" fn main(launch: &Launch) -> ! {
    // SAFETY: this is the first code of a fresh copy, and the addresses are that copy's.
    unsafe {
        heap::begin(&launch.heap);
        threads::begin();
        launch.probes.adopt();
        RAISE.get_or_init(|| launch.raise);
        let arguments = environment::begin(&launch.setup);
        for at in launch.constructors.clone().step_by(size_of::<Constructor>()) {
            (*(at as *const Constructor))(launch.setup.args.len() as i32, arguments, environment::variables());
        }
        handle::begin(&launch.setup);
        std::panic::set_hook(Box::new(on_panic));
        let _facts = super::facts::listen();
        let run = || std::mem::transmute::<usize, Entry>(launch.main)(&launch.setup);
        match std::panic::catch_unwind(std::panic::AssertUnwindSafe(run)) {
            Ok(Ok(())) => call(libc::SYS_exit_group, [0]),
            Ok(Err(error)) => call(private::FAIL, [text(&error).as_ptr() as usize]),
            // The scenario expected this panic.
            Err(_) => call(libc::SYS_exit_group, [101]),
        };
    }
    unreachable!("the process has ended")
}

/// A runtime would catch the panic of a task, and the run would pass.
fn on_panic(info: &std::panic::PanicHookInfo<'_>) {
    let message = text(info.payload_as_str().unwrap_or("a panic without a message"));
    let place = text(&info.location().map_or_default(|at| format!("{}:{}", at.file(), at.line())));
    // SAFETY: the hook is installed only in a copy, and both texts end with a zero byte.
    unsafe { call(private::PANIC, [message.as_ptr() as usize, place.as_ptr() as usize]) };
}

/// `_Unwind_RaiseException`, which every panic calls, even if the program has replaced our hook.
pub(super) unsafe extern "C-unwind" fn raise(exception: usize) -> i32 {
    // SAFETY: the call has no arguments, and the exception goes unchanged to the function that it was made for.
    unsafe {
        call(private::UNWIND, []);
        RAISE.get().expect("the process has started")(exception)
    }
}

/// `_Unwind_Backtrace`. A backtrace would be empty without symbols, and its addresses differ from run to run.
pub(super) extern "C" fn no_backtrace() -> i32 {
    const END_OF_STACK: i32 = 5;
    END_OF_STACK
}

pub(super) unsafe extern "C" fn abort() {
    // SAFETY: the argument is a flag.
    unsafe { call(private::ABORT, [heap::has_run_out().into()]) };
}

/// Clears the stack below the caller, where reading the host's parameters has left addresses that differ between runs.
#[unsafe(naked)]
pub extern "C" fn scrub_stack() {
    std::arch::naked_asm!("lea rdi, [rsp - {BYTES}]; mov ecx, {BYTES}; xor eax, eax; rep stosb; ret", BYTES = const 16 << 10)
}
