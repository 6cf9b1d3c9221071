//! POSIX threads and their keys. Mutexes and condition variables are glibc's own, whose futex calls are trapped.

use super::call;
use super::subscriber::IS_SEARCHING;
use crate::abi::{PAGE, THREAD_ID, private};
use libc::{c_char, pthread_attr_t};
use std::cell::{Cell, RefCell};
use std::mem::ManuallyDrop;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, AtomicUsize, Ordering::Relaxed};

/// POSIX requires that this many thread-specific keys can exist at a time.
pub(super) const KEYS_MAX: usize = 128;
/// The `pthread_t` of the main thread, which points to nothing.
const MAIN: usize = 1;
/// `PTHREAD_DESTRUCTOR_ITERATIONS`.
const DESTRUCTOR_ROUNDS: usize = 4;

type Routine = unsafe extern "C" fn(usize) -> usize;
type Destructor = unsafe extern "C" fn(usize);

/// What a `pthread_t` points to. The thread and its handle each own a reference.
struct Thread {
    routine: Routine,
    argument: usize,
    has_listener: bool,
    id: AtomicUsize,
    result: AtomicUsize,
    /// A futex.
    has_ended: AtomicU32,
}

struct Cleanup {
    destructor: Destructor,
    object: usize,
}

struct Key {
    /// Odd while the key exists. A value that a thread has stored in an earlier generation does not count.
    generation: AtomicUsize,
    destructor: AtomicUsize,
}

#[derive(Clone, Copy)]
struct Value {
    generation: usize,
    value: usize,
}

// None of these has a destructor, since they implement destructors.
thread_local! {
    static CURRENT: Cell<usize> = const { Cell::new(MAIN) };
    static CLEANUPS: RefCell<ManuallyDrop<Vec<Cleanup>>> = const { RefCell::new(ManuallyDrop::new(Vec::new())) };
    static VALUES: [Cell<Value>; KEYS_MAX] = const { [const { Cell::new(Value { generation: 0, value: 0 }) }; KEYS_MAX] };
}

static KEYS: [Key; KEYS_MAX] =
    [const { Key { generation: AtomicUsize::new(0), destructor: AtomicUsize::new(0) } }; KEYS_MAX];

impl Key {
    fn exists(&self) -> bool {
        self.generation.load(Relaxed) % 2 == 1
    }
}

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
        let id: usize;
        std::arch::asm!("mov {:e}, fs:{AT}", out(reg) id, AT = const THREAD_ID, options(nostack, readonly));
        thread.id.store(id, Relaxed);
        let facts = thread.has_listener.then(super::facts::listen);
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
        for key in (0..DESTRUCTOR_ROUNDS).flat_map(|_| 0..KEYS_MAX) {
            let destructor = std::mem::transmute::<usize, Option<Destructor>>(KEYS[key].destructor.load(Relaxed));
            if let Some(destructor) = destructor
                && let value @ 1.. = pthread_getspecific(key as u32)
            {
                pthread_setspecific(key as u32, 0);
                destructor(value);
            }
        }
    }
}

/// glibc's own makes a call, and so leaves one of its randomised addresses on the stack of whoever starts a thread.
pub(super) unsafe extern "C" fn pthread_attr_init(attributes: *mut pthread_attr_t) -> i32 {
    // SAFETY: the attributes are writable. glibc's defaults are zeros, apart from the size of the guard, and setting that
    // is a plain store.
    unsafe {
        attributes.write_bytes(0, 1);
        libc::pthread_attr_setguardsize(attributes, PAGE)
    }
}

pub(super) unsafe extern "C" fn pthread_create(
    handle: *mut usize,
    attributes: *const pthread_attr_t,
    routine: Routine,
    argument: usize,
) -> i32 {
    let thread = Arc::new(Thread {
        routine,
        argument,
        has_listener: !IS_SEARCHING.get(),
        id: AtomicUsize::new(0),
        result: AtomicUsize::new(0),
        has_ended: AtomicU32::new(0),
    });
    let mut stack = 0;
    // SAFETY: the caller's attributes are initialised and its handle is writable. `run` takes over one reference, and
    // never returns.
    unsafe {
        if !attributes.is_null() {
            libc::pthread_attr_getstacksize(attributes, &raw mut stack);
        }
        *handle = Arc::into_raw(Arc::clone(&thread)) as usize;
        let id = call(private::SPAWN, [run as *const () as usize, Arc::into_raw(Arc::clone(&thread)) as usize, stack]);
        thread.id.store(id as usize, Relaxed);
    }
    0
}

pub(super) unsafe extern "C" fn pthread_join(handle: usize, result: *mut usize) -> i32 {
    // The end of the main thread is the end of the process.
    if handle == MAIN || handle == CURRENT.get() {
        return libc::EDEADLK;
    }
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
    if handle != MAIN {
        // SAFETY: the handle is from `pthread_create`, and is joined or detached once.
        drop(unsafe { Arc::from_raw(handle as *const Thread) });
    }
    0
}

/// `None` once the thread has ended.
///
/// # Safety
/// The handle has not been joined, and its thread is not both detached and over.
pub(super) unsafe fn id_of(handle: usize) -> Option<usize> {
    if handle == MAIN {
        // SAFETY: the call takes no pointer.
        return Some(unsafe { call(libc::SYS_getpid, []) } as usize);
    }
    // SAFETY: the handle or the thread still owns a reference.
    let thread = unsafe { &*(handle as *const Thread) };
    (thread.has_ended.load(Relaxed) == 0).then(|| thread.id.load(Relaxed))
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
    let claims = |key: &Key| !key.exists() && key.generation.fetch_or(1, Relaxed).is_multiple_of(2);
    let Some(free) = KEYS.iter().position(claims) else { return libc::EAGAIN };
    KEYS[free].destructor.store(destructor, Relaxed);
    // SAFETY: the caller passes a writable place for the key.
    unsafe { *key = free as u32 };
    0
}

fn existing(key: u32) -> Option<&'static Key> {
    KEYS.get(key as usize).filter(|key| key.exists())
}

pub(super) extern "C" fn pthread_key_delete(key: u32) -> i32 {
    let Some(key) = existing(key) else { return libc::EINVAL };
    key.destructor.store(0, Relaxed);
    key.generation.fetch_add(1, Relaxed);
    0
}

pub(super) extern "C" fn pthread_getspecific(key: u32) -> usize {
    let Some(Key { generation, .. }) = existing(key) else { return 0 };
    let stored = VALUES.with(|all| all[key as usize].get());
    if stored.generation == generation.load(Relaxed) { stored.value } else { 0 }
}

pub(super) extern "C" fn pthread_setspecific(key: u32, value: usize) -> i32 {
    let Some(Key { generation, .. }) = existing(key) else { return libc::EINVAL };
    VALUES.with(|all| all[key as usize].set(Value { generation: generation.load(Relaxed), value }));
    0
}
