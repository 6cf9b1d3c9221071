//! The C library's functions on signals. Linux reads only the first word of a `sigset_t`.

use super::wrappers::plain;
use super::{call, threads, with_errno};
use crate::abi::signal::Action;

const SET_BYTES: usize = size_of::<u64>();

pub(super) fn function(name: &str) -> Option<usize> {
    Some(match name {
        "alarm" => plain::<{ libc::SYS_alarm }> as *const (),
        "getitimer" => plain::<{ libc::SYS_getitimer }> as _,
        "kill" => plain::<{ libc::SYS_kill }> as _,
        "pthread_kill" => pthread_kill as _,
        "pthread_sigmask" => pthread_sigmask as _,
        "raise" => raise as _,
        "setitimer" => plain::<{ libc::SYS_setitimer }> as _,
        "sigaction" => sigaction as _,
        "sigaltstack" => plain::<{ libc::SYS_sigaltstack }> as _,
        "signal" => signal as _,
        "signalfd" => signalfd as _,
        "sigpending" => plain::<{ libc::SYS_rt_sigpending }> as _,
        "sigprocmask" => sized::<{ libc::SYS_rt_sigprocmask }, 3> as _,
        "sigsuspend" => sized::<{ libc::SYS_rt_sigsuspend }, 1> as _,
        "sigtimedwait" => sized::<{ libc::SYS_rt_sigtimedwait }, 3> as _,
        "sigwait" => sigwait as _,
        "sigwaitinfo" => sigwaitinfo as _,
        "tgkill" => plain::<{ libc::SYS_tgkill }> as _,
        _ => return None,
    } as usize)
}

/// A function with the first `COUNT` arguments of its system call, which also takes the size of a set.
unsafe extern "C" fn sized<const CALL: i64, const COUNT: usize>(a: usize, b: usize, c: usize) -> isize {
    let mut arguments = [a, b, c, 0];
    arguments[COUNT] = SET_BYTES;
    // SAFETY: the caller's arguments are the first of `CALL`.
    with_errno(unsafe { call(CALL, arguments) })
}

unsafe extern "C" fn pthread_sigmask(how: usize, new: usize, old: usize) -> isize {
    // SAFETY: each pointer is null or to a set.
    -unsafe { call(libc::SYS_rt_sigprocmask, [how, new, old, SET_BYTES]) }
}

unsafe extern "C" fn signalfd(descriptor: usize, set: usize, flags: usize) -> isize {
    // SAFETY: the caller passes a set.
    with_errno(unsafe { call(libc::SYS_signalfd4, [descriptor, set, SET_BYTES, flags]) })
}

unsafe extern "C" fn sigaction(signal: usize, new: *const libc::sigaction, old: *mut libc::sigaction) -> isize {
    let mut before = Action::default();
    // SAFETY: each pointer is null or to one `sigaction`, for which zero is valid. The call gets local variables.
    unsafe {
        let action = new.as_ref().map(|new| Action {
            handler: new.sa_sigaction,
            flags: new.sa_flags.cast_unsigned().into(),
            restorer: 0,
            mask: (&raw const new.sa_mask).cast::<u64>().read(),
        });
        let given = action.as_ref().map_or(0, |action| std::ptr::from_ref(action) as usize);
        let result = with_errno(call(libc::SYS_rt_sigaction, [signal, given, &raw mut before as usize, SET_BYTES]));
        if result == 0 && !old.is_null() {
            old.write(libc::sigaction {
                sa_sigaction: before.handler,
                sa_flags: before.flags as i32,
                ..std::mem::zeroed()
            });
            (&raw mut (*old).sa_mask).cast::<u64>().write(before.mask);
        }
        result
    }
}

unsafe extern "C" fn signal(signal: usize, handler: usize) -> usize {
    let new = Action { handler, flags: libc::SA_RESTART as u64, ..Action::default() };
    let mut old = Action { handler: libc::SIG_ERR, ..new };
    // SAFETY: the call gets local variables, and the caller vouches for its handler.
    with_errno(unsafe {
        call(libc::SYS_rt_sigaction, [signal, &raw const new as usize, &raw mut old as usize, SET_BYTES])
    });
    old.handler
}

unsafe extern "C" fn pthread_kill(thread: usize, signal: usize) -> isize {
    // SAFETY: the caller's handle is valid, and the call takes no pointer.
    unsafe { threads::id_of(thread).map_or(0, |id| -call(libc::SYS_tkill, [id, signal])) }
}

unsafe extern "C" fn raise(signal: usize) -> isize {
    // SAFETY: a thread's own handle is valid.
    with_errno(-unsafe { pthread_kill(threads::pthread_self(), signal) })
}

unsafe extern "C" fn sigwaitinfo(set: usize, info: usize) -> isize {
    // SAFETY: the caller passes a set, and null or room for the information.
    with_errno(unsafe { call(libc::SYS_rt_sigtimedwait, [set, info, 0, SET_BYTES]) })
}

unsafe extern "C" fn sigwait(set: usize, signal: &mut std::mem::MaybeUninit<i32>) -> i32 {
    loop {
        // SAFETY: the caller passes a set.
        match unsafe { call(libc::SYS_rt_sigtimedwait, [set, 0, 0, SET_BYTES]) } as i32 {
            number @ 1.. => {
                signal.write(number);
                return 0;
            }
            error if -error != libc::EINTR => return -error,
            _ => {}
        }
    }
}
