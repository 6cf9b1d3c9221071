//! Keeps simulated actors away from the real network.
//!
//! An actor is ordinary code, so nothing stops it from opening a socket, and a sweep would then call a real service
//! thousands of times. On Linux, a seccomp filter makes `socket` fail for a thread and for all that it starts. The
//! error number stays behind in the thread, where the kernel finds it after the handler and fails the run.

use std::io::{Error, ErrorKind};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

/// `ENONET`, "Machine is not on the network", which no other call of a simulating thread gives.
const BLOCKED: i32 = 64;

static IS_IN_USE: AtomicBool = AtomicBool::new(false);

/// Blocks the network for good, for this thread and the threads and processes that it starts from now on.
pub fn isolate_this_thread() {
    // Emulators and some sandboxes refuse filters. Simulating matters more than the guard.
    IS_IN_USE.fetch_or(block_sockets().is_some(), Relaxed);
}

/// Runs `body` on an isolated thread of its own, for callers that may still need the network.
pub fn isolated<T: Send>(body: impl FnOnce() -> T + Send) -> T {
    /// As much as a main thread has.
    const STACK: usize = 8 << 20;
    let name = std::thread::current().name().unwrap_or("simulator").to_owned();
    std::thread::scope(|scope| {
        let thread = std::thread::Builder::new().name(name).stack_size(STACK).spawn_scoped(scope, || {
            isolate_this_thread();
            body()
        });
        thread.expect("this machine has room for a thread").join().unwrap_or_else(|it| std::panic::resume_unwind(it))
    })
}

/// What the kernel asks after each handler, if any thread is isolated.
pub(crate) fn detector() -> Option<fn() -> bool> {
    IS_IN_USE.load(Relaxed).then_some(take_blocked_call)
}

/// Whether the filter has refused a call of this thread since the last time.
pub(crate) fn take_blocked_call() -> bool {
    let is_blocked = Error::last_os_error().raw_os_error() == Some(BLOCKED);
    if is_blocked {
        // Only another failing call can replace the error number without `unsafe`.
        assert!(std::fs::metadata("").is_err_and(|error| error.kind() == ErrorKind::NotFound));
    }
    is_blocked
}

#[cfg(all(target_os = "linux", any(target_arch = "x86_64", target_arch = "aarch64")))]
fn block_sockets() -> Option<()> {
    use seccompiler::{BpfProgram, SeccompAction, SeccompFilter};
    const _: () = assert!(BLOCKED == libc::ENONET);
    let (calls, machine) = ([(libc::SYS_socket, Vec::new())], std::env::consts::ARCH.try_into().ok()?);
    let filter = SeccompFilter::new(calls.into(), SeccompAction::Allow, SeccompAction::Errno(BLOCKED as u32), machine);
    seccompiler::apply_filter(&BpfProgram::try_from(filter.ok()?).ok()?).ok()
}

#[cfg(not(all(target_os = "linux", any(target_arch = "x86_64", target_arch = "aarch64"))))]
fn block_sockets() -> Option<()> {
    None
}
