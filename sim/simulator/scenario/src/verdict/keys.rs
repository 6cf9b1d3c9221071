//! The keys of a verdict's JSON that follow from its findings.
//!
//! Results of 0.2.0 and earlier have only those keys, so reading them gives findings that are about nothing.

use super::TOO_LONG;
use crate::failure::blame::Blame;
use crate::failure::exit::Exit;
use crate::finding::{Effect, Finding, FindingKind, Outcome};
use serde::{Deserialize, Serialize};

/// What a run has found, and the names of its failure.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Keys", into = "Keys")]
pub struct Findings {
    /// Identifies failures of the same kind.
    pub(super) signature: Option<String>,
    pub(super) invariant: Option<String>,
    pub(super) list: Vec<Finding>,
}

impl Findings {
    pub(super) fn of_kind(&self, kind: FindingKind) -> impl Iterator<Item = &Finding> {
        self.list.iter().filter(move |finding| finding.kind == kind)
    }

    pub(super) fn failures(&self) -> impl Iterator<Item = &Finding> {
        self.list.iter().filter(|finding| matches!(finding.kind.effect(), Effect::Fails(..)))
    }

    pub(super) fn lines(&self) -> Vec<String> {
        self.list.iter().filter(|finding| finding.kind.effect() != Effect::Warns).flat_map(Finding::lines).collect()
    }

    pub(super) fn warnings(&self) -> Vec<String> {
        self.list.iter().filter(|finding| finding.kind.effect() == Effect::Warns).flat_map(Finding::lines).collect()
    }

    pub(super) fn oracles(&self) -> impl Iterator<Item = &str> {
        self.failures().filter_map(|finding| finding.oracle.as_deref())
    }

    pub(super) fn evidence(&self) -> &[u64] {
        let mut violations = self.of_kind(FindingKind::Violation).chain(self.of_kind(FindingKind::StoreLoss));
        violations.next().map_or_default(|violation| &violation.events[..])
    }
}

#[derive(Serialize, Deserialize)]
struct Keys {
    verdict: Exit,
    signature: Option<String>,
    oracle: Option<String>,
    invariant: Option<String>,
    findings: Option<Vec<Finding>>,
    facts: Vec<String>,
    evidence: Vec<u64>,
    warnings: Vec<String>,
    #[serde(default)]
    blame: Option<Blame>,
    #[serde(default)]
    excused: bool,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    excuses: Vec<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    also_waiting: Vec<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    unexplained_stall: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    unrepeatable: Option<String>,
}

impl From<Findings> for Keys {
    fn from(findings: Findings) -> Keys {
        let Outcome { exit, blame, is_excused } = Outcome::of(&findings.list);
        let message = |kind| findings.of_kind(kind).next().map(|finding| finding.message.clone());
        let mut oracles = Vec::from_iter(findings.oracles().map(str::to_owned)).into_iter();
        Keys {
            verdict: exit,
            oracle: oracles.next(),
            facts: findings.lines(),
            evidence: findings.evidence().to_vec(),
            warnings: findings.warnings(),
            blame,
            excused: is_excused,
            excuses: findings.list.iter().filter(|it| it.kind.is_excuse()).map(|it| it.message.clone()).collect(),
            also_waiting: oracles.collect(),
            unexplained_stall: message(FindingKind::UnexplainedStall),
            unrepeatable: message(FindingKind::Unrepeatable),
            signature: findings.signature,
            invariant: findings.invariant,
            findings: Some(findings.list),
        }
    }
}

impl From<Keys> for Findings {
    fn from(mut keys: Keys) -> Findings {
        let list = keys.findings.take().unwrap_or_else(|| keys.migrated());
        Findings { signature: keys.signature, invariant: keys.invariant, list }
    }
}

