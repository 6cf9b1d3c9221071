//! `stormproof sweep`: runs many seeds, groups their failures, writes files and prints replay commands.

use super::progress::{Progress, bar};
use super::{Outcome, Pace, Session, destinations, record};
use crate::console::{Console, Tone};
use crate::show;
use clap::Args;
use contract::time::Duration;
use explain::Tracee;
use scenario::exit::Exit;
use scenario::file::Scenario;
use scenario::program;
use scenario::units::counted;
use search::shrink;
use search::sweep::findings::{self, FINDINGS_MAX};
use search::sweep::interrupt::Interrupt;
use search::sweep::journal::{self, Past};
use search::sweep::options::{Options, time_or_zero};
use search::sweep::queue::Posting;
use search::sweep::tally::{Counts, Tally};
use search::sweep::{self, changed, folder, night, reach, reports};
use std::io::Write;
use std::path::PathBuf;
use std::sync::atomic::Ordering::Relaxed;

/// The headline of a negative scenario that passes. `PASSED` would suggest that there is no bug.
const FOUND: &str = "FOUND";

#[derive(Args)]
pub struct SweepArgs {
    /// Scenario files, or folders whose *.toml files are run in the order of their names.
    #[arg(required = true)]
    paths: Vec<String>,
    #[command(flatten)]
    options: Options,
    /// Writes to this folder: index.html, results.jsonl with one JSON object per run, and failures/, with a folder per
    /// signature that holds its smallest scenario, report, token and facts. Replaces the results of an earlier sweep
    /// there, and no other files.
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Resumes the sweep whose results are in --out, or starts it if there is none. --time starts from zero again.
    #[arg(long, requires = "out")]
    resume: bool,
    /// Writes a recording of the first failure to this file (*.recording), for `replay` with a later build.
    #[arg(long, value_name = "FILE")]
    record: Option<PathBuf>,
    /// How long to shrink the first failure of each signature, for --out and --save-regressions; 0 to skip shrinking.
    #[arg(long, value_name = "TIME", default_value = "30s", value_parser = time_or_zero)]
    shrink_time: Duration,
    /// Saves the smallest scenario of each new signature in this folder; never overwrites a file.
    #[arg(long, value_name = "DIR", num_args = 0..=1, require_equals = true, default_missing_value = "scenarios/regress")]
    save_regressions: Option<PathBuf>,
    /// Writes JUnit XML, one test case per scenario.
    #[arg(long, value_name = "FILE")]
    junit: Option<PathBuf>,
    /// Prints GitHub annotations, and appends the job's summary to the file that GITHUB_STEP_SUMMARY names.
    #[arg(long)]
    github: bool,
    /// Prints a JSON object for each failed run, and one for the sweep at the end.
    #[arg(long)]
    json: bool,
    /// Where GitHub expects the summary.
    #[arg(long, env = "GITHUB_STEP_SUMMARY", hide = true)]
    github_summary: Option<PathBuf>,
}

/// Runs the sweep and reports.
pub fn sweep(session: &mut Session<'_, '_>, args: &SweepArgs) -> Outcome {
    let mut scenarios = prepare(session, args)?;
    let interrupt = session.interrupt()?;
    let mut options = Options { interrupted: interrupt.asked.clone(), ..args.options.clone() };
    if let Some(files) = &options.changed {
        options.portions = changed::choose(&mut scenarios, files).map_err(|why| session.refused(why))?;
        say_portions(session, &options.portions);
    }
    let header = journal::header(&scenarios, &options, args.out.is_some() || options.queue.is_some());
    if let Some(url) = &options.queue {
        options.posting = Some(Posting { queue: session.queue(url)?, header: header.clone() });
    }
    let (past, results) = results(args, &header).map_err(|why| session.refused(why))?;
    let (pace, bar) = (Pace::start(), session.console.live.then(bar).flatten());
    let flushed = pace.started;
    let (console, first) = (&mut *session.console, String::new());
    let mut progress = Progress { console, pace, bar, flushed, results, json: args.json, first };
    let swept = sweep::sweep(&scenarios, session.registry, &options, past, &mut progress);
    let ended = progress.end().map_err(|error| format!("cannot write results: {error}"));
    let swept = swept.and_then(|tallies| Ok((tallies, ended?)));
    let (tallies, wall) = swept.map_err(|why| session.broken(why))?;
    let exit = tallies.iter().fold(Exit::Passed, |exit, tally| exit.or_graver(tally.outcome().0));
    let kept = keep(session, args, &scenarios, &tallies, &interrupt).and_then(|()| learn(session, args, &tallies));
    let kept = kept.and_then(|()| match &args.out {
        Some(folder) if !options.interrupted.load(Relaxed) => {
            night::write(folder, reports::json(&tallies, wall, exit), &tallies, &findings::all(&scenarios, &tallies))?;
            session.console.note(format!("wrote {}", folder.join(journal::INDEX).display()));
            Ok(())
        }
        _ => Ok(()),
    });
    report(session, args, &tallies, wall, exit);
    if options.interrupted.load(Relaxed) {
        how_to_go_on(session, args);
    }
    let kept = kept.map_err(|why| session.broken(why));
    let written = kept.and(write_reports(session, args, &tallies));
    Ok(written.map_or_else(|broken| exit.or_graver(broken), |()| exit))
}

