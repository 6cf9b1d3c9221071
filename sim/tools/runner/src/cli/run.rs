//! `stormproof run` in the simulator.

use super::{Error, Outcome, Session, real_run, record};
use crate::console::Tone;
use crate::show;
use clap::Args;
use explain::determinism;
use scenario::engine::{Engine, Phase};
use scenario::run::Keep;
use scenario::stored_run::StoredRun;
use scenario::units::counted;
use scenario::{DiskNeeds, Exit, Finished, Scenario, Verdict};
use search::Effort;
use search::RunLimit;
use search::sweep::Diagnosis;
use search::sweep::options::time_or_zero;
use std::path::PathBuf;
use std::time::Duration;

/// Slices of virtual time between two lines of progress.
const SHOW_EVERY: u64 = 600;
/// A check of determinism gets the time of this many runs. It makes up to five, and replays programs for each copy.
const DETERMINISM_RUNS: u32 = 16;

#[derive(Args)]
pub struct RunArgs {
    #[command(flatten)]
    what: real_run::RealArgs,
    /// Prints one JSON object and nothing else.
    #[arg(long, help_heading = "Output")]
    json: bool,
    /// Prints every event.
    #[arg(long, conflicts_with = "json", help_heading = "Output")]
    trace: bool,
    /// Prints the system calls of a node's programs to the error output.
    #[arg(long, value_name = "NODE", conflicts_with = "real", help_heading = "Output")]
    strace: Option<String>,
    /// Runs the seed twice in lock-step, together with a copied world, and reports the first difference.
    #[arg(long, conflicts_with = "real")]
    check_determinism: bool,
    /// Uses real processes, sockets, disks and clocks instead of simulated ones.
    #[arg(long, conflicts_with = "trace", help_heading = "Real processes")]
    pub(super) real: bool,
    /// If the run fails, writes a recording to this file (*.recording), for `replay` with a later build.
    #[arg(long, value_name = "FILE", conflicts_with = "real", help_heading = "Output")]
    record: Option<PathBuf>,
    #[command(flatten)]
    limit: LimitArgs,
}

// Clap would show a doc comment here as the description of each command that has this flag.
#[derive(Args)]
pub(super) struct LimitArgs {
    /// Gives up a simulated run that takes more processor time, including that of its executables; 0 for no limit.
    #[arg(long, value_name = "TIME", default_value = "60s", value_parser = time_or_zero)]
    run_limit: Duration,
}

impl LimitArgs {
    pub fn start(&self) -> RunLimit {
        RunLimit::new(self.run_limit)
    }
}

/// Runs a seed and reports the result. Prints the replay command last.
pub fn run(session: &mut Session<'_, '_>, args: RunArgs) -> Outcome {
    if args.real {
        return real_run::run(session, args.what, args.json);
    }
    if !args.what.engine.is_empty() {
        return Err(Error::usage("--engine is for real runs: add --real"));
    }
    let scenario = session.load(&args.what.file)?;
    let seed = args.what.seed.or(scenario.seed).unwrap_or(0);
    let limit = args.limit.start();
    // The diagnosis of the disk resumes its programs from this run.
    let warm = if scenario.cuts_power() { scenario.with_checkpoints() } else { scenario.clone() };
    let finished = one(session, &warm, seed, args.json, Keep::of(args.trace), args.strace.as_deref(), &limit)?;
    let mut verdict = finished.verdict.clone();
    // The further runs of a seed that has exceeded the limit would take as long.
    let checks_determinism = args.check_determinism && verdict.is_reproducible();
    if checks_determinism {
        let difference = limit.watch(&scenario, DETERMINISM_RUNS, &format!("a repetition of seed {seed}"), |_| {
            determinism::rerun_difference(&scenario, session.registry, seed)
        });
        if let Some(difference) = difference.map_err(Error::usage)? {
            verdict = verdict.not_deterministic(difference);
        }
    }
    if !args.json {
        report(session, &finished, &verdict, false, args.trace);
    }
    limit.diagnose_disk(&warm, session.registry, &mut verdict, finished.world.used_weaknesses());
    if args.json {
        report(session, &finished, &verdict, true, false);
    } else {
        session.console.say_all(verdict.disk.iter().flat_map(DiskNeeds::lines));
    }
    report_correction(session, &StoredRun::of_file(&scenario), &verdict, args.json);
    if checks_determinism && !args.json && verdict.exit() != Exit::NotDeterministic {
        session.console.say("deterministic: a second run and copied worlds went the same way, event by event");
    }
    if !args.json
        && !verdict.failed()
        && let Some(defect) = scenario.expect.defect
    {
        session.console.say(format!("this seed did not trigger the planted defect {defect}; `sweep` tries many seeds"));
    }
    let recorded = match &args.record {
        Some(_) if !finished.verdict.is_reproducible() => {
            session.console.note("nothing recorded: the failure is not reproducible");
            Ok(())
        }
        Some(file) => record::failure(session, file, &scenario, &finished.verdict),
        None => Ok(()),
    };
    if !args.json {
        session.console.say(format!("replay: {}", verdict.replay()));
    }
    recorded.map(|()| verdict.exit())
}

