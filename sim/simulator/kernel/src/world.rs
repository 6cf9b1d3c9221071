//! The simulator's event loop: takes one event at a time and runs its handler to completion.
//!
//! A handler runs at once. Each of its disk calls advances the process's local time by a drawn latency,
//! and each effect is stamped with that time. The process is busy for this whole span and takes no
//! other event before its end. If it dies within the span, the effects with later stamps are undone.

use crate::details::{self, Details};
use crate::disk::image::FilledPages;
use crate::draw::{Draw, Identity, Purpose, StreamFor, within};
use crate::effect::Effect;
use crate::event::{Event, Message};
use crate::facts::Facts;
use crate::fault::FaultSpec;
use crate::fault_state::FaultState;
use crate::limits::HostLimits;
use crate::lowered::Lowered;
use crate::monitor::LentMonitor;
use crate::net::Net;
use crate::note::Note;
use crate::operator::Operator;
use crate::process::{Adopted, Lifecycle, Node, Process, Table};
use crate::queue::Queue;
use crate::servers::Servers;
use crate::settings::Settings;
use crate::steps::StepState;
use crate::syscall::ProcessHost;
use crate::topology::Topology;
use crate::trace::{Record, Trace, What};
use crate::work::Work;
use contract::cell::{Cell, Stop};
use contract::codec::CodecError;
use contract::machine::Conditions;
use contract::plan::Plan;
use contract::{Fact, NodeId, Observed, Payload, ProcessId, Time};
use rand_chacha::ChaCha8Rng;
use std::sync::Arc;
use xxhash_rust::xxh3::xxh3_64;

/// All first starts are due before this time.
pub(crate) const FIRST_STARTS: u64 = 1_000_000;

/// Why [`World::run_until`] returned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Progress {
    /// The time is up; events remain.
    Reached,
    /// No events are left.
    Idle,
    /// Reached [`Settings::events_max`]: some actor is in a loop, perhaps without time passing.
    Exhausted,
}

/// A whole simulated cluster as a value.
#[derive(Clone)]
pub struct World {
    pub(crate) plan: Arc<Plan>,
    /// Its `faults` are empty: see `slots`.
    pub(crate) settings: Arc<Settings>,
    pub(crate) slots: Arc<Vec<FaultSpec>>,
    pub(crate) draw: Draw,
    /// True virtual time in nanoseconds. Actors see only the clocks of their nodes.
    pub(crate) now: u64,
    pub(crate) queue: Queue<Event>,
    pub(crate) nodes: Table<Node>,
    pub(crate) processes: Table<Process>,
    pub(crate) topology: Topology,
    /// The random stream of each process, kept apart from what every event reads.
    pub(crate) streams: Vec<ChaCha8Rng>,
    pub(crate) net: Net,
    pub(crate) faults: FaultState,
    pub(crate) operator: Option<Box<dyn Operator>>,
    pub(crate) limits: HostLimits,
    /// `None` if every limit of the actors has its production value.
    pub(crate) lowered: Option<Lowered>,
    pub(crate) varies_threads: bool,
    pub(crate) conditions: Conditions,
    pub(crate) lifecycles: Table<Lifecycle>,
    pub(crate) orphans: Vec<Adopted>,
    pub(crate) work: Work,
    pub(crate) servers: Option<Box<Servers>>,
    pub(crate) steps: StepState,
    pub(crate) facts: Facts,
    pub(crate) trace: Trace,
    /// Effects since they were last taken; `None` if they are not listed.
    pub(crate) effects: Option<Vec<Effect>>,
    /// Values that the fingerprint leaves out; `None` if they are not kept.
    pub(crate) details: Option<Details>,
    deliveries: u64,
    /// Says whether the handler that has just ended tried to use the real network.
    has_made_real_call: Option<fn() -> bool>,
    /// A message travels as bytes if its identity has none of these bits.
    pub(crate) codec_mask: u64,
    /// A reused buffer for encoding messages.
    pub(crate) scratch: Vec<u8>,
    pub(crate) filled_pages: FilledPages,
    pub(crate) monitor: LentMonitor,
}

