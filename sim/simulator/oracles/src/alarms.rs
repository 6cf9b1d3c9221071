//! Alarms: a report of damaged data or of a torn write needs a fault that can cause it. An alarm without a cause wakes
//! an operator for nothing, or shows that the system damages its own data.
//!
//! | a fact that means | needs before it |
//! |---|---|
//! | [`Meaning::Damage`] | a fault that `damages`, or an operator who exchanged disks, settings or files |
//! | [`Meaning::TornWrite`] | one of those, a fault that `tears`, any other action, or the end of a process or child |
//! | [`Meaning::Failure`] | any fault, action or end |
//!
//! An actor's halt needs a fault or an action too, because a restart would hide it. Nor may a node keep halting once the
//! faults are over: a real one is given up then.
//!
//! Only the simulator knows every fault. It says so with `system.faults_known`, and reports each with `system.fault`.
//! A history without the first fact is not judged, because a real disk may fail by itself.
//!
//! The oracle reports at the end of a run. A defect that also loses data is then reported as that loss.

use component::meaning::meaning_by_name;
use component::oracle::{DynOracle, OracleKind, Violation, name_of};
use contract::fact::Meaning;
use contract::{Duration, Fact, Observed, ProcessId, Time};
use std::collections::BTreeMap;

const FAULTS_KNOWN: &str = "system.faults_known";
const FAULT: &str = "system.fault";
/// The reasons of a process that halts, and of the others on its node.
const OWN_ENDS: [&str; 2] = ["halt", "node"];

/// A real node is given up after so many halts, unless it runs this long between two.
const HALTS_MAX: (u32, Duration) = (10, Duration::from_secs(60));

/// After these actions a node may find files that it did not write, or that it wrote with other settings.
const REPLACING_ACTIONS: [&str; 7] =
    ["replace_disk", "reconfigure", "restore", "run", "missing_volume", "foreign_volume", "mixed_restore"];

/// The worst that an event can do to stored data. Each level also explains the alarms of those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Harm {
    /// It leaves the data alone.
    Disturbs,
    /// It can leave a write incomplete.
    Tears,
    /// It can change or lose data that was synced, or make it seem so.
    Damages,
}

/// The oracle; see the module documentation. It judges every simulated run, whether the scenario names it or not.
#[derive(Clone, Debug, Default)]
pub struct Alarms {
    knows_faults: bool,
    /// When each [`Harm`] first became possible.
    since: [Option<Time>; 3],
    /// The same for a halt, which neither an earlier halt nor the end of a child explains.
    halts_since: Option<Time>,
    is_healed: bool,
    /// For each process, its latest series of halts after the faults, and the time of the last.
    halts: BTreeMap<ProcessId, (u32, Time)>,
    violation: Option<Violation>,
    warning: Option<String>,
    judged: u64,
}

impl Alarms {
    const NAME: &'static str = "alarms";

    /// Whether facts of this kind matter even if they declare no meaning.
    pub fn reads_undeclared(kind: &str) -> bool {
        matches!(kind, FAULTS_KNOWN | FAULT | "system.exit" | "actor.ended")
            || kind.starts_with("operator.")
            || guessed_meaning(kind).is_some()
    }

    /// Does what the fact `system.faults_known` does.
    pub fn know_faults(&mut self) {
        self.knows_faults = true;
    }

    /// Does what the fact `system.fault` does. It may come before facts of earlier times.
    pub fn note_cause(&mut self, harm: Harm, at: Time) {
        self.halts_since = Some(self.halts_since.map_or(at, |since| since.min(at)));
        self.note_harm(harm, at);
    }

    /// Learns that all faults are over, and that each disk has room.
    pub fn note_healing(&mut self) {
        self.is_healed = true;
    }

    /// Judges the halt of a process that runs actors, for this reason.
    pub fn see_halt(&mut self, seen: &Observed, why: &str) {
        let (count, last) = self.halts.entry(seen.process).or_default();
        (*count, *last) =
            (if seen.at.since(*last) < HALTS_MAX.1 { *count } else { 0 } + u32::from(self.is_healed), seen.at);
        let (shape, remedy) = if self.halts_since.is_none_or(|since| seen.at < since) {
            ("an actor halts without a fault", "A restart would hide this, so handle the error")
        } else if *count >= HALTS_MAX.0 && self.since[Harm::Damages as usize].is_none() {
            ("an actor keeps halting after the faults", "A real node exits after ten such halts")
        } else {
            return;
        };
        if self.knows_faults && self.violation.is_none() {
            let facts = format!("at {}, {} halted: {why}. {remedy}", seen.at, name_of(seen.process));
            self.violation = Some(Violation::new(Self::NAME, "HALT", shape).because(facts).seen_in(&[seen.event]));
        }
    }

