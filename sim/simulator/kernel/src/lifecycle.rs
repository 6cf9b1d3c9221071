//! Notices to running programs, planned stops, and the end of a process that halts.

use crate::clock::{Clock, counted};
use crate::draw::{Identity, Step};
use crate::event::Event;
use crate::note::Note;
use crate::process::{Exit, KILLED, PlannedStop};
use crate::queue::Revision;
use crate::syscall::ProcessHost;
use crate::trace::{Record, What};
use crate::world::World;
use contract::machine::Notice;
use contract::timer::Alarm;
use contract::{Fact, Halt, NodeId, ProcessId};
use std::sync::Arc;

impl World {
    pub(crate) fn wants(&self, process: ProcessId, notice: Notice) -> bool {
        self.processes[process].cell.as_ref().is_some_and(|cell| cell.wants(notice))
    }

    /// Makes a notice the next event of a process that wants it. Like a signal, it is pending at most once.
    #[cold]
    pub(crate) fn notify(&mut self, process: ProcessId, notice: Notice) {
        let is_same = |event: &Event| matches!(event, Event::Notice { notice: other, .. } if *other == notice);
        if self.wants(process, notice) && !self.processes[process].mailbox.iter().any(is_same) {
            self.processes[process].mailbox.push_front(Event::Notice { process, notice });
            self.schedule_wake(process);
        }
    }

    /// Runs the handler of a notice, for a process that is free.
    #[cold]
    pub(crate) fn handle_notice(&mut self, process: ProcessId, notice: Notice) {
        let Some(mut cell) = self.processes[process].cell.take_if(|cell| cell.wants(notice)) else { return };
        let start = Identity::boot(process.0, self.processes[process].incarnation);
        self.lifecycles[process].notices += 1;
        let identity = start.then(Step::Timer, Alarm::NOTICE, self.lifecycles[process].notices);
        let record = Record::of_process(What::Timer, process, Alarm::NOTICE);
        let event = self.trace.push(self.now, Record { digest: identity.0, ..record });
        if self.trace.narrates() {
            self.narrate(event, Note::Notice(notice));
        }
        let mut host = ProcessHost::new(self, process, event, identity);
        let result = host.run(|host| cell.notify(notice, host));
        let local = host.end();
        self.finish(process, cell, local, result);
    }

    /// Changes a node's clock. Moves its timers if the rate changes, and tells its programs if the date jumps.
    pub(crate) fn change_clock(&mut self, node: NodeId, change: impl FnOnce(&mut Clock)) {
        let clock = &mut self.nodes[node].clock;
        let (date, drift_ppm) = (clock.wall(self.now), clock.drift_ppm());
        change(clock);
        let (has_jumped, has_new_rate) = (clock.wall(self.now) != date, clock.drift_ppm() != drift_ppm);
        if has_new_rate {
            self.move_timers(node, drift_ppm);
        }
        if has_jumped {
            self.announce_jump(node, self.now);
        }
    }

    /// The queue has true times, and those of this node's timers assume that its clock still drifts by `earlier_ppm`.
    fn move_timers(&mut self, node: NodeId, earlier_ppm: i64) {
        let (now, clock) = (self.now, &self.nodes[node].clock);
        self.queue.revise(|time, event| match event {
            Event::Alarm { process, .. } if time > now && self.topology.node_of(*process) == node => {
                Revision::Move(now.saturating_add(clock.true_span(counted(time - now, earlier_ppm))))
            }
            _ => Revision::Keep,
        });
    }

    /// Tells a node's programs at the time `at` that the date has jumped.
    pub(crate) fn announce_jump(&mut self, node: NodeId, at: u64) {
        for &process in self.topology.on(node).iter() {
            if self.wants(process, Notice::ClockSet) {
                self.queue.push(at, Event::Notice { process, notice: Notice::ClockSet });
            }
        }
    }

