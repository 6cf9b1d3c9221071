//! Keeps a child on the core of the thread that takes turns with it.
//!
//! Only one of the two runs at a time. Linux would still spread them over two cores, and each hand-over would then wait for
//! the other core to wake up or to become free. Programs cannot see any of this, so errors are ignored.

use libc::{cpu_set_t, pid_t};
use std::cell::Cell;

/// After this many hand-overs, Linux may wake the thread on any core. That separates two jobs that have met on one.
const HAND_OVERS_MAX: u32 = 1024;
/// A program that computes has few hand-overs, so each of its ticks counts as this many.
const HAND_OVERS_A_TICK: u32 = 64;
const THIS_THREAD: pid_t = 0;

thread_local! {
    /// The cores that this thread may use, and the one to which it is bound for now.
    static BOUND: Cell<Option<(cpu_set_t, usize)>> = const { Cell::new(None) };
    static IS_IN_TURN: Cell<bool> = const { Cell::new(false) };
    static HAND_OVERS: Cell<u32> = const { Cell::new(0) };
}

/// While it lives, hand-overs bind this thread. Other code must not find it bound: it may count cores, or start threads.
pub(super) struct Turn;

impl Turn {
    pub fn begin() -> Turn {
        IS_IN_TURN.set(true);
        Turn
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        IS_IN_TURN.set(false);
        release();
    }
}

/// The core to which a child is bound, if that is known.
#[derive(Clone, Copy, Default)]
pub(super) struct ChildCore(Option<usize>);

impl ChildCore {
    /// Call it before each hand-over to the child with this process id.
    pub fn follow_thread(&mut self, child: u32) {
        let Some(core) = IS_IN_TURN.get().then(bind).flatten() else { return };
        if self.0.replace(core) != Some(core) {
            set(child as pid_t, &only(core));
        }
        HAND_OVERS.set(HAND_OVERS.get() + 1);
        if HAND_OVERS.get() >= HAND_OVERS_MAX {
            HAND_OVERS.set(0);
            release();
        }
    }
}

pub(super) fn count_tick() {
    HAND_OVERS.set(HAND_OVERS.get() + HAND_OVERS_A_TICK);
}

/// Binds this thread to the core on which it runs, and returns that.
fn bind() -> Option<usize> {
    if let Some((_, core)) = BOUND.get() {
        return Some(core);
    }
    // SAFETY: it takes no argument.
    let core = usize::try_from(unsafe { libc::sched_getcpu() }).ok().filter(|it| *it < libc::CPU_SETSIZE as usize)?;
    let allowed = allowed()?;
    set(THIS_THREAD, &only(core));
    BOUND.set(Some((allowed, core)));
    Some(core)
}

fn release() {
    if let Some((allowed, _)) = BOUND.take() {
        set(THIS_THREAD, &allowed);
    }
}

fn allowed() -> Option<cpu_set_t> {
    let mut cores = only(0);
    // SAFETY: the set is a local variable of this size.
    (unsafe { libc::sched_getaffinity(THIS_THREAD, size_of_val(&cores), &raw mut cores) } == 0).then_some(cores)
}

fn only(core: usize) -> cpu_set_t {
    // SAFETY: a set is an array of integers, and `CPU_SET` checks its index.
    unsafe {
        let mut cores = std::mem::zeroed();
        libc::CPU_SET(core, &mut cores);
        cores
    }
}

fn set(process: pid_t, cores: &cpu_set_t) {
    // SAFETY: it only reads the set, which has this size.
    unsafe { libc::sched_setaffinity(process, size_of_val(cores), cores) };
}

#[cfg(test)]
mod tests {
    use super::super::child::{Child, call};
    use super::*;

    fn cores_of(task: impl std::fmt::Display) -> String {
        let status = std::fs::read_to_string(format!("/proc/{task}/status")).unwrap();
        status.lines().find_map(|line| line.strip_prefix("Cpus_allowed_list:")).unwrap().trim().to_owned()
    }

    #[test]
    fn a_child_shares_one_core_with_its_thread_which_is_free_again_now_and_then_and_after_the_turn() {
        let (free, mut child) = (cores_of("thread-self"), Child::spawn().unwrap());
        let mut hand_over = || child.make(&[call(libc::SYS_getpid, [])].into()).unwrap();
        let turn = Turn::begin();
        for _ in 1..HAND_OVERS_MAX - 1 {
            hand_over();
        }
        assert_eq!(cores_of(hand_over()).parse::<usize>().unwrap().to_string(), cores_of("thread-self"));
        hand_over();
        assert_eq!(cores_of("thread-self"), free);
        hand_over();
        drop(turn);
        assert_eq!(cores_of("thread-self"), free);
    }
}
