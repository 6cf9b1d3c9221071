//! The model of a run that reports are built from: its events with their messages and effects, and its faults.
//!
//! Events, processes, nodes, kinds and windows refer to each other by their index in the lists of [`Run`].

use contract::fact::Name;
use contract::plan::{Plan, ProcessPlan};
use contract::report::{Input, Turn};
use contract::timer::Alarm;
use contract::{Protocol, Value};
use kernel::{DiskCall, Family, FaultKind, FaultSpec, FaultVariant, What};
use scenario::file::procedure::Procedure;
use scenario::{Exit, Mask, Verdict};
use serde::Serialize;

/// Characters kept of the text of a message or fact.
pub(crate) const TEXT_MAX: usize = 600;

/// The tag of a hosted program's timer. It has only one, for all of its sleeps and timeouts.
pub(crate) const WAKE_UP: u32 = Alarm::NEXT_JOB - 1;

/// A recorded run.
#[derive(Clone, Debug)]
pub struct Run {
    /// How it ended, and why.
    pub verdict: Verdict,
    /// Names of the nodes.
    pub nodes: Vec<String>,
    /// Processes.
    pub processes: Vec<Process>,
    /// Names of protocols.
    pub kinds: Vec<&'static str>,
    /// The events, oldest first.
    pub events: Vec<Event>,
    /// The fault windows: one per occurrence of a fault.
    pub windows: Vec<Window>,
    /// The operations of the clients, if they state a history.
    pub operations: Vec<Operation>,
    /// When the system was healed, in nanoseconds.
    pub healed: Option<u64>,
    /// When the recording ended, in nanoseconds.
    pub end: u64,
    /// How many earlier events are missing because there were too many.
    pub left_out: u64,
    /// The children of all processes at the end, and what their supervisors decided.
    pub tree: Vec<oracles::OutlineLine>,
    /// Hides the scenario's secrets. Apply it before a text is cut or escaped, because it finds only whole ones.
    pub mask: Mask,
}

/// A process.
#[derive(Clone, Debug)]
pub struct Process {
    /// Node and process, as in `edge-0/buffer`.
    pub name: String,
    /// Its node.
    pub node: usize,
    /// Whether it is a client, that is, part of a workload.
    pub client: bool,
}

/// A fault or an action.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WindowKind {
    /// A fault, with its variant if it is one.
    Fault(FaultKind, Option<FaultVariant>),
    /// An action of the operator.
    Action(Procedure),
}

impl WindowKind {
    pub(crate) fn of(spec: &FaultSpec) -> WindowKind {
        match spec.fault() {
            Some(fault) => WindowKind::Fault(fault.kind, fault.variant),
            None => WindowKind::Action(Procedure::named(spec.name()).expect("a scenario's actions are procedures")),
        }
    }
}

/// One occurrence of a fault or an action.
#[derive(Clone, Debug)]
pub struct Window {
    /// What occurred.
    pub kind: WindowKind,
    /// The fault's slot.
    pub slot: usize,
    /// The number of the occurrence in its slot, from 1.
    pub occurrence: u32,
    /// The number shown in reports.
    pub number: u32,
    /// The nodes it affected.
    pub nodes: Vec<usize>,
    /// When it began, in nanoseconds.
    pub from: u64,
    /// When it ended, in nanoseconds.
    pub to: u64,
    /// The event that began it.
    pub event: usize,
}

/// One event.
#[derive(Clone, Debug)]
pub struct Event {
    /// Its number in the run, from 1.
    pub number: u64,
    /// Its time, in nanoseconds.
    pub at: u64,
    /// When its handler finished, in nanoseconds.
    pub until: u64,
    /// What kind of event it was.
    pub what: What,
    /// The process it belongs to.
    pub process: Option<usize>,
    /// The node it happened on.
    pub node: Option<usize>,
    /// The event whose handler caused it.
    pub cause: Option<usize>,
    /// The message it carried.
    pub message: Option<Message>,
    /// Timer slot or incarnation.
    pub tag: u32,
    /// A hash of its content.
    pub digest: u64,
    /// Details, in words.
    pub text: String,
    /// What its handler did.
    pub effects: Vec<Effect>,
    /// The fault window that it begins or ends.
    pub window: Option<usize>,
    /// The fault windows that affected it.
    pub met: Vec<usize>,
    /// Whether a hosted program woke up, or got a packet without data, and at most read files or sent such packets.
    pub is_idle: bool,
    /// The children and entities that act in it, each with the number of effects before its turn.
    pub turns: Vec<(usize, Turn)>,
}

/// An operation of a client.
#[derive(Clone, Debug, Serialize)]
pub struct Operation {
    /// The event that invoked it.
    pub event: usize,
    /// When, in nanoseconds.
    pub at: u64,
    /// The description of its step, or else its action and input.
    pub text: String,
    /// `None` if it was still open at the end.
    pub completion: Option<Completion>,
}

