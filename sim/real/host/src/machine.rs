//! Faults of disk, clocks and processor, injected between an actor and the operating system.
//!
//! They hold for the whole OS process. Only a parent [`Cluster`](crate::Cluster) orders them, so a service never has any,
//! and pays one check of a flag for each call.

use crate::clock;
use contract::{DiskError, Duration, Time, Wall};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::hash::{BuildHasher, RandomState};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};

/// The machine as the actors of this OS process see it.
pub(crate) static MACHINE: Machine = Machine::new();

/// A fault of one machine. Chances are fractions of one.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum MachineFault {
    /// Reads and changes fail with EIO, with this chance. Half of the failed changes take effect anyway.
    DiskError(f64),
    /// Syncs fail with EIO, with this chance.
    SyncError(f64),
    /// Every change fails with EROFS.
    ReadOnly,
    /// Reads and writes transfer only a part, with this chance.
    Short(f64),
    /// Disk calls take longer, with this chance, by a time between these two.
    SlowDisk(f64, (Duration, Duration)),
    /// Disk calls return only when the fault ends, with this chance.
    HungDisk(f64),
    /// Each message takes longer to handle, by a time between these two.
    SlowProcessor((Duration, Duration)),
    /// The wall clock is ahead by so many nanoseconds.
    Offset(i64),
    /// Both clocks run fast by this fraction. What they gain, they keep.
    Drift(f64),
}

/// The kind of a disk call, as far as faults distinguish it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Call {
    Read,
    Change,
    Sync,
}

/// The faults that are in effect.
pub(crate) struct Machine {
    /// Whether there has ever been a fault.
    any: AtomicBool,
    state: Mutex<State>,
    ended: Condvar,
}

struct State {
    active: BTreeMap<u64, Active>,
    /// The time that the clocks have gained in drifts that are over, in nanoseconds.
    gained: i64,
    /// The last reading of the monotonic clock, which must not go back when an order arrives late.
    read: Time,
}

struct Active {
    fault: MachineFault,
    /// Its planned start and end, in true time.
    during: (Time, Time),
    effects: u64,
}

impl MachineFault {
    /// The time that clocks have gained until `now`, in nanoseconds. All processes of a node compute the same.
    pub(crate) fn gain(self, (from, until): (Time, Time), now: Time) -> i64 {
        let MachineFault::Drift(rate) = self else { return 0 };
        (now.min(until).since(from).as_nanos() as f64 * rate) as i64
    }
}

// Without the feature, nobody orders faults.
#[cfg_attr(not(feature = "cluster"), allow(dead_code))]
impl Machine {
    const fn new() -> Machine {
        let state = State { active: BTreeMap::new(), gained: 0, read: Time::ZERO };
        Machine { any: AtomicBool::new(false), state: Mutex::new(state), ended: Condvar::new() }
    }

    /// Begins a fault, unless it has begun.
    pub(crate) fn begin(&self, id: u64, fault: MachineFault, during: (Time, Time)) {
        self.change().active.entry(id).or_insert(Active { fault, during, effects: 0 });
    }

    /// Ends a fault at the true time `at`, and returns how often it had an effect.
    pub(crate) fn end(&self, id: u64, at: Time) -> u64 {
        let Some(mut state) = self.faulty() else { return 0 };
        let Some(ended) = state.active.remove(&id) else { return 0 };
        state.gained += ended.fault.gain(ended.during, at);
        self.ended.notify_all();
        ended.effects
    }

    /// Sets the clocks to what they had gained before this process started.
    pub(crate) fn inherit(&self, gained: i64) {
        if gained != 0 || self.any.load(Ordering::Relaxed) {
            let mut state = self.change();
            (state.gained, state.read) = (gained, Time::ZERO);
        }
    }

    pub(crate) fn now(&self) -> Time {
        let truth = clock::monotonic();
        let Some(mut state) = self.faulty() else { return truth };
        let shown = Time(truth.0.saturating_add_signed(state.gain(truth)));
        state.read = state.read.max(shown);
        state.read
    }

    pub(crate) fn wall(&self) -> Wall {
        let Some(mut state) = self.faulty() else { return clock::wall() };
        let offset = state.meet(|_, fault| if let MachineFault::Offset(by) = fault { Some(by) } else { None });
        Wall(clock::wall().0.saturating_add(state.gain(clock::monotonic())).saturating_add(offset.unwrap_or(0)))
    }

    /// Takes the time that a slow processor needs for a message.
    pub(crate) fn compute(&self) {
        self.delay(|fault| if let MachineFault::SlowProcessor(by) = fault { Some(by) } else { None });
    }

