//! Crashes, power losses and pauses, and the effects that each of them undoes or delays.

use super::Occurrence;
use crate::draw::{Identity, Step, StreamFor};
use crate::event::{Event, Message};
use crate::impacts::Impact;
use crate::note::Note;
use crate::process::{KILLED, PlannedStop, Users};
use crate::queue::Revision;
use crate::span::FOREVER;
use crate::trace::{Record, What};
use crate::world::World;
use contract::machine::Notice;
use contract::time::nanos;
use contract::timer::Alarm;
use contract::{Duration, Fact, NodeId, Payload, ProcessId, Time};
use rand_chacha::ChaCha8Rng;
use rand_core::Rng;
use std::sync::Arc;

/// Marks the random stream that decides what a power loss leaves.
const LOSS_STREAM: u32 = 1 << 31;

/// A pause in the middle of a handler. The program has already reported its later deeds, with the times that they would have had.
#[derive(Clone, Debug)]
pub struct Interruption {
    /// The program.
    pub process: ProcessId,
    /// The rest of its handler.
    pub span: std::ops::RangeInclusive<Time>,
    /// How much later that happens.
    pub delay: Duration,
}

impl World {
    /// Kills a process, for drivers and debuggers. It starts again after `down_for`.
    pub fn crash(&mut self, victim: ProcessId, down_for: contract::Duration) {
        self.end(victim, KILLED, nanos(down_for).min(FOREVER));
    }

    /// Cuts a node's power, for drivers and debuggers. Its processes start again after
    /// `down_for`. `variant` selects one of the possible outcomes for unsynced changes.
    pub fn power_loss(&mut self, node: NodeId, down_for: contract::Duration, variant: u32) {
        let mut rng = self.draw.stream(StreamFor::Fault, u64::MAX >> 8 ^ u64::from(variant));
        self.switch_off(node, nanos(down_for).min(FOREVER), &mut rng);
    }

    /// Asks a process to stop. One that does not listen dies at once, as it does of `SIGTERM`.
    pub(super) fn terminate(&mut self, slot: usize, victim: ProcessId, lasts: u64) {
        let grace = nanos(self.grace_of(self.topology.node_of(victim)));
        if self.ask_to_stop(victim, slot, PlannedStop { reason: "stop", grace, down_for: Some(lasts) }) {
            self.note_crash(slot, victim);
            self.keep_down(victim, lasts);
        } else {
            self.kill(slot, victim, lasts);
        }
    }

    /// Ends one of several processes of a kind for good; another of its kind keeps running. The
    /// kind is the name without its number: `worker-0` and `worker-1` are two workers.
    pub(crate) fn lose_process(&mut self, occurrence: &mut Occurrence) {
        let Occurrence { slot, target, .. } = *occurrence;
        let all = self.topology.on(target).iter().copied();
        let spare: Vec<ProcessId> = all.filter(|process| self.is_spare(*process)).collect();
        let Some(victim) = occurrence.pick(&spare) else { return };
        self.faults.fired(slot);
        self.processes[victim].lost = true;
        self.end_silently(victim, "lost", 0);
    }

    /// Makes a child fail in one of the target's processes that has any. That is the one whose fact it has waited for, or
    /// else the process chooses.
    pub(crate) fn crash_child(&mut self, occurrence: &mut Occurrence) {
        let Occurrence { slot, target, .. } = *occurrence;
        let generation = self.faults.triggering_child(slot).unwrap_or(occurrence.rng.next_u32());
        let alarm = Alarm { slot: Alarm::CHILD_CRASH, generation };
        let has_child = |id: &ProcessId| self.processes[*id].cell.as_ref().is_some_and(|cell| cell.is_live(alarm));
        let parents: Vec<ProcessId> = self.topology.on(target).iter().copied().filter(has_child).collect();
        let Some(drawn) = occurrence.pick(&parents) else { return };
        let process = self.faults.triggered_by(slot).filter(|process| parents.contains(process)).unwrap_or(drawn);
        self.faults.fired(slot);
        let incarnation = self.processes[process].incarnation;
        let identity = Identity(occurrence.rng.next_u64());
        self.queue.push(self.now, Event::Alarm { process, incarnation, alarm, cause: self.trace.events(), identity });
    }

    /// Boots a node that has been missing since the start.
    pub(crate) fn join(&mut self, slot: usize, target: NodeId) {
        if std::mem::take(&mut self.nodes[target].absent) {
            self.faults.fired(slot);
            for &process in self.topology.on(target).iter() {
                self.queue.push(self.now, Event::Boot { process, after: 0 });
            }
        }
    }

