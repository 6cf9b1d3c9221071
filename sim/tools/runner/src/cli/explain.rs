//! `stormproof explain`: explains one run, as an HTML page, a Perfetto trace or text.

use super::{ChosenRun, Error, Outcome, Session, run, write_file};
use crate::console::Tone;
use crate::show;
use clap::Args;
use explain::locate::{self, tracee};
use explain::story::Transcript;
use explain::{Report, Story, Tracee, page, perfetto, story, summary};
use scenario::run::Keep;
use scenario::{DiskNeeds, Drawn, Exit, Scenario};
use search::Effort;
use search::{RunLimit, checkout};
use serde_json::json;
use std::path::{Path, PathBuf};
use std::time::Duration;
use textio::input;

/// The page's default file.
const PAGE: &str = "explain.html";
const TRANSCRIPT_BYTES_MAX: usize = 1 << 30;

#[derive(Args)]
pub struct ExplainArgs {
    #[command(flatten)]
    run: ChosenRun,
    /// Writes the page to this file; by default to explain.html, unless only other outputs are requested.
    #[arg(long, value_name = "FILE", help_heading = "Output")]
    out: Option<PathBuf>,
    /// Writes a trace for ui.perfetto.dev or chrome://tracing to this file.
    #[arg(long, value_name = "FILE", help_heading = "Output")]
    perfetto: Option<PathBuf>,
    /// A commit at which the run passed. Repeats the run there, and shows the first event that differs.
    #[arg(long, value_name = "COMMIT", help_heading = "Analysis")]
    since: Option<String>,
    /// Also guesses the lines that hold the bug, by experiments that take up to a minute. Most guesses are wrong.
    #[arg(long, help_heading = "Analysis")]
    guess: bool,
    /// Prints up to 100 steps in full, and the chains of causes.
    #[arg(long, help_heading = "Output")]
    text: bool,
    /// Prints one JSON object: the verdict, the story, the deciding event and any guessed places.
    #[arg(long, conflicts_with = "text", help_heading = "Output")]
    json: bool,
    /// Writes what each event did to this file, for --against in another build, and prints the story as JSON.
    #[arg(long, value_name = "FILE", hide = true)]
    transcript: Option<PathBuf>,
    /// Prints the first event that differs from this transcript as JSON.
    #[arg(long, value_name = "FILE", hide = true)]
    against: Option<PathBuf>,
    #[command(flatten)]
    build: checkout::Build,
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
    let scenario = scenario.with_checkpoints();
    let drawn = scenario.draw(seed, Keep::ALL.trace, true).map_err(Error::usage)?;
    if tracee::is_asked() {
        let tracee = tracee::act(&scenario, session.registry, &drawn);
        return tracee.map_err(|error| Error::infrastructure(format!("this process cannot be traced: {error}")));
    }
    if let Some(path) = &args.against {
        return against(session, path, &scenario, &drawn);
    }
    let since = args.since.as_deref().map(checkout::commit).transpose().map_err(Error::usage)?;
    if since.is_none() && (args.build.build.is_some() || !args.build.cargo.is_empty()) {
        return Err(Error::usage("only another commit is built: add --since COMMIT"));
    }
    args.build.check(&scenario).map_err(Error::usage)?;
    if let Some(path) = &args.transcript {
        let report = Report::without_passing(&scenario, session.registry, &drawn);
        let story = Story::new(&report, &scenario, session.registry, &drawn);
        write_file(path, json!(story.transcript(&report)).to_string().as_bytes())?;
        session.console.say(story.json(&report));
        return Ok(report.failing.verdict.exit());
    }
    let mut report = report(session, args, &scenario, &drawn)?;
    let mut story = Story::new(&report, &scenario, session.registry, &drawn);
    if let Some((name, commit)) = args.since.as_deref().zip(since).filter(|_| report.failing.verdict.failed()) {
        session.console.note(format!("repeating the run at {name}"));
        let transcript = story.transcript(&report);
        let opened = session.open_checkout(&scenario, &args.build);
        match opened.and_then(|it| checkout::divergence_at(&it, &scenario, seed, &commit, &transcript)) {
            Ok(divergence) => story.compared(&report, name, divergence),
            Err(why) => session.console.note(format!("warning: the run was not repeated at {name}: {why}")),
        }
    }
    // The story ranks its steps by the oracle's facts, so the disk's lines join them only now.
    let (path, limit) = (&args.run.file_or_token, RunLimit::new(Duration::ZERO));
    let disk = run::known_disk_needs(session, path, &scenario, &report.failing.verdict, &limit);
    report.failing.verdict.add_disk_needs(disk);
    let default = (args.perfetto.is_none() && !args.text && !args.json).then(|| PathBuf::from(PAGE));
    if let Some(path) = args.out.as_ref().or(default.as_ref()) {
        write(session, path, &page::html_with_story(&report, &story))?;
    }
    if let Some(path) = &args.perfetto {
        let mut trace = perfetto::trace(&report.failing, &report.slice);
        report.failing.mask.apply_in(&mut trace);
        trace["otherData"]["replay"] = report.failing.verdict.replay().into();
        write(session, path, &trace.to_string())?;
    }
    if args.text {
        session.console.say(story.whole_text(&report).trim_end());
    } else if args.json {
        session.console.say(json(&report, &story));
    } else {
        say(session, &report, &story);
        // A shrunk file names its run already, and is shorter than a token.
        if scenario.saved_seed() != Some(seed) {
            session.console.say(format!("replay: {}", report.failing.verdict.replay()));
        }
    }
    Ok(report.failing.verdict.exit())
}