/// Loads the scenarios, and checks that all results can be written without destroying one of them.
fn prepare(session: &mut Session<'_, '_>, args: &SweepArgs) -> Result<Vec<Scenario>, Exit> {
    let failures = args.out.as_ref().map(|out| out.join(journal::FAILURES));
    for folder in [&args.out, &failures, &args.save_regressions].into_iter().flatten() {
        let why = |error| format!("cannot write results to {}: {error}; name another folder", folder.display());
        output::check_folder(folder).map_err(|error| session.refused(why(error)))?;
    }
    if let Some(out) = &args.out {
        let names = [journal::HEADER, journal::RESULTS, journal::SUMMARY, journal::INDEX, night::NIGHTS];
        names.iter().try_for_each(|name| session.reserve(&out.join(name)))?;
        night::read(&out.join(night::NIGHTS)).map_err(|why| session.broken(why))?;
    }
    let scenarios = session.load_all(&args.paths)?;
    let mut inputs = scenarios.iter().flat_map(destinations::sources);
    if let Some(input) = args.out.as_ref().and_then(move |out| inputs.find(|input| folder::would_remove(out, input))) {
        let remedy = "copy it elsewhere, or name another folder with --out";
        return Err(session.refused(format!("the sweep would delete its input {}: {remedy}", input.display())));
    }
    if args.options.learn {
        for file in scenarios.iter().map(|scenario| reach::file(&scenario.path)) {
            let why = |error| format!("cannot write {}: {error}; leave out --learn", file.display());
            output::check(&file).map_err(|error| session.broken(why(error)))?;
        }
    }
    Ok(scenarios)
}

fn say_portions(session: &mut Session<'_, '_>, portions: &[changed::Portion]) {
    for changed::Portion { scenario, time, aims, .. } in portions.iter().filter(|portion| portion.time > 0.0) {
        let aims = if aims.is_empty() { String::new() } else { format!(", with faults after {}", aims.join(", ")) };
        session.console.note(format!("{:>3.0} % of the time for {scenario}{aims}", time * 100.0));
    }
}

/// The results so far, if a sweep is resumed, and the file for new results.
fn results(args: &SweepArgs, header: &serde_json::Value) -> Result<(Option<Past>, Option<impl Write + use<>>), String> {
    let Some(folder) = &args.out else { return Ok((None, None)) };
    if args.resume {
        return journal::resume(folder, header).map(|(past, out)| (past, Some(out)));
    }
    journal::begin(folder, header).map(|out| (None, Some(out)))
}

/// Shrinks and explains the first failure of each signature, if it is to be saved.
fn keep(
    session: &mut Session<'_, '_>,
    args: &SweepArgs,
    scenarios: &[Scenario],
    tallies: &[Tally],
    interrupt: &Interrupt,
) -> Result<(), String> {
    let findings = findings::all(scenarios, tallies);
    if let (Some(file), Some(first)) = (&args.record, findings.iter().find(|finding| finding.repeats()))
        && record::failure(session, file, first.scenario, first.verdict).is_err()
    {
        return Err(format!("the first failure is not in {}", file.display()));
    }
    let folder = args.out.as_ref().map(|out| out.join(journal::FAILURES));
    if folder.is_none() && args.save_regressions.is_none() {
        return Ok(());
    }
    let options = shrink::Options::new(Some(args.shrink_time), args.options.threads());
    if findings.len() > FINDINGS_MAX {
        let (all, kept) = (findings.len(), FINDINGS_MAX);
        session.console.note(format!("{all} signatures: only the first {kept} are shrunk and kept"));
    }
    for finding in findings.iter().take(FINDINGS_MAX) {
        if interrupt.asked.load(Relaxed) {
            return Ok(());
        }
        let wanted = args.save_regressions.as_deref().filter(|_| !finding.scenario.is_negative());
        if folder.is_none() && wanted.is_none() {
            continue;
        }
        session.console.note(format!("shrinking {} (seed {})", finding.name(), finding.verdict.seed));
        let minimal = finding.minimal(folder.as_deref(), session.registry, &options);
        if let Some(folder) = &folder {
            finding.write(folder, &minimal, session.registry, &|subject| Tracee::of_this(vec![subject]))?;
            session.console.note(format!("kept in {}", folder.join(finding.name()).display()));
        }
        let Some(folder) = wanted else { continue };
        let note = match &minimal {
            Ok(text) => match finding.save(folder, text, session.registry)? {
                Some(path) => format!("saved {}", path.display()),
                None => format!("{} has it already", folder.display()),
            },
            Err(why) => format!("no regression saved: {why}"),
        };
        session.console.note(note);
    }
    Ok(())
}

