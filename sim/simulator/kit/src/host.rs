//! A host for one process, which a test drives by hand.

use crate::FakeDisk;
use contract::disk::Storage;
use contract::host::{Host, Identity, Liveness};
use contract::timer::Alarm;
use contract::{Duration, Fact, Message, Payload, Pid, ProcessId, Time, Wall};

/// Keeps what its process does. Messages and facts use up [`FakeDisk::fuel`] as disk calls do, so a process can be cut off
/// after any effect.
#[derive(Default)]
pub struct FakeHost {
    /// The number of the process.
    pub me: u32,
    /// The time, which only the test and [`FakeHost::next_alarm`] move.
    pub now: Time,
    /// The state of its random numbers.
    pub draws: u64,
    /// The disk.
    pub disk: FakeDisk,
    /// Messages that no test has taken yet.
    pub sent: Vec<(ProcessId, Box<dyn Payload>)>,
    /// All facts.
    pub facts: Vec<Fact>,
    /// Alarms that have not rung, with those of timers that were replaced or cancelled.
    pub alarms: Vec<(Time, Alarm)>,
    /// Lower values for the constants that the process reads through `limit!`, by their names.
    pub limits: Vec<(&'static str, u64)>,
}

impl FakeHost {
    /// Takes the messages of that type, oldest first, and drops the others.
    pub fn take<M: Message>(&mut self) -> Vec<(ProcessId, M)> {
        let sent = std::mem::take(&mut self.sent).into_iter();
        sent.filter_map(|(to, payload)| Some((to, *payload.into_any().downcast().ok()?))).collect()
    }

    /// How many facts of that kind there are.
    pub fn count(&self, kind: &str) -> usize {
        self.facts.iter().filter(|fact| fact.kind == kind).count()
    }

    /// Moves the clock to the next alarm and returns that. If none is due by `end`, moves it there.
    pub fn next_alarm(&mut self, end: Time) -> Option<Alarm> {
        let due = (0..self.alarms.len()).filter(|index| self.alarms[*index].0 <= end);
        let next = due.min_by_key(|index| self.alarms[*index].0).map(|index| self.alarms.remove(index));
        self.now = next.map_or(end, |(at, _)| at).max(self.now);
        next.map(|(_, alarm)| alarm)
    }

    /// Uses up one effect; `false` once the process is cut off.
    fn has_fuel(&mut self) -> bool {
        let has = self.disk.fuel != Some(0);
        self.disk.fuel = self.disk.fuel.map(|fuel| fuel.saturating_sub(1));
        has
    }
}

impl Host for FakeHost {
    fn me(&self) -> ProcessId {
        ProcessId(self.me)
    }
    fn identity(&self) -> Identity {
        Identity { pid: Pid(1), started: 0, boot: 1, host: 0 }
    }
    fn liveness(&self, pid: Pid) -> Liveness {
        let me = self.identity();
        if pid == me.pid { Liveness::Alive { started: me.started } } else { Liveness::Dead }
    }
    fn now(&self) -> Time {
        self.now
    }
    fn wall(&self) -> Wall {
        Wall(0)
    }
    fn limit(&mut self, path: &'static str, _least: u64, usual: u64) -> u64 {
        let name = path.rsplit(':').next().unwrap_or(path).trim();
        self.limits.iter().find(|(lowered, _)| *lowered == name).map_or(usual, |(_, value)| *value)
    }
    fn random(&mut self) -> u64 {
        // A Weyl sequence with its bits mixed: well distributed, and the same in each run.
        self.draws = self.draws.wrapping_add(0x9e37_79b9_7f4a_7c15);
        (self.draws ^ (self.draws >> 29)).wrapping_mul(0xbf58_476d_1ce4_e5b9)
    }
    fn send(&mut self, to: ProcessId, payload: Box<dyn Payload>) {
        if self.has_fuel() {
            self.sent.push((to, payload));
        }
    }
    fn arm(&mut self, alarm: Alarm, after: Duration) {
        self.alarms.push((self.now + after, alarm));
    }
    fn storage(&mut self) -> &mut dyn Storage {
        &mut self.disk
    }
    fn mark(&mut self, fact: Fact) {
        if self.has_fuel() {
            self.facts.push(fact);
        }
    }
    fn choose(&mut self, _: &'static str) -> bool {
        false
    }
}
