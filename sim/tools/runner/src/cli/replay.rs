//! `stormproof replay`: repeats a run, says whether it still fails the same way, and compares it with a recording.

use super::{Error, Outcome, Session, listen_for_interrupt, run, stored_run};
use crate::console::{Console, Tone};
use crate::real::Inputs;
use clap::Args;
use explain::recording::{self, Recording};
use scenario::host_files::HostFiles;
use scenario::run::Keep;
use scenario::stamp::Stamp;
use scenario::stored_run::StoredRun;
use scenario::token::Token;
use scenario::units::counted;
use scenario::verdict::hex;
use scenario::{Blame, Exit, Finished, Scenario, Verdict, parallel};
use search::sweep::first_failure::MINIMAL;
use search::{INPUTS, Retry};
use serde_json::json;
use std::io::Read;
use std::path::Path;
use textio::input;

/// Another machine has other versions of most libraries, so only this many changed files are named.
const CHANGED_MAX: usize = 10;
/// Room for the largest scenario and its samples.
const RECORDING_BYTES_MAX: usize = 64 << 20;
/// How the recording of a real node begins, in every version.
const OF_NODE: &[u8] = b"stormproof inputs";

#[derive(Args)]
pub struct ReplayArgs {
    /// The token that a failed run printed, a scenario file with `seed` and `expect.signature`, the folder of a failure,
    /// or a recording.
    token_or_file: String,
    /// Prints one JSON object and nothing else.
    #[arg(long)]
    json: bool,
    /// Prints every event.
    #[arg(long, conflicts_with = "json")]
    trace: bool,
    /// Prints the system calls of a node's programs to the error output.
    #[arg(long, value_name = "NODE")]
    strace: Option<String>,
    /// For the recording of a real node: stops after this event, and prints the actor's state.
    #[arg(long, value_name = "EVENT")]
    until: Option<u64>,
    #[command(flatten)]
    limit: run::LimitArgs,
}

/// The earlier run and its result.
struct Earlier {
    scenario: Scenario,
    run: StoredRun,
    /// The digests of this machine's files, if a token or the folder of a failure has them.
    host_files: Option<String>,
    /// The one digest that a token has in place of many.
    inputs: Option<u32>,
}

/// Repeats a run and compares the results; for a recording, event by event.
pub fn replay(session: &mut Session<'_, '_>, args: &ReplayArgs) -> Outcome {
    let what = &args.token_or_file;
    if first_bytes(what).is_some_and(|start| start.starts_with(OF_NODE)) {
        if args.strace.is_some() {
            return Err(Error::usage("--strace is for simulated runs, and this is the recording of a real node"));
        }
        return of_node(session, args);
    }
    if args.until.is_some() {
        return Err(Error::usage("--until is for the recording of a real node; `debug` steps through a simulated run"));
    }
    let recording = read(what)?;
    let earlier = match &recording {
        Some(recording) => recorded(session, recording)?,
        None => find(session, what)?,
    };
    let (scenario, seed) = (&earlier.scenario, earlier.run.seed);
    let keep = if recording.is_some() && !args.trace { recording::KEEP } else { Keep::of(args.trace) };
    // The plan of a shrunk file would only repeat that file.
    let is_quiet = args.json || (scenario.saved_seed() == Some(seed) && !args.trace);
    let limit = args.limit.start();
    let mut finished = run::one(session, scenario, seed, is_quiet, keep, args.strace.as_deref(), &limit)?;
    let disk = run::known_disk_needs(session, what, scenario, &finished.verdict, &limit);
    finished.verdict.add_disk_needs(disk);
    let divergence = recording.as_ref().and_then(|recording| recording.divergence(scenario, &finished.world));
    warn_of_changed_files(session, &earlier, &finished);
    let (mut word, mut sentence) = compare(&earlier.run, &finished.verdict);
    let retry = if word == "gone" { retry(session, &earlier, args)? } else { Retry::default() };
    if retry.has_passed {
        finished.verdict.withdraw_doubts();
    }
    let verdict = &finished.verdict;
    if let Some((near, _)) = &retry.failure {
        let exit = report_nearby(session, args, near, seed, &retry);
        run::report_correction(session, &earlier.run, verdict, args.json);
        return exit;
    } else if word == "gone" {
        (word, sentence) = (if retry.is_incomplete { "unknown" } else { word }, retry.sentence());
    }
    let exit = if retry.is_incomplete { Exit::Vacuous } else { verdict.exit() };
    if let Some(warning) = retry.warning() {
        session.console.note(warning);
    }
    if args.json {
        let mut object = verdict.object();
        if retry.runs > 0 {
            object["nearby_runs"] = retry.runs.into();
        }
        if recording.is_some() {
            object["failure"] = word.into();
            object["same_fingerprint"] = (verdict.fingerprint == earlier.run.fingerprint).into();
            object["divergence"] = json!(divergence);
        }
        session.console.say(object);
        run::report_correction(session, &earlier.run, verdict, true);
        return Ok(exit);
    }
    run::report(session, &finished, verdict, false, args.trace);
    session.console.say(format!("\n{sentence}"));
    report_differences(session.console, &earlier.run, verdict, recording.as_ref(), divergence.map(|it| it.lines()));
    run::report_correction(session, &earlier.run, verdict, false);
    Ok(exit)
}

