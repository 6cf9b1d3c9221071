//! Steps a small cluster through one order of events that a test chooses: it holds, loses and repeats single messages.
//!
//! Left alone, messages arrive in the order in which they were sent and take no time. A timer fires only when no message
//! is on its way. The oracles see every fact.

use crate::FakeDisk;
use crate::event::{Desk, Event, Timer};
use crate::process_table::{Entry, ProcessTable};
use contract::cell::Cell;
use contract::plan::{Plan, RoleKind};
use contract::{Duration, Fact, Message, NodeId, Observed, Payload, ProcessId, Time, mark};
use oracles::{OracleKind, Panel, Violation};
use std::collections::{BTreeSet, VecDeque};
use std::rc::Rc;

/// The most events in one call. A cluster with periodic timers never runs out of them.
const EVENTS_MAX: u32 = 100_000;

/// A cluster between two events. A clone goes on independently, so a test can try several continuations.
///
/// Each method that handles events returns the first violation that an oracle finds. The cluster is then of no further use.
#[derive(Clone)]
pub struct Stepper {
    plan: Rc<Plan>,
    now: Time,
    processes: Vec<Process>,
    /// By node.
    disks: Vec<FakeDisk>,
    /// Starts and messages, oldest first.
    queue: VecDeque<Event>,
    timers: BTreeSet<Timer>,
    panel: Panel,
    facts: Vec<Observed>,
}

#[derive(Clone, Default)]
struct Process {
    /// `None` while it is down.
    cell: Option<Rc<dyn Cell>>,
    incarnation: u32,
    /// Random numbers that it has drawn.
    draws: u64,
    is_done: bool,
}

/// A message that was taken off the network. It is lost unless the test passes it to [`Stepper::deliver`].
#[derive(Clone, Debug)]
pub struct Held<M> {
    /// The sender.
    pub from: ProcessId,
    /// The receiver.
    pub to: ProcessId,
    /// The message.
    pub message: M,
}

impl Stepper {
    /// A cluster whose processes are about to start.
    pub fn new(plan: Plan, oracles: &[OracleKind]) -> Stepper {
        Stepper {
            now: Time::ZERO,
            processes: vec![Process::default(); plan.processes.len()],
            disks: vec![FakeDisk::default(); plan.nodes.len()],
            queue: (0..plan.processes.len() as u32).map(|process| Event::Boot(ProcessId(process))).collect(),
            timers: BTreeSet::new(),
            panel: Panel::new(oracles),
            facts: Vec::new(),
            plan: Rc::new(plan),
        }
    }

    /// Runs until a message of type `M` is about to arrive, and takes it off the network.
    #[track_caller]
    pub fn hold<M: Message>(&mut self) -> Result<Held<M>, Violation> {
        self.hold_if(|_| true)
    }

    /// Like [`Stepper::hold`], for the first message that is `wanted`.
    ///
    /// # Panics
    /// If none comes.
    #[track_caller]
    pub fn hold_if<M: Message>(&mut self, wanted: impl Fn(&Held<M>) -> bool) -> Result<Held<M>, Violation> {
        for _ in 0..EVENTS_MAX {
            if let Some(Event::Message { from, to, payload, .. }) = self.queue.front()
                && let Ok(message) = payload.clone_box().into_any().downcast::<M>()
                && let Some(held) = Some(Held { from: *from, to: *to, message: *message }).filter(&wanted)
            {
                self.queue.pop_front();
                return Ok(held);
            }
            if !self.step(Time::MAX)? {
                break;
            }
        }
        panic!("no such message of {} came by {}: check its type and the condition", M::NAME, self.now);
    }

    /// Lets the receiver handle the message now, before all others. Call it again for a duplicate. A receiver that is down
    /// loses the message.
    pub fn deliver<M: Message>(&mut self, held: &Held<M>) -> Result<(), Violation> {
        let payload: Rc<dyn Payload> = Rc::new(held.message.clone());
        self.handle(&Event::Message { from: held.from, to: held.to, payload, key: 0 })
    }

    /// Runs for a span of virtual time. With a span of zero, only starts and messages that are on their way are handled.
    ///
    /// # Panics
    /// If that takes more than 100,000 events.
    #[track_caller]
    pub fn run_for(&mut self, span: Duration) -> Result<(), Violation> {
        let until = self.now + span;
        for _ in 0..EVENTS_MAX {
            if !self.step(until)? {
                self.now = until;
                return Ok(());
            }
        }
        panic!("{EVENTS_MAX} events led only to {}: some actors loop, or the span is too long", self.now);
    }

    /// Kills all processes on the node of `process`. They start again after the messages that are on their way.
    pub fn crash(&mut self, process: ProcessId) -> Result<(), Violation> {
        self.stop_node(process, "crash", FakeDisk::process_crash)
    }

    /// Like [`Stepper::crash`], but the disk keeps only what was synced.
    pub fn power_loss(&mut self, process: ProcessId) -> Result<(), Violation> {
        self.stop_node(process, "power", FakeDisk::power_loss)
    }

