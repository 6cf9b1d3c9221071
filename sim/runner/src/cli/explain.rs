//! `stormproof explain`: explains one run, as an HTML page, a Perfetto trace or text.

use super::{ChosenRun, Error, Outcome, Session, write_file};
use crate::console::Tone;
use crate::show;
use clap::Args;
use explain::locate::tracee;
use explain::{Report, Tracee, page, perfetto, story, summary};
use scenario::draw;
use scenario::run::Keep;
use search::checkout;
use std::path::{Path, PathBuf};

/// The page's default file.
const PAGE: &str = "explain.html";

#[derive(Args)]
pub struct ExplainArgs {
    #[command(flatten)]
    run: ChosenRun,
    /// Writes the page to this file; by default to explain.html, unless only other outputs are requested.
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    /// Writes a trace for ui.perfetto.dev or chrome://tracing to this file.
    #[arg(long, value_name = "FILE")]
    perfetto: Option<PathBuf>,
    /// A commit at which the run passed. Lines that have changed since are examined first.
    #[arg(long, value_name = "COMMIT")]
    since: Option<String>,
    /// Prints the chains of causes as text, oldest first.
    #[arg(long)]
    text: bool,
    /// Prints one JSON object: the verdict, the deciding event, the changes of state and any places in the code.
    #[arg(long, conflicts_with = "text")]
    json: bool,
}

impl ExplainArgs {
    /// The same run as a command for a child process.
    fn tracee(&self) -> Option<Tracee> {
        let mut arguments = vec![self.run.file_or_token.clone()];
        if let Some(seed) = self.run.seed {
            arguments.extend(["--seed".to_owned(), seed.to_string()]);
        }
        Tracee::of_this(arguments)
    }
}

/// Runs the scenario, explains it and writes the requested outputs.
pub fn explain(session: &mut Session<'_, '_>, args: &ExplainArgs) -> Outcome {
    let (scenario, seed) = session.chosen(&args.run)?;
    let drawn = draw::draw(&scenario, seed, Keep::ALL.trace, true).map_err(Error::usage)?;
    if tracee::is_asked() {
        let tracee = tracee::be(&scenario, session.registry, &drawn);
        return tracee.map_err(|error| Error::infrastructure(format!("this process cannot be traced: {error}")));
    }
    let changes = args.since.as_deref().map(checkout::changes).transpose().map_err(Error::usage)?;
    let tracee = args.tracee().map(|tracee| tracee.with_changes(changes.unwrap_or_default()));
    let tick = |nth: u64| {
        if session.console.live && nth.is_multiple_of(8) {
            session.console.note(format!("looking for the nearest passing run: {nth} tried"));
        }
    };
    let report = Report::new(&scenario, session.registry, &drawn, tick)
        .with_curve(&scenario, session.registry, &drawn)
        .with_spots(tracee.as_ref());
    let default = (args.perfetto.is_none() && !args.text && !args.json).then(|| PathBuf::from(PAGE));
    if let Some(path) = args.out.as_ref().or(default.as_ref()) {
        write(session, path, &page::html(&report))?;
    }
    if let Some(path) = &args.perfetto {
        write(session, path, &perfetto::trace(&report.failing, &report.slice).to_string())?;
    }
    if args.text {
        session.console.say(story::text(&report).trim_end());
    } else if args.json {
        session.console.say(json(&report));
    } else {
        say(session, &report);
        // A shrunk file names its run already, and is shorter than a token.
        if scenario.saved_seed() != Some(seed) {
            session.console.say(format!("replay: {}", report.failing.verdict.replay()));
        }
    }
    Ok(report.failing.verdict.exit)
}

fn write(session: &mut Session<'_, '_>, path: &Path, text: &str) -> Result<(), Error> {
    write_file(path, text.as_bytes())?;
    session.console.note(format!("wrote {} ({} KiB)", path.display(), text.len().div_ceil(1024)));
    Ok(())
}

fn json(report: &Report) -> serde_json::Value {
    let Report { failing, spots, curve, faults, passing, .. } = report;
    let mut object = failing.verdict.record();
    object["places"] = spots.iter().map(|spot| page::spot(spot, failing)).collect();
    let deciding = curve.as_ref().and_then(|curve| curve.deciding(failing));
    object["deciding_event"] = deciding.map(|(index, ..)| failing.events[index].number).into();
    object["state_changes"] = summary::json(report);
    object["no_place"] = report.untraced.clone().into();
    object["faults_did"] = faults.iter().map(|fault| fault.did.clone()).collect();
    object["nearest_passing"] = passing.as_ref().map(|passing| passing.words.clone()).into();
    object
}

fn say(session: &mut Session<'_, '_>, report: &Report) {
    let verdict = &report.failing.verdict;
    session.console.say_as(show::tone(verdict.exit), &report.sentence);
    for fact in &verdict.facts {
        session.console.say(format!("  {fact}"));
    }
    session.console.say_all(story::look(report));
    if let Some(passing) = &report.passing {
        session.console.say(format!("nearest passing run: {}", passing.words));
        if let Some(difference) = &passing.difference {
            let at = contract::Time(difference.at);
            session.console.say(format!("{} is at {at}, in the {}", difference.which(), difference.part));
            session.console.say(format!("  failing: {}", difference.here_says));
            session.console.say(format!("  passing: {}", difference.there_says));
        }
    } else if let Some(why) = &report.alone {
        session.console.say_as(Tone::Doubtful, format!("no passing run was found nearby: {why}"));
    }
}
