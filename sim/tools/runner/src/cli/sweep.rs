//! `stormproof sweep`: runs many seeds, groups their failures, writes files and prints replay commands.

mod summary;

use super::progress::Progress;
use super::{Error, Outcome, Session, check_folder, listen_for_interrupt, record, trial, write_file};
use crate::console::Console;
use clap::Args;
use contract::time::Duration;
use explain::Tracee;
use scenario::exit::Exit;
use scenario::units::counted;
use scenario::{Scenario, program};
use search::sweep::first_failure::{self, FAILURES_MAX, FirstFailure};
use search::sweep::inquiry::Inquiry;
use search::sweep::journal::Journal;
use search::sweep::options::{Options, time_or_zero};
use search::sweep::queue::Posting;
use search::sweep::tally::Tally;
use search::sweep::{self, changed, folder, journal, night, reach, reports};
use search::{Detail, RunLimit, shrink};
use std::io::Write;
use std::path::PathBuf;
use std::sync::atomic::Ordering::Relaxed;
use textio::output;

#[derive(Args)]
pub struct SweepArgs {
    /// Scenario files, or folders whose scenarios are run in the order of their names.
    #[arg(default_value = super::files::USUAL)]
    paths: Vec<String>,
    #[command(flatten)]
    pub(super) options: Options,
    /// Writes to this folder: index.html, results.jsonl with one JSON object per run, and failures/, with a folder per
    /// signature that holds its smallest scenario, report, token and facts, and the logs and disks of its nodes.
    /// Retries the failures of earlier sweeps there first, and keeps each until it is fixed. Replaces their other results.
    #[arg(long, value_name = "DIR", help_heading = "Output")]
    out: Option<PathBuf>,
    /// Resumes the sweep whose results are in --out, or starts it if there is none. --time starts from zero again.
    #[arg(long, requires = "out", help_heading = "Output")]
    resume: bool,
    /// Writes a recording of the first failure to this file (*.recording), for `replay` with a later build.
    #[arg(long, value_name = "FILE", help_heading = "Output")]
    record: Option<PathBuf>,
    /// How long to shrink the first failure of each signature and to diagnose its disk, for --out and
    /// --save-regressions; 0 to skip shrinking.
    #[arg(long, value_name = "TIME", default_value = "30s", value_parser = time_or_zero)]
    #[arg(help_heading = "Output")]
    shrink_time: Duration,
    /// Saves the smallest scenario of each new signature in this folder, by default scenarios/regress. Never
    /// overwrites a file.
    #[arg(long, value_name = "DIR", num_args = 0..=1, require_equals = true, default_missing_value = "scenarios/regress")]
    #[arg(help_heading = "Output")]
    save_regressions: Option<PathBuf>,
    /// Writes JUnit XML, one test case per scenario.
    #[arg(long, value_name = "FILE", help_heading = "Reports")]
    junit: Option<PathBuf>,
    /// Prints GitHub annotations, and appends the job's summary to the file that GITHUB_STEP_SUMMARY names.
    #[arg(long, help_heading = "Reports")]
    github: bool,
    /// Prints a JSON object for each failed run, and one for the sweep at the end.
    #[arg(long, help_heading = "Reports")]
    json: bool,
    /// Also prints each scenario's statistics, why runs were excused or inconclusive, and the counts of faults and facts.
    #[arg(long, short, help_heading = "Reports")]
    verbose: bool,
    /// Where GitHub expects the summary.
    #[arg(long, env = "GITHUB_STEP_SUMMARY", hide = true)]
    github_summary: Option<PathBuf>,
}