    /// The disk of the node of `process`, to read it or to make its calls fail.
    pub fn disk(&mut self, process: ProcessId) -> &mut FakeDisk {
        let node = self.node_of(process);
        &mut self.disks[node.0 as usize]
    }

    /// The cluster's plan, which finds processes by name.
    pub fn plan(&self) -> &Plan {
        &self.plan
    }

    /// All facts so far.
    pub fn marks(&self) -> &[Observed] {
        &self.facts
    }

    /// Runs until the workloads are done and no oracle waits, then checks what must hold at rest.
    ///
    /// # Panics
    /// If the cluster does not come to rest.
    #[track_caller]
    pub fn finish(&mut self) -> Result<(), Violation> {
        for _ in 0..EVENTS_MAX {
            if self.queue.is_empty() && self.is_at_rest()? {
                return self.panel.finish();
            }
            if !self.step(Time::MAX)? {
                break;
            }
        }
        let works = self.working().map(|name| format!("{name} is not done"));
        let waits: Vec<String> = works.chain(self.panel.pending().into_iter().map(|(_, what)| what)).collect();
        panic!("the cluster is not at rest by {}: {}", self.now, waits.join("; "));
    }

    /// The names of the workloads' processes that are not done.
    fn working(&self) -> impl Iterator<Item = &str> {
        let all = self.plan.processes.iter().zip(&self.processes);
        let works =
            all.filter(|(of, it)| self.plan.nodes[of.node.0 as usize].kind == RoleKind::Workload && !it.is_done);
        works.map(|(of, _)| &*of.name)
    }

    fn is_at_rest(&mut self) -> Result<bool, Violation> {
        if self.working().next().is_some() || !self.panel.is_settled() {
            return Ok(false);
        }
        if self.panel.wants_files() {
            for node in 0..self.disks.len() {
                let Some(first) = self.plan.on_node(NodeId(node as u32)).next() else { continue };
                self.observe(first, mark!("system.files", node = node, names = self.disks[node].paths()))?;
            }
        }
        Ok(!self.panel.is_waiting())
    }

    /// Handles the next event; `false` if none is due by `until`.
    fn step(&mut self, until: Time) -> Result<bool, Violation> {
        let event = match (self.queue.pop_front(), self.timers.first().copied()) {
            (Some(event), _) => event,
            (None, Some(timer)) if timer.due <= until => {
                self.timers.remove(&timer);
                self.now = timer.due;
                Event::Timer(timer)
            }
            (None, _) => return Ok(false),
        };
        self.handle(&event).map(|()| true)
    }

    fn handle(&mut self, event: &Event) -> Result<(), Violation> {
        let me = event.process();
        if let Event::Boot(_) = event {
            let process = &mut self.processes[me.0 as usize];
            process.incarnation += 1;
            process.is_done = false;
            self.observe(me, Fact::new("system.boot"))?;
        } else if self.processes[me.0 as usize].cell.is_none() {
            return Ok(());
        }
        let node = self.node_of(me).0 as usize;
        let table = &ProcessTable::new(&self.plan, me, |id| {
            let process = &self.processes[id.0 as usize];
            Entry { is_up: process.cell.is_some(), started: process.incarnation.into() }
        });
        let Process { cell, draws, .. } = &mut self.processes[me.0 as usize];
        let disk = &mut self.disks[node];
        let mut desk =
            Desk { me, now: self.now, draws, table, disk, sent: Vec::new(), set: Vec::new(), facts: Vec::new() };
        *cell = event.happen(&self.plan, cell.take(), &mut desk).map(Rc::from);
        let has_halted = cell.is_none();
        let Desk { sent, set, facts, .. } = desk;
        self.queue.extend(sent.into_iter().map(|(_, message)| message));
        self.timers.extend(set);
        facts.into_iter().try_for_each(|fact| self.observe(me, fact))?;
        if has_halted { self.restart(me, "halt") } else { Ok(()) }
    }

    fn stop_node(&mut self, process: ProcessId, reason: &str, cut: fn(&mut FakeDisk)) -> Result<(), Violation> {
        cut(self.disk(process));
        let neighbours: Vec<ProcessId> = self.plan.on_node(self.node_of(process)).collect();
        for process in neighbours {
            if self.processes[process.0 as usize].cell.take().is_some() {
                self.restart(process, reason)?;
            }
        }
        Ok(())
    }

    fn restart(&mut self, process: ProcessId, reason: &str) -> Result<(), Violation> {
        self.timers.retain(|timer| timer.process != process);
        self.queue.push_back(Event::Boot(process));
        self.observe(process, mark!("system.exit", reason = reason))
    }

    fn observe(&mut self, process: ProcessId, fact: Fact) -> Result<(), Violation> {
        let state = &mut self.processes[process.0 as usize];
        state.is_done |= fact.kind == "workload.done";
        let seen = Observed { at: self.now, process, incarnation: state.incarnation, event: 0, mark: fact };
        let judged = self.panel.observe(&seen);
        self.facts.push(seen);
        judged
    }

    fn node_of(&self, process: ProcessId) -> NodeId {
        self.plan.processes[process.0 as usize].node
    }
}