    /// Waits for a slow or hung disk. Returns the error with which a call fails, and whether it takes effect anyway.
    pub(crate) fn disk(&self, call: Call) -> Option<(DiskError, bool)> {
        use MachineFault as F;
        self.delay(|fault| if let F::SlowDisk(chance, by) = fault { hits(chance).then_some(by) } else { None });
        let mut state = self.faulty()?;
        if let Some(id) = state.meet(|id, fault| matches!(fault, F::HungDisk(chance) if hits(chance)).then_some(id)) {
            let waited = self.ended.wait_while(state, |state| state.active.contains_key(&id));
            state = waited.unwrap_or_else(PoisonError::into_inner);
        }
        state.meet(|_, fault| match (fault, call) {
            (F::ReadOnly, Call::Change) => Some((DiskError::ReadOnly, false)),
            (F::DiskError(chance), Call::Read | Call::Change) | (F::SyncError(chance), Call::Sync) => {
                hits(chance).then(|| (DiskError::Io, call != Call::Read && hits(0.5)))
            }
            _ => None,
        })
    }

    /// How many of `whole` bytes one call transfers.
    pub(crate) fn part(&self, whole: usize) -> usize {
        let short = |_, fault| matches!(fault, MachineFault::Short(chance) if whole > 1 && hits(chance)).then_some(());
        let met = self.faulty().and_then(|mut state| state.meet(short));
        met.map_or(whole, |()| 1 + ((whole - 1) as f64 * fraction()) as usize)
    }

    fn delay(&self, by: impl Fn(MachineFault) -> Option<(Duration, Duration)>) {
        if let Some((least, most)) = self.faulty().and_then(|mut state| state.meet(|_, fault| by(fault))) {
            std::thread::sleep(least + most.saturating_sub(least).mul_f64(fraction()));
        }
    }

    fn faulty(&self) -> Option<MutexGuard<'_, State>> {
        self.any.load(Ordering::Relaxed).then(|| self.change())
    }

    fn change(&self) -> MutexGuard<'_, State> {
        // No change of the state can stop half-way.
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        if !self.any.swap(true, Ordering::SeqCst) {
            state.read = clock::monotonic();
        }
        state
    }
}

impl State {
    /// The effect of the first fault that has one, which is counted.
    fn meet<T>(&mut self, effect: impl Fn(u64, MachineFault) -> Option<T>) -> Option<T> {
        self.active.iter_mut().find_map(|(&id, active)| effect(id, active.fault).inspect(|_| active.effects += 1))
    }

    fn gain(&mut self, now: Time) -> i64 {
        self.meet(|_, fault| matches!(fault, MachineFault::Drift(_)).then_some(()));
        self.gained + self.active.values().map(|active| active.fault.gain(active.during, now)).sum::<i64>()
    }
}

/// A random number from 0 to just below 1. The standard library keys each hasher differently.
fn fraction() -> f64 {
    f64::from(RandomState::new().hash_one(()) as u32) / 2_f64.powi(32)
}

fn hits(chance: f64) -> bool {
    fraction() < chance
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with(fault: MachineFault) -> Machine {
        let machine = Machine::new();
        machine.begin(7, fault, (clock::monotonic(), Time::MAX));
        machine
    }

    #[test]
    fn each_error_meets_only_its_calls_and_ends() {
        let (io, read_only) = (Some(DiskError::Io), Some(DiskError::ReadOnly));
        for (fault, expected) in [
            (MachineFault::DiskError(1.0), [io, io, None]),
            (MachineFault::DiskError(0.0), [None; 3]),
            (MachineFault::SyncError(1.0), [None, None, io]),
            (MachineFault::ReadOnly, [None, read_only, None]),
        ] {
            let machine = with(fault);
            let errors = || [Call::Read, Call::Change, Call::Sync].map(|call| machine.disk(call).map(|it| it.0));
            assert_eq!(errors(), expected, "{fault:?}");
            assert_eq!(machine.end(7, Time::MAX), expected.iter().flatten().count() as u64);
            assert_eq!(errors(), [None; 3]);
        }
    }

    #[test]
    fn a_short_call_transfers_something_and_not_everything() {
        let machine = with(MachineFault::Short(1.0));
        assert_eq!([0, 1, 2].map(|whole| machine.part(whole)), [0, 1, 1]);
        assert!((0..1_000).all(|_| (1..5).contains(&machine.part(5))));
    }

    #[test]
    fn a_hung_call_returns_when_the_fault_ends() {
        let machine = with(MachineFault::HungDisk(1.0));
        std::thread::scope(|scope| {
            let call = scope.spawn(|| machine.disk(Call::Sync));
            while machine.change().active[&7].effects == 0 {
                std::thread::yield_now();
            }
            assert!(!call.is_finished());
            machine.end(7, Time::MAX);
            assert_eq!(call.join().unwrap(), None);
        });
    }

    #[test]
    fn clocks_keep_what_they_gained_and_never_go_back() {
        let (machine, second) = (Machine::new(), (Time::ZERO, Time(1_000_000_000)));
        machine.begin(1, MachineFault::Drift(3_600.0), second);
        machine.end(1, Time::MAX);
        let ahead = machine.now();
        assert!(ahead.since(clock::monotonic()) > Duration::from_secs(3_000));
        machine.begin(2, MachineFault::Drift(-3_600.0), second);
        assert_eq!(machine.now(), ahead);
        machine.begin(3, MachineFault::Offset(-1_000_000_000_000), second);
        assert!(machine.wall().0 < clock::wall().0 - 900_000_000_000);
    }
}
