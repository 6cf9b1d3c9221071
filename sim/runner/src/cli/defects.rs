//! `stormproof defects`: measures how soon each planted defect is found, in several disjoint ranges of seeds.

#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "it reports real time, and keeps its results")]

use super::{Outcome, Session};
use crate::console::Tone;
use clap::Args;
use scenario::diagnostic::listed;
use scenario::draw::{Draws, below};
use scenario::exit::Exit;
use scenario::file::{Scenario, Strategy};
use scenario::parallel;
use scenario::registry::{DefectInfo, Registry};
use scenario::units;
use scenario::verdict::{Verdict, seconds};
use search::shrink;
use search::sweep::{Options, recipe::Recipe};
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

const HEAD: &str = "\
| defect | strategy | ranges | first by | seeds, median | p90 | processor seconds, median | p90 | shrunk: events, faults, nodes | in seconds |
|---|---|--:|---|--:|--:|--:|--:|--:|--:|";

#[derive(Args)]
pub struct DefectsArgs {
    /// Only these defects; by default all.
    ids: Vec<String>,
    /// Number of disjoint ranges of seeds.
    #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(u64).range(1..=10_000))]
    ranges: u64,
    /// Seeds in each range.
    #[arg(long, default_value_t = 1000, value_parser = clap::value_parser!(u64).range(1..=1_000_000_000))]
    budget: u64,
    /// Searches with each of these strategies.
    #[arg(long, value_enum, value_delimiter = ',', default_value = "uniform")]
    strategy: Vec<Strategy>,
    /// Also shrinks each defect's first failure under uniform seeds, for at most this long.
    #[arg(long, value_name = "TIME", value_parser = units::duration)]
    shrink: Option<Duration>,
    /// Searches for N random pairs instead: two defects of the same roles at once, which could hide each other.
    #[arg(long, value_name = "N", conflicts_with = "shrink")]
    pairs: Option<usize>,
    /// Keeps the results in this file, and does not search again for those that it has.
    #[arg(long, value_name = "FILE")]
    keep: Option<PathBuf>,
    /// Worker threads; by default one per core.
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..=1024))]
    jobs: Option<u16>,
    /// Prints a table in Markdown.
    #[arg(long, conflicts_with = "json")]
    table: bool,
    /// Prints a JSON object for each defect and strategy.
    #[arg(long)]
    json: bool,
}

/// What is searched for, and how.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
struct Search {
    defect: String,
    partner: Option<String>,
    strategy: String,
    scenario: String,
    caught_by: String,
    ranges: u64,
    budget: u64,
}

/// How one planted defect was found. `outputs.txt` describes its keys, which are part of the stable interface.
#[derive(Clone, Default, Serialize, Deserialize)]
struct Detection {
    #[serde(flatten)]
    search: Search,
    missed: u64,
    first_by: BTreeMap<String, u64>,
    /// Runs in which the system panicked before any oracle found the defect. They say nothing about the oracle: the
    /// search goes on after them.
    asserted: u64,
    seeds_median: Option<u64>,
    seeds_p90: Option<u64>,
    seeds_max: Option<u64>,
    processor_median: Option<f64>,
    processor_p90: Option<f64>,
    chance_max: Option<f64>,
    shrunk_events: Option<u64>,
    shrunk_faults: Option<u64>,
    shrunk_nodes: Option<u64>,
    shrunk_minimal: Option<bool>,
    shrink_seconds: Option<f64>,
    time_median: Option<f64>,
    time_max: Option<f64>,
    replay: Option<String>,
}

/// The first failure of a range, and what it took to find it.
struct Hit {
    verdict: Verdict,
    seeds: u64,
    processor_time: Duration,
}