impl World {
    /// A cluster that is about to boot.
    pub fn new(plan: Arc<Plan>, settings: &Settings, seed: u64) -> World {
        let draw = Draw::new(seed);
        let mut world = World {
            draw,
            now: 0,
            queue: Queue::default(),
            nodes: Table(plan.nodes.iter().map(|_| Node::new(&settings.disk)).collect()),
            processes: Table(plan.processes.iter().map(|p| Process::new(p.node, Arc::clone(&p.blueprint))).collect()),
            streams: vec![draw.stream(StreamFor::Process, 0); plan.processes.len()],
            topology: Topology::of(&plan),
            net: Net::new(&settings.network),
            faults: FaultState::new(settings.faults.len()),
            operator: None,
            limits: HostLimits::default(),
            lowered: None,
            varies_threads: true,
            conditions: Conditions::default(),
            lifecycles: Table(vec![Lifecycle::default(); plan.processes.len()]),
            orphans: Vec::new(),
            work: Work::default(),
            servers: None,
            steps: StepState::default(),
            facts: Facts::default(),
            trace: Trace::new(settings),
            effects: None,
            details: None,
            deliveries: 0,
            has_made_real_call: None,
            codec_mask: match settings.codec_sample {
                0 => u64::MAX,
                sample => sample.next_power_of_two() - 1,
            },
            scratch: Vec::with_capacity(256),
            filled_pages: FilledPages::default(),
            monitor: LentMonitor::default(),
            settings: Arc::new(Settings {
                faults: Vec::new(),
                expected_panic: settings.expected_panic.clone(),
                ..*settings
            }),
            slots: Arc::new(settings.faults.clone()),
            plan,
        };
        world.conditions.seed = seed;
        for process in 0..world.processes.len() as u32 {
            // Real machines never boot in the same nanosecond.
            let at = within(world.draw.bits(Identity::boot(process, 0), Purpose::Restart), 0, FIRST_STARTS);
            world.queue.push(at, Event::Boot { process: ProcessId(process), after: 0 });
        }
        world.schedule_first_occurrences();
        world
    }

    /// The cluster plan.
    pub fn plan(&self) -> &Plan {
        &self.plan
    }

    /// The key of a slot's random draws.
    pub(crate) fn fault_key(&self, slot: usize) -> u32 {
        self.slots[slot].key_in(slot)
    }

    pub(crate) fn node_ids(&self) -> impl Iterator<Item = NodeId> + use<> {
        (0..self.nodes.len() as u32).map(NodeId)
    }

    /// True virtual time since the start.
    pub fn now(&self) -> Time {
        Time(self.now)
    }

    /// Handles every event up to and including `limit`, then advances the time to `limit`.
    pub fn run_until(&mut self, limit: Time) -> Progress {
        while let Some(time) = self.queue.next_time() {
            if time > limit.0 {
                self.now = self.now.max(limit.0);
                return Progress::Reached;
            }
            if self.trace.events() >= self.settings.events_max {
                return Progress::Exhausted;
            }
            self.dispatch();
        }
        self.now = self.now.max(limit.0);
        Progress::Idle
    }

    /// Handles events until `count` messages have been delivered in total, or no events are left.
    pub fn run_deliveries(&mut self, count: u64) {
        while self.deliveries < count && !self.is_idle() {
            self.dispatch();
        }
    }

    /// Starts listing the effects of handlers. Clones of the world do the same.
    pub fn list_effects(&mut self) {
        self.effects = Some(Vec::new());
    }

    /// Moves the effects listed since the last call to `into`, in the order in which handlers
    /// caused them. The latest ones may lie in the future.
    pub fn take_effects(&mut self, into: &mut Vec<Effect>) {
        if let Some(effects) = &mut self.effects {
            into.append(effects);
        }
    }

    /// Fails the run when `detect` returns true after a handler.
    pub fn detect_real_calls(&mut self, detect: Option<fn() -> bool>) {
        self.has_made_real_call = detect;
    }

    /// Whether no events are left.
    pub fn is_idle(&self) -> bool {
        self.queue.is_empty()
    }

    /// Moves the facts that no crash can undo any more to `into`, in the order of their times.
    pub fn take_facts(&mut self, into: &mut Vec<Observed>) {
        self.facts.take(self.now, into);
    }

    /// A hash over every event so far: equal runs have equal fingerprints after each step.
    pub fn fingerprint(&self) -> u64 {
        self.trace.fingerprint()
    }

    /// Events handled so far.
    pub fn events(&self) -> u64 {
        self.trace.events()
    }

    /// Messages delivered to handlers so far.
    pub fn deliveries(&self) -> u64 {
        self.deliveries
    }

