//! `make shrink-table`: shrinks the first failing runs of each planted defect, in its negative scenario and in the main
//! one with the defect switched on, and prints their sizes before and after. If there is a model-written reproduction in
//! `tests/optima`, the last column shows the result's cost relative to it. The cost is the number of events plus four
//! for each part.

// The table reports how long shrinking takes.
#![allow(clippy::disallowed_types, clippy::disallowed_methods)]

use runner::run::{self, Keep};
use runner::shrink::{self, Options, Shrunk};
use runner::{DefectInfo, Registry, Scenario};
use std::process::ExitCode;
use std::time::{Duration, Instant};

/// The main scenario, in which each defect is also tried.
const MAIN: &str = "scenarios/fast/edge_custody.toml";
/// How many seeds are tried to find failing ones.
const SEEDS: u64 = 3_000;
const OPTIONS: Options = Options::new(Some(Duration::from_secs(60)), 2);

/// One line of the table.
struct Row {
    shrunk: Shrunk,
    seconds: f64,
    /// The cost of the model-written reproduction, if there is one.
    baseline: Option<u64>,
}

impl Row {
    /// The cost of the result relative to the model-written reproduction.
    fn over_baseline(&self) -> Option<f64> {
        self.baseline.map(|baseline| self.shrunk.after.cost() as f64 / baseline as f64)
    }

    /// The share of the failing run that was removed, over fault occurrences, messages, requests and events.
    fn reduction(&self) -> f64 {
        let sum = |size: shrink::Size| (size.occurrences + size.messages + size.requests + size.events) as f64;
        1.0 - sum(self.shrunk.after) / sum(self.shrunk.before)
    }
}

fn main() -> ExitCode {
    let wanted: usize = std::env::args().nth(1).and_then(|text| text.parse().ok()).unwrap_or(5);
    let registry = scenarios::registry();
    println!(
        "{:<4} {:<9} {:>5}  {:>12} {:>12} {:>12} {:>8} {:>8} {:>14} {:>16} {:>6} {:>6} {:>6} {:>6}",
        "",
        "from",
        "seed",
        "occurrences",
        "messages",
        "requests",
        "nodes",
        "knobs",
        "events",
        "virtual time",
        "runs",
        "s",
        "less",
        "/base"
    );
    let mut rows = Vec::new();
    for defect in &registry.defects {
        let Ok(negative) = Scenario::load(defect.scenario, &registry) else {
            eprintln!("{}: a scenario cannot be read; run this from the project's folder", defect.id);
            return ExitCode::FAILURE;
        };
        let baseline = baseline(defect, &registry);
        // A defect of other roles has no effect in the main scenario, and its oracle does not run there.
        let shares = |role: &str| negative.groups.iter().any(|group| group.role.name == role);
        let main = planted(defect, &registry).filter(|main| main.groups.iter().all(|group| shares(group.role.name)));
        for scenario in [Some(negative.clone()), main].into_iter().flatten() {
            rows.extend(shrink_some(defect, &scenario, &registry, wanted, baseline));
        }
    }
    summary(&rows);
    let certified = rows.iter().all(|row| row.shrunk.minimal);
    if certified && !rows.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// The main scenario with a defect switched on.
fn planted(defect: &DefectInfo, registry: &Registry) -> Option<Scenario> {
    let text = std::fs::read_to_string(MAIN).ok()?;
    let switched = format!("[expect]\ndefect = \"{}\"\ncaught_by = \"{}\"", defect.id, defect.oracle);
    Scenario::parse(MAIN, &text.replace("[expect]", &switched), registry).ok()
}

/// The cost of the defect's model-written reproduction, if there is one.
fn baseline(defect: &DefectInfo, registry: &Registry) -> Option<u64> {
    let path = format!("tests/optima/{}.toml", defect.id.to_lowercase());
    let scenario = Scenario::load(&path, registry).ok()?;
    let (size, verdict) = shrink::measure(&scenario, registry, scenario.seed.unwrap_or(0)).ok()?;
    assert_eq!(verdict.oracle.as_deref(), Some(defect.oracle), "{path} fails by its oracle");
    Some(size.cost())
}

/// Shrinks the first failing runs of a scenario.
fn shrink_some(
    defect: &DefectInfo,
    scenario: &Scenario,
    registry: &Registry,
    wanted: usize,
    baseline: Option<u64>,
) -> Vec<Row> {
    let fails = |seed: &u64| run::run(scenario, registry, *seed, Keep::LITTLE).is_ok_and(|it| it.verdict.failed());
    let mut rows = Vec::new();
    for seed in (0..SEEDS).filter(fails).take(wanted) {
        let started = Instant::now();
        match shrink::shrink(scenario, registry, seed, &OPTIONS, &mut |_| {}) {
            Ok(shrunk) => {
                let row = Row { shrunk, seconds: started.elapsed().as_secs_f64(), baseline };
                line(defect, scenario, &row);
                rows.push(row);
            }
            Err(refusal) => println!("{} seed {seed}: {}", defect.id, refusal.why),
        }
    }
    if rows.is_empty() {
        println!("{:<4} no seed of {SEEDS} fails in {}", defect.id, scenario.path);
    }
    rows
}

fn line(defect: &DefectInfo, scenario: &Scenario, row: &Row) {
    let Row { shrunk, seconds, .. } = row;
    let (before, after) = (shrunk.before, shrunk.after);
    let from = if scenario.path == MAIN { "main" } else { "negative" };
    let pair = |before: u64, after: u64| format!("{before} -> {after}");
    let time = format!("{:.1} -> {:.1} s", before.virtual_time as f64 / 1e9, after.virtual_time as f64 / 1e9);
    println!(
        "{:<4} {from:<9} {:>5}  {:>12} {:>12} {:>12} {:>8} {:>8} {:>14} {time:>16} {:>6} {seconds:>6.1} {:>5.1}% {:>6}{}",
        defect.id,
        shrunk.seed,
        pair(before.occurrences, after.occurrences),
        pair(before.messages, after.messages),
        pair(before.requests, after.requests),
        pair(before.nodes, after.nodes),
        pair(before.knobs, after.knobs),
        pair(before.events, after.events),
        shrunk.runs,
        100.0 * row.reduction(),
        row.over_baseline().map_or(String::new(), |times| format!("{times:.2}")),
        if shrunk.minimal { "" } else { "  not certified" }
    );
}

fn summary(rows: &[Row]) {
    let median = |mut numbers: Vec<f64>| {
        numbers.sort_by(f64::total_cmp);
        numbers.get(numbers.len() / 2).copied().unwrap_or(0.0)
    };
    let reduction = median(rows.iter().map(Row::reduction).collect());
    let seconds = median(rows.iter().map(|row| row.seconds).collect());
    let over_baseline: Vec<f64> = rows.iter().filter_map(Row::over_baseline).collect();
    let compared = over_baseline.len();
    let over_baseline = median(over_baseline);
    let certified = rows.iter().filter(|row| row.shrunk.minimal).count();
    println!(
        "{} runs: median reduction {:.1}% of strikes, messages, requests and events; median time {seconds:.1} s; {certified} certified; \
         median size {over_baseline:.2} times the model-written baseline ({compared} runs)",
        rows.len(),
        100.0 * reduction
    );
}