/// Searches for each defect and prints the seeds and the time to its detection.
pub fn defects(session: &mut Session<'_, '_>, args: &DefectsArgs) -> Outcome {
    let cases = cases(session, args)?;
    let kept = args.keep.as_deref().map(earlier_results).transpose();
    let mut kept = kept.map_err(|why| session.refused(why))?.unwrap_or_default();
    let known: Vec<Detection> = kept.lines().filter_map(|line| serde_json::from_str(line).ok()).collect();
    let known = |search: &Search| known.iter().rev().find(|it| it.search == *search).cloned();
    let (registry, mut outcome) = (session.registry, Ok(Exit::Passed));
    if args.table {
        session.console.say(HEAD);
    }
    // With few ranges, the other threads search for other defects. Shrinking is timed, and needs all threads.
    let at_once = if args.shrink.is_some() { 1 } else { parallel::threads(args.jobs) / args.ranges as usize };
    let searches = cases.iter().flat_map(|it| args.strategy.iter().map(move |by| (it, by)));
    let search = |((defect, scenario), &strategy): (&(DefectInfo, Scenario), &Strategy)| {
        let search = Search {
            defect: defect.id.to_owned(),
            partner: scenario.expect.partner.map(str::to_owned),
            strategy: strategy.name().to_owned(),
            scenario: scenario.path.clone(),
            caught_by: scenario.expect.caught_by.unwrap_or_default().to_owned(),
            ranges: args.ranges,
            budget: args.budget,
        };
        (*defect, known(&search).map_or_else(|| detect(search, scenario, strategy, registry, args), Ok))
    };
    let mut report = |defect: DefectInfo, found: Result<Detection, String>, exit: Exit| {
        let found = found.map_err(|why| session.refused(why))?;
        if known(&found.search).is_none() {
            kept += &format!("{}\n", json!(found));
            args.keep.iter().try_for_each(|file| session.write(file, kept.as_bytes()))?;
        }
        match (args.json, args.table) {
            (true, _) => session.console.say(json!(found)),
            (_, true) => session.console.say(found.row(&defect)),
            _ => show(session, &defect, &found),
        }
        Ok(if found.is_as_stated() { exit } else { Exit::Violated })
    };
    parallel::in_order(at_once, searches, search, |(defect, found)| {
        outcome = outcome.and_then(|exit| report(defect, found, exit));
        outcome.is_ok()
    });
    outcome
}

/// The lines in the file of `--keep`. It will be rewritten, so an unreadable file must not pass for an empty one.
fn earlier_results(file: &Path) -> Result<String, String> {
    match input::read(file) {
        Ok(text) => Ok(text.lines().map(|line| format!("{line}\n")).collect()),
        Err(error) if error.is_missing() => Ok(String::new()),
        Err(error) => Err(format!("cannot read {error}; name another file with --keep")),
    }
}

/// The wanted defects or pairs, each with the scenario that plants it.
fn cases(session: &mut Session<'_, '_>, args: &DefectsArgs) -> Result<Vec<(DefectInfo, Scenario)>, Exit> {
    let mut cases = Vec::new();
    for defect in wanted(session, &args.ids)? {
        let scenario = session.load(defect.scenario)?;
        if scenario.expect.defect != Some(defect.id) {
            return Err(session.refused(format!("{} does not plant {}", scenario.path, defect.id)));
        }
        cases.push((defect, scenario));
    }
    let Some(count) = args.pairs else { return Ok(cases) };
    let mut pairs = Vec::new();
    for (defect, scenario) in &cases {
        let has = |role: &str| scenario.groups.iter().any(|group| group.role.name == role);
        let fits = |other: &Scenario| other.groups.iter().all(|group| has(group.role.name));
        let partners = cases.iter().filter(|(partner, other)| partner.id != defect.id && fits(other));
        pairs.extend(partners.map(|(partner, _)| (defect, scenario, partner.id)));
    }
    let (mut rng, count) = (Draws { seed: 0 }.stream("pairs"), count.min(pairs.len()));
    let draw = |_| {
        let (defect, scenario, partner) = pairs.swap_remove(below(&mut rng, pairs.len() as u64) as usize);
        let mut both = scenario.clone();
        both.expect.partner = Some(partner);
        (*defect, both)
    };
    Ok((0..count).map(draw).collect())
}