    /// Handles the next event, if there is one.
    #[inline(always)]
    pub(crate) fn dispatch(&mut self) {
        let Some((time, event)) = self.queue.pop() else { return };
        assert!(time >= self.now, "time never goes back");
        self.now = time;
        if self.queue.is_uncached() {
            self.prefetch();
        }
        match event {
            Event::Message(message) => self.arrive(message),
            Event::Alarm { process, incarnation, .. } => {
                let state = &self.processes[process];
                // Timers end with the incarnation that set them.
                if state.incarnation == incarnation && state.is_up() {
                    if self.must_wait(process) { self.park(process, event) } else { self.handle(event) }
                }
            }
            Event::Boot { process, after } => self.boot(process, after),
            Event::Wake(process) => self.wake(process),
            Event::BeginOccurrence(slot) => self.begin_if_due(slot as usize),
            Event::EndOccurrence(slot) => self.end_occurrence(slot as usize),
            Event::Notice { process, notice } => self.notify(process, notice),
            Event::GraceOver { process, incarnation } => self.end_grace(process, incarnation),
            Event::OrphanTimer { process, incarnation } => self.fire_orphans(process, incarnation),
            Event::CrashDeadline(process) => self.run_overdue_crashes(process),
            Event::AimedFault => self.run_aimed_fault(),
            Event::QuietTime(lasts) => self.begin_quiet_time(lasts),
            Event::Poll => self.poll_operator(),
            Event::DeferredCrash { process, incarnation, crash } => {
                self.run_deferred_crash(process, incarnation, crash);
            }
        }
    }

    /// Reads what the next messages will need, so that their cache misses overlap.
    #[inline(never)]
    fn prefetch(&mut self) {
        for message in self.queue.take_uncached().filter_map(Event::message) {
            message.payload.touch();
            let receiver = &self.processes[message.to];
            std::hint::black_box((receiver.is_up(), receiver.mailbox.len(), receiver.deferred_crash.is_some()));
            std::hint::black_box((receiver.busy_until, self.streams[message.to.0 as usize].get_word_pos()));
        }
    }

    #[inline(always)]
    fn arrive(&mut self, message: Message) {
        let to = message.to;
        // A partition also loses the messages that were in flight when it began.
        if self.net.is_cut() {
            let from_node = self.topology.node_of(message.from);
            let to_node = self.topology.node_of(to);
            if let Some(slot) = self.net.cut_between(from_node, to_node).filter(|_| from_node != to_node) {
                self.faults.fired_on_message(self.now, slot, from_node, message.identity);
                return self.lose(&message);
            }
        }
        if let Some(slot) = message.copied_by {
            self.faults.fired(slot as usize);
        }
        if !self.orphans.is_empty()
            && let Some(nth) = self.orphans_for(&message)
        {
            return self.deliver_to_orphans(nth, message);
        }
        if !self.processes[to].is_up() {
            return self.bounce(message);
        }
        if self.must_wait(to) {
            if self.net.is_slow() && self.overflows(&message) {
                return self.lose(&message);
            }
            self.park(to, Event::Message(message));
        } else {
            self.deliver(message);
        }
    }

    #[cold]
    pub(crate) fn lose(&mut self, message: &Message) {
        let record = Record::of_message(What::Drop, message, message.payload.protocol());
        let event = self.trace.push(self.now, Record { digest: message.identity.0, ..record });
        self.detail(message.from, "lost message", || details::of_message(message));
        if self.trace.narrates() {
            self.narrate_message(event, message);
        }
    }

    #[inline]
    fn must_wait(&self, process: ProcessId) -> bool {
        let state = &self.processes[process];
        // A new event must not overtake those that already wait.
        state.busy_until > self.now || !state.mailbox.is_empty()
    }

    #[inline(never)]
    fn park(&mut self, process: ProcessId, event: Event) {
        let sender = event.message().map(|message| message.from);
        let mailbox = &mut self.processes[process].mailbox;
        mailbox.push_back(event);
        if let Some(from) = sender.filter(|_| mailbox.len() > self.limits.mailbox) {
            self.shed(from, process);
        }
        self.schedule_wake(process);
    }

    /// Makes sure that a process whose mailbox is not empty takes the next event as soon as it is free.
    pub(crate) fn schedule_wake(&mut self, process: ProcessId) {
        let state = &mut self.processes[process];
        let free = state.busy_until.max(self.now);
        if !state.mailbox.is_empty() && state.wake_at.is_none_or(|at| at > free) {
            state.wake_at = Some(free);
            self.queue.push(free, Event::Wake(process));
        }
    }

    #[inline(never)]
    fn wake(&mut self, process: ProcessId) {
        let state = &mut self.processes[process];
        if state.wake_at != Some(self.now) {
            return; // A crash, or the start or end of a pause, has replaced this wake-up.
        }
        state.wake_at = None;
        if state.busy_until <= self.now
            && state.is_up()
            && let Some(event) = state.mailbox.pop_front()
        {
            self.handle(event);
        }
        self.schedule_wake(process);
    }