    /// Asks a process to stop, unless it is stopping already. `false` if it cannot be asked, and the caller must end it.
    pub(crate) fn ask_to_stop(&mut self, process: ProcessId, slot: usize, stop: PlannedStop) -> bool {
        if self.lifecycles[process].stop.is_some() {
            return true;
        }
        if !self.wants(process, Notice::Terminate) {
            return false;
        }
        self.faults.fired(slot);
        self.lifecycles[process].stop = Some(stop);
        self.notify(process, Notice::Terminate);
        let incarnation = self.processes[process].incarnation;
        self.queue.push(self.now + stop.grace, Event::GraceOver { process, incarnation });
        true
    }

    /// Kills a process that has not stopped in time.
    #[cold]
    pub(crate) fn end_grace(&mut self, process: ProcessId, incarnation: u32) {
        let is_same = self.processes[process].incarnation == incarnation;
        let Some(stop) = self.lifecycles[process].stop.filter(|_| is_same) else { return };
        // The fact belongs to the event that `end` records, and must come before the exit.
        let fact = Fact::new("system.grace_expired").with("after_ms", stop.grace / 1_000_000);
        self.add_fact(process, self.now, self.trace.events() + 1, fact);
        let downtime = self.downtime(process);
        self.end(process, KILLED, downtime);
    }

    /// Ends a process that halted. Its supervisor will start it again.
    pub(crate) fn halt(&mut self, process: ProcessId, local: u64, halt: &Halt) {
        let incarnation = self.processes[process].incarnation;
        let record = Record::of_process(What::Halt, process, incarnation);
        let cause = self.trace.events();
        let event = self.trace.push(self.now, Record { cause, ..record });
        if let Some(stop) = self.lifecycles[process].stop {
            self.emit_exit(process, local, event, Fact::new("system.exit").with("reason", stop.reason));
        } else {
            if self.trace.narrates() {
                self.remark(halt.reason.clone());
            }
            let fact = match self.lifecycles[process].oversized_in == Some(cause) {
                true => halt.clone().caused_by(contract::HaltCause::EntryTooLong).to_fact(),
                false => halt.to_fact(),
            };
            self.emit_exit(process, local, event, fact);
        }
        let mut wait = self.downtime(process);
        if self.lifecycles[process].stop.is_none() {
            wait = self.back_off(process, wait);
            self.follow_failure(process);
            self.restart_neighbours(process, local + wait - self.now);
        }
        self.release(process);
        self.queue.push(local + wait, Event::Boot { process, after: incarnation });
    }

    /// A real node restarts all of its actors when one halts.
    fn restart_neighbours(&mut self, halted: ProcessId, down_for: u64) {
        for &other in Arc::clone(self.topology.on(self.topology.node_of(halted))).iter() {
            if other != halted && self.processes[other].is_up() && !self.plan.processes[other.0 as usize].is_program() {
                self.end(other, "node", down_for);
            }
        }
    }

    /// Records the fact `system.exit`, and keeps what the next incarnation and a report need of it.
    pub(crate) fn emit_exit(&mut self, process: ProcessId, at: u64, event: u64, fact: Fact) {
        let boot = self.nodes[self.topology.node_of(process)].boot;
        let lifecycle = &mut self.lifecycles[process];
        lifecycle.exit = Some(Exit { at, boot });
        lifecycle.halt = fact.text("why").map(Arc::from);
        lifecycle.notices = 0;
        self.follow_exit(process, at, &fact);
        self.add_fact(process, at, event, fact);
    }

    /// How long a process that ends now stays down.
    fn downtime(&mut self, process: ProcessId) -> u64 {
        let planned = self.lifecycles[process].stop.and_then(|stop| stop.down_for);
        let Some(planned) = planned.filter(|_| self.faults.is_active()) else { return self.restart_wait(process) };
        self.work.outages.until = self.work.outages.until.max(self.now + planned);
        planned
    }
}
