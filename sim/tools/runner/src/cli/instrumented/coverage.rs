//! `stormproof cover`: sweeps with counters, and reports what no run reached.

use super::super::progress::Progress;
use super::{BuildArgs, Outcome, Session, learn};
use crate::cli::{Error, check_folder, listen_for_interrupt, write_file};
use crate::console::Tone;
use crate::cover;
use crate::cover::coverage::{Coverage, Gap, Totals};
use clap::Args;
use scenario::units::counted;
use scenario::{Exit, Scenario, units};
use search::checkout::{self, Changes};
use search::sweep::tally::{Counts, Tally};
use search::sweep::{self, Options, Shard, ran};
use serde_json::json;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::time::Duration;

const STORED: &str = "coverage.json";

#[derive(Args)]
pub struct CoverArgs {
    /// Scenario files or folders; with --merge, the folders that other runs wrote.
    #[arg(required = true)]
    paths: Vec<String>,
    /// Seeds A..B, excluding B; by default each scenario's own, or 0..1000.
    #[arg(long, value_parser = units::seeds, help_heading = "What to run")]
    seeds: Option<Range<u64>>,
    /// Runs consecutive seeds for this long, alternating between the scenarios.
    #[arg(long, value_parser = units::duration, help_heading = "What to run")]
    time: Option<Duration>,
    /// Runs only the I-th of N parts of the seeds, I from 1.
    #[arg(long, value_parser = Shard::parse, value_name = "I/N", default_value = "1/1", hide_default_value = true)]
    #[arg(help_heading = "What to run")]
    shard: Shard,
    /// Worker threads; by default one per core.
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..=1024))]
    #[arg(help_heading = "What to run")]
    jobs: Option<u16>,
    /// Adds up earlier results. Nothing is built or run.
    #[arg(long, conflicts_with_all = ["seeds", "time", "shard", "jobs", "only", "skip", "cargo"])]
    #[arg(help_heading = "What to run")]
    merge: bool,
    /// Writes how much of each source file each scenario ran to ran.txt beside it, for `sweep --changed`.
    #[arg(long, conflicts_with_all = ["time", "shard", "merge"], help_heading = "Output")]
    learn: bool,
    /// Reports only the lines that have changed since this commit.
    #[arg(long, value_name = "COMMIT", help_heading = "Output")]
    diff: Option<String>,
    /// Writes coverage.html, lcov.info and coverage.json to this folder.
    #[arg(long, value_name = "DIR", help_heading = "Output")]
    out: Option<PathBuf>,
    /// How many gaps of each kind to print. The page and --json have all.
    #[arg(long, value_name = "N", default_value_t = 10, help_heading = "Output")]
    show: usize,
    /// Prints one JSON object and nothing else.
    #[arg(long, help_heading = "Output")]
    json: bool,
    #[command(flatten)]
    build: BuildArgs,
}

/// Measures or merges, and reports.
pub fn cover(session: &mut Session<'_, '_>, args: &CoverArgs) -> Outcome {
    check_folder(args.out.as_deref())?;
    let changes = args.diff.as_deref().map(checkout::changes).transpose().map_err(Error::usage)?;
    if args.merge {
        return report(session, args, &merged(&args.paths)?, changes.as_ref(), &[]);
    }
    let scenarios = session.load_all(&args.paths)?;
    if args.learn {
        ran::check(scenarios.iter().map(|it| &*it.path)).map_err(Error::usage)?;
    }
    args.build.with_probes(session, |session, mut coverage| {
        let tallies = sweep(session, args, &scenarios, &mut coverage)?;
        coverage.collect(Counts::sum(&tallies).runs);
        report(session, args, &coverage, changes.as_ref(), &tallies)
    })
}

fn merged(paths: &[String]) -> Result<Coverage, Error> {
    let load = |path: &String| {
        let file = if Path::new(path).is_dir() { Path::new(path).join(STORED) } else { path.into() };
        Coverage::load(&file).map_err(Error::usage)
    };
    let (first, others) = paths.split_first().ok_or_else(|| Error::usage("name the folders to merge"))?;
    let mut coverage = load(first)?;
    for path in others {
        coverage.merge(load(path)?).map_err(|why| Error::usage(format!("{path}: {why}")))?;
    }
    Ok(coverage)
}

