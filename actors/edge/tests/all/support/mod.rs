//! A rig for directed tests: one process whose disk fails on demand, and which can be cut off after any effect.

pub mod custody;

use component::{Question, ReplyMessage, RequestMessage};
use contract::cell::{Blueprint, Cell, Stop};
use contract::plan::Directory;
use contract::{Addr, Duration, Halt, Message, ProcessId};
use custody::Custody;
use kit::{FakeDisk, FakeHost};
use std::sync::Arc;

/// One process on one disk.
pub struct Rig {
    /// Its host.
    pub world: FakeHost,
    blueprint: Arc<dyn Blueprint>,
    cell: Option<Box<dyn Cell>>,
}

/// The address of a peer.
pub fn addr<M: Message>(process: u32) -> Addr<M> {
    Directory::known(ProcessId(process))
}

impl Rig {
    /// Boots a process on an empty disk.
    pub fn new(blueprint: Arc<dyn Blueprint>) -> Rig {
        let mut rig = Rig::off(blueprint, FakeDisk::default());
        rig.boot().unwrap();
        rig
    }

    /// A process on that disk that has not booted yet.
    pub fn off(blueprint: Arc<dyn Blueprint>, disk: FakeDisk) -> Rig {
        Rig { world: FakeHost { disk, ..FakeHost::default() }, blueprint, cell: None }
    }

    /// Boots it; if it halts, fails with the reason.
    pub fn boot(&mut self) -> Result<(), Halt> {
        self.kill();
        self.start()
    }

    /// Boots it, and cuts it off after `fuel` effects.
    pub fn boot_with_fuel(&mut self, fuel: u32) -> Result<(), Halt> {
        self.kill();
        self.world.disk.fuel = Some(fuel);
        self.start()
    }

    fn start(&mut self) -> Result<(), Halt> {
        self.world.alarms.clear();
        let cell = self.blueprint.boot(&mut self.world)?;
        self.cell = Some(cell);
        Ok(())
    }

    /// Delivers a message. If the process halts, it ends, and this fails with the reason.
    pub fn send<M: Message>(&mut self, from: u32, message: M) -> Result<(), Halt> {
        let cell = self.cell.as_mut().expect("the process runs");
        match cell.deliver(ProcessId(from), Box::new(message), &mut self.world) {
            Ok(()) => Ok(()),
            Err(Stop::Halt(halt)) => {
                self.cell = None;
                Err(halt)
            }
            Err(Stop::Refused(why)) => panic!("refused: {why:?}"),
        }
    }

    /// Asks it; `None` if it does not answer.
    pub fn ask<Q: Question>(&mut self, from: u32, id: u64, question: Q) -> Option<Q::Answer> {
        self.send(from, RequestMessage { id, reply_to: addr(from), question }).ok()?;
        let answers = self.take::<ReplyMessage<Q>>().into_iter().map(|(_, answered)| answered);
        answers.filter(|answered| answered.id == id).last().map(|answered| answered.answer)
    }

    /// Whether it is running.
    pub fn is_up(&self) -> bool {
        self.cell.is_some()
    }

    /// Kills it; the page cache survives.
    pub fn kill(&mut self) {
        self.cell = None;
        self.world.disk.process_crash();
    }

    /// Kills it and drops everything that is not durable.
    pub fn power_loss(&mut self) {
        self.cell = None;
        self.world.disk.power_loss();
    }

    /// Advances the clock and fires the timers that are due.
    pub fn wait(&mut self, span: Duration) -> Result<(), Stop> {
        let end = self.world.now + span;
        while let Some(alarm) = self.world.next_alarm(end) {
            let cell = self.cell.as_mut().expect("the process runs");
            if let Err(stop) = cell.fire(alarm, &mut self.world) {
                self.cell = None;
                return Err(stop);
            }
        }
        Ok(())
    }

    /// Takes the messages of that type, oldest first, and drops the others.
    pub fn take<M: Message>(&mut self) -> Vec<(ProcessId, M)> {
        self.world.take()
    }

    /// How many facts of that kind it stated.
    pub fn count(&self, kind: &str) -> usize {
        self.world.count(kind)
    }

    /// Where its facts say that the records are.
    pub fn custody(&self) -> Custody {
        let mut custody = Custody::default();
        for fact in &self.world.facts {
            let _ = custody.observe(fact);
        }
        custody
    }

    /// The first invariant that its facts break.
    pub fn broken(&self) -> Option<String> {
        let mut custody = Custody::default();
        self.world.facts.iter().find_map(|fact| custody.observe(fact).err()).map(|error| error.to_string())
    }
}