/// Keeps what the scenarios reached, if that was asked for.
fn learn(session: &mut Session<'_, '_>, args: &SweepArgs, tallies: &[Tally]) -> Result<(), String> {
    for tally in tallies.iter().filter(|_| args.options.learn) {
        session.console.note(match tally.is_typical() {
            true => format!(
                "{}: {} of {}",
                reach::learn(tally)?.display(),
                counted(tally.reached.len(), "mark"),
                tally.path
            ),
            false => format!("nothing learned from {}: that takes a whole sweep without failures", tally.path),
        });
    }
    Ok(())
}

/// Prints how to resume after Ctrl-C.
fn how_to_go_on(session: &mut Session<'_, '_>, args: &SweepArgs) {
    if args.out.is_none() {
        session.console.note("interrupted: a sweep with --out DIR can be resumed");
        return;
    }
    let command = program::command(&session.secrets.command(&session.arguments));
    let resume = if args.resume { "" } else { " --resume" };
    session.console.note(format!("interrupted; go on with: {command}{resume}"));
}

fn report(session: &mut Session<'_, '_>, args: &SweepArgs, tallies: &[Tally], wall: Duration, exit: Exit) {
    if args.json {
        session.console.say(reports::json(tallies, wall, exit));
        return;
    }
    // The search for a planted defect ends at the first failure, so its statistics say little.
    let is_brief = |tally: &Tally| has_found_its_defect(tally) && !args.options.all;
    for tally in tallies {
        if is_brief(tally) {
            show_find(session, tally);
        } else {
            show_tally(session, tally);
        }
    }
    if !matches!(tallies, [only] if is_brief(only)) {
        show_totals(session, tallies, wall, exit);
    }
    for (_, group) in tallies.iter().flat_map(Tally::failures) {
        session.console.say(format!("replay: {}", group.first.replay()));
    }
}

fn has_found_its_defect(tally: &Tally) -> bool {
    tally.is_negative() && tally.outcome().0 == Exit::Passed
}

/// Prints which oracle caught a planted defect, and what it saw.
fn show_find(session: &mut Session<'_, '_>, tally: &Tally) {
    let console = &mut *session.console;
    let word = console.paint(Tone::Good, format!("{FOUND:<17}"));
    console.say(format!("{word} {}  {}", tally.path, tally.title.replace(char::is_control, " ")));
    show_remarks(console, tally);
    for (signature, group) in tally.failures() {
        console.say(format!("  {signature}"));
        for fact in &group.first.facts {
            console.say(format!("    {fact}"));
        }
    }
}

fn show_totals(session: &mut Session<'_, '_>, tallies: &[Tally], wall: Duration, exit: Exit) {
    let console = &mut *session.console;
    let Counts { runs, events, faults, coverage } = Counts::sum(tallies);
    console.say("");
    show::counts(console, faults.into_iter(), &coverage);
    let has_found_all = !tallies.is_empty() && tallies.iter().all(has_found_its_defect);
    let word = console.paint(show::tone(exit), if has_found_all { FOUND.to_owned() } else { exit.headline() });
    let seconds = wall.as_secs_f64();
    let per_second = runs as f64 / seconds.max(1e-9);
    console.say(format!(
        "{word}  {} in {seconds:.1} s ({per_second:.0} a second), {}",
        counted(runs, "run"),
        counted(events, "event")
    ));
}

fn show_tally(session: &mut Session<'_, '_>, tally: &Tally) {
    let console = &mut *session.console;
    let (exit, _) = tally.outcome();
    let headline = if has_found_its_defect(tally) { FOUND.to_owned() } else { exit.headline() };
    let word = console.paint(show::tone(exit), format!("{headline:<17}"));
    console.say(format!("{word} {}  {}", tally.path, tally.summary()));
    show_remarks(console, tally);
    for (signature, group) in tally.failures() {
        console.say_as(if tally.is_negative() { Tone::Faint } else { Tone::Bad }, format!("  {signature}"));
        for line in group.lines() {
            console.say(format!("    {line}"));
        }
    }
}

fn show_remarks(console: &mut Console<'_>, tally: &Tally) {
    let (_, why) = tally.outcome();
    for warning in tally.warnings() {
        console.say_as(Tone::Doubtful, format!("  {warning}"));
    }
    for line in why.into_iter().chain(tally.novelties()) {
        console.say(format!("  {line}"));
    }
}

fn write_reports(session: &mut Session<'_, '_>, args: &SweepArgs, tallies: &[Tally]) -> Result<(), Exit> {
    let junit = args.junit.iter().try_for_each(|path| session.write(path, reports::junit(tallies).as_bytes()));
    if args.github {
        session.annotations = reports::github_annotations(tallies);
        if let Some(path) = &args.github_summary {
            // Appends, because earlier steps of the job may have written there.
            let folder = path.parent().map_or(Ok(()), std::fs::create_dir_all);
            let file = folder.and_then(|()| std::fs::OpenOptions::new().create(true).append(true).open(path));
            let written = file.and_then(|mut file| file.write_all(reports::github_summary(tallies).as_bytes()));
            written.map_err(|error| session.broken(format!("cannot write {}: {error}", path.display())))?;
        }
    }
    junit
}
