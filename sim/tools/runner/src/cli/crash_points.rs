//! `stormproof crash-points`: certifies that a run recovers from every crash, or reports the first failure.

use super::{Error, Outcome, Pace, Session};
use crate::show;
use clap::Args;
use explain::determinism;
use kernel::TraceLine;
use scenario::run::Keep;
use search::crash_points::{Background, CrashPoint, Options};
use search::{BaseRun, CrashTarget};

mod report;

/// Events shown before the first crash.
const BEFORE: usize = 12;
/// Events shown after the last crash.
const AFTER: usize = 30;

#[derive(Args)]
pub struct CrashPointsArgs {
    /// The scenario file.
    #[arg(default_value = super::files::USUAL)]
    file: String,
    /// The seed; by default the scenario's own, or 0.
    #[arg(long, env = "STORMPROOF_SEED")]
    seed: Option<u64>,
    /// Prints one JSON object and nothing else.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    options: Options,
    /// Which of the scenario's faults stay enabled; by default `quiet`, or `helping` for a scenario with a defect.
    #[arg(long)]
    faults: Option<Background>,
    /// Crashes only at this boundary, given as a failed certificate prints it, and shows the trace around it.
    #[arg(long, value_name = "TOKEN", help_heading = "Crash points")]
    at: Option<String>,
}

/// Runs the scenario without extra crashes, then with a crash at each boundary. Prints the replay command last.
pub fn crash_points(session: &mut Session<'_, '_>, args: &CrashPointsArgs) -> Outcome {
    let scenario = &session.load(&args.file)?;
    let seed = args.seed.or(scenario.seed).unwrap_or(0);
    let background = args.faults.unwrap_or_else(|| Background::default_for(scenario));
    let subject = CrashTarget::new(scenario, session.registry, seed, background);
    let base = BaseRun::new(subject, Keep::LITTLE).map_err(Error::usage)?;
    if let Some(token) = &args.at {
        return replay_crashes(session, &base, token, args.json);
    }
    if !args.json {
        report::head(session.console, &base);
    }
    if base.verdict.failed() || !base.verdict.idle.is_empty() || base.boundaries.list.is_empty() {
        return Ok(report::uncertifiable(session, &base, args.json));
    }
    let mut pace = Pace::start();
    let certificate = base.certify(&args.options, &mut |what, done, of| {
        pace.tell(session.console, || format!("{done} of {of} {what}"));
    });
    Ok(report::certificate(session, &base, &certificate, pace.started.elapsed(), args))
}

/// Repeats the crashes of a token and shows the events around them.
fn replay_crashes(session: &mut Session<'_, '_>, base: &BaseRun<'_>, token: &str, json: bool) -> Outcome {
    let points = CrashPoint::read_all(token, &base.drawn.plan).map_err(Error::usage)?;
    let replayed = base.subject.replay(&points).map_err(Error::usage)?;
    let verdict = &replayed.finished.verdict;
    if json {
        session.console.say(verdict.object());
        return Ok(verdict.exit());
    }
    let trace = replayed.finished.world.trace();
    session.console.say_all(around(&trace, &replayed.events).iter().map(determinism::line));
    session.console.say("");
    for (point, met) in points.iter().zip(&replayed.met) {
        let line = match met {
            Some(boundary) => report::in_words(boundary, point, base),
            None => format!("there is no boundary at {} any more: the scenario or the code has changed", point.moment),
        };
        session.console.say(line);
    }
    show::verdict(session.console, verdict, &trace);
    session.say_command("replay: ", &base.command(&points));
    Ok(verdict.exit())
}

/// The events from shortly before the first crash until shortly after the last.
fn around<'t>(trace: &'t [TraceLine], events: &[u64]) -> &'t [TraceLine] {
    let index = |event: u64| trace.partition_point(|line| line.event <= event);
    let first = events.first().map_or(0, |event| index(*event)).saturating_sub(BEFORE);
    let last = events.last().map_or(0, |event| index(*event) + AFTER).min(trace.len());
    &trace[first.min(last)..last]
}
