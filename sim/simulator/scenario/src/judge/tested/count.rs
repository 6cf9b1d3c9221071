//! The promises of one oracle in numbers, and whether enough of them were tested.

use super::Caveat;
use super::exposure::Exposure;
use contract::Time;
use contract::fact::Name;
use oracles::Report;
use serde::{Deserialize, Serialize};

/// A share of at most one in this many is negligible.
const NEGLIGIBLE: usize = 10;
const USUAL_ADVICE: &str = "let the workload observe what it was promised";

/// The promises of one oracle, in one run or summed over several.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Count {
    pub promised: usize,
    pub tested: usize,
    /// An oracle that counts no promises has no labels. Both numbers are then the facts that it judged.
    #[serde(skip_serializing_if = "is_default")]
    labels: Option<[Name; 2]>,
    #[serde(skip_serializing_if = "is_default")]
    advice: Option<Name>,
    #[serde(skip_serializing_if = "is_default")]
    pub expects_some: bool,
    #[serde(skip_serializing_if = "is_default")]
    pub expects_all: bool,
    /// The promises that the workload should have tested at some time.
    #[serde(skip_serializing_if = "is_default")]
    due: Share,
    /// The promises that held when the last fault came, and those of them that were tested afterwards.
    #[serde(skip_serializing_if = "is_default")]
    exposed: Share,
    /// Whether a crash could have exposed a promise.
    #[serde(skip_serializing_if = "is_default")]
    met_crash: bool,
    /// Whether [`Count::incomplete_read`] applies.
    #[serde(skip_serializing_if = "is_default")]
    has_executables: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Share {
    promised: usize,
    tested: usize,
}

pub(super) fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

impl Share {
    fn note(&mut self, is_tested: bool) {
        self.add(Share { promised: 1, tested: usize::from(is_tested) });
    }

    fn add(&mut self, other: Share) {
        self.promised = self.promised.saturating_add(other.promised);
        self.tested = self.tested.saturating_add(other.tested);
    }

    fn missed(self) -> usize {
        self.promised.saturating_sub(self.tested)
    }

    fn never_tested(self) -> String {
        format!("never tested {} of {} promises", self.missed(), self.promised)
    }

    fn tested_after_fault(self) -> String {
        format!("tested {} of {} promises after the last fault", self.tested, self.promised)
    }

    fn is_at_most_half(self) -> bool {
        self.promised >= NEGLIGIBLE && self.tested <= self.promised / 2
    }

    fn is_negligible(self) -> bool {
        self.promised >= NEGLIGIBLE && self.tested <= self.promised / NEGLIGIBLE
    }
}

impl Count {
    pub fn of_facts(judged: u64) -> Count {
        Count { promised: judged as usize, tested: judged as usize, ..Count::default() }
    }

    pub fn of(report: &Report, exposure: &Exposure) -> Count {
        let &Report { made: promised, tested, expects_some, expects_all, .. } = report;
        let labels = Some(report.labels.map(Name::from));
        let advice = report.advice.map(Name::from);
        let mut count = Count { promised, tested, labels, advice, expects_some, expects_all, ..Count::default() };
        count.has_executables = exposure.has_executables;
        let Some(timed) = &report.timed else {
            return if expects_some { Count { due: Share { promised, tested }, ..count } } else { count };
        };
        count.met_crash = exposure.expects_crashes && exposure.last.is_some();
        for promise in timed {
            let is_exposed = exposure.last.is_some_and(|fault| promise.holds_at(fault));
            if is_exposed {
                count.exposed.note(promise.tested_at() > exposure.last);
            }
            // A store may read its data back only when it restarts, so no more is due than what a crash put at risk.
            if is_exposed || (!exposure.expects_crashes && promise.holds_at(Time::MAX)) {
                count.due.note(promise.tested_at().is_some());
            }
        }
        count
    }

    pub fn add(&mut self, other: &Count) {
        // An oracle may choose other words for a run without promises.
        if self.promised == 0 {
            self.labels.clone_from(&other.labels);
            self.advice.clone_from(&other.advice);
        }
        self.promised = self.promised.saturating_add(other.promised);
        self.tested = self.tested.saturating_add(other.tested);
        self.expects_some |= other.expects_some;
        self.expects_all |= other.expects_all;
        self.due.add(other.due);
        self.exposed.add(other.exposed);
        self.met_crash |= other.met_crash;
        self.has_executables |= other.has_executables;
    }

    pub fn excuse(&mut self) {
        self.due = Share::default();
        self.exposed = Share::default();
        self.met_crash = false;
    }

    pub fn text(&self) -> String {
        match &self.labels {
            Some([promised, tested]) => format!("{} {promised}, {} {tested}", self.promised, self.tested),
            None => format!("{} judged", crate::units::counted(self.tested, "fact")),
        }
    }

    pub fn tested_nothing(&self, oracle: &str) -> String {
        self.advised(oracle, &format!("tested nothing ({})", self.text()))
    }

    /// What is wrong with the share that was tested. Chance decides that in one run, so only sweeps act on it.
    pub fn shortfall(&self, oracle: &str) -> Option<Caveat> {
        let Count { due, exposed, .. } = *self;
        let missed = || self.advised(oracle, &due.never_tested());
        let early = || self.advised(oracle, &exposed.tested_after_fault());
        if self.expects_all && due.is_negligible() {
            Some(Caveat::Gap(missed()))
        } else if exposed.promised > 0 && exposed.tested == 0 {
            Some(Caveat::Gap(early()))
        } else if due.is_negligible() || (self.expects_all && due.missed() > due.promised / NEGLIGIBLE) {
            Some(Caveat::Warning(missed()))
        } else if exposed.is_negligible() {
            Some(Caveat::Warning(early()))
        } else if self.met_crash && exposed.promised == 0 {
            let advice = "flush each fact at once, and let crashes come during the work";
            Some(Caveat::Warning(format!("oracle {oracle} knew of no promise when the last crash came: {advice}")))
        } else {
            let problem = self.incomplete_read().filter(|_| self.has_executables)?;
            Some(Caveat::Warning(self.advised(oracle, &problem)))
        }
    }

    /// The client of an executable is meant to end with a read of everything. The few writes that such a read leaves
    /// out may be just the lost ones, as when it derives its range from the reply.
    fn incomplete_read(&self) -> Option<String> {
        let Count { promised, tested, due, exposed, expects_all, .. } = *self;
        let all = Share { promised, tested };
        if expects_all && due.missed() > 0 {
            Some(due.never_tested())
        } else if expects_all && exposed.is_at_most_half() {
            Some(exposed.tested_after_fault())
        } else {
            (all.is_negligible() && (expects_all || due.missed() > due.tested)).then(|| all.never_tested())
        }
    }

    fn advised(&self, oracle: &str, problem: &str) -> String {
        format!("oracle {oracle} {problem}: {}", self.advice.as_deref().unwrap_or(USUAL_ADVICE))
    }
}
