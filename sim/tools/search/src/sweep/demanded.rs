//! Checks the facts that some run of a scenario must reach: those of `expect.reached`, and of its faults' `after`.

use super::Options;
use contract::fact::Name;
use scenario::Scenario;
use scenario::units::counted;
use std::collections::{BTreeMap, BTreeSet};

/// The facts that a sweep demands of a scenario. A sweep for a change may give a scenario too few seeds to reach its facts,
/// so it demands them only of a regression, whose own seed must reach them.
pub(super) fn of(scenario: &Scenario, options: &Options) -> Vec<String> {
    if options.changed.is_none() || options.runs_once(scenario) { scenario.expect.reached.clone() } else { Vec::new() }
}

/// A sentence for each fact that none of the runs reached.
pub(super) fn missed(demanded: &[String], reached: &BTreeMap<Name, u64>, runs: u64) -> Vec<String> {
    let runs = counted(runs, "run");
    let mut lines = Vec::new();
    for fact in demanded.iter().filter(|fact| !reached.contains_key(fact.as_str())) {
        let hint = suggestion(fact, reached);
        lines.push(format!("fact {fact} of `expect.reached` was not reached in {runs}{hint}"));
    }
    lines
}

/// Like [`missed`], with a remedy.
pub(super) fn missed_by_regression(demanded: &[String], reached: &BTreeMap<Name, u64>, runs: u64) -> Vec<String> {
    let mut lines = missed(demanded, reached, runs);
    if !lines.is_empty() {
        let remedy = "give it a seed that reaches its facts, or correct `expect.reached`";
        lines.push(format!("this regression may no longer test its bug: {remedy}"));
    }
    lines
}

/// The facts that faults wait for.
pub(super) fn triggers(scenario: &Scenario) -> BTreeSet<String> {
    let enabled = scenario.faults.iter().filter(|fault| !fault.is_disabled());
    enabled.filter_map(|fault| fault.awaited().map(str::to_owned)).collect()
}

/// A warning for each trigger that no run reached. Another fault of the same kind would hide that in the counts.
pub(super) fn missed_triggers(triggers: &BTreeSet<String>, reached: &BTreeMap<Name, u64>) -> Vec<String> {
    let line = |fact: &String| {
        format!(
            "warning: a fault never occurred, because no run reached its `after`, {fact}{}",
            suggestion(fact, reached)
        )
    };
    triggers.iter().filter(|fact| !reached.contains_key(fact.as_str())).map(line).collect()
}

fn suggestion(fact: &str, reached: &BTreeMap<Name, u64>) -> String {
    let alike = reached.keys().find(|other| strsim::damerau_levenshtein(fact, other) <= 2);
    alike.map_or_default(|other| format!("; did you mean {other}?"))
}
