//! What the oracles of a run have found, as findings.

use super::Judge;
use crate::failure::panics::without_numbers;
use crate::finding::{Finding, FindingKind, step_ids_in};
use contract::Value;
use oracles::skipped::Skipped;
use oracles::with_names;

impl Judge {
    /// The violation and its possible causes, or why it proves nothing.
    pub(crate) fn violation_findings(&self) -> Vec<Finding> {
        let Some(violation) = self.violation() else { return Vec::new() };
        if let Some(skipped) = self.skipped().filter(|skipped| skipped.may_explain(violation)) {
            let misnamed = self.misnamed().map(str::to_owned);
            let doubts = [skipped.to_string()].into_iter().chain(misnamed).chain([Skipped::doubt(violation)]);
            return Finding::each(FindingKind::UnknownOperation, doubts).collect();
        }
        let remedy = self.account.as_ref().and_then(|account| account.remedy.as_deref());
        let kind = if remedy.is_some() && violation.loss { FindingKind::StoreLoss } else { FindingKind::Violation };
        let finding = Finding {
            shape: Some(violation.shape.clone()),
            nodes: Vec::from_iter(self.violator.map(|process| self.nodes[process.0 as usize].clone())),
            ids: violation.subject.as_deref().map_or_else(|| step_ids_in(&violation.description), |(_, it)| ids_in(it)),
            events: violation.events.clone(),
            ..Finding::new(kind, &violation.description).by(violation.oracle)
        };
        let cause = self.misnamed().map(|slip| Finding::detail(format!("the client may be the cause, because {slip}")));
        [finding]
            .into_iter()
            .chain(self.fate_of_step().into_iter().chain(remedy).map(Finding::detail))
            .chain(cause)
            .collect()
    }

    /// A finding of this kind for each oracle that waits. If none does, `cause` says why the run has not converged.
    pub(crate) fn stall(&self, kind: FindingKind, cause: Option<String>) -> Vec<Finding> {
        let finding = |(oracle, wait): (&str, String), first_wait: &str| Finding {
            shape: Some(without_numbers(&self.mask.applied_to(first_wait.to_owned()))),
            ..Finding::new(kind, format!("{oracle} waits: {wait}")).by(oracle)
        };
        // One stall makes one client wait, or many. So only the first thing that is waited for names it.
        let waits = with_names(&self.names, || self.panel.pending()).into_iter().zip(self.panel.first_waits());
        let mut findings = Vec::from_iter(waits.map(|(wait, first)| finding(wait, &first)));
        if let Some(first) = findings.first_mut() {
            first.ids = self.panel.awaited().map_or_default(|(_, subject)| ids_in(&subject));
            return findings;
        }
        let (oracle, wait) = match (cause, self.final_checks.pending()) {
            (Some(cause), _) => ("convergence", cause),
            (None, Some(wait)) => ("finally", wait),
            (None, None) => ("convergence", "the system has not come to rest".to_owned()),
        };
        vec![finding((oracle, wait.clone()), &wait)]
    }
}

fn ids_in(subject: &Value) -> Vec<String> {
    match subject {
        Value::List(values) => values.iter().flat_map(ids_in).collect(),
        Value::Text(text) => vec![text.clone()],
        other => vec![other.to_string()],
    }
}
