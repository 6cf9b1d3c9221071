//! `make explore-table`: measures how quickly each search strategy finds each planted defect, in its negative scenario
//! and in a main scenario with the defect switched on, over disjoint ranges of seeds. Arguments select defects or
//! values of the second column.

// The table reports how long searches take.
#![allow(clippy::disallowed_types, clippy::disallowed_methods)]

use runner::scenario::Strategy;
use runner::sweep::tally::Tally;
use runner::sweep::{self, Options, Watcher};
use runner::verdict::Verdict;
use runner::{Registry, Scenario};
use std::collections::BTreeMap;
use std::process::ExitCode;
use std::time::Instant;

/// Every scenario in this folder plants a defect.
const NEGATIVE: &str = "scenarios/negative";
/// The main scenarios. Each defect is also tried in the one that uses its roles.
const MAINS: [&str; 2] = ["scenarios/fast/edge_custody.toml", "scenarios/fast/rcs_main.toml"];
/// The number of disjoint seed ranges, and the distance between their starts.
const RANGES: u64 = 20;
const APART: u64 = 1_000_000;
/// A search that has found nothing after this many events counts as a miss.
const EVENTS: u64 = 1_000_000;

/// A scenario with a planted defect.
struct Case {
    from: &'static str,
    scenario: Scenario,
}

/// The results of one strategy's searches. The time includes the runs that it learned from.
struct Row {
    strategy: Strategy,
    events: Vec<u64>,
    runs: Vec<u64>,
    missed: u64,
    by: BTreeMap<String, u64>,
    states: u64,
    searched: u64,
    seconds: f64,
}

fn main() -> ExitCode {
    let wanted: Vec<String> = std::env::args().skip(1).collect();
    let registry = scenarios::registry();
    let cases = match cases(&registry) {
        Ok(cases) => cases,
        Err(why) => {
            eprintln!("{why}; run this from the project's folder");
            return ExitCode::FAILURE;
        }
    };
    println!(
        "{:<4} {:<9} {:<11} {:>11} {:>10} {:>11} {:>7} {:>8} {:>10}  first by",
        "", "from", "strategy", "events", "worst", "runs", "missed", "s", "states"
    );
    let is_wanted = |case: &Case| {
        let names = [case.from, case.scenario.expect.defect.unwrap_or_default()];
        wanted.is_empty() || wanted.iter().any(|name| names.contains(&name.as_str()))
    };
    for case in cases.iter().filter(|case| is_wanted(case)) {
        if let Err(why) = compare(case, &registry) {
            eprintln!("{}: {why}", case.scenario.path);
            return ExitCode::FAILURE;
        }
    }
    ExitCode::SUCCESS
}

/// Prints one row per strategy.
fn compare(case: &Case, registry: &Registry) -> Result<(), String> {
    for strategy in Strategy::ALL {
        say(case, &row(&case.scenario, registry, strategy)?);
    }
    Ok(())
}

/// The scenario with a single occurrence of each fault, so that the strategy's use of it decides the outcome.
fn once(mut scenario: Scenario) -> Scenario {
    scenario.faults.iter_mut().for_each(|fault| fault.limit = Some(1));
    scenario
}

