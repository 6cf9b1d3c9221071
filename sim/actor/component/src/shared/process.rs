//! A single process on its own machine, for tests and for file protocols run by `stormproof exhaust`.

use crate::shared::stop::Step;
use crate::shared::turn::{Journal, Turn};
use contract::disk::Storage;
use contract::host::{Host, Identity, Liveness};
use contract::timer::Alarm;
use contract::{Disk, Duration, Fact, Payload, Pid, ProcessId, Time, Wall};
use std::cell::Cell;

/// A test process between two operations. Its clock advances only while it waits, and its random numbers are a counter.
/// Each operation is passed the disk, so tests can inject faults and run several processes on one disk.
#[derive(Clone, Debug)]
pub struct Process {
    /// Its identity.
    pub identity: Identity,
    /// Its clock.
    pub now: Time,
    /// How many random numbers it has drawn. The next one is this plus one.
    pub drawn: u64,
    /// How many facts it has emitted.
    pub said: u64,
}

impl Process {
    /// The process started at that time of that boot. Another start time makes it a different process.
    pub fn start(boot: u64, started: u64) -> Process {
        let identity = Identity { pid: Pid(1), started, boot, host: 1 };
        Process { identity, now: Time::ZERO, drawn: 0, said: 0 }
    }

    /// Runs an operation to its end, as a program does.
    ///
    /// # Errors
    /// Those of the operation.
    pub fn run<T, E, P: Default>(
        &mut self,
        disk: &mut Disk<'_>,
        operation: impl FnOnce(&mut Turn<'_, P>) -> Step<T, E>,
    ) -> Result<T, E> {
        let now = Cell::new(self.now);
        let sleep = |time| now.set(now.get() + time);
        let done = Turn::through(&mut Running { process: self, now: &now, disk }, &sleep, operation);
        self.now = now.get();
        done
    }

    /// Runs one turn of an operation, as an actor does.
    ///
    /// # Errors
    /// Those of the operation, or [`Stop::Over`](crate::shared::Stop::Over) when the turn ends first.
    pub fn turn<T, E, P>(
        &mut self,
        disk: &mut Disk<'_>,
        journal: &mut Journal,
        planted: P,
        operation: impl FnOnce(&mut Turn<'_, P>) -> Step<T, E>,
    ) -> Step<T, E> {
        let now = Cell::new(self.now);
        operation(&mut Turn::once(&mut Running { process: self, now: &now, disk }, journal, planted))
    }
}

/// A process while it runs an operation.
struct Running<'r, 'd> {
    process: &'r mut Process,
    now: &'r Cell<Time>,
    disk: &'r mut Disk<'d>,
}

impl Host for Running<'_, '_> {
    fn me(&self) -> ProcessId {
        ProcessId(0)
    }
    fn identity(&self) -> Identity {
        self.process.identity
    }
    fn liveness(&self, pid: Pid) -> Liveness {
        let Identity { pid: mine, started, .. } = self.process.identity;
        if pid == mine { Liveness::Alive { started } } else { Liveness::Dead }
    }
    fn now(&self) -> Time {
        self.now.get()
    }
    fn wall(&self) -> Wall {
        Wall::default()
    }
    // Operations use random numbers only in file names, so they must differ but need not be random.
    fn random(&mut self) -> u64 {
        self.process.drawn += 1;
        self.process.drawn
    }
    fn send(&mut self, _: ProcessId, _: Box<dyn Payload>) {
        unreachable!("operations send nothing");
    }
    fn arm(&mut self, _: Alarm, _: Duration) {
        unreachable!("operations wait with their turn");
    }
    fn storage(&mut self) -> &mut dyn Storage {
        &mut **self.disk
    }
    fn mark(&mut self, _: Fact) {
        self.process.said += 1;
    }
    fn choose(&mut self, _: &'static str) -> bool {
        false
    }
}
