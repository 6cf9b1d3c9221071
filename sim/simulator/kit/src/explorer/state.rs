//! One state of a cluster that is explored.

use super::Bounds;
use crate::FakeDisk;
use crate::event::{Desk, Event, Timer, hash};
use crate::process_table::{Entry, ProcessTable};
use contract::cell::Cell;
use contract::plan::{Plan, ProcessPlan, RoleKind};
use contract::{Fact, Observed, ProcessId, Time};
use oracles::{OracleKind, Panel, Violation};
use std::collections::VecDeque;
use std::rc::Rc;

/// A cluster between two events. Clones share what has not changed since.
#[derive(Clone)]
pub struct State {
    /// Whether events may be late, and processes may crash.
    is_free: bool,
    /// Whether a process has read a process table. Until then, counting restarts would only split equal states.
    counts_restarts: bool,
    /// What may still happen.
    left: Bounds,
    now: Time,
    processes: Vec<Process>,
    /// By node.
    disks: Vec<Rc<FakeDisk>>,
    /// Events that are due, oldest first.
    queue: VecDeque<Event>,
    /// Events that are late.
    late: Vec<Event>,
    timers: Vec<Timer>,
    /// Processes of workloads that are not done.
    working: usize,
    facts: Vec<(ProcessId, Fact)>,
    panel: Rc<Panel>,
    /// Identifies everything that the oracles were told.
    told: u64,
    last: Option<Rc<Step>>,
}

#[derive(Clone)]
struct Process {
    /// `None` while it is down.
    cell: Option<Rc<dyn Cell>>,
    /// Identifies everything that has happened to it since it started, and therefore its memory.
    key: u64,
    /// Random numbers that it has drawn.
    draws: u64,
    /// Tells its incarnations apart.
    started: u64,
}

/// How a state follows from the one before.
struct Step {
    choice: Choice,
    cut: Option<Cut>,
    before: Option<Rc<Step>>,
}

/// Which event is next.
#[derive(Clone, Copy, Debug)]
pub enum Choice {
    /// The oldest one but for so many, which are late from now on.
    Next(usize),
    /// One that is late.
    Late(usize),
}

/// Where a process dies while it handles an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Cut {
    /// Disk calls that it made before.
    pub calls: usize,
    /// Messages that it sent before.
    pub sent: usize,
    /// Whether the power fails, so that the disk keeps only what was synced.
    pub power: bool,
}

/// What a process did while it handled an event.
#[derive(Clone, Debug, Default)]
pub struct Effects {
    /// Disk calls.
    pub calls: usize,
    /// For each message sent, the disk calls before it.
    pub sent: Vec<usize>,
    /// Whether its node has ever used the disk.
    pub has_disk: bool,
}

impl State {
    /// All processes are about to boot.
    pub fn new(plan: &Plan, oracles: &[OracleKind], bounds: Bounds) -> State {
        let works = |process: &&ProcessPlan| is_workload(plan, process.node.0 as usize);
        let down = Process { cell: None, key: 0, draws: 0, started: 0 };
        State {
            is_free: false,
            counts_restarts: false,
            left: bounds,
            now: Time::ZERO,
            processes: vec![down; plan.processes.len()],
            disks: vec![Rc::default(); plan.nodes.len()],
            late: Vec::new(),
            queue: (0..plan.processes.len() as u32).map(|process| Event::Boot(ProcessId(process))).collect(),
            timers: Vec::new(),
            working: plan.processes.iter().filter(works).count(),
            facts: Vec::new(),
            panel: Rc::new(Panel::new(oracles)),
            told: 0,
            last: None,
        }
    }

    /// Identifies the state: two that differ have different keys, except by a coincidence of 64 bits.
    pub fn key(&self) -> u64 {
        let sorted = |mut keys: Vec<u64>| {
            keys.sort_unstable();
            keys
        };
        let processes: Vec<_> = self.processes.iter().map(|it| (it.key, it.draws, it.started)).collect();
        let queue: Vec<u64> = self.queue.iter().map(Event::key).collect();
        let late = sorted(self.late.iter().map(Event::key).collect());
        let timers = sorted(self.timers.iter().map(Timer::key).collect());
        let flags = [self.is_free, self.counts_restarts];
        hash(&(flags, self.left, self.now, self.told, processes, &self.disks, queue, late, timers))
    }

    /// Whether the workloads are done.
    pub fn is_done(&self) -> bool {
        self.working == 0
    }

    /// Whether a process may crash now.
    pub fn can_crash(&self) -> bool {
        self.is_free && self.left.crashes > 0
    }

    /// Which events may be next.
    pub fn choices(&self) -> Vec<Choice> {
        let late = if self.is_free { self.left.late } else { 0 };
        let next = (0..self.queue.len().min(late + 1)).map(Choice::Next);
        next.chain((0..self.late.len()).map(Choice::Late)).collect()
    }

    /// If no event is left, lets time pass until a timer is due. Returns `false` if that is not allowed any more.
    pub fn pass_time(&mut self) -> bool {
        if self.queue.is_empty() && self.late.is_empty() {
            let next = self.timers.iter().min().copied();
            let (Some(next), Some(waits)) = (next, self.left.waits.checked_sub(1)) else { return false };
            self.now = next.due;
            self.left.waits = waits;
            self.timers.retain(|timer| *timer != next);
            self.queue.push_back(Event::Timer(next));
        }
        true
    }

