//! Runs the connections that a node carries on after their program has ended.
//!
//! They belong to the machine, so they go on while the process is down and beside its later incarnations. They stand
//! still while the node is paused, and end with its power.

use crate::draw::{Identity, Step};
use crate::event::{Event, Message};
use crate::process::Adopted;
use crate::span::FOREVER;
use crate::world::World;
use contract::time::nanos;
use contract::{Duration, Payload, ProcessId};

impl World {
    /// Takes over the connections of a process whose cell is about to be dropped, from the end of its last handler on.
    /// A crash has cut off the last `undone` changes of its sockets.
    pub(crate) fn adopt_orphans(&mut self, process: ProcessId, undone: usize, cause: u64) {
        let state = &mut self.processes[process];
        let Some(orphans) = state.cell.as_mut().and_then(|cell| cell.take_orphans(undone)) else { return };
        let (incarnation, ran_at) = (state.incarnation, state.busy_until.max(self.now));
        self.orphans.push(Adopted { process, incarnation, orphans, cause, ran_at, wake_at: None, sent: 0 });
        self.schedule_orphans(self.orphans.len() - 1, ran_at);
    }

    pub(crate) fn drop_orphans(&mut self, process: ProcessId) {
        self.orphans.retain(|it| it.process != process);
    }

    /// Returns how many socket changes of a process a crash undoes now.
    pub(crate) fn cut_socket_changes(&mut self, process: ProcessId) -> usize {
        let now = self.now;
        // A process that is about to halt has handed over all that its last handler writes.
        self.orphans.retain(|it| it.process != process || it.ran_at <= now);
        self.lifecycles[process].socket_changes.drain(..).filter(|stamp| *stamp > now).count()
    }

    /// Moves the socket changes of a process that are later than now.
    pub(crate) fn shift_socket_changes(&mut self, process: ProcessId, moved: impl Fn(u64) -> u64) {
        let handovers = self.orphans.iter_mut().filter(|it| it.process == process).map(|it| &mut it.ran_at);
        for stamp in self.lifecycles[process].socket_changes.iter_mut().chain(handovers).filter(|it| **it > self.now) {
            *stamp = moved(*stamp);
        }
        self.wake_orphans(process);
    }

    /// Lets the orphans of a process look at their timers, which may have been waiting for the end of a pause.
    pub(crate) fn wake_orphans(&mut self, process: ProcessId) {
        for nth in 0..self.orphans.len() {
            if self.orphans[nth].process == process {
                self.schedule_orphans(nth, self.now);
            }
        }
    }

    /// The position of the orphans that a message is for.
    #[cold]
    #[inline(never)]
    pub(crate) fn orphans_for(&self, message: &Message) -> Option<usize> {
        self.orphans.iter().position(|it| it.process == message.to && it.orphans.owns(message.from, &*message.payload))
    }

    /// The trace counts the message as lost, because no program gets it.
    #[cold]
    #[inline(never)]
    pub(crate) fn deliver_to_orphans(&mut self, nth: usize, message: Message) {
        self.lose(&message);
        if self.ready_at(nth) <= self.now {
            self.run_orphans(nth, Some(message.payload), self.trace.events());
        }
    }

    #[cold]
    pub(crate) fn fire_orphans(&mut self, process: ProcessId, incarnation: u32) {
        let is_due = |it: &Adopted| (it.process, it.incarnation, it.wake_at) == (process, incarnation, Some(self.now));
        let Some(nth) = self.orphans.iter().position(is_due) else { return };
        self.orphans[nth].wake_at = None;
        match self.ready_at(nth) {
            at if at > self.now => self.schedule_orphans(nth, at),
            _ => self.run_orphans(nth, None, self.orphans[nth].cause),
        }
    }

    fn ready_at(&self, nth: usize) -> u64 {
        let Adopted { process, ran_at, .. } = self.orphans[nth];
        self.nodes[self.topology.node_of(process)].paused_until.max(ran_at)
    }

    fn run_orphans(&mut self, nth: usize, arrived: Option<Box<dyn Payload>>, cause: u64) {
        let it = &mut self.orphans[nth];
        let elapsed = Duration::from_nanos(self.now - std::mem::replace(&mut it.ran_at, self.now));
        let packets = it.orphans.run(elapsed, arrived);
        let (from, start, first) = (it.process, Identity::boot(it.process.0, it.incarnation), it.sent);
        it.sent += packets.len() as u32;
        match it.orphans.next_timer() {
            Some(after) => self.schedule_orphans(nth, self.now + nanos(after)),
            None => _ = self.orphans.remove(nth),
        }
        for (number, (to, payload)) in (first..).zip(packets) {
            self.send_as(from, to, cause, start.then(Step::Copy, to.0, number), payload);
        }
    }

    /// A timer that rings too early does no harm, and saves setting one for each packet.
    fn schedule_orphans(&mut self, nth: usize, at: u64) {
        let Adopted { process, incarnation, wake_at, .. } = &mut self.orphans[nth];
        if at < FOREVER && wake_at.is_none_or(|known| at < known) {
            *wake_at = Some(at);
            self.queue.push(at, Event::OrphanTimer { process: *process, incarnation: *incarnation });
        }
    }
}
