//! POSIX threads and their keys. Mutexes and condition variables are glibc's own, whose futex calls are trapped.

use super::call;
use crate::abi::private;
use libc::{c_char, pthread_attr_t};
use std::cell::{Cell, RefCell};
use std::mem::ManuallyDrop;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, AtomicUsize, Ordering::Relaxed};

const KEYS_MAX: usize = 64;
/// `PTHREAD_DESTRUCTOR_ITERATIONS`.
const DESTRUCTOR_ROUNDS: usize = 4;

type Routine = unsafe extern "C" fn(usize) -> usize;
type Destructor = unsafe extern "C" fn(usize);

/// What a `pthread_t` points to. The thread and its handle each own a reference.
struct Thread {
    routine: Routine,
    argument: usize,
    result: AtomicUsize,
    /// A futex.
    has_ended: AtomicU32,
}

struct Cleanup {
    destructor: Destructor,
    object: usize,
}

// None of these has a destructor, since they implement destructors.
thread_local! {
    static CURRENT: Cell<usize> = const { Cell::new(1) };
    static CLEANUPS: RefCell<ManuallyDrop<Vec<Cleanup>>> = const { RefCell::new(ManuallyDrop::new(Vec::new())) };
    static VALUES: [Cell<usize>; KEYS_MAX] = const { [const { Cell::new(0) }; KEYS_MAX] };
}

static KEYS: AtomicUsize = AtomicUsize::new(0);
static DESTRUCTORS: [AtomicUsize; KEYS_MAX] = [const { AtomicUsize::new(0) }; KEYS_MAX];

/// Sets up what glibc sets up in a new thread: the tables of `<ctype.h>`.
pub(super) fn begin() {
    const LC_GLOBAL_LOCALE: libc::locale_t = -1_isize as libc::locale_t;
    // SAFETY: that locale always exists.
    unsafe { libc::uselocale(LC_GLOBAL_LOCALE) };
}

unsafe extern "C" fn run(thread: *const Thread) -> ! {
    begin();
    CURRENT.set(thread as usize);
    // SAFETY: `pthread_create` passed a reference, and the program vouches for its routine and its destructors.
    unsafe {
        let thread = Arc::from_raw(thread);
        let facts = super::facts::listen();
        thread.result.store((thread.routine)(thread.argument), Relaxed);
        drop(facts);
        clean_up();
        thread.has_ended.store(1, Relaxed);
        call(libc::SYS_futex, [thread.has_ended.as_ptr() as usize, libc::FUTEX_WAKE as usize, 1]);
        drop(thread);
        call(libc::SYS_exit, [0]);
    }
    unreachable!("the thread has ended")
}

unsafe fn clean_up() {
    // SAFETY: the program registered each destructor for its object.
    unsafe {
        while let Some(Cleanup { destructor, object }) = CLEANUPS.with_borrow_mut(|all| all.pop()) {
            destructor(object);
        }
        CLEANUPS.with_borrow_mut(|all| all.shrink_to_fit());
        for key in (0..DESTRUCTOR_ROUNDS).flat_map(|_| 0..KEYS.load(Relaxed)) {
            let destructor = std::mem::transmute::<usize, Option<Destructor>>(DESTRUCTORS[key].load(Relaxed));
            if let Some(destructor) = destructor
                && let value @ 1.. = VALUES.with(|all| all[key].take())
            {
                destructor(value);
            }
        }
    }
}

pub(super) unsafe extern "C" fn pthread_create(
    handle: *mut usize,
    attributes: *const pthread_attr_t,
    routine: Routine,
    argument: usize,
) -> i32 {
    let thread = Arc::new(Thread { routine, argument, result: AtomicUsize::new(0), has_ended: AtomicU32::new(0) });
    let mut stack = 0;
    // SAFETY: the caller's attributes are initialised and its handle is writable. `run` takes over one reference, and
    // never returns.
    unsafe {
        if !attributes.is_null() {
            libc::pthread_attr_getstacksize(attributes, &raw mut stack);
        }
        *handle = Arc::into_raw(Arc::clone(&thread)) as usize;
        call(private::SPAWN, [run as *const () as usize, Arc::into_raw(thread) as usize, stack]);
    }
    0
}

pub(super) unsafe extern "C" fn pthread_join(handle: usize, result: *mut usize) -> i32 {
    // SAFETY: the handle is from `pthread_create`, and is joined or detached once.
    unsafe {
        let thread = Arc::from_raw(handle as *const Thread);
        while thread.has_ended.load(Relaxed) == 0 {
            call(libc::SYS_futex, [thread.has_ended.as_ptr() as usize, libc::FUTEX_WAIT as usize, 0]);
        }
        if !result.is_null() {
            *result = thread.result.load(Relaxed);
        }
    }
    0
}

pub(super) unsafe extern "C" fn pthread_detach(handle: usize) -> i32 {
    // SAFETY: the handle is from `pthread_create`, and is joined or detached once.
    drop(unsafe { Arc::from_raw(handle as *const Thread) });
    0
}

pub(super) extern "C" fn pthread_self() -> usize {
    CURRENT.get()
}

pub(super) unsafe extern "C" fn pthread_setname_np(handle: usize, name: *const c_char) -> i32 {
    if handle == CURRENT.get() {
        // SAFETY: the caller passes a C string.
        unsafe { call(libc::SYS_prctl, [libc::PR_SET_NAME as usize, name as usize]) };
    }
    0
}

pub(super) extern "C" fn __cxa_thread_atexit_impl(destructor: Destructor, object: usize) -> i32 {
    CLEANUPS.with_borrow_mut(|all| all.push(Cleanup { destructor, object }));
    0
}

pub(super) unsafe extern "C" fn pthread_key_create(key: *mut u32, destructor: usize) -> i32 {
    let next = KEYS.load(Relaxed);
    let Some(slot) = DESTRUCTORS.get(next) else { return libc::EAGAIN };
    slot.store(destructor, Relaxed);
    KEYS.store(next + 1, Relaxed);
    // SAFETY: the caller passes a writable place for the key.
    unsafe { *key = next as u32 };
    0
}

pub(super) extern "C" fn pthread_key_delete(key: u32) -> i32 {
    let Some(slot) = DESTRUCTORS.get(key as usize) else { return libc::EINVAL };
    slot.store(0, Relaxed);
    0
}

pub(super) extern "C" fn pthread_getspecific(key: u32) -> usize {
    VALUES.with(|all| all.get(key as usize).map_or(0, Cell::get))
}

pub(super) extern "C" fn pthread_setspecific(key: u32, value: usize) -> i32 {
    VALUES.with(|all| all.get(key as usize).map(|slot| slot.set(value))).map_or(libc::EINVAL, |()| 0)
}