impl Keys {
    /// The findings of a result that was stored without any.
    fn migrated(&self) -> Vec<Finding> {
        let first = self.first_kind();
        let mut waiting = self.oracle.iter().chain(&self.also_waiting);
        let mut list = Vec::new();
        for line in &self.facts {
            let oracle = waiting.next().cloned();
            let kind = match first {
                _ if Some(line) == self.unexplained_stall.as_ref() => FindingKind::UnexplainedStall,
                _ if Some(line) == self.unrepeatable.as_ref() => FindingKind::Unrepeatable,
                _ if list.is_empty() || oracle.is_some() || self.verdict == Exit::Vacuous => first,
                _ => FindingKind::Detail,
            };
            list.push(Finding { oracle, ..Finding::new(kind, line) });
        }
        if Outcome::of(&list).exit != self.verdict {
            list.insert(0, Finding::new(first, self.signature.as_deref().unwrap_or(self.verdict.label())));
        }
        if let Some(failure) = list.first_mut() {
            failure.events.clone_from(&self.evidence);
        }
        let excuse = if self.excused { FindingKind::Excuse } else { FindingKind::ExcusedCheck };
        let kind = |line| if self.excuses.contains(line) { excuse } else { FindingKind::Warning };
        list.extend(self.warnings.iter().map(|line| Finding::new(kind(line), line)));
        if self.excused && self.excuses.is_empty() {
            list.push(Finding::new(excuse, "no system could have recovered"));
        }
        list
    }

    fn first_kind(&self) -> FindingKind {
        match (self.verdict, self.blame) {
            (Exit::Passed | Exit::Usage, _) => FindingKind::Detail,
            (Exit::Vacuous, _) => FindingKind::Untested,
            (Exit::Violated, _) => FindingKind::Violation,
            (Exit::NotConverged, _) if self.signature.as_deref() == Some(TOO_LONG) => FindingKind::TimeLimit,
            (Exit::NotConverged, Some(Blame::Limit)) if self.invariant.is_none() => FindingKind::EventLimit,
            (Exit::NotConverged, Some(Blame::Limit)) => FindingKind::SlowProgress,
            (Exit::NotConverged, _) => FindingKind::Stall,
            (Exit::Panicked, Some(Blame::Simulator)) => FindingKind::SimulatorGap,
            (Exit::Panicked, Some(Blame::Limit)) => FindingKind::ResourceLimit,
            (Exit::Panicked, _) => FindingKind::Panic,
            (Exit::NotDeterministic, Some(Blame::Simulator)) => FindingKind::Divergence,
            (Exit::NotDeterministic, _) => FindingKind::Nondeterminism,
            (Exit::Infrastructure, _) => FindingKind::MachineFailure,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    #[test]
    fn a_result_that_was_stored_without_findings_keeps_all_its_keys() {
        for stored in [
            json!({ "verdict": "passed", "warnings": ["hopeless", "w"], "excuses": ["hopeless"], "excused": true }),
            json!({ "verdict": "passed", "facts": ["a copy"], "warnings": ["hopeless"], "excuses": ["hopeless"] }),
            json!({ "verdict": "vacuous", "facts": ["a", "b", "c"], "unexplained_stall": "b", "unrepeatable": "c" }),
            json!({ "verdict": "violated", "blame": "program", "oracle": "o", "facts": ["a", "b"], "evidence": [3] }),
            json!({ "verdict": "not_converged", "blame": "limit", "signature": TOO_LONG, "facts": ["late"] }),
            json!({ "verdict": "not_converged", "blame": "program", "oracle": "o", "also_waiting": ["p"],
                "invariant": "LIVE", "facts": ["o waits", "p waits", "why"] }),
            json!({ "verdict": "panicked", "blame": "simulator", "facts": ["a gap", "where"] }),
            json!({ "verdict": "not_deterministic", "blame": "simulator", "facts": ["differs"] }),
            json!({ "verdict": "infrastructure", "blame": "machine", "facts": ["no memory"] }),
        ] {
            let mut whole = json!({ "signature": null, "oracle": null, "invariant": null, "facts": [], "evidence": [],
                "warnings": [], "blame": null, "excused": false });
            whole.as_object_mut().unwrap().extend(stored.as_object().unwrap().clone());
            let mut again: Value = json!(Findings::deserialize(&whole).unwrap());
            again.as_object_mut().unwrap().remove("findings").unwrap();
            assert_eq!(again, whole);
        }
    }
}
