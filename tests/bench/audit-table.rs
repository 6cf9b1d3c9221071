//! `make bench NAME=audit`: how well the audit of a relay finds what the relay hides, with and without faults.
//!
//! The arguments are the number of runs, and the first seed.
//!
//! The relay in the simulator says what it hides, so the numbers need no estimate.

#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "it reads its arguments")]

use atproto::fact::Fact;
use component::Facts;
use runner::Scenario;
use std::collections::{BTreeMap, BTreeSet};

const SCENARIO: &str = "scenarios/fast/atproto_main.toml";

/// The audit was developed on lower seeds.
const FIRST_SEED: u64 = 1_000_000;

/// What all runs have said.
#[derive(Default)]
struct Table {
    seen: usize,
    hidden: usize,
    verdicts: BTreeMap<String, usize>,
    accused: usize,
    falsely: usize,
    /// Milliseconds by which events came later through the relay.
    later: Vec<u64>,
}

fn main() -> Result<(), String> {
    let argument = |nth, default| {
        std::env::args()
            .nth(nth)
            .map_or(Ok(default), |text| text.parse::<u64>().map_err(|error| format!("{text}: {error}")))
    };
    let (runs, first) = (argument(1, 1_000)?, argument(2, FIRST_SEED)?);
    let registry = scenarios::registry();
    let mut scenario = Scenario::load(SCENARIO, &registry).map_err(|error| format!("{SCENARIO}: {error:?}"))?;
    for faults in ["with", "without"] {
        let mut table = Table::default();
        for seed in first..first + runs {
            let drawn = scenario.draw(seed, 0, false).map_err(|error| format!("{error:?}"))?;
            let run = scenario::run::conclude(scenario.engine(&drawn, &registry).recording()).ended();
            table.add(run.history.iter().filter_map(|seen| Fact::read(&seen.mark)?.ok()));
        }
        println!("\n{runs} runs of {SCENARIO} {faults} faults, from seed {first}");
        table.show();
        scenario.faults.clear();
    }
    Ok(())
}

impl Table {
    /// Adds the facts of one run.
    fn add(&mut self, facts: impl Iterator<Item = Fact>) {
        let (mut seen, mut relayed, mut hidden) = (BTreeSet::new(), BTreeSet::new(), BTreeSet::new());
        let mut verdicts = BTreeMap::new();
        for fact in facts {
            match fact {
                Fact::Seen { commit, .. } => _ = seen.insert(commit),
                Fact::Relayed { commit, .. } => _ = relayed.insert(commit),
                Fact::Hidden { commit, .. } => _ = hidden.insert(commit),
                Fact::Verdict { commit, verdict, after_us } => _ = verdicts.insert(commit, (verdict, after_us)),
                _ => {}
            }
        }
        self.seen += seen.len();
        for (commit, (verdict, after_us)) in verdicts {
            self.accused += usize::from(verdict == "hidden");
            self.falsely += usize::from(verdict == "hidden" && relayed.contains(&commit));
            if verdict == "arrived later" {
                self.later.push(after_us / 1_000);
            }
            if hidden.contains(&commit) {
                self.hidden += 1;
                *self.verdicts.entry(verdict).or_default() += 1;
            }
        }
    }

    fn show(&mut self) {
        println!("the mesh has seen {} commits\n", self.seen);
        println!("{:>8}  hidden by the relay; the audit says", self.hidden);
        for (verdict, count) in &self.verdicts {
            println!("{count:>8}  - {verdict}");
        }
        println!("{:>8}  called hidden in all, {} of them falsely\n", self.accused, self.falsely);
        let found = self.verdicts.get("hidden").copied().unwrap_or(0);
        let ratio = |good: usize, all: usize| good as f64 / all.max(1) as f64;
        println!("precision {:.4}", ratio(self.accused - self.falsely, self.accused));
        println!("recall    {:.4}", ratio(found, self.hidden));
        self.later.sort_unstable();
        let at = |part: usize| self.later.get(self.later.len() * part / 100).copied().unwrap_or(0);
        println!("the others come later through the relay by {} ms (median), {} ms (99 %)", at(50), at(99));
    }
}