fn sweep(
    session: &mut Session<'_, '_>,
    args: &CoverArgs,
    scenarios: &[Scenario],
    coverage: &mut Coverage,
) -> Result<Vec<Tally>, Error> {
    let interrupt = listen_for_interrupt()?;
    let &CoverArgs { ref seeds, time, shard, jobs, .. } = args;
    let interrupted = interrupt.asked.clone();
    let options = Options { seeds: seeds.clone(), time, shard, jobs, interrupted, recheck: 0, ..Options::default() };
    if args.learn {
        return learn::sweep(session, scenarios, &options, coverage);
    }
    let mut progress = Progress::new(session.console);
    sweep::sweep(scenarios, session.registry, &options, None, &mut progress).map_err(Error::infrastructure)
}

fn report(
    session: &mut Session<'_, '_>,
    args: &CoverArgs,
    whole: &Coverage,
    changes: Option<&Changes>,
    tallies: &[Tally],
) -> Outcome {
    let root = changes.map(|_| cover::project::root()).transpose().map_err(Error::usage)?;
    let changed = changes.zip(root).map(|(changes, root)| whole.of_changes(changes, &root));
    let coverage = changed.as_ref().unwrap_or(whole);
    let gaps = coverage.gaps();
    let sentence = sentence(coverage, changed.is_some());
    let failures = tallies.iter().filter(|tally| !tally.is_negative()).flat_map(Tally::failures);
    let failures: Vec<_> = failures.map(|(_, group)| &group.first).collect();
    let exit = if changed.is_some() && !gaps.is_empty() { Exit::Vacuous } else { Exit::Passed };
    let exit = failures.iter().fold(exit, |exit, run| exit.or_graver(run.exit()));
    if args.json {
        let replays: Vec<String> = failures.iter().map(|run| run.replay()).collect();
        session.console.say(json!({
            "exit": exit.code(), "sentence": sentence, "runs": coverage.runs, "totals": coverage.totals(),
            "packages": coverage.packages(), "gaps": gaps, "replays": replays,
        }));
    } else {
        say(session, coverage, &gaps, args.show);
        session.console.say(&sentence);
        for run in failures {
            let signature = run.signature().unwrap_or_default();
            session.console.say(format!("failed: {signature}\nreplay: {}", run.replay()));
        }
    }
    if let Some(folder) = &args.out {
        let page = folder.join("coverage.html");
        write_file(&folder.join(STORED), whole.stored().as_bytes())?;
        write_file(&folder.join("lcov.info"), whole.lcov().as_bytes())?;
        write_file(&page, coverage.page(&sentence).as_bytes())?;
        session.console.note(format!("wrote {}", page.display()));
    }
    Ok(exit)
}

fn say(session: &mut Session<'_, '_>, coverage: &Coverage, gaps: &[Gap<'_>], most: usize) {
    let console = &mut *session.console;
    for gaps in gaps.chunk_by(|a, b| a.kind == b.kind) {
        console.say_as(Tone::Strong, format!("{} ({})", gaps[0].kind.heading(), gaps.len()));
        for Gap { file, line, what, .. } in gaps.iter().take(most) {
            console.say(format!("  {file}:{line}  {what}"));
        }
        if gaps.len() > most {
            console.say(format!("  and {} more", gaps.len() - most));
        }
        console.say("");
    }
    let packages = coverage.packages();
    let Some(width) = packages.keys().map(|folder| folder.len()).max().filter(|_| packages.len() > 1) else { return };
    console.say_as(Tone::Strong, format!("{:width$} {:>15} {:>15} {:>15}", "", "lines", "branches", "without `?`"));
    for (folder, Totals { lines, branches, written_branches }) in packages {
        console.say(format!("{folder:width$} {lines:>15} {branches:>15} {written_branches:>15}"));
    }
    console.say("");
}

fn sentence(coverage: &Coverage, is_change: bool) -> String {
    let Totals { lines, branches, written_branches } = coverage.totals();
    let runs = counted(coverage.runs, "run");
    match (is_change, branches.missed() + lines.missed()) {
        (false, _) => format!("{runs} reached {lines} lines and {branches} branches ({written_branches} without `?`)."),
        (true, _) if lines.of + branches.of == 0 => "Your change has no instrumented code.".to_owned(),
        (true, 0) => format!("{runs} reached every line and branch of your change."),
        (true, _) => format!(
            "Your change has {} that none of {runs} took, and {} that none reached.",
            counted(branches.missed(), "branch"),
            counted(lines.missed(), "line")
        ),
    }
}