    fn note_harm(&mut self, harm: Harm, at: Time) {
        for since in &mut self.since[..=harm as usize] {
            *since = Some(since.map_or(at, |since| since.min(at)));
        }
    }

    /// Processes the next fact.
    pub fn see(&mut self, seen: &Observed) {
        self.knows_faults |= seen.mark.kind == FAULTS_KNOWN;
        if let Some(harm) = harm_of(&seen.mark) {
            let is_own =
                seen.mark.kind == "actor.ended" || seen.mark.text("reason").is_some_and(|it| OWN_ENDS.contains(&it));
            if is_own { self.note_harm(harm, seen.at) } else { self.note_cause(harm, seen.at) }
        } else if self.knows_faults {
            self.check(seen);
        }
    }

    /// The first alarm without a cause that does not fail the run: its meaning is guessed, or a client may have caused it.
    pub fn warning(&self) -> Option<&str> {
        self.warning.as_deref()
    }

    fn check(&mut self, seen: &Observed) {
        let kind = &seen.mark.kind;
        let declared = seen.mark.meaning();
        let (needed, complaint) = match declared.or_else(|| guessed_meaning(kind)) {
            Some(Meaning::Damage) => (Harm::Damages, "reports damage, but no fault could have damaged data"),
            Some(Meaning::TornWrite) => (Harm::Tears, "reports a torn write, but nothing could have interrupted one"),
            Some(Meaning::Failure) => (Harm::Disturbs, "reports a failure, but there was no fault"),
            _ => return,
        };
        self.judged += 1;
        if self.since[needed as usize].is_some_and(|since| since <= seen.at) {
            return;
        }
        if declared.is_none() {
            let remedy = "its meaning is guessed from its name, so declare it";
            self.warning.get_or_insert_with(|| format!("{kind} {complaint}; {remedy}"));
        } else if needed == Harm::Disturbs {
            self.warning.get_or_insert_with(|| format!("{kind} {complaint}"));
        } else if self.violation.is_none() {
            let facts = format!("at {}, {} {complaint}: {}", seen.at, name_of(seen.process), seen.mark);
            let violation = Violation::new(Self::NAME, "CAUSE", format!("{kind} has no cause"));
            self.violation = Some(violation.because(facts).seen_in(&[seen.event]));
        }
    }
}

impl DynOracle for Alarms {
    fn name(&self) -> &'static str {
        Self::NAME
    }

    fn observe(&mut self, seen: &Observed) -> Result<(), Violation> {
        self.see(seen);
        Ok(())
    }

    fn finish(&mut self) -> Result<(), Violation> {
        self.violation.clone().map_or(Ok(()), Err)
    }

    fn judged(&self) -> u64 {
        self.judged
    }

    fn clone_box(&self) -> Box<dyn DynOracle> {
        Box::new(self.clone())
    }
}

/// The oracle, for a list of oracles.
pub fn kind() -> OracleKind {
    OracleKind {
        name: Alarms::NAME,
        about: "damage, torn writes and halts occur only after a fault that can cause them; always on",
        invariants: &["CAUSE", "HALT"],
        make: || Box::new(Alarms::default()),
    }
}

/// The harm that the reported event can do; `None` if the fact reports no cause.
fn harm_of(fact: &Fact) -> Option<Harm> {
    match &*fact.kind {
        FAULT if fact.flag("damages") == Some(true) => Some(Harm::Damages),
        FAULT if fact.flag("tears") == Some(true) => Some(Harm::Tears),
        FAULT => Some(Harm::Disturbs),
        "system.exit" | "actor.ended" => Some(Harm::Tears),
        kind => {
            let action = kind.strip_circumfix("operator.", ".asked")?;
            Some(if REPLACING_ACTIONS.contains(&action) { Harm::Damages } else { Harm::Tears })
        }
    }
}

/// Names that end in `lost` or `failed` are too common in normal work to demand a fault.
fn guessed_meaning(kind: &str) -> Option<Meaning> {
    Some(meaning_by_name(kind)).filter(|meaning| matches!(meaning, Meaning::Damage | Meaning::TornWrite))
}