    /// Ends all processes of a node for good.
    pub(crate) fn leave(&mut self, slot: usize, target: NodeId) {
        self.faults.record_damage(target);
        for &process in Arc::clone(self.topology.on(target)).iter() {
            if !std::mem::replace(&mut self.processes[process].lost, true) {
                self.faults.fired(slot);
                self.end_silently(process, "lost", 0);
            }
        }
    }

    /// Whether it is not lost yet, and not the last of its kind on its node.
    fn is_spare(&self, process: ProcessId) -> bool {
        let kind = |process: ProcessId| {
            self.plan.processes[process.0 as usize].name.trim_end_matches(|it: char| it.is_ascii_digit())
        };
        let is_left = |process: &ProcessId| !self.processes[*process].lost;
        let node = self.topology.node_of(process);
        let of_its_kind = |other: &&ProcessId| is_left(other) && kind(**other) == kind(process);
        is_left(&process) && self.topology.on(node).iter().filter(of_its_kind).count() > 1
    }

    /// The processes that ended for good and that healing does not restart.
    pub fn lost(&self) -> impl Iterator<Item = ProcessId> + '_ {
        let all = self.processes.iter().enumerate();
        all.filter(|(_, process)| process.lost).map(|(process, _)| ProcessId(process as u32))
    }

    /// The fault slot that puts two processes of a node under different users, if one does.
    pub(crate) fn keeps_apart(&self, node: NodeId, one: ProcessId, other: ProcessId) -> Option<usize> {
        let mut splits = self.nodes[node].users.iter();
        splits.find(|users| users.of(one) != users.of(other)).map(|users| users.slot)
    }

    /// Splits the target's processes between two users.
    pub(super) fn split_users(&mut self, occurrence: &mut Occurrence) {
        let Occurrence { slot, target, .. } = *occurrence;
        let mut users = Users { slot, bits: occurrence.rng.next_u64() };
        let on_node = self.topology.on(target);
        if let Some(one) = occurrence.pick(on_node)
            && on_node.iter().all(|other| users.of(*other) == users.of(one))
        {
            users.bits ^= 1 << (one.0 % u64::BITS);
        }
        self.nodes[target].users.push(users);
    }

    /// Kills one process; it starts again after `lasts`.
    pub(super) fn kill(&mut self, slot: usize, victim: ProcessId, lasts: u64) {
        if self.processes[victim].is_up() {
            self.faults.fired(slot);
            self.note_crash(slot, victim);
            self.keep_down(victim, lasts);
            self.end(victim, KILLED, lasts);
        }
    }

    /// Kills a process of a healed world, and starts it again at once.
    pub fn restart(&mut self, process: ProcessId) {
        if self.processes[process].is_up() {
            self.end(process, KILLED, 0);
        }
    }

    /// Notes how long a fault keeps a process down, so that a shorter power loss does not restart it early.
    fn keep_down(&mut self, victim: ProcessId, lasts: u64) {
        let until = &mut self.lifecycles[victim].down_until;
        *until = (self.now + lasts).max(*until);
    }

    fn note_crash(&mut self, slot: usize, victim: ProcessId) {
        self.count_crash(self.topology.node_of(victim));
        self.faults.impacts.record(slot, self.topology.node_of(victim), Impact::Exit, self.now);
        self.steps.crashed(victim, Identity::crash(victim.0, self.fault_key(slot), self.faults.occurrence(slot)));
    }

    /// Ends an incarnation now. The effects later in its span never happen, and its node carries its connections on.
    pub(crate) fn end(&mut self, victim: ProcessId, reason: &'static str, down_for: u64) {
        let undone = self.cut_socket_changes(victim);
        self.cut(victim);
        // The cause is the event that `record_end` records.
        self.adopt_orphans(victim, undone, self.trace.events() + 1);
        self.record_end(victim, reason, down_for);
    }

    /// Ends an incarnation together with its machine, so that its peers hear nothing more.
    fn end_silently(&mut self, victim: ProcessId, reason: &'static str, down_for: u64) {
        self.cut_socket_changes(victim);
        self.cut(victim);
        self.drop_orphans(victim);
        self.record_end(victim, reason, down_for);
    }

    fn record_end(&mut self, victim: ProcessId, reason: &'static str, down_for: u64) {
        let incarnation = self.processes[victim].incarnation;
        let was_up = self.processes[victim].is_up();
        self.release(victim);
        if was_up {
            let event = self.trace.push(self.now, Record::of_process(What::Crash, victim, incarnation));
            self.emit_exit(victim, self.now, event, Fact::new("system.exit").with("reason", reason));
        }
        self.queue.push(self.now + down_for, Event::Boot { process: victim, after: incarnation });
    }

    /// Loses a message to a process that is down. Its machine may reply, if it is running.
    #[cold]
    #[inline(never)]
    pub(crate) fn bounce(&mut self, message: Message) {
        self.lose(&message);
        let Message { from, to, identity, payload, .. } = message;
        let state = &self.processes[to];
        let is_late = || self.container(state.node).is_some_and(|it| it.late_until > 0);
        if state.incarnation == 0 && !is_late() || state.lost || self.nodes[state.node].off {
            return;
        }
        let Some(payload) = state.blueprint.answer_while_down(payload) else { return };
        self.send_as(to, from, self.trace.events(), identity.then(Step::Message, from.0, 0), payload);
    }

    /// Sends a message now, in the name of a process that is down.
    pub(crate) fn send_as(
        &mut self,
        from: ProcessId,
        to: ProcessId,
        cause: u64,
        identity: Identity,
        payload: Box<dyn Payload>,
    ) {
        self.send(Message { from, to, sent: self.now, cause, identity, copied_by: None, bytes: None, payload });
    }

    /// Undoes the effects of `victim` that are later than now.
    fn cut(&mut self, victim: ProcessId) {
        let now = self.now;
        let state = &mut self.processes[victim];
        if state.busy_until <= now {
            return;
        }
        state.busy_until = now;
        state.hung_until = now;
        let node = state.node;
        self.nodes[state.disk_node].disk.cut(victim, now);
        if self.shares_disk(node) {
            self.disk_of_mut(node).count_undoing();
        }
        if let Some(tmpfs) = &mut self.nodes[node].tmpfs {
            tmpfs.files.cut(victim, now);
        }
        if self.facts.cut(victim, now) {
            // It was about to exit by itself and counts as down already, so nothing else would report its end.
            self.add_fact(victim, now, self.trace.events(), Fact::new("system.exit").with("reason", "power"));
        }
        self.work.bookmarks.cut(victim, now);
        self.queue.revise(|_, event| match event {
            Event::Message(message) if message.from == victim && message.sent > now => Revision::Drop,
            _ => Revision::Keep,
        });
    }

    /// Cuts the node's power and replaces its disk with an empty one.
    pub(super) fn lose_host(&mut self, slot: usize, target: NodeId, lasts: u64) {
        let fired_before = self.faults.counts()[slot].fired;
        self.lose_power(slot, target, lasts);
        if self.has_spared_disk(target) {
            return;
        }
        let fresh = self.empty_disk();
        let gone = std::mem::replace(self.disk_of_mut(target), fresh);
        if !gone.is_new() {
            // A node that is already off loses its data all the same.
            if self.faults.counts()[slot].fired == fired_before {
                self.faults.fired(slot);
            }
            self.faults.record_damage(target);
        }
    }

    /// Whether a node is switched on and in use, even if its processes are down for the moment.
    pub(super) fn is_powered(&self, node: NodeId) -> bool {
        let mut processes = self.topology.on(node).iter().map(|process| &self.processes[*process]);
        !self.nodes[node].off && processes.any(|process| process.incarnation > 0 && !process.lost)
    }

    pub(super) fn lose_power(&mut self, slot: usize, target: NodeId, lasts: u64) {
        let reboots = self.is_powered(target);
        let lasts = lasts.max(self.nodes[target].off_until.saturating_sub(self.now));
        // What survives is drawn from a stream of its own, apart from the occurrence's other draws.
        let owner = LOSS_STREAM | (target.0 & 0xfff) << 18 | self.faults.occurrence(slot);
        let mut rng = self.occurrence_stream(slot, owner);
        for process in self.processes_of_machine(target) {
            if self.processes[process].is_up() {
                self.note_crash(slot, process);
            }
        }
        if self.switch_off(target, lasts, &mut rng) || reboots {
            self.faults.fired(slot);
        }
    }

    fn processes_of_machine(&self, node: NodeId) -> Vec<ProcessId> {
        self.on_same_machine(node).into_iter().flat_map(|node| self.topology.on(node).iter().copied()).collect()
    }

    /// Ends all processes on a node's machine and decides what its disk keeps. Returns whether this had any effect.
    fn switch_off(&mut self, target: NodeId, lasts: u64, rng: &mut ChaCha8Rng) -> bool {
        let all = self.processes_of_machine(target);
        let anyone_up = all.iter().any(|process| self.processes[*process].is_up());
        for process in all {
            let still_down_for = self.lifecycles[process].down_until.saturating_sub(self.now);
            self.end_silently(process, "power", lasts.max(still_down_for));
        }
        for node in self.on_same_machine(target) {
            (self.nodes[node].off, self.nodes[node].off_until) = (true, self.now + lasts);
        }
        if self.has_spared_disk(target) {
            return anyone_up;
        }
        let owner = self.disk_node(target);
        let node = &mut self.nodes[owner];
        let loss = if self.trace.narrates() {
            let (loss, discarded) = node.disk.narrated_power_loss(self.now, rng);
            self.narrate(self.trace.events(), Note::PowerLoss { node: target, counts: loss.clone(), discarded });
            loss
        } else {
            node.disk.power_loss(self.now, rng)
        };
        for slot in loss.phantoms {
            self.faults.fired(slot);
        }
        anyone_up || loss.dropped + loss.torn > 0
    }

    /// Pauses a node. Effects later in its processes' current spans happen after the pause.
    pub(crate) fn pause(&mut self, slot: usize, target: NodeId, lasts: u64) {
        self.suspend(target, lasts);
        for &process in Arc::clone(self.topology.on(target)).iter() {
            if self.processes[process].is_up() {
                self.faults.fired(slot);
            }
            // It waits in the mailbox, however long the pause turns out to be.
            self.notify(process, Notice::Continued);
        }
    }

    /// The pauses that have begun in the middle of a program's handler, in order.
    pub fn interruptions(&self) -> &[Interruption] {
        &self.work.interruptions
    }

    /// Keeps a node from running, without its programs being told.
    pub(crate) fn suspend(&mut self, target: NodeId, lasts: u64) {
        // Other users of a disk may have seen the changes of the running handler, so the pause begins after that.
        let (now, may_interrupt) = (self.now, !self.shares_disk(target));
        let node = &mut self.nodes[target];
        // Overlapping pauses add up.
        let lasts = lasts.min(FOREVER.saturating_sub(node.paused_until));
        node.paused_until = node.paused_until.max(now) + lasts;
        for &process in Arc::clone(self.topology.on(target)).iter() {
            let state = &mut self.processes[process];
            let inside_a_span = state.busy_until > now && may_interrupt;
            if inside_a_span && state.is_program {
                let (span, delay) = (Time(now)..=Time(state.busy_until), Duration::from_nanos(lasts));
                self.work.interruptions.push(Interruption { process, span, delay });
            }
            if state.hung_until > now {
                state.hung_until += lasts;
            }
            state.busy_until = state.busy_until.max(now) + lasts;
            if inside_a_span {
                self.shift_effects(process, lasts as i64);
            }
        }
    }

    /// Pauses a node and holds back the messages in flight from it to others, as if they were
    /// still in its send queue. They leave when it resumes.
    pub(crate) fn freeze_with_sends(&mut self, slot: usize, target: NodeId, lasts: u64) {
        self.pause(slot, target, lasts);

        self.queue.revise(|time, event| match event {
            // Late replays left long ago, and messages that the pause itself delayed have already moved.
            Event::Message(message)
                if message.copied_by.is_none()
                    && message.sent <= self.now
                    && self.topology.node_of(message.from) == target
                    && self.topology.find(message.to) != Some(target) =>
            {
                message.sent += lasts;
                Revision::Move(time + lasts)
            }
            _ => Revision::Keep,
        });
    }

    /// Ends a node's pause now, and moves the effects that it delayed forward by the time saved.
    pub(crate) fn resume(&mut self, target: NodeId) {
        let now = self.now;
        let node = &mut self.nodes[target];
        let rest = node.paused_until.saturating_sub(now);
        node.paused_until = now;
        for &process in Arc::clone(self.topology.on(target)).iter() {
            let state = &mut self.processes[process];
            if rest > 0 && state.busy_until > now {
                // A process that died in a pause and was then paused again has less time left to wait than its node.
                state.busy_until = state.busy_until.saturating_sub(rest).max(now);
                state.hung_until = state.hung_until.saturating_sub(rest);
                // If it was idle, only messages that it sent before the pause can be waiting.
                self.shift_effects(process, -(rest as i64));
            }
            self.schedule_wake(process);
            self.wake_orphans(process);
        }
    }

    /// Shifts all effects of `process` that are later than now.
    pub(crate) fn shift_effects(&mut self, process: ProcessId, by: i64) {
        let now = self.now;
        let moved = |time: u64| time.saturating_add_signed(by).max(now);
        let node = self.topology.node_of(process);
        self.disk_of_mut(node).shift(process, now, by);
        if let Some(tmpfs) = &mut self.nodes[node].tmpfs {
            tmpfs.files.shift(process, now, by);
        }
        self.queue.revise(|time, event| match event {
            Event::Message(message) if message.from == process && message.sent > now => {
                message.sent = moved(message.sent);
                Revision::Move(moved(time))
            }
            Event::Boot { process: other, .. } if *other == process => Revision::Move(moved(time)),
            _ => Revision::Keep,
        });
        self.facts.shift(process, now, moved);
        self.work.bookmarks.shift(process, now, moved);
        self.shift_socket_changes(process, moved);
    }
}