/// The report, with the experiments that the outputs show. Prints the verdict before those.
fn report(
    session: &mut Session<'_, '_>,
    args: &ExplainArgs,
    scenario: &Scenario,
    drawn: &Drawn,
) -> Result<Report, Error> {
    let report = Report::without_passing(scenario, session.registry, drawn);
    if !args.text && !args.json {
        session.console.say_as(show::tone(report.failing.verdict.exit()), &report.sentence);
        session.console.say_all(report.failing.verdict.lines().iter().map(|fact| format!("  {fact}")));
    }
    let tick = |nth: u64| {
        if session.console.live && nth.is_multiple_of(8) {
            session.console.note(format!("looking for the nearest passing run: {nth} tried"));
        }
    };
    let mut report = report.with_passing(scenario, session.registry, drawn, None, tick);
    let guesses = args.guess || locate::is_requested();
    // That search takes hundreds of runs, each of which would start its executables anew.
    if guesses || (args.text || args.json) && Effort::of(scenario).searches_for_causes {
        report = report.with_deciding_event(scenario, session.registry, drawn);
    }
    if !guesses {
        return Ok(report);
    }
    let changes = args.since.as_deref().map(checkout::changes).transpose().map_err(Error::usage)?;
    let tracee = args.tracee().map(|tracee| tracee.with_changes(changes.unwrap_or_default()));
    Ok(report.with_spots(tracee.as_ref()))
}

/// Compares the run with the transcript that another build has written.
fn against(session: &mut Session<'_, '_>, path: &Path, scenario: &Scenario, drawn: &Drawn) -> Outcome {
    let bytes = input::bytes(path, TRANSCRIPT_BYTES_MAX).map_err(|why| Error::usage(format!("cannot read {why}")))?;
    let transcript: Transcript = serde_json::from_slice(&bytes)
        .map_err(|why| Error::usage(format!("{} is not a transcript: {why}", path.display())))?;
    session.console.say(json!({ "divergence": transcript.divergence(scenario, session.registry, drawn) }));
    Ok(Exit::Passed)
}

fn write(session: &mut Session<'_, '_>, path: &Path, text: &str) -> Result<(), Error> {
    write_file(path, text.as_bytes())?;
    session.console.note(format!("wrote {} ({} KiB)", path.display(), text.len().div_ceil(1024)));
    Ok(())
}

fn json(report: &Report, story: &Story) -> serde_json::Value {
    let Report { failing, spots, curve, faults, passing, .. } = report;
    let mut object = failing.verdict.record();
    // Only a resumed sweep needs the details behind `tested`.
    if let Some(object) = object.as_object_mut() {
        object.remove("promises");
    }
    object["blame"] = json!(story.blame());
    object["story"] = story.json(report);
    object["places"] = spots.iter().map(|spot| page::spot(spot, failing)).collect();
    let deciding = curve.as_ref().and_then(|curve| curve.deciding(failing));
    object["deciding_event"] = deciding.map(|(index, ..)| failing.events[index].number).into();
    object["state_changes"] = summary::json(report);
    object["no_place"] = report.untraced.clone().into();
    object["faults_did"] = faults.iter().map(|fault| fault.did.clone()).collect();
    object["nearest_passing"] = passing.as_ref().map(|passing| passing.words.clone()).into();
    report.failing.mask.apply_in(&mut object);
    object
}

fn say(session: &mut Session<'_, '_>, report: &Report, story: &Story) {
    let disk = report.failing.verdict.disk.iter().flat_map(DiskNeeds::lines);
    session.console.say_all(disk.map(|line| format!("  {line}")));
    session.console.say_all(story.screen(report));
    if report.curve.is_some() {
        session.console.say_all(story::look(report));
    } else {
        session.console.say_all(story::places(report));
    }
    if let Some(passing) = &report.passing {
        session.console.say(format!("nearest passing run: {}", passing.words));
    } else if let Some(why) = &report.alone {
        session.console.say_as(Tone::Doubtful, format!("no passing run was found nearby: {why}"));
    }
}