/// Runs the sweep and reports.
pub fn sweep(session: &mut Session<'_, '_>, args: &SweepArgs) -> Outcome {
    let mut scenarios = prepare(session, args)?;
    let interrupt = listen_for_interrupt()?;
    let mut options = Options { interrupted: interrupt.asked.clone(), rehearses: true, ..args.options.clone() };
    if let Some(files) = &options.changed {
        let mut tell = |line| session.console.note(line);
        options.portions = changed::apportion(&mut scenarios, files, &mut tell).map_err(Error::usage)?;
        say_portions(session, &options.portions);
    }
    if let Some(runs_max) = trial::runs_max() {
        return trial::sweep(session, &scenarios, &options, runs_max);
    }
    let open = |folder: &PathBuf| Journal::open(folder, &scenarios, &mut options, args.resume);
    let mut journal = args.out.as_ref().map(open).transpose().map_err(Error::usage)?;
    say_next_seeds(session, &scenarios, &options);
    if let Some(url) = &options.queue {
        let header = journal.as_ref().and_then(Journal::header).cloned();
        let header = header.unwrap_or_else(|| journal::header(&scenarios, &options));
        options.posting = Some(Posting { queue: session.queue(url)?, header });
    }
    let mut progress = Progress::new(session.console);
    progress.json = args.json;
    progress.show_bar(options.time);
    let swept = sweep::sweep(&scenarios, session.registry, &options, journal.as_mut(), &mut progress);
    let wall = progress.end();
    let tallies = swept.map_err(|error| match error {
        sweep::Stopped::Outdated(why) | sweep::Stopped::Broken(why) => Error::Usage(why),
        _ => Error::infrastructure(error),
    })?;
    let exit = tallies.iter().fold(Exit::Passed, |exit, tally| exit.or_graver(tally.outcome().0));
    let first_failures =
        first_failure::first_failures(&scenarios, &tallies, journal.as_ref().map_or(&[], Journal::stored));
    Ok(conclude(
        session,
        args,
        &first_failures,
        Swept { tallies, wall, exit, journal: journal.as_ref(), options: &options },
    ))
}

/// The results of a sweep.
struct Swept<'a> {
    tallies: Vec<Tally>,
    wall: Duration,
    exit: Exit,
    journal: Option<&'a Journal>,
    options: &'a Options,
}

impl Swept<'_> {
    fn is_interrupted(&self) -> bool {
        self.options.interrupted.load(Relaxed)
    }
}

