//! The kernel's implementation of `Host`, for the running handler. Disk calls are in [`crate::disk_calls`].

use crate::draw::{Identity, Purpose, Step, hits, name_hash};
use crate::effect::{Effect, EffectKind, Object};
use crate::event::{DeferredCrash, Event, Message};
use crate::fault::FaultKind;
use crate::lowered::{Lowering, constant};
use crate::note::Note;
use crate::world::World;
use contract::disk::Storage;
use contract::host::{Identity as SystemIdentity, Liveness};
use contract::machine::{DiskTiming, Machine};
use contract::step;
use contract::time::nanos;
use contract::timer::Alarm;
use contract::{Duration, Fact, Host, NodeId, Payload, Pid, ProcessId, Time, Wall};
use rand_core::Rng;
use std::cell::Cell;
use xxhash_rust::xxh3::xxh3_64;

/// A running handler's view of the world.
pub struct ProcessHost<'w> {
    pub(crate) world: &'w mut World,
    pub(crate) process: ProcessId,
    pub(crate) node: NodeId,
    pub(crate) disk_node: NodeId,
    /// The process's local time: true time of its next effect.
    pub local: u64,
    pub(crate) event: u64,
    pub(crate) identity: Identity,
    /// The first few receivers of its messages.
    sent_to: [Receiver; 6],
    receivers: usize,
    // These counters tell the identities of the handler's effects apart.
    sends: u32,
    pub(crate) calls: u32,
    choices: u32,
    pub(crate) disk_timing: DiskTiming,
    /// The nanoseconds of disk calls for which the running thread has yet to wait.
    pub(crate) deferred: u64,
    /// Changes of files that other processes use too. A handler may make only one.
    pub(crate) shared_changes: u32,
    /// The last monotonic reading. Readings never go back, even when a drift ends.
    last_now: Cell<u64>,
    /// Whether the handler has used a drifting clock.
    read_drifting: Cell<bool>,
    /// True time of the last reading of the wall clock.
    read_date: Cell<Option<u64>>,
    /// The fault slot that hid the state of another user's process from this one.
    kept_from: Cell<Option<usize>>,
    /// Whether a crash may happen at one of the next effects.
    pub(crate) awaits_crash: bool,
}

#[derive(Clone, Copy)]
struct Receiver {
    process: u32,
    /// The number of the last message to it.
    last: u32,
}

impl<'w> ProcessHost<'w> {
    /// The view of `process` while it handles `event`.
    #[inline]
    pub fn new(world: &'w mut World, process: ProcessId, event: u64, identity: Identity) -> ProcessHost<'w> {
        let node = world.topology.node_of(process);
        let local = world.now;
        let state = &world.processes[process];
        let (last_now, awaits_crash) = (state.last_now, state.deferred_crash.is_some() | state.has_points);
        let disk_node = state.disk_node;
        ProcessHost {
            world,
            process,
            node,
            disk_node,
            local,
            event,
            identity,
            sent_to: [Receiver { process: u32::MAX, last: 0 }; 6],
            receivers: 0,
            sends: 0,
            calls: 0,
            choices: 0,
            disk_timing: DiskTiming::Blocking,
            deferred: 0,
            shared_changes: 0,
            last_now: Cell::new(last_now),
            read_drifting: Cell::new(false),
            read_date: Cell::new(None),
            kept_from: Cell::new(None),
            awaits_crash,
        }
    }

    /// Ends the handler; returns the end of the process's span.
    #[inline(always)]
    pub fn end(&mut self) -> u64 {
        if self.read_drifting.get() | self.read_date.get().is_some() | self.kept_from.get().is_some() {
            self.count_faults();
        }
        self.world.processes[self.process].last_now = self.last_now.get();
        self.local
    }

    /// The rest of the handler's effects follow from `identity`, as if a handler began here.
    pub(crate) fn continue_as(&mut self, identity: Identity) {
        self.identity = identity;
        self.receivers = 0;
        self.sends = 0;
        self.calls = 0;
    }

    /// Counts the faults that the handler has met in its readings. Few handlers meet any.
    #[inline(never)]
    fn count_faults(&mut self) {
        let World { nodes, slots, faults, .. } = &mut *self.world;
        if self.read_drifting.get() {
            for (slot, spec) in slots.iter().enumerate() {
                if spec.injects(FaultKind::ClockDrift) && faults.victims(slot).contains(&self.node) {
                    faults.fired(slot);
                }
            }
        }
        if let Some(at) = self.read_date.get() {
            for slot in nodes[self.node].clock.falsified(at) {
                faults.fired(slot);
            }
        }
        if let Some(slot) = self.kept_from.get() {
            faults.fired(slot);
        }
    }

    /// The number of the next message among those that this handler sends to `to`. Together with
    /// the receiver it identifies the message, whatever the handler sends to others. After the
    /// first few receivers, all messages are counted instead.
    #[inline]
    fn nth_to(&mut self, to: u32) -> u32 {
        self.sends += 1;
        for known in &mut self.sent_to[..self.receivers] {
            if known.process == to {
                known.last += 1;
                return known.last;
            }
        }
        if self.receivers < self.sent_to.len() {
            self.sent_to[self.receivers] = Receiver { process: to, last: 0 };
            self.receivers += 1;
            return 0;
        }
        self.sends | (1 << 31)
    }

    /// Called for each effect: lists it if asked to, and counts it for a waiting crash, which may
    /// occur just before it.
    #[inline]
    pub(crate) fn effect<'o>(&mut self, what: EffectKind, object: impl FnOnce() -> Object<'o>, stamp: u64) {
        if self.awaits_crash {
            self.world.follow_effect(self.process, what, object(), stamp);
            self.count_down(what, stamp);
        }
        if self.world.effects.is_some() {
            self.list(what, stamp);
        }
    }

