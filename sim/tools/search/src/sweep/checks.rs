//! The table of checks on the page of a sweep: oracles, assertions and demanded facts, each with its result.

use super::tally::Tally;
use scenario::{Blame, Exit, Verdict};
use serde::Serialize;
use std::collections::BTreeMap;

/// In the order of the table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
enum Status {
    Failed,
    Untested,
    /// It tested something and found nothing, but that proves too little.
    Inconclusive,
    Passed,
}

/// A check, summed over the scenarios in which it has the same status.
#[derive(Debug, Serialize)]
pub(super) struct Row<'t> {
    name: String,
    status: Status,
    scenarios: Vec<&'t str>,
    #[serde(flatten)]
    counts: Counts,
}

#[derive(Clone, Copy, Debug, Default, Serialize)]
struct Counts {
    failed_runs: u64,
    promised: usize,
    tested: usize,
}

/// A negative scenario tests the oracles and not the program, so it has no rows.
pub(super) fn of(tallies: &[Tally]) -> Vec<Row<'_>> {
    let mut rows = BTreeMap::new();
    for tally in tallies.iter().filter(|tally| !tally.is_negative()) {
        for (name, status, counts) in oracles(tally).chain(goals(tally)) {
            let empty = || Row { name: name.clone(), status, scenarios: Vec::new(), counts: Counts::default() };
            let row = rows.entry((status, name.clone())).or_insert_with(empty);
            row.scenarios.push(&tally.path);
            row.counts.failed_runs += counts.failed_runs;
            row.counts.promised += counts.promised;
            row.counts.tested += counts.tested;
        }
    }
    rows.into_values().collect()
}

fn oracles(tally: &Tally) -> impl Iterator<Item = (String, Status, Counts)> {
    let mut all: BTreeMap<&str, Counts> = tally.idle.keys().map(|oracle| (&**oracle, Counts::default())).collect();
    for (oracle, promised, tested) in tally.tested.oracles() {
        all.insert(oracle, Counts { failed_runs: 0, promised, tested });
    }
    for group in tally.groups.values() {
        if let Some(check) = failed_check(&group.first) {
            all.entry(check).or_default().failed_runs += group.count;
        }
    }
    let is_conclusive = tally.conclusive() > 0 && tally.outcome().0 != Exit::Vacuous;
    all.into_iter().map(move |(oracle, counts)| {
        let status = match counts {
            Counts { failed_runs: 1.., .. } => Status::Failed,
            Counts { tested: 0, .. } => Status::Untested,
            _ if !is_conclusive || tally.undecided.contains_key(oracle) => Status::Inconclusive,
            _ => Status::Passed,
        };
        (oracle.to_owned(), status, counts)
    })
}

/// `None` if the run was stopped by something other than its program.
fn failed_check(run: &Verdict) -> Option<&str> {
    let built_in = match run.exit() {
        Exit::NotConverged => "convergence",
        Exit::NotDeterministic => "determinism",
        _ => "no panic",
    };
    run.blame().is_none_or(Blame::is_bug).then(|| run.oracle().unwrap_or(built_in))
}

/// What must happen in at least one run.
fn goals(tally: &Tally) -> impl Iterator<Item = (String, Status, Counts)> {
    let assertions = tally.tested.goals().map(|(message, is_met)| (format!("assertion {message:?}"), is_met));
    let facts = tally.demanded.iter().map(|fact| (format!("reaches {fact}"), tally.reached.contains_key(&**fact)));
    let row = |(name, is_met)| (name, if is_met { Status::Passed } else { Status::Untested }, Counts::default());
    assertions.chain(facts).map(row)
}