/// Reports the verdict, and then does the work that takes further runs.
fn conclude(
    session: &mut Session<'_, '_>,
    args: &SweepArgs,
    first_failures: &[FirstFailure<'_>],
    mut swept: Swept<'_>,
) -> Exit {
    if !args.json {
        let detail = if args.verbose { Detail::Full } else { Detail::Brief };
        summary::Summary { console: session.console, detail, searches_on: args.options.all }
            .print(&swept.tallies, swept.wall);
    }
    // A sweep may have taken hours, so a file that cannot be written must not cost the others.
    let junit = args.junit.as_ref().map_or(Ok(()), |path| write_file(path, reports::junit(&swept.tallies).as_bytes()));
    let github = report_to_github(session, args, &swept.tallies);
    let saved = save(session, args, first_failures, &mut swept);
    if args.json {
        session.console.say(reports::json(&swept.tallies, swept.wall, swept.exit));
    }
    if swept.is_interrupted() {
        say_how_to_resume(session, args);
    }
    let errors = [saved, junit, github].into_iter().filter_map(Result::err);
    errors.fold(swept.exit, |exit, error| exit.or_graver(session.report(error)))
}

/// Loads the scenarios, and checks that all results can be written without destroying one of them.
fn prepare(session: &mut Session<'_, '_>, args: &SweepArgs) -> Result<Vec<Scenario>, Error> {
    let failures = args.out.as_ref().map(|out| out.join(journal::FAILURES));
    for folder in [&args.out, &failures, &args.save_regressions] {
        check_folder(folder.as_deref())?;
    }
    if let Some(out) = &args.out {
        for name in [journal::HEADER, journal::RESULTS, journal::SUMMARY, journal::INDEX, night::NIGHTS] {
            session.reserve(&out.join(name))?;
        }
        night::read(&out.join(night::NIGHTS)).map_err(Error::infrastructure)?;
    }
    let scenarios = session.load_all(&args.paths)?;
    let mut inputs = scenarios.iter().flat_map(|it| [vec![PathBuf::from(&it.path)], it.input_files()].concat());
    if let Some(input) = args.out.as_ref().and_then(move |out| inputs.find(|input| folder::would_remove(out, input))) {
        let remedy = "copy it elsewhere, or name another folder with --out";
        return Err(Error::usage(format!("the sweep would delete its input {}: {remedy}", input.display())));
    }
    if args.options.learn {
        for file in scenarios.iter().map(|scenario| reach::file(&scenario.path)) {
            let why = |error| format!("cannot write {}: {error}; leave out --learn", file.display());
            output::check(&file).map_err(|error| Error::infrastructure(why(error)))?;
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

fn say_next_seeds(session: &mut Session<'_, '_>, scenarios: &[Scenario], options: &Options) {
    let mut next = scenarios.iter().filter_map(|scenario| Some((&scenario.path, options.next_seed(scenario)?)));
    if let Some((path, seed)) = next.next() {
        let others = if next.next().is_some() { ", and likewise for the others" } else { "" };
        session
            .console
            .note(format!("earlier sweeps in this folder ran {path} up to seed {seed}: going on from there{others}"));
    }
}

/// Writes the failures, the recording, `reach.txt` and the summary, as far as the flags ask for them.
fn save(
    session: &mut Session<'_, '_>,
    args: &SweepArgs,
    first_failures: &[FirstFailure<'_>],
    swept: &mut Swept<'_>,
) -> Result<(), Error> {
    let inquired = inquire(session, args, first_failures, swept);
    if let (Some(file), Some(first)) = (&args.record, first_failures.iter().find(|first| first.repeats()))
        && let Err(error) = record::failure(session, file, first.scenario, &first.verdict)
    {
        session.report(error);
        return Err(Error::infrastructure(format!("the first failure was not recorded in {}", file.display())));
    }
    inquired?;
    if args.options.learn {
        learn(session.console, &swept.tallies)?;
    }
    // The summary marks the sweep as finished, so it comes last.
    if let Some((folder, journal)) = args.out.as_ref().zip(swept.journal).filter(|_| !swept.is_interrupted()) {
        for fixed in journal.remove_fixed(first_failures).map_err(Error::infrastructure)? {
            session.console.note(format!("removed {}: that failure is gone", fixed.display()));
        }
        let Swept { tallies, wall, exit, .. } = swept;
        let kept = first_failures.iter().filter_map(|first| first.kept(folder)).collect();
        night::write_summary(folder, reports::json(tallies, *wall, *exit), tallies, kept)
            .and_then(|()| journal.remove_previous())
            .map_err(Error::infrastructure)?;
        session.console.note(format!("wrote {}", folder.join(journal::INDEX).display()));
    }
    Ok(())
}

/// Writes the story of every failure, and only then shrinks them and diagnoses their disks.
fn inquire(
    session: &mut Session<'_, '_>,
    args: &SweepArgs,
    first_failures: &[FirstFailure<'_>],
    swept: &mut Swept<'_>,
) -> Result<(), Error> {
    if first_failures.len() > FAILURES_MAX && (args.out.is_some() || args.save_regressions.is_some()) {
        let all = first_failures.len();
        session.console.note(format!("{all} signatures: only the first {FAILURES_MAX} are shrunk and explained"));
    }
    let failures = args.out.as_ref().map(|out| out.join(journal::FAILURES));
    let limit = RunLimit::new(args.options.run_limit).stopped_by(&swept.options.interrupted);
    let is_resumed = swept.journal.is_some_and(Journal::is_resumed);
    let mut inquiries = Vec::new();
    for first in first_failures.iter().take(FAILURES_MAX) {
        let inquiry = Inquiry::new(first, session.registry, &limit, failures.as_deref(), is_resumed);
        let mut inquiry = inquiry.after(swept.journal.map_or(&[], Journal::told));
        let is_told = inquiry.tell(inquiries.is_empty(), &tracee).map_err(Error::infrastructure)?;
        if let Some(folder) = inquiry.folder().filter(|_| is_told) {
            session
                .console
                .note(format!("wrote the story to {}, beside the logs", folder.join(first_failure::FACTS).display()));
        }
        inquiries.push(inquiry);
    }
    for mut inquiry in inquiries {
        if !swept.is_interrupted() {
            refine(session, args, &mut inquiry)?;
        }
        if let Some(needs) = inquiry.late_needs() {
            session.console.note(format!("{}\n  {}", inquiry.first.signature, needs.lines().join("\n  ")));
            inquiry.first.count_disk_needs(&mut swept.tallies, needs);
        }
    }
    Ok(())
}

fn tracee(file_or_token: String) -> Option<Tracee> {
    Tracee::of_this(vec![file_or_token])
}

/// Diagnoses a failure's disk, and shrinks it for `--out` and `--save-regressions`.
fn refine(session: &mut Session<'_, '_>, args: &SweepArgs, inquiry: &mut Inquiry<'_>) -> Result<(), Error> {
    let first = inquiry.first;
    let regressions = args.save_regressions.as_deref().filter(|_| !first.scenario.is_negative());
    let time = if inquiry.folder().is_some() || regressions.is_some() { args.shrink_time } else { Duration::ZERO };
    let options = shrink::Options::after_sweep(first.scenario, time, args.options.threads());
    if inquiry.will_shrink(&options) {
        session.console.note(format!("shrinking {} (seed {})", first.name(), first.verdict.seed));
    }
    inquiry.refine(&options, &tracee).map_err(Error::infrastructure)?;
    if let Some(folder) = inquiry.folder() {
        session.console.note(format!("kept in {}", folder.display()));
    }
    if let Some(folder) = regressions {
        session.console.note(match inquiry.minimal() {
            Ok(text) => match first.save(folder, text, session.registry).map_err(Error::infrastructure)? {
                Some(path) => format!("saved {}", path.display()),
                None => format!("{} already has a regression with this signature", folder.display()),
            },
            Err(why) => format!("no regression saved: {why}"),
        });
    }
    Ok(())
}

/// Writes the facts that the scenarios reached to `reach.txt`.
fn learn(console: &mut Console<'_>, tallies: &[Tally]) -> Result<(), Error> {
    for tally in tallies {
        if tally.is_typical() {
            let file = reach::learn(tally).map_err(Error::infrastructure)?;
            console.note(format!("{}: {} of {}", file.display(), counted(tally.reached.len(), "fact"), tally.path));
        } else {
            console.note(format!("nothing learned from {}: --learn needs a whole sweep without failures", tally.path));
        }
    }
    Ok(())
}

/// Prints how to resume after Ctrl-C.
fn say_how_to_resume(session: &mut Session<'_, '_>, args: &SweepArgs) {
    if args.out.is_none() {
        session.console.note("interrupted: a sweep with --out DIR can be resumed");
        return;
    }
    let command = program::command(&session.secrets.command(&session.arguments));
    let resume = if args.resume { "" } else { " --resume" };
    session.console.note(format!("interrupted; resume with: {command}{resume}"));
}

fn report_to_github(session: &mut Session<'_, '_>, args: &SweepArgs, tallies: &[Tally]) -> Result<(), Error> {
    if !args.github {
        return Ok(());
    }
    session.annotations = reports::github_annotations(tallies);
    let Some(path) = &args.github_summary else { return Ok(()) };
    let unwritable = |error| Error::infrastructure(format!("cannot write {}: {error}", path.display()));
    path.parent().map_or(Ok(()), std::fs::create_dir_all).map_err(unwritable)?;
    // Appends, because earlier steps of the job may have written there.
    let mut file = std::fs::OpenOptions::new().create(true).append(true).open(path).map_err(unwritable)?;
    file.write_all(reports::github_summary(tallies).as_bytes()).map_err(unwritable)
}