/// Runs one seed. Prints its plan and its progress, unless `is_quiet`.
pub fn one(
    session: &mut Session<'_, '_>,
    scenario: &Scenario,
    seed: u64,
    is_quiet: bool,
    keep: Keep,
    traced_node: Option<&str>,
    limit: &RunLimit,
) -> Result<Finished, Error> {
    let drawn = scenario.draw(seed, keep.trace, keep.narrate).map_err(Error::usage)?;
    let mut engine = scenario.checked_engine(session.registry, &drawn);
    if let Some(node) = traced_node {
        check_traceable(&scenario.sized(seed).node_names(), node)?;
        engine.trace_calls(node);
    }
    if !is_quiet {
        show::plan(session.console, scenario, &drawn, &engine.judge.panel.names());
    }
    Ok(limit.watch(scenario, 2, &format!("seed {seed}"), |alarm| {
        engine.alarm = alarm;
        scenario.finish(seed, conclude(session, engine, is_quiet).ended())
    }))
}

/// What a stored failure needs from its disk: as the sweep has kept it at `path`, or else if runs are cheap, by new ones.
pub fn known_disk_needs(
    session: &Session<'_, '_>,
    path: &str,
    scenario: &Scenario,
    verdict: &Verdict,
    limit: &RunLimit,
) -> Option<DiskNeeds> {
    if let Some(kept) = Diagnosis::kept(path.as_ref(), verdict) {
        return kept.needs;
    }
    let mut verdict = Effort::of(scenario).diagnoses_at_once.then_some(verdict)?.clone();
    limit.diagnose_disk(scenario, session.registry, &mut verdict, None);
    verdict.disk
}

fn check_traceable(nodes: &[String], node: &str) -> Result<(), Error> {
    if nodes.iter().any(|known| known == node) {
        return Ok(());
    }
    Err(Error::usage(format!("this run has no node {node:?}: give --strace one of {}", nodes.join(", "))))
}

fn conclude(session: &mut Session<'_, '_>, engine: Engine, is_quiet: bool) -> Engine {
    let mut slices = 0_u64;
    scenario::run::conclude_observed(engine, |engine| {
        slices += 1;
        if let Phase::Storm(until) | Phase::Calm(until) = engine.phase()
            && !is_quiet
            && session.console.live
            && slices.is_multiple_of(SHOW_EVERY)
        {
            let events = counted(engine.world().events(), "event");
            session.console.note(format!("{} of at most {until}, {events}", engine.world().now()));
        }
    })
}

/// Prints the report of a run, as text or as JSON.
pub fn report(session: &mut Session<'_, '_>, finished: &Finished, verdict: &Verdict, json: bool, trace: bool) {
    if json {
        session.console.say(verdict.object());
        return;
    }
    let lines = if trace || verdict.failed() { finished.world.trace() } else { Vec::new() };
    if trace {
        session.console.say_all(lines.iter().map(determinism::line));
        session.console.say("");
    }
    show::verdict(session.console, verdict, &lines);
}

/// Says so if a correction of the simulator may explain how a stored run has ended. Beside JSON, that is a note.
pub fn report_correction(session: &mut Session<'_, '_>, stored: &StoredRun, verdict: &Verdict, json: bool) {
    for line in stored.notice(verdict) {
        if json {
            session.console.note(line);
        } else {
            session.console.say_as(Tone::Doubtful, line);
        }
    }
}