    /// Handles an event. Returns its process, and what that did.
    pub fn step(&mut self, plan: &Plan, choice: Choice, cut: Option<Cut>) -> (ProcessId, Effects) {
        let before = self.last.take();
        self.last = Some(Rc::new(Step { choice, cut, before }));
        let event = self.take(choice);
        let process = event.process();
        let is_lost = !matches!(event, Event::Boot(_)) && self.processes[process.0 as usize].cell.is_none();
        (process, if is_lost { Effects::default() } else { self.run(plan, &event, cut) })
    }

    fn take(&mut self, choice: Choice) -> Event {
        match choice {
            Choice::Late(index) => self.late.remove(index),
            Choice::Next(count) => {
                self.left.late -= count;
                self.late.extend(self.queue.drain(..count));
                // See `choices`: there is one event more.
                self.queue.pop_front().unwrap()
            }
        }
    }

    fn run(&mut self, plan: &Plan, event: &Event, cut: Option<Cut>) -> Effects {
        let me = event.process();
        let node = plan.processes[me.0 as usize].node.0 as usize;
        let table = &ProcessTable::new(plan, me, |id| {
            let process = &self.processes[id.0 as usize];
            Entry { is_up: process.cell.is_some(), started: process.started }
        });
        let process = &mut self.processes[me.0 as usize];
        let disk = Rc::make_mut(&mut self.disks[node]);
        disk.fuel = cut.map(|cut| cut.calls as u32);
        let now = self.now;
        let draws = &mut process.draws;
        let mut desk = Desk { me, now, draws, table, disk, sent: Vec::new(), set: Vec::new(), facts: Vec::new() };
        let mut cell = event.happen(plan, process.cell.take(), &mut desk);
        let Desk { mut sent, set, facts, .. } = desk;
        let calls = std::mem::take(&mut disk.calls).len();
        let before = sent.iter().map(|(calls, _)| *calls).collect();
        let effects = Effects { calls, sent: before, has_disk: !disk.paths().is_empty() };
        if let Some(cut) = cut {
            cell = None;
            sent.truncate(cut.sent);
            self.left.crashes -= 1;
            if cut.power {
                disk.power_loss();
            } else {
                disk.process_crash();
            }
        } else if is_workload(plan, node) {
            self.facts.extend(facts.into_iter().map(|fact| (me, fact)));
        }
        self.counts_restarts |= table.observed().is_some();
        process.started += u64::from(cell.is_none() && self.counts_restarts);
        process.key = if cell.is_some() { hash(&(process.key, event.key(), now, table.observed())) } else { 0 };
        process.cell = cell.map(Rc::from);
        self.queue.extend(sent.into_iter().map(|(_, message)| message));
        self.set_timers(me, set);
        effects
    }

    /// Keeps the timers of a process that are still set, or starts it again if it has crashed.
    fn set_timers(&mut self, me: ProcessId, new: Vec<Timer>) {
        let Some(cell) = &self.processes[me.0 as usize].cell else {
            let stays = |event: &Event| !matches!(event, Event::Timer(timer) if timer.process == me);
            self.timers.retain(|timer| timer.process != me);
            self.queue.retain(stays);
            self.late.retain(stays);
            return self.queue.push_back(Event::Boot(me));
        };
        self.timers.extend(new);
        self.timers.retain(|timer| timer.process != me || cell.is_live(timer.alarm));
        let (due, later) = std::mem::take(&mut self.timers).into_iter().partition(|timer| timer.due == self.now);
        self.timers = later;
        self.queue.extend(Vec::into_iter(due).map(Event::Timer));
    }

    /// Shows the oracles what workloads have reported. `from` is the fact after which events may happen in any order.
    ///
    /// # Errors
    /// What they find.
    pub fn judge(&mut self, from: &str) -> Result<(), Violation> {
        for (process, fact) in std::mem::take(&mut self.facts) {
            self.is_free |= fact.kind == from;
            self.working -= usize::from(fact.kind == "workload.done");
            self.told = hash(&(self.told, process, fact.to_string()));
            let seen = Observed { at: self.now, process, incarnation: 1, event: 0, mark: fact };
            Rc::make_mut(&mut self.panel).observe(&seen)?;
        }
        Ok(())
    }

    /// The steps from the start to this state.
    pub fn steps(&self) -> Vec<(Choice, Option<Cut>)> {
        let steps = std::iter::successors(self.last.as_deref(), |step| step.before.as_deref());
        let mut steps: Vec<_> = steps.map(|step| (step.choice, step.cut)).collect();
        steps.reverse();
        steps
    }

    /// Describes a step from here.
    pub fn tell(&self, plan: &Plan, choice: Choice, cut: Option<Cut>) -> String {
        let event = self.clone().take(choice);
        let name = |process: ProcessId| &plan.processes[process.0 as usize].name;
        let what = match &event {
            Event::Boot(_) => "starts".to_owned(),
            Event::Timer(_) => "is woken by a timer".to_owned(),
            Event::Message { from, payload, .. } => format!("gets from {}: {payload:?}", name(*from)),
        };
        let end = cut.map(|Cut { calls, sent, power }| {
            let how = if power { "loses power" } else { "is killed" };
            format!("; it {how} after {calls} disk calls and {sent} messages")
        });
        format!("{:?} {} {what}{}", self.now, name(event.process()), end.unwrap_or_default())
    }
}

fn is_workload(plan: &Plan, node: usize) -> bool {
    plan.nodes[node].kind == RoleKind::Workload
}