/// The end of an operation.
#[derive(Clone, Debug, Serialize)]
pub struct Completion {
    /// The event in which the client learned of it.
    pub event: usize,
    /// When, in nanoseconds.
    pub at: u64,
    /// `ok`, `fail` or `info`, as in the history.
    pub outcome: String,
    /// What it returned; empty if nothing.
    pub output: String,
}

/// A message that arrived or was lost.
#[derive(Clone, Debug)]
pub struct Message {
    /// The sender.
    pub from: Option<usize>,
    /// Its protocol.
    pub kind: usize,
    /// When it was sent, in nanoseconds.
    pub sent: u64,
    /// A hash of its causal history; a copy has that of the original.
    pub identity: u64,
    /// Whether a fault created it as a copy of another message.
    pub copy: bool,
}

/// One effect of a handler.
#[derive(Clone, Debug)]
pub struct Effect {
    /// When it began, in nanoseconds.
    pub at: u64,
    /// When it ended, in nanoseconds.
    pub until: u64,
    /// What was done.
    pub deed: Deed,
    /// Whether a crash undid it, so that it never took effect.
    pub taken_back: bool,
    /// Where in the program it was called.
    pub origin: kernel::Origin,
}

/// What a handler did.
#[derive(Clone, Debug)]
pub enum Deed {
    /// Sent a message.
    Send {
        /// The receiver; `None` if there is no such process.
        to: Option<usize>,
        /// Its protocol.
        kind: usize,
        /// The event in which it arrived or was lost; `None` if it was still in flight at the end.
        fate: Option<usize>,
        /// A hash of its causal history.
        identity: u64,
        /// The fault windows that affected it in flight.
        met: Vec<usize>,
    },
    /// Made a disk call.
    Disk(DiskCall),
    /// Stated a fact.
    Fact {
        /// The fact's kind.
        kind: String,
        /// Its fields.
        fields: Vec<(Name, Value)>,
        /// The fact as reports quote it.
        text: String,
    },
}

impl Window {
    /// Kind, number and place: `power_loss #2 on edge-0`.
    pub fn name(&self, run: &Run) -> String {
        let nodes: Vec<&str> = self.nodes.iter().map(|node| &*run.nodes[*node]).collect();
        format!("{} #{} on {}", self.kind_name(), self.number, nodes.join(" "))
    }

    /// The kind of fault; `None` for an action.
    pub fn fault(&self) -> Option<FaultKind> {
        if let WindowKind::Fault(kind, _) = self.kind { Some(kind) } else { None }
    }

    /// Whether it is a fault of links and messages.
    pub(crate) fn affects_messages(&self) -> bool {
        self.fault().is_some_and(|kind| kind.family() == Family::Network)
    }

    /// The operator's action; `None` for a fault.
    pub(crate) fn action(&self) -> Option<Procedure> {
        if let WindowKind::Action(action) = self.kind { Some(action) } else { None }
    }

    /// Whether it is an action that works by stopping and starting nodes.
    pub(crate) fn stops_nodes(&self) -> bool {
        self.action().is_some_and(|action| action != Procedure::FillDisk)
    }

    /// The description of its action, variant or kind.
    pub(crate) fn about(&self) -> &'static str {
        match self.kind {
            WindowKind::Fault(kind, variant) => variant.map_or(kind.about(), FaultVariant::about),
            WindowKind::Action(action) => action.about(),
        }
    }

    pub(crate) fn kind_name(&self) -> &'static str {
        match self.kind {
            WindowKind::Fault(kind, _) => kind.name(),
            WindowKind::Action(action) => action.name(),
        }
    }
}

impl Run {
    /// A user's text without secrets, cut after this many characters.
    pub(crate) fn quote(&self, text: impl Into<String>, chars_max: usize) -> String {
        shortened(&self.mask.applied_to(text.into()), chars_max)
    }

    /// The index of the event with this number.
    pub fn index(&self, number: u64) -> Option<usize> {
        index(&self.events, number)
    }

    /// How many events of a stall came after the last recorded one.
    pub(crate) fn tail(&self) -> u64 {
        self.verdict.events.saturating_sub(self.left_out + self.events.len() as u64)
    }

    /// Whether the verdict points at events. A stall does not.
    pub(crate) fn has_evidence(&self) -> bool {
        self.verdict.exit() == Exit::Panicked
            || self.verdict.evidence().iter().any(|number| self.index(*number).is_some())
    }

    /// Whether a client handled the event with this number.
    pub fn is_in_client(&self, number: u64) -> bool {
        let process = self.index(number).and_then(|index| self.events[index].process);
        process.is_some_and(|process| self.processes[process].client)
    }

    /// The name of a process; `nobody` if there is none.
    pub fn process_name(&self, process: Option<usize>) -> &str {
        process.map_or("nobody", |process| &self.processes[process].name)
    }

    /// The name of a [`Turn::actor`] in a process, as in `shop-1/order-7`.
    pub(crate) fn actor_name(&self, process: Option<usize>, actor: &str) -> String {
        let name = without_main(self.process_name(process));
        match actor.chars().next() {
            None => name.to_owned(),
            Some('/') => format!("{name}{actor}"),
            // An entity's name begins with that of its process.
            Some(_) => format!("{}/{actor}", name.split('/').next().unwrap_or(name)),
        }
    }