    /// Runs the handler of a message, an alarm or a notice for a process that is up and free.
    fn handle(&mut self, event: Event) {
        match event {
            Event::Message(message) => self.deliver(message),
            Event::Alarm { process, alarm, cause, identity, .. } => {
                let state = &mut self.processes[process];
                let Some(mut cell) = state.cell.take() else { return };
                // Cancelled and replaced timers stay in the queue. They must not count as events.
                if !cell.is_live(alarm) {
                    state.cell = Some(cell);
                    return;
                }
                let record = Record::of_process(What::Timer, process, alarm.slot);
                let event = self.trace.push(self.now, Record { cause, digest: identity.0, ..record });
                let mut host = ProcessHost::new(self, process, event, identity);
                let result = host.run(|host| cell.fire(alarm, host)).map(|_| ());
                let local = host.end();
                self.finish(process, cell, local, result);
            }
            Event::Notice { process, notice } => self.handle_notice(process, notice),
            _ => unreachable!("only messages, alarms and notices have handlers"),
        }
    }

    fn deliver(&mut self, message: Message) {
        let Message { from, to, identity, .. } = message;
        // The actor leaves its slot while it runs, because its host borrows the whole world.
        let Some(mut cell) = self.processes[to].cell.take() else { return };
        let protocol = message.payload.protocol();
        // Every message is encoded, for the fingerprint and the size limit. Only a sample is also decoded.
        self.scratch.clear();
        let fits = encode(&*message.payload, &mut self.scratch) && self.scratch.len() <= self.limits.message_bytes;
        if !fits && self.drops_oversized(&message) {
            self.processes[to].cell = Some(cell);
            return;
        }
        let record = Record::of_message(What::Deliver, &message, protocol);
        let event = self.trace.push(self.now, Record { digest: xxh3_64(&self.scratch), ..record });
        if self.trace.narrates() {
            self.narrate_message(event, &message);
        }
        self.deliveries += 1;
        let as_bytes = identity.0 & self.codec_mask == 0 && fits;
        let mut host = ProcessHost::new(self, to, event, identity);
        let result = if as_bytes | host.awaits_crash {
            host.deliver_with_care(&mut *cell, message, as_bytes)
        } else {
            host.run(|host| cell.deliver(from, message.payload, host))
        };
        let mut local = host.end();
        if self.net.is_slow() {
            local += self.slowness(from, to, identity);
        }
        if matches!(result, Err(Stop::Refused(_))) {
            self.refused(from, to);
        }
        self.finish(to, cell, local, result);
    }

    /// Puts the actor back after its handler, whose span ends at `local`.
    #[inline(always)]
    pub(crate) fn finish(&mut self, process: ProcessId, cell: Box<dyn Cell>, local: u64, result: Result<(), Stop>) {
        let state = &mut self.processes[process];
        state.busy_until = local;
        state.cell = Some(cell);
        if self.has_made_real_call.is_some_and(|detect| detect()) {
            crate::misuse::real_call(&self.plan.processes[process.0 as usize].name);
        }
        if let Err(stop) = result {
            self.stopped(process, local, stop);
        }
    }

    #[cold]
    fn stopped(&mut self, process: ProcessId, local: u64, stop: Stop) {
        match stop {
            Stop::Refused(refused) => {
                let record = Record::of_process(What::Refuse, process, 0);
                self.trace.push(self.now, Record { cause: self.trace.events(), other: process.0, ..record });
                if self.trace.narrates() {
                    self.remark(refused.to_string());
                }
            }
            Stop::Halt(halt) => {
                self.adopt_orphans(process, 0, self.trace.events());
                self.processes[process].cell = None;
                self.halt(process, local, &halt);
            }
        }
    }

    /// How long a supervisor takes to restart a process.
    pub(crate) fn restart_wait(&self, process: ProcessId) -> u64 {
        let incarnation = self.processes[process].incarnation;
        let about = self.steps.origin(process).unwrap_or(Identity::boot(process.0, incarnation));
        self.settings.restart.draw(self.draw.bits(about, Purpose::Restart))
    }

    /// Drops everything that an incarnation holds, but not its effects.
    pub(crate) fn release(&mut self, process: ProcessId) {
        self.steps.end(process);
        self.lifecycles[process].stop = None;
        let state = &mut self.processes[process];
        state.cell = None;
        state.mailbox.clear();
        state.wake_at = None;
        state.deferred_crash = None;
        let node = &mut self.nodes[state.disk_node];
        for handle in state.handles.drain(..).flatten() {
            node.disk.unpin(handle.ino);
            if handle.locked {
                state.locks_at_exit.push(handle.ino);
            }
        }
    }

