//! The boundaries between the effects of a process, and the crashes that can happen there.

use contract::plan::{Plan, RoleKind};
use contract::{ProcessId, Time};
use kernel::{Effect, EffectKind};
use std::collections::BTreeSet;
use std::fmt;

/// On which side of its effect a boundary lies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Side {
    /// The effect has not happened.
    Before,
    /// It has happened, but its process does not know that yet.
    After,
}

/// A point between two effects of one process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Boundary {
    /// The time of the crash. What happens up to and including this time stays; the rest is undone.
    pub moment: Time,
    /// On which side of the effect it lies. A boundary shared by two effects counts as the one after the first.
    pub side: Side,
    /// The effect next to which it lies.
    pub effect: Effect,
    /// Whether it is the node's first boundary at this time: one power loss hits all processes of the node.
    pub first_on_node: bool,
}

/// All boundaries of a list of effects.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Boundaries {
    pub list: Vec<Boundary>,
    pub effects: u64,
    /// Boundaries left out because they coincide with one that is listed.
    pub shared: u64,
}

impl Boundaries {
    /// The boundaries of the system's effects up to `end`. Workloads are not crashed.
    pub fn of(mut effects: Vec<Effect>, plan: &Plan, end: Time) -> Boundaries {
        let is_system = |process: ProcessId| {
            plan.nodes[plan.processes[process.0 as usize].node.0 as usize].kind == RoleKind::System
        };
        effects.retain(|effect| effect.at <= end && is_system(effect.process));
        // The sort is stable: simultaneous effects of one process keep their order.
        effects.sort_by_key(|effect| (effect.at, effect.process));
        let mut found = Boundaries { effects: effects.len() as u64, ..Boundaries::default() };
        let mut seen = BTreeSet::new();
        for effect in effects {
            let before = Time(effect.at.0.saturating_sub(1));
            for (side, moment) in [(Side::Before, before), (Side::After, effect.at)] {
                if seen.insert((effect.process, moment)) {
                    found.list.push(Boundary { moment, side, effect: effect.clone(), first_on_node: false });
                } else {
                    found.shared += 1;
                }
            }
        }
        found.list.sort_by_key(|boundary| (boundary.moment, boundary.effect.process));
        let mut on_node = BTreeSet::new();
        for boundary in &mut found.list {
            let node = plan.processes[boundary.effect.process.0 as usize].node;
            boundary.first_on_node = on_node.insert((node, boundary.moment));
        }
        assert_eq!(found.list.len() as u64 + found.shared, 2 * found.effects, "each effect has two sides");
        found
    }
}

impl Boundary {
    /// A crash of that kind at this boundary.
    pub fn crash(&self, kind: CrashKind) -> CrashPoint {
        CrashPoint { process: self.effect.process, moment: self.moment, kind }
    }

    /// The effect's kind and its process, without the number of the node: `edge/buffer`.
    pub fn group(&self, plan: &Plan) -> (EffectKind, String) {
        let process = &plan.processes[self.effect.process.0 as usize];
        let node = &plan.nodes[process.node.0 as usize];
        let own_name = process.name.strip_prefix(&*node.name).unwrap_or_default();
        (self.effect.what, format!("{}{own_name}", node.role))
    }

    /// Describes the boundary: side, effect, time, event and, if the run was narrated, details.
    pub fn words(&self) -> String {
        let side = if self.side == Side::Before { "before" } else { "after" };
        let Effect { what, event, text, at, .. } = &self.effect;
        let text = if text.is_empty() { String::new() } else { format!(": {text}") };
        format!("just {side} {} at {at} (event {event}{text})", what.word())
    }
}

/// How a process can crash.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CrashKind {
    /// The process is killed.
    Process,
    /// Its node loses power. The number selects a sample of what survives of the unsynced changes.
    PowerLoss(u32),
}

impl fmt::Display for CrashKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            CrashKind::Process => f.write_str("crash"),
            CrashKind::PowerLoss(variant) => write!(f, "power{variant}"),
        }
    }
}

/// One crash, written `PROCESS@NANOSECONDS:crash` or `:power0`; several are joined by `+`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CrashPoint {
    /// The process that crashes, or whose node loses power.
    pub process: ProcessId,
    /// When, in true time.
    pub moment: Time,
    /// Whether only the process ends, or its node loses power.
    pub kind: CrashKind,
}

impl CrashPoint {
    /// Formats one crash or two for `--at`.
    pub fn write_all(points: &[CrashPoint], plan: &Plan) -> String {
        let write = |point: &CrashPoint| {
            format!("{}@{}:{}", plan.processes[point.process.0 as usize].name, point.moment.0, point.kind)
        };
        points.iter().map(write).collect::<Vec<_>>().join("+")
    }

    /// Parses what [`CrashPoint::write_all`] wrote; an error says what is wrong.
    pub fn read_all(text: &str, plan: &Plan) -> Result<Vec<CrashPoint>, String> {
        let mut points = Vec::new();
        for one in text.split('+') {
            let remedy = "write PROCESS@NANOSECONDS:crash or :power0, as a certificate prints it";
            let malformed = || format!("`{one}` is not a crash point: {remedy}");
            let (name, rest) = one.rsplit_once('@').ok_or_else(malformed)?;
            let (moment, kind) = rest.split_once(':').ok_or_else(malformed)?;
            let process = plan.processes.iter().position(|process| process.name == name);
            let process = process.ok_or_else(|| format!("no process `{name}` in this scenario"))?;
            let kind = match kind.strip_prefix("power") {
                Some(variant) => CrashKind::PowerLoss(variant.parse().map_err(|_| malformed())?),
                None if kind == "crash" => CrashKind::Process,
                None => return Err(malformed()),
            };
            let moment = Time(moment.parse().map_err(|_| malformed())?);
            points.push(CrashPoint { process: ProcessId(process as u32), moment, kind });
        }
        if points.len() > 2 || points.windows(2).any(|pair| pair[0].moment >= pair[1].moment) {
            return Err(format!("`{text}` must be one crash, or two in the order of time"));
        }
        Ok(points)
    }
}