/// A saved run may pass only because a change has moved its timing.
fn retry(session: &mut Session<'_, '_>, earlier: &Earlier, args: &ReplayArgs) -> Result<Retry, Error> {
    if earlier.scenario.kind.has_executables() && !args.json {
        session.console.note("the saved run passes; trying it with shifted faults and other schedules");
    }
    let (interrupt, limit) = (listen_for_interrupt()?, args.limit.start());
    let Earlier { scenario, run, .. } = earlier;
    Ok(Retry::after_pass(scenario, session.registry, run, &limit, parallel::threads(None), &interrupt.asked))
}

/// Reports the nearby run that still fails, in place of the saved one.
fn report_nearby(
    session: &mut Session<'_, '_>,
    args: &ReplayArgs,
    near: &Scenario,
    seed: u64,
    retry: &Retry,
) -> Outcome {
    let finished = run::one(session, near, seed, true, Keep::of(args.trace), None, &args.limit.start())?;
    let verdict = &finished.verdict;
    if args.json {
        let mut object = verdict.object();
        object["failure"] = "same".into();
        object["nearby_runs"] = retry.runs.into();
        session.console.say(object);
    } else {
        run::report(session, &finished, verdict, false, args.trace);
        session.console.say(format!("\n{}\nreplay: {}", retry.sentence(), verdict.replay()));
    }
    Ok(verdict.exit())
}

fn report_differences(
    console: &mut Console<'_>,
    earlier: &StoredRun,
    verdict: &Verdict,
    recording: Option<&Recording>,
    divergence: Option<Vec<String>>,
) {
    match (earlier.fingerprint, verdict.fingerprint.map(hex)) {
        (Some(before), Some(now)) if hex(before) == now => console.say(format!("the fingerprint is equal: {now}")),
        (Some(before), Some(now)) => {
            let cause = if earlier.stamp == Stamp::CURRENT { "; the code or the scenario has changed" } else { "" };
            console.say(format!("the fingerprint differs: {} then, {now} now{cause}", hex(before)));
        }
        _ => {}
    }
    if let Some(lines) = divergence {
        for line in lines {
            console.say_as(Tone::Doubtful, line);
        }
    } else if let Some(Recording { samples, events, .. }) = recording {
        let compared = format!("{} of {}", samples.all.len(), counted(events, "event"));
        console.say(format!("the run is the recorded one, event by event: {compared} compared"));
    }
}

fn warn_of_changed_files(session: &mut Session<'_, '_>, earlier: &Earlier, finished: &Finished) {
    let mut changed =
        earlier.host_files.as_ref().map_or_default(|digests| finished.judge.host_files.changed_since(digests));
    // Bytecode follows its source, and differs between any two installations.
    changed.retain(|path| !path.contains("/__pycache__/"));
    for path in changed.iter().take(CHANGED_MAX) {
        session.console.note(format!("warning: {path} has changed since the token was made, or was not read then"));
    }
    if changed.len() > CHANGED_MAX {
        session.console.note(format!("warning: so have {}", counted(changed.len() - CHANGED_MAX, "other file")));
    }
    if earlier.inputs.is_some() && earlier.inputs != finished.verdict.token().inputs {
        session.console.note("warning: the files that the programs read have changed since the token was made; a replay of the folder from `sweep --out` names them");
    }
}