    fn boot(&mut self, process: ProcessId, after: u32) {
        if self.waits_for_others(self.processes[process].node) || self.is_given_up(process) {
            return;
        }
        let state = &self.processes[process];
        let node = &self.nodes[state.node];
        // Healing and the operator schedule boots too, so several may be queued. Only the first one counts.
        if state.is_up() || state.lost || state.incarnation != after || node.absent || node.held {
            return;
        }
        let turn = if after == 0 { self.first_start_time(state.node) } else { 0 };
        let earliest = node.paused_until.max(node.off_until).max(state.busy_until).max(self.now).max(turn);
        let not_before = self.start_time(process, earliest);
        if not_before > self.now {
            return self.queue.push(not_before, Event::Boot { process, after });
        }
        let node = &mut self.nodes[state.node];
        if node.off {
            node.off = false;
            node.boot += 1;
            node.tmpfs = None;
            node.clock.boot(self.now);
        }
        let pid = self.free_pid(process);
        let state = &mut self.processes[process];
        state.incarnation += 1;
        state.pid = pid;
        state.locks_at_exit.clear();
        state.started = self.now;
        state.last_now = 0;
        state.busy_until = self.now;
        let incarnation = state.incarnation;
        self.meet_faults_at_boot(process);
        let reseeded = self.steps.next_boot(process);
        let identity = reseeded.unwrap_or(Identity::boot(process.0, incarnation));
        self.streams[process.0 as usize] = match reseeded {
            Some(identity) => self.draw.reseeded_stream(identity),
            None => self.draw.process_stream(process.0, incarnation),
        };
        let blueprint = Arc::clone(self.build_of(process));
        let record = Record::of_process(What::Boot, process, incarnation);
        let event = self.trace.push(self.now, Record { digest: identity.0, ..record });
        self.add_fact(process, self.now, event, Fact::new("system.boot"));
        self.start_container(process, event);
        let mut host = ProcessHost::new(self, process, event, identity);
        let result = host.prepare_disk(&*blueprint).and_then(|()| host.run(|host| blueprint.boot(host)));
        let local = host.end();
        match result {
            Ok(cell) => self.finish(process, cell, local, Ok(())),
            Err(halt) => {
                self.processes[process].busy_until = local;
                self.halt(process, local, &halt);
            }
        }
    }

    fn free_pid(&mut self, process: ProcessId) -> contract::Pid {
        let node = self.topology.node_of(process);
        let on_node = self.topology.on(node);
        // With more ids than processes, the search ends.
        let most = self.settings.pid_max.max(on_node.len() as u32 + 2);
        loop {
            let pid = self.nodes[node].allocate_pid(most);
            if !on_node.iter().any(|other| self.has_pid(*other, pid)) {
                return pid;
            }
        }
    }

    /// Whether a process runs under that id. One that halts runs to the end of its handler, where its exit is marked.
    pub(crate) fn has_pid(&self, process: ProcessId, pid: contract::Pid) -> bool {
        let state = &self.processes[process];
        state.pid == pid && (state.is_up() || self.facts.awaits(process, self.now))
    }

    /// Records a fact in the order of its time.
    pub(crate) fn add_fact(&mut self, process: ProcessId, at: u64, event: u64, fact: Fact) {
        self.detail(process, "fact", || fact.clone());
        if self.trace.narrates() {
            let origin = self.trace.origin();
            self.narrate(event, Note::Fact { at: Time(at), fact: fact.clone(), origin });
        }
        if let Some(operator) = &mut self.operator {
            operator.observe(process, &fact, &self.plan);
        }
        self.follow_work(process, &fact, at);
        if self.faults.awaits_facts() {
            self.trigger(process, at, &fact);
        }
        let incarnation = self.processes[process].incarnation;
        self.facts.add(Observed { at: Time(at), process, incarnation, event, mark: fact });
    }
}

/// Appends a message's encoding; `false` if it is too long. A type that cannot be encoded is a bug in its definition.
#[inline]
fn encode(payload: &dyn Payload, out: &mut Vec<u8>) -> bool {
    match payload.encode(out) {
        Ok(()) => true,
        Err(CodecError::TooLong) => false,
        Err(error) => crate::misuse::unencodable(payload, &error),
    }
}

/// A message's encoding; empty if it is too long.
pub(crate) fn encoded(payload: &dyn Payload) -> Vec<u8> {
    let mut out = Vec::new();
    encode(payload, &mut out);
    out
}