    #[cold]
    fn list(&mut self, what: EffectKind, stamp: u64) {
        let text = self.world.describe_last_note();
        let effect = Effect { process: self.process, at: Time(stamp), what, event: self.event, text };
        self.world.effects.get_or_insert_default().push(effect);
    }

    #[cold]
    fn count_down(&mut self, what: EffectKind, stamp: u64) {
        let counts = |crash: &mut DeferredCrash| crash.kind.is_none_or(|kind| kind == what);
        let state = &mut self.world.processes[self.process];
        let Some(mut crash) = state.deferred_crash.take_if(counts) else { return };
        let incarnation = state.incarnation;
        if crash.effects_left == 0 {
            crash.kind = Some(what);
            // A crash one nanosecond earlier undoes this effect and all later ones.
            let at = stamp.saturating_sub(1).max(self.world.now);
            self.world.queue.push(at, Event::DeferredCrash { process: self.process, incarnation, crash });
        } else {
            crash.effects_left -= 1;
            crash.passed[what as usize] += 1;
            state.deferred_crash = Some(crash);
        }
    }
}

impl Host for ProcessHost<'_> {
    fn me(&self) -> ProcessId {
        self.process
    }

    fn identity(&self) -> SystemIdentity {
        let process = &self.world.processes[self.process];
        let boot = self.world.nodes[self.node].boot;
        SystemIdentity { pid: process.pid, started: process.started, boot, host: u64::from(self.node.0) }
    }

    fn liveness(&self, pid: Pid) -> Liveness {
        // While a handler runs, its cell is out of its slot, so `is_up` would be wrong for this process.
        let me = &self.world.processes[self.process];
        if me.pid == pid {
            return Liveness::Alive { started: me.started };
        }
        let has_pid = |id: &&ProcessId| self.world.has_pid(**id, pid);
        let Some(&found) = self.world.topology.on(self.node).iter().find(has_pid) else { return Liveness::Dead };
        if let Some(slot) = self.world.keeps_apart(self.node, self.process, found) {
            self.kept_from.set(Some(slot));
            return Liveness::NotPermitted;
        }
        Liveness::Alive { started: self.world.processes[found].started }
    }

    #[inline]
    fn now(&self) -> Time {
        let clock = &self.world.nodes[self.node].clock;
        self.read_drifting.set(self.read_drifting.get() | clock.drifts());
        let reading = clock.monotonic(self.local).0.max(self.last_now.get());
        self.last_now.set(reading);
        Time(reading)
    }

    fn wall(&self) -> Wall {
        let clock = &self.world.nodes[self.node].clock;
        self.read_drifting.set(self.read_drifting.get() | clock.drifts());
        self.read_date.set(Some(self.local));
        clock.wall(self.local)
    }

    #[inline]
    fn random(&mut self) -> u64 {
        let bits = self.world.streams[self.process.0 as usize].next_u64();
        self.world.steps.draw(self.process, bits, u64::MAX)
    }

    #[inline]
    fn random_below(&mut self, bound: u64) -> u64 {
        let drawn = step::below(self.world.streams[self.process.0 as usize].next_u64(), bound);
        self.world.steps.draw(self.process, drawn, bound - 1)
    }

    fn steps(&mut self) -> Option<&mut dyn step::Steps> {
        Some(self)
    }

    #[inline]
    fn send(&mut self, to: ProcessId, payload: Box<dyn Payload>) {
        let nth = self.nth_to(to.0);
        // Every effect has its own time, so that a crash can fall between any two.
        self.local += 1;
        let identity = self.identity.then(Step::Message, to.0, nth);
        if self.world.trace.narrates() {
            let at = Time(self.local);
            let protocol = payload.name();
            let origin = self.world.trace.origin();
            let sent = Note::Sent { at, to, protocol, identity: identity.0, origin };
            self.world.narrate(self.event, sent);
        }
        self.effect(EffectKind::Send, || Object::Message(to, &*payload), self.local);
        if self.world.work.counts_messages {
            self.world.follow_message(self.node, self.local);
        }
        if self.world.servers.is_some() {
            self.world.follow_packet(self.process, to, &*payload);
        }
        let from = self.process;
        let sent = self.local;
        let cause = self.event;
        self.world.send(Message { from, to, sent, cause, identity, copied_by: None, bytes: None, payload });
    }

    #[inline]
    fn arm(&mut self, alarm: Alarm, after: Duration) {
        let identity = self.identity.then(Step::Timer, alarm.slot, 0);
        let clock = &self.world.nodes[self.node].clock;
        self.read_drifting.set(self.read_drifting.get() | clock.drifts());
        let at = self.local.saturating_add(clock.true_span(nanos(after)));
        let incarnation = self.world.processes[self.process].incarnation;
        let event = Event::Alarm { process: self.process, incarnation, alarm, cause: self.event, identity };
        self.world.queue.push(at, event);
    }

    fn storage(&mut self) -> &mut dyn Storage {
        self
    }

    fn mark(&mut self, fact: Fact) {
        let mut hash = xxh3_64(fact.kind.as_bytes());
        for (name, value) in &fact.fields {
            hash = crate::draw::fold(hash ^ xxh3_64(name.as_bytes()), value_hash(value) | 1);
        }
        self.world.trace.absorb(hash, &[]);
        self.world.add_fact(self.process, self.local, self.event, fact);
    }

    fn message_bytes_max(&self) -> usize {
        let is_limited = self.world.processes[self.process].has_host_limits();
        if is_limited { self.world.limits.message_bytes } else { contract::codec::BODY_MAX }
    }

    fn machine(&mut self) -> Option<&mut dyn Machine> {
        self.world.processes[self.process].is_program = true;
        Some(self)
    }

    fn varies_threads(&self) -> bool {
        self.world.varies_threads
    }

    fn limit(&mut self, name: &'static str, least: u64, usual: u64) -> u64 {
        let lowering = self.world.lowered.as_mut().and_then(|lowered| lowered.lower(name, least, usual));
        let Some(Lowering { value, is_first_use }) = lowering else { return usual };
        if is_first_use {
            self.mark(Fact::new("system.lowered").with("limit", constant(name)).with("to", value).with("from", usual));
        }
        value
    }

    fn expects_panic(&self, message: &str) -> bool {
        self.world.settings.expected_panic.as_ref().is_some_and(|expected| message.contains(expected))
    }

    fn choose(&mut self, site: &'static str) -> bool {
        const ACTIVE_PPM: u32 = 250_000;
        const FIRES_PPM: u32 = 250_000;
        if !self.world.settings.choices || !self.world.faults.is_active() {
            return false;
        }
        self.choices += 1;
        let key = name_hash(site);
        let active = hits(self.world.draw.bits(Identity(u64::from(key)), Purpose::Choice), ACTIVE_PPM);
        let now = self.identity.then(Step::Choice, key, self.choices);
        active && hits(self.world.draw.bits(now, Purpose::Choice), FIRES_PPM)
    }
}

/// Merges some values, but stored tokens depend on it. [`crate::details`] tells them apart.
fn value_hash(value: &contract::Value) -> u64 {
    match value {
        contract::Value::Flag(flag) => 2 + u64::from(*flag),
        contract::Value::Negative(number) => number.cast_unsigned(),
        contract::Value::Number(number) => *number,
        contract::Value::Text(text) => xxh3_64(text.as_bytes()),
        contract::Value::List(values) => values.iter().fold(values.len() as u64, |hash, value| {
            crate::draw::fold(hash ^ 0x9e37_79b9_7f4a_7c15, value_hash(value) | 1)
        }),
    }
}