/// Enough of a file to tell its kind.
fn first_bytes(file: &str) -> Option<Vec<u8>> {
    let mut start = Vec::new();
    std::fs::File::open(file).ok()?.take(64).read_to_end(&mut start).ok()?;
    Some(start)
}

fn of_node(session: &mut Session<'_, '_>, args: &ReplayArgs) -> Outcome {
    let &ReplayArgs { token_or_file: ref file, json, trace, until, .. } = args;
    let Some(real) = session.real else {
        let why = "it was recorded by a real node: build with the feature `real`";
        return Err(Error::NotBuilt(format!("{file} cannot be replayed: {why}")));
    };
    let inputs = Inputs { file: file.as_ref(), until, trace, json };
    let replayed = real.replay(session.registry, &inputs, session.console);
    replayed.map_err(|why| Error::usage(format!("{file} cannot be replayed: {why}")))
}

/// Reads a recording; `None` if `what` is a token or a scenario file.
fn read(what: &str) -> Result<Option<Recording>, Error> {
    if Token::is_one(what) || !first_bytes(what).is_some_and(|start| Recording::is_one(what, &start)) {
        return Ok(None);
    }
    let bytes = input::bytes(what, RECORDING_BYTES_MAX).map_err(Error::usage)?;
    let refused = |why| Error::usage(format!("{what} is not a recording that can be replayed: {why}"));
    Recording::decode(&bytes).map(Some).map_err(refused)
}

/// The scenario of a recording, parsed from the recorded text.
fn recorded(session: &mut Session<'_, '_>, recording: &Recording) -> Result<Earlier, Error> {
    let Recording { path, text, seed, signature, fingerprint, .. } = recording;
    let mut scenario = Scenario::parse(path, text, session.registry).map_err(|errors| session.invalid(errors))?;
    let stamp = scenario.options.top.behaviour.unwrap_or(Stamp::UNSTATED);
    scenario.migrate_from(stamp);
    // The token of this replay must name the file, if that still describes the run.
    let file = Scenario::load(path, session.registry).ok().map(|mut file| {
        file.migrate_from(stamp);
        file
    });
    match file.filter(|file| file.has_settings_of(&scenario)) {
        Some(file) => scenario = file,
        None => session.console.note(format!("{path} has changed or is missing; running the text in the recording")),
    }
    let run = StoredRun::new(stamp, *seed, signature.as_deref().map(Token::digest), *fingerprint);
    Ok(Earlier { scenario, run, host_files: None, inputs: None })
}

fn find(session: &mut Session<'_, '_>, what: &str) -> Result<Earlier, Error> {
    let what = &stored_run(what);
    if !Token::is_one(what) {
        let scenario = session.load(what)?;
        let list = Some(Path::new(what))
            .filter(|it| it.ends_with(MINIMAL))
            .and_then(|it| input::read(it.with_file_name(INPUTS)).ok());
        let host_files = list.map(|list| HostFiles::digests_in(&list));
        return Ok(Earlier { run: StoredRun::of_file(&scenario), scenario, host_files, inputs: None });
    }
    let (scenario, Token { stamp, seed, signature, fingerprint, host_files, inputs, .. }) = session.named(what)?;
    Ok(Earlier { scenario, run: StoredRun::new(stamp, seed, signature, fingerprint), host_files, inputs })
}

/// Compares this run's failure with the earlier one. Returns a word for JSON, which is part of the command line's
/// stable interface, and a sentence.
fn compare(earlier: &StoredRun, verdict: &Verdict) -> (&'static str, String) {
    match (earlier.signature, verdict.signature()) {
        (Some(digest), Some(now)) if digest == Token::digest(now) => ("same", "it still fails the same way".to_owned()),
        (before, Some(now)) if verdict.is_late() || verdict.blame() == Some(Blame::Machine) => {
            (if before.is_some() { "another" } else { "new" }, format!("it was stopped before its end: {now}"))
        }
        (Some(_), Some(now)) => ("another", format!("it fails in another way now: {now}")),
        (Some(_), None) => ("gone", "it no longer fails".to_owned()),
        (None, Some(now)) => ("new", format!("it fails now: {now}")),
        (None, None) => ("none", "it passes, as before".to_owned()),
    }
}
