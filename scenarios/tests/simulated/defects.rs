//! Checks that each planted defect is caught by its oracle.
//!
//! `defects.txt` has a seed that showed each defect, which saves the search as long as it still does. To renew the file,
//! run this test with `STORMPROOF_REWRITE=1`. `make sweep` always searches, and `make defects` does so in twenty ranges.

// Builds without planted defects cannot read the negative scenarios.
#![cfg(feature = "planted")]

use crate::program::{root, run};
use runner::{DefectInfo, Registry, Scenario};
use scenario::run::Keep;
use serde_json::Value;
use std::collections::BTreeMap;

/// Defects that occasionally need more than 200 seeds of a sound scenario.
const RARE: [&str; 7] = ["P36", "P37", "P62", "P63", "P66", "P68", "P213"];

#[test]
fn every_planted_defect_is_caught_by_its_oracle() {
    let file = root().join("scenarios/tests/simulated/defects.txt");
    let text = std::fs::read_to_string(&file).unwrap();
    let known: BTreeMap<&str, &str> = text.lines().map(|line| line.split_once(' ').unwrap()).collect();
    let registry = scenarios::registry();
    let mut found = String::new();
    for defect in &registry.defects {
        let budget = if RARE.contains(&defect.id) { 1000 } else { 200 };
        let seed = match known.get(defect.id).map(|seed| seed.parse().unwrap()) {
            Some(seed) if seed < budget && is_caught(defect, seed, &registry) => seed,
            _ => search(defect, budget),
        };
        found += &format!("{} {seed}\n", defect.id);
    }
    if std::env::var_os("STORMPROOF_REWRITE").is_some() {
        std::fs::write(file, found).unwrap();
    }
}

fn is_caught(defect: &DefectInfo, seed: u64, registry: &Registry) -> bool {
    let scenario = Scenario::load(root().join(defect.scenario).to_str().unwrap(), registry).unwrap();
    let verdict = scenario.run(registry, seed, Keep::LITTLE).unwrap().verdict;
    verdict.failed() && verdict.oracle() == Some(defect.oracle)
}

/// The first seed that shows the defect. The command fails if there is none, or if another oracle catches it.
fn search(defect: &DefectInfo, budget: u64) -> u64 {
    let printed = run(&["defects", defect.id, "--ranges", "1", "--budget", &budget.to_string(), "--json"], &[0]);
    let detection: Value = serde_json::from_str(&printed).unwrap();
    assert_eq!(detection["missed"], 0, "{printed}");
    detection["seeds_max"].as_u64().unwrap() - 1
}
