//! `stormproof defects`: measures how soon each planted defect is found, in several disjoint ranges of seeds.

use super::{Error, Outcome, Session, write_file};
use crate::console::Tone;
use clap::Args;
use scenario::diagnostic::listed;
use scenario::file::Strategy;
use scenario::units::counted;
use scenario::{DefectInfo, Exit, parallel, units};
use search::detection::{Case, Detection, Search, draw_pairs, search_ranges};
use serde_json::json;
use std::path::{Path, PathBuf};
use std::time::Duration;
use textio::input;

const HEAD: &str = "\
| defect | strategy | ranges | first by | seeds, median | p90 | processor seconds, median | p90 | shrunk: events, faults, nodes | in seconds |
|---|---|--:|---|--:|--:|--:|--:|--:|--:|";

#[derive(Args)]
pub struct DefectsArgs {
    /// Only these defects; by default all.
    ids: Vec<String>,
    /// Number of disjoint ranges of seeds.
    #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(u64).range(1..=10_000))]
    #[arg(help_heading = "Search")]
    ranges: u64,
    /// Seeds in each range.
    #[arg(long, default_value_t = 1000, value_parser = clap::value_parser!(u64).range(1..=1_000_000_000))]
    #[arg(help_heading = "Search")]
    budget: u64,
    /// Searches with each of these strategies.
    #[arg(long, value_enum, value_delimiter = ',', default_value = "uniform")]
    #[arg(help_heading = "Search")]
    strategy: Vec<Strategy>,
    /// Also shrinks each defect's first failure under uniform seeds, for at most this long.
    #[arg(long, value_name = "TIME", value_parser = units::duration)]
    #[arg(help_heading = "Search")]
    shrink: Option<Duration>,
    /// Searches for N random pairs instead: two defects of the same roles at once, which could hide each other.
    #[arg(long, value_name = "N", conflicts_with = "shrink", help_heading = "Search")]
    pairs: Option<usize>,
    /// Keeps the results in this file, and skips searches whose results are already in it.
    #[arg(long, value_name = "FILE", help_heading = "Output")]
    keep: Option<PathBuf>,
    /// Worker threads; by default one per core.
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..=1024))]
    #[arg(help_heading = "Search")]
    jobs: Option<u16>,
    /// Prints a table in Markdown.
    #[arg(long, conflicts_with = "json", help_heading = "Output")]
    table: bool,
    /// Prints a JSON object for each defect and strategy.
    #[arg(long, help_heading = "Output")]
    json: bool,
}

/// Searches for each defect and prints the seeds and the time to its detection.
pub fn defects(session: &mut Session<'_, '_>, args: &DefectsArgs) -> Outcome {
    let cases = cases(session, args)?;
    let mut kept = args.keep.as_deref().map(earlier_results).transpose()?.unwrap_or_default();
    let known: Vec<Detection> = kept.lines().filter_map(|line| serde_json::from_str(line).ok()).collect();
    let known = |search: &Search| known.iter().rev().find(|it| it.search == *search).cloned();
    let registry = session.registry;
    if args.table {
        session.console.say(HEAD);
    }
    // With few ranges, the other threads search for other defects. Shrinking is timed, and needs all threads.
    let jobs = parallel::threads(args.jobs);
    let at_once = if args.shrink.is_some() { 1 } else { jobs / args.ranges as usize };
    let searches = cases.iter().flat_map(|it| args.strategy.iter().map(move |by| (it, by)));
    let search = |((defect, scenario), &strategy): (&Case, &Strategy)| {
        let search = Search::of(scenario, strategy, args.ranges, args.budget);
        let found = match known(&search) {
            Some(found) => found,
            None => search_ranges(search, scenario, strategy, registry, args.shrink, jobs).map_err(Error::usage)?,
        };
        Ok((*defect, found))
    };
    let mut exit = Exit::Passed;
    let mut report = |defect: DefectInfo, found: Detection| {
        if known(&found.search).is_none() {
            kept += &format!("{}\n", json!(found));
            if let Some(file) = &args.keep {
                write_file(file, kept.as_bytes())?;
            }
        }
        match (args.json, args.table) {
            (true, _) => session.console.say(json!(found)),
            (_, true) => session.console.say(row(&found, &defect)),
            _ => show(session, &defect, &found),
        }
        if !found.is_as_stated() {
            exit = Exit::Violated;
        }
        Ok(())
    };
    let mut outcome = Ok(());
    parallel::in_order(at_once, searches, search, |searched| {
        outcome = searched.and_then(|(defect, found)| report(defect, found));
        outcome.is_ok()
    });
    outcome.map(|()| exit)
}

/// The lines in the file of `--keep`. It will be rewritten, so an unreadable file must not pass for an empty one.
fn earlier_results(file: &Path) -> Result<String, Error> {
    match input::read(file) {
        Ok(text) => Ok(text.lines().map(|line| format!("{line}\n")).collect()),
        Err(error) if error.is_missing() => Ok(String::new()),
        Err(error) => Err(Error::usage(format!("cannot read {error}; name another file with --keep"))),
    }
}