/// The negative scenarios by name, unchanged and with one occurrence per fault, and the main ones with their defects.
fn cases(registry: &Registry) -> Result<Vec<Case>, String> {
    let folder = std::fs::read_dir(NEGATIVE).map_err(|error| format!("cannot read {NEGATIVE}: {error}"))?;
    let mut paths: Vec<_> =
        folder.filter_map(|entry| Some(entry.ok()?.path().to_string_lossy().into_owned())).collect();
    paths.retain(|path| path.ends_with(".toml"));
    paths.sort();
    let mains: Result<Vec<_>, _> =
        MAINS.into_iter().map(|path| std::fs::read_to_string(path).map(|text| (path, text))).collect();
    let mains = mains.map_err(|error| format!("cannot read the main scenarios: {error}"))?;
    let mut cases = Vec::new();
    for path in paths {
        let scenario = Scenario::load(&path, registry).map_err(|_| format!("{path} is no scenario of this build"))?;
        let (defect, oracle) =
            (scenario.expect.defect.unwrap_or_default(), scenario.expect.caught_by.unwrap_or_default());
        let switched = format!("[expect]\ndefect = \"{defect}\"\ncaught_by = \"{oracle}\"");
        // A main scenario without the defect's roles would not be affected.
        let shares = |planted: &Scenario| {
            scenario.groups.iter().all(|group| planted.groups.iter().any(|other| other.role.name == group.role.name))
        };
        let switch = |(path, text): &(&str, String)| {
            Scenario::parse(path, &text.replace("[expect]", &switched), registry).ok().filter(shares)
        };
        let planted = mains.iter().find_map(switch);
        cases.push(Case { from: "negative", scenario: scenario.clone() });
        cases.push(Case { from: "once", scenario: once(scenario) });
        if let Some(scenario) = planted {
            cases.push(Case { from: "main", scenario: scenario.clone() });
            cases.push(Case { from: "main-once", scenario: once(scenario) });
        }
    }
    Ok(cases)
}

/// A watcher that ignores all reports.
struct Nobody;

impl Watcher for Nobody {
    fn finished(&mut self, _: &Scenario, _: &Verdict) -> std::io::Result<()> {
        Ok(())
    }
    fn tick(&mut self, _: u64, _: Option<u64>, _: u64) {}
}

fn row(scenario: &Scenario, registry: &Registry, strategy: Strategy) -> Result<Row, String> {
    let mut row = Row {
        strategy,
        events: Vec::new(),
        runs: Vec::new(),
        missed: 0,
        by: BTreeMap::new(),
        states: 0,
        searched: 0,
        seconds: 0.0,
    };
    for range in 0..RANGES {
        let (seeds, jobs) = (Some(range * APART..(range + 1) * APART), Some(1));
        let strategy = Some(strategy);
        let options = Options { seeds, strategy, events: Some(EVENTS), jobs, recheck: 0, ..Options::default() };
        let started = Instant::now();
        let tallies = sweep::sweep(std::slice::from_ref(scenario), registry, &options, None, &mut Nobody)?;
        row.seconds += started.elapsed().as_secs_f64();
        tallies.iter().for_each(|tally| row.add(tally));
    }
    row.events.sort_unstable();
    row.runs.sort_unstable();
    Ok(row)
}

impl Row {
    /// Adds the result of one search. A miss counts with all of its events and runs.
    fn add(&mut self, tally: &Tally) {
        match tally.failures().first() {
            Some((_, failure)) => {
                let verdict = &failure.first;
                let by = verdict.oracle.clone().unwrap_or_else(|| verdict.exit.word().to_owned());
                *self.by.entry(by).or_default() += 1;
            }
            None => self.missed += 1,
        }
        let explored = tally.explored.as_ref();
        self.events.push(tally.counts.events);
        self.runs.push(tally.counts.runs);
        self.states += explored.map_or(0, |explored| explored.new.count() as u64);
        self.searched += tally.counts.events;
    }
}

fn say(case: &Case, row: &Row) {
    let Case { from, scenario } = case;
    let median = |sorted: &[u64]| sorted.get(sorted.len() / 2).copied().unwrap_or_default();
    let by: Vec<String> = row.by.iter().map(|(by, count)| format!("{by} {count}")).collect();
    println!(
        "{:<4} {from:<9} {:<11} {:>11} {:>10} {:>11} {:>7} {:>8.1} {:>10.1}  {}",
        scenario.expect.defect.unwrap_or_default(),
        row.strategy.name(),
        median(&row.events),
        row.events.last().copied().unwrap_or_default(),
        median(&row.runs),
        row.missed,
        row.seconds,
        row.states as f64 / (row.searched.max(1) as f64 / 1e5),
        by.join(", ")
    );
}