fn wanted(session: &mut Session<'_, '_>, ids: &[String]) -> Result<Vec<DefectInfo>, Exit> {
    let registry = session.registry;
    if ids.is_empty() && registry.defects.is_empty() {
        return Err(session.refused("this build contains no planted defects: build it with the feature `planted`"));
    }
    if ids.is_empty() {
        return Ok(registry.defects.clone());
    }
    let find = |id: &String| {
        registry.defect(id).copied().ok_or_else(|| {
            let known = listed(registry.defects.iter().map(|defect| defect.id));
            session.refused(format!("no planted defect `{id}`; known: {known}"))
        })
    };
    ids.iter().map(find).collect()
}

fn detect(
    search: Search,
    scenario: &Scenario,
    strategy: Strategy,
    registry: &Registry,
    args: &DefectsArgs,
) -> Result<Detection, String> {
    let strategy = Some(strategy).filter(|it| *it != Strategy::Uniform);
    let options = Options { strategy, recheck: 0, run_limit: Duration::ZERO, ..Options::default() };
    let (recipe, jobs) = (Recipe::new(scenario.clone(), registry, &options)?, parallel::threads(args.jobs));
    let mut searched = Vec::new();
    let range = |range| first_failure(&recipe, range * args.budget, args.budget);
    parallel::in_order(jobs, 0..args.ranges, range, |found| {
        searched.push(found);
        true
    });
    let (hits, asserted): (Vec<_>, Vec<u64>) = searched.into_iter().collect::<Result<_, _>>()?;
    let hits: Vec<Hit> = hits.into_iter().flatten().collect();
    let quantile = |percent: usize, value: fn(&Hit) -> u64| {
        let mut values: Vec<u64> = hits.iter().map(value).collect();
        values.sort_unstable();
        values.get(values.len() * percent / 100).or(values.last()).copied()
    };
    let processor = |percent| quantile(percent, |hit| hit.processor_time.as_nanos() as u64).map(seconds::of);
    let mut found = Detection {
        missed: args.ranges - hits.len() as u64,
        asserted: asserted.iter().sum(),
        seeds_median: quantile(50, |hit| hit.seeds),
        seeds_p90: quantile(90, |hit| hit.seeds),
        seeds_max: quantile(100, |hit| hit.seeds),
        processor_median: processor(50),
        processor_p90: processor(90),
        // The rule of three.
        chance_max: hits.is_empty().then(|| (3.0 / (args.ranges * args.budget) as f64).min(1.0)),
        time_median: quantile(50, |hit| hit.verdict.virtual_time).map(seconds::of),
        time_max: quantile(100, |hit| hit.verdict.virtual_time).map(seconds::of),
        // A token cannot name a partner.
        replay: hits.first().filter(|_| search.partner.is_none()).map(|hit| hit.verdict.replay()),
        search,
        ..Detection::default()
    };
    for Hit { verdict, .. } in &hits {
        *found.first_by.entry(verdict.oracle.clone().unwrap_or_else(|| verdict.exit.word().to_owned())).or_default() +=
            1;
    }
    if let (Some(hit), Some(_), None) = (hits.first(), args.shrink, strategy) {
        let (begun, options) = (Instant::now(), shrink::Options::new(args.shrink, jobs));
        let shrunk =
            shrink::shrink(scenario, registry, hit.verdict.seed, &options, &mut |_| {}).map_err(|it| it.why)?;
        (found.shrunk_events, found.shrunk_faults) = (Some(shrunk.after.events), Some(shrunk.after.occurrences));
        (found.shrunk_nodes, found.shrunk_minimal) = (Some(shrunk.after.nodes), Some(shrunk.minimal));
        found.shrink_seconds = Some(begun.elapsed().as_secs_f64());
    }
    Ok(found)
}

/// Searches a range of seeds. Also returns how many runs panicked before the first failure.
fn first_failure(recipe: &Recipe<'_>, start: u64, budget: u64) -> Result<(Option<Hit>, u64), String> {
    let (begun, worked, mut asserted) = (Instant::now(), trail::processor_time(), 0);
    for seeds in 1..=budget {
        let verdict = recipe.run(start + seeds - 1)?;
        if verdict.exit == Exit::Panicked {
            asserted += 1;
        } else if verdict.failed() {
            // Where the system does not tell a thread's time, the clock stands in.
            let processor_time = Some(trail::processor_time() - worked).filter(|it| !it.is_zero());
            let processor_time = processor_time.unwrap_or_else(|| begun.elapsed());
            return Ok((Some(Hit { verdict, seeds, processor_time }), asserted));
        }
    }
    Ok((None, asserted))
}