/// The wanted defects or pairs, each with the scenario that plants it.
fn cases(session: &mut Session<'_, '_>, args: &DefectsArgs) -> Result<Vec<Case>, Error> {
    let mut cases = Vec::new();
    for defect in wanted(session, &args.ids)? {
        let scenario = session.load(defect.scenario)?;
        if scenario.expect.defect != Some(defect.id) {
            return Err(Error::usage(format!("{} does not plant {}", scenario.path, defect.id)));
        }
        cases.push((defect, scenario));
    }
    Ok(match args.pairs {
        Some(count) => draw_pairs(&cases, count),
        None => cases,
    })
}

fn wanted(session: &mut Session<'_, '_>, ids: &[String]) -> Result<Vec<DefectInfo>, Error> {
    let registry = session.registry;
    if ids.is_empty() && registry.defects.is_empty() {
        return Err(Error::usage("this build contains no planted defects: build it with the feature `planted`"));
    }
    if ids.is_empty() {
        return Ok(registry.defects.clone());
    }
    let find = |id: &String| {
        registry.defect(id).copied().ok_or_else(|| {
            let known = listed(registry.defects.iter().map(|defect| defect.id));
            Error::usage(format!("no planted defect `{id}`; known: {known}"))
        })
    };
    ids.iter().map(find).collect()
}

fn name(found: &Detection, defect: &DefectInfo) -> String {
    let about = found.search.partner.as_ref().map_or(defect.title.to_owned(), |partner| format!("with {partner}"));
    format!("{} {about}", defect.id)
}

fn shrunk(found: &Detection) -> Option<(String, String)> {
    let size = format!("{}, {}, {}", found.shrunk_events?, found.shrunk_faults?, found.shrunk_nodes?);
    Some((size, format!("{:.1}{}", found.shrink_seconds?, if found.shrunk_minimal? { "" } else { ", stopped" })))
}

/// A defect's line of the table.
fn row(found: &Detection, defect: &DefectInfo) -> String {
    let Search { strategy, ranges, .. } = &found.search;
    let by = found.first_by.keys().map(String::as_str).collect::<Vec<_>>().join(", ");
    let by = found.chance_max.map_or(by, |chance| format!("no oracle: a seed has a chance below {chance:.1e}"));
    let seeds = [found.seeds_median, found.seeds_p90].map(|it| it.map_or_default(|it| it.to_string()));
    let time = [found.processor_median, found.processor_p90].map(|it| it.map_or_default(|it| format!("{it:.3}")));
    let name = name(found, defect);
    let hits = ranges - found.missed;
    let (size, took) = shrunk(found).unwrap_or_default();
    let seeds = seeds.join(" | ");
    let time = time.join(" | ");
    format!("| {name} | {strategy} | {hits} of {ranges} | {by} | {seeds} | {time} | {size} | {took} |")
}

fn show(session: &mut Session<'_, '_>, defect: &DefectInfo, found: &Detection) {
    let Detection { search: Search { caught_by, ranges, budget, strategy, .. }, missed, first_by, asserted, .. } =
        found;
    let console = &mut *session.console;
    let (tone, word) = if found.is_as_stated() { (Tone::Good, "caught") } else { (Tone::Bad, "NOT AS STATED") };
    let word = console.paint(tone, word);
    console.say(format!("{}  {word}", name(found, defect)));
    let by: Vec<String> = first_by.iter().map(|(by, count)| format!("{by} {count}")).collect();
    let by = if by.is_empty() { "no oracle".to_owned() } else { by.join(", ") };
    console.say(format!(
        "  stated oracle {caught_by}; first by: {by}; missed in {missed} of {} of {}",
        counted(ranges, "range"),
        counted(budget, &format!("{strategy} seed"))
    ));
    if *asserted > 0 {
        console
            .say(format!("  the system panicked before any oracle reported it in {}", counted(asserted, "other run")));
    }
    if let Some(chance) = found.chance_max {
        console.say(format!("  with 95 % confidence, a seed finds it with a chance below {chance:.1e}"));
    }
    if let Detection { seeds_median: Some(median), seeds_p90: Some(p90), seeds_max: Some(max), .. } = found {
        console.say(format!("  seeds to detection: median {median}, p90 {p90}, max {max}"));
    }
    if let Detection { processor_median: Some(median), processor_p90: Some(p90), .. } = found {
        console.say(format!("  processor time to detection: median {median:.3} s, p90 {p90:.3} s"));
    }
    if let Detection { time_median: Some(median), time_max: Some(max), .. } = found {
        console.say(format!("  virtual time of the failing run: median {median:.3} s, max {max:.3} s"));
    }
    if let Some((size, took)) = shrunk(found) {
        console.say(format!("  events, faults and nodes after shrinking: {size}; seconds: {took}"));
    }
    if let Some(replay) = &found.replay {
        console.say(format!("  replay: {replay}"));
    }
}