    /// Like [`Run::place`], or else the child or the entity that acts there.
    pub(crate) fn actor(&self, event: &Event) -> String {
        match event.turn().filter(|turn| !turn.actor.is_empty()) {
            Some(turn) => self.actor_name(event.process, &turn.actor),
            None => self.place(event).to_owned(),
        }
    }

    /// Where an event happened: its process or its node.
    pub fn place(&self, event: &Event) -> &str {
        match (event.process, event.node) {
            (Some(process), _) => &self.processes[process].name,
            (None, Some(node)) => &self.nodes[node],
            (None, None) => "nobody",
        }
    }
}

/// The index of the event with this number. Numbers are consecutive.
pub fn index(events: &[Event], number: u64) -> Option<usize> {
    let first = events.first()?.number;
    let index = usize::try_from(number.checked_sub(first)?).ok()?;
    (index < events.len()).then_some(index)
}

/// The name of a node stands for its process `main`.
pub(crate) fn without_main(process: &str) -> &str {
    process.trim_suffix("/main")
}

impl Event {
    /// The turn that says most about it.
    pub(crate) fn turn(&self) -> Option<&Turn> {
        let turns = || self.turns.iter().map(|(_, turn)| turn).filter(|_| self.what != What::Boot);
        let is_chore = |turn: &&Turn| matches!(turn.input, Input::Chore(_));
        turns().find(|turn| !is_chore(turn)).or_else(|| turns().next())
    }

    /// Whether only the framework works in it, on behalf of children or entities.
    pub(crate) fn is_chore(&self) -> bool {
        self.turn().is_some_and(|turn| matches!(turn.input, Input::Chore(_)))
    }

    /// Whether a machine tells its program something.
    pub(crate) fn is_notice(&self) -> bool {
        self.what == What::Timer && self.tag == Alarm::NOTICE
    }
}

impl Effect {
    /// The disk call, if it is one.
    pub fn call(&self) -> Option<&DiskCall> {
        if let Deed::Disk(call) = &self.deed { Some(call) } else { None }
    }

    /// Whether it made something durable.
    pub fn is_durable_point(&self) -> bool {
        matches!(&self.deed, Deed::Disk(call) if call.is_durable_point()) && !self.taken_back
    }

    /// How many changes a sync left out although it reported success.
    pub fn missing(&self) -> usize {
        match &self.deed {
            Deed::Disk(call) => call.missing,
            _ => 0,
        }
    }

    /// The error of a disk call that failed.
    pub fn error(&self) -> Option<String> {
        match &self.deed {
            Deed::Disk(call) => call.outcome.as_ref().err().map(ToString::to_string),
            _ => None,
        }
    }

    /// A description without the time.
    pub fn words(&self, run: &Run) -> String {
        let words = self.deed.words(run);
        if self.taken_back { format!("{words} (taken back by the crash)") } else { words }
    }
}

impl Deed {
    pub(crate) fn words(&self, run: &Run) -> String {
        match self {
            Deed::Send { to, kind, .. } => format!("send {} to {}", run.kinds[*kind], run.process_name(*to)),
            Deed::Disk(call) => run.mask.applied_to(call.to_string()),
            Deed::Fact { text, .. } => text.clone(),
        }
    }
}

/// The numbers and texts in a fact's value.
pub(crate) fn leaves(value: &Value) -> Vec<String> {
    match value {
        Value::Flag(_) => Vec::new(),
        Value::Negative(_) | Value::Number(_) => vec![value.to_string()],
        Value::Text(text) => Vec::from_iter((!text.is_empty()).then(|| text.clone())),
        Value::List(values) => values.iter().flat_map(leaves).collect(),
    }
}

/// The numbers and texts in all fields of a fact.
pub(crate) fn field_values(fields: &[(Name, Value)]) -> impl Iterator<Item = String> {
    fields.iter().flat_map(|(_, value)| leaves(value))
}

/// Whether a process is a hosted program. Only those take packets.
pub fn is_program(process: &ProcessPlan) -> bool {
    process.blueprint.accepts(Protocol::of("ip.packet/1"))
}

/// Whether an event belongs to a hosted program.
pub(crate) fn is_hosted(plan: &Plan, event: &Event) -> bool {
    event.process.is_some_and(|process| is_program(&plan.processes[process]))
}

/// Successful reads are left out: they explain little, and there are many.
pub(crate) fn matters(effect: &Effect) -> bool {
    match &effect.deed {
        Deed::Disk(call) => call.outcome.is_err() || call.operation.is_change() || call.is_durable_point(),
        _ => true,
    }
}

/// Cuts a text after this many characters.
pub(crate) fn shortened(value: &str, chars_max: usize) -> String {
    match value.char_indices().nth(chars_max) {
        Some((end, _)) => format!("{}...", &value[..end]),
        None => value.to_owned(),
    }
}