impl Detection {
    /// Of a pair, either defect may be caught first.
    fn is_as_stated(&self) -> bool {
        self.missed == 0
            && (self.search.partner.is_some() || self.first_by.keys().all(|by| *by == self.search.caught_by))
    }

    fn name(&self, defect: &DefectInfo) -> String {
        let about = self.search.partner.as_ref().map_or(defect.title.to_owned(), |partner| format!("with {partner}"));
        format!("{} {about}", defect.id)
    }

    fn shrunk(&self) -> Option<(String, String)> {
        let size = format!("{}, {}, {}", self.shrunk_events?, self.shrunk_faults?, self.shrunk_nodes?);
        Some((size, format!("{:.1}{}", self.shrink_seconds?, if self.shrunk_minimal? { "" } else { ", stopped" })))
    }

    /// Its line of the table.
    fn row(&self, defect: &DefectInfo) -> String {
        let Search { strategy, ranges, .. } = &self.search;
        let by = self.first_by.keys().map(String::as_str).collect::<Vec<_>>().join(", ");
        let by = self.chance_max.map_or(by, |chance| format!("no oracle: a seed has a chance below {chance:.1e}"));
        let seeds = [self.seeds_median, self.seeds_p90].map(|it| it.map_or(String::new(), |it| it.to_string()));
        let time =
            [self.processor_median, self.processor_p90].map(|it| it.map_or(String::new(), |it| format!("{it:.3}")));
        let (name, found, (size, took)) = (self.name(defect), ranges - self.missed, self.shrunk().unwrap_or_default());
        let (seeds, time) = (seeds.join(" | "), time.join(" | "));
        format!("| {name} | {strategy} | {found} of {ranges} | {by} | {seeds} | {time} | {size} | {took} |")
    }
}

fn show(session: &mut Session<'_, '_>, defect: &DefectInfo, found: &Detection) {
    let Detection { search: Search { caught_by, ranges, budget, strategy, .. }, missed, first_by, asserted, .. } =
        found;
    let console = &mut *session.console;
    let (tone, word) = if found.is_as_stated() { (Tone::Good, "caught") } else { (Tone::Bad, "NOT AS STATED") };
    let word = console.paint(tone, word);
    console.say(format!("{}  {word}", found.name(defect)));
    let by: Vec<String> = first_by.iter().map(|(by, count)| format!("{by} {count}")).collect();
    let by = if by.is_empty() { "no oracle".to_owned() } else { by.join(", ") };
    console.say(format!(
        "  stated oracle {caught_by}; first by: {by}; missed in {missed} of {ranges} ranges of {budget} {strategy} seeds"
    ));
    let lines = [
        (*asserted > 0).then(|| format!("an assertion of the system came first in {asserted} other runs")),
        found.chance_max.map(|it| format!("with 95 % confidence, a seed finds it with a chance below {it:.1e}")),
        (found.seeds_median.zip(found.seeds_p90).zip(found.seeds_max))
            .map(|((median, p90), max)| format!("seeds to detection: median {median}, p90 {p90}, max {max}")),
        (found.processor_median.zip(found.processor_p90))
            .map(|(median, p90)| format!("processor time to detection: median {median:.3} s, p90 {p90:.3} s")),
        (found.time_median.zip(found.time_max))
            .map(|(median, max)| format!("virtual time of the failing run: median {median:.3} s, max {max:.3} s")),
        found.shrunk().map(|(size, took)| format!("events, faults and nodes after shrinking: {size}; seconds: {took}")),
        found.replay.as_ref().map(|replay| format!("replay: {replay}")),
    ];
    lines.into_iter().flatten().for_each(|line| console.say(format!("  {line}")));
}
