//! `stormproof bisect`: from a scenario that fails to the commit that made it fail.

use super::{Error, Outcome, Session};
use clap::Args;
use scenario::units::counted;
use scenario::{Exit, Scenario, units};
use search::bisect::{Commit, Found, Progress, Search, commits};
use search::checkout::{self, Build, Checkout, named};
use serde_json::json;
use std::ops::Range;

#[derive(Args)]
pub struct BisectArgs {
    /// A scenario file that fails, ideally one that `shrink` wrote.
    #[arg(default_value = super::files::USUAL)]
    file: String,
    /// A commit at which it passes. Without it, the search goes back in growing steps until it finds one.
    #[arg(long, value_name = "COMMIT")]
    good: Option<String>,
    /// A commit at which it fails.
    #[arg(long, value_name = "COMMIT", default_value = "HEAD")]
    bad: String,
    /// The seeds to try at commits where the file's own seed does not show the failure. By default 0..200; for
    /// executables, as many as it takes to fail five times at --bad, up to 128, or 32 for a shrunk file.
    #[arg(long, value_parser = units::seeds)]
    seeds: Option<Range<u64>>,
    /// Prints one JSON object and nothing else.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    build: Build,
}

/// Searches, and prints the commit.
pub fn bisect(session: &mut Session<'_, '_>, args: &BisectArgs) -> Outcome {
    let scenario = session.load(&args.file)?;
    let commits = commits(&args.bad, args.good.as_deref()).map_err(Error::usage)?;
    args.build.check(&scenario).map_err(Error::usage)?;
    let checkout = session.open_checkout(&scenario, &args.build).map_err(Error::infrastructure)?;
    let (verb, noun) = if checkout.builds() { ("building", "build") } else { ("trying", "checkout") };
    let mut search = Search::new(commits.len(), args.good.is_some());
    let ended = search.narrow_down(&commits, &checkout, &scenario, args.seeds.clone(), &mut |progress| {
        session.console.note(match progress {
            Progress::Trying { commit, left } => {
                format!("{left:>5} left, {verb} {:.10} {}", commit.hash, commit.subject)
            }
            Progress::Tried(found) => format!("{:12}it {}", "", found.words()),
            Progress::Measured { seeds, failed } => {
                format!("{:12}{failed} of {seeds} seeds fail here, so a good commit must pass those {seeds}", "")
            }
        });
    });
    ended.map_err(Error::infrastructure)?;
    if search.found[&0] != Found::Fails {
        let remedy = "commit what makes it fail, or try --bad or other --seeds";
        return Err(Error::usage(format!("{} {}; {remedy}", args.bad, search.found[&0].words())));
    }
    let exit = report(session, args, &commits, &search, noun);
    if exit == Exit::Passed {
        note_changed_checks(session, &scenario, &commits[search.suspects().start].hash);
    }
    Ok(exit)
}

impl Session<'_, '_> {
    /// Makes the clone in which other commits run.
    pub(super) fn open_checkout(&mut self, scenario: &Scenario, build: &Build) -> Result<Checkout, String> {
        let checkout = Checkout::open(scenario, build)?;
        if let Some(note) = checkout.note() {
            self.console.note(note);
        }
        Ok(checkout)
    }
}

/// Each commit runs its own checks, so a better check looks like a new bug.
fn note_changed_checks(session: &mut Session<'_, '_>, scenario: &Scenario, commit: &str) {
    let changed = checkout::git(&["diff", "--name-only", "--no-relative", &format!("{commit}^"), commit]);
    let (Ok(mut changed), Ok(top), true) = (changed, checkout::top(), scenario.kind.has_executables()) else { return };
    let checks = [named::scenario_files(scenario), named::of_checks(scenario)].concat();
    changed.retain(|file| checks.contains(&top.join(file)));
    if !changed.is_empty() {
        let files = changed.join(", ");
        session.console.note(format!("note: it changes the test itself ({files}), so it may only reveal an older bug"));
    }
}

fn report(session: &mut Session<'_, '_>, args: &BisectArgs, commits: &[Commit], search: &Search, noun: &str) -> Exit {
    let suspects = search.suspects();
    let builds = search.builds;
    let good = commits.get(suspects.end).map(|it| &it.hash);
    let exit = if good.is_some() && suspects.len() == 1 { Exit::Passed } else { Exit::Vacuous };
    if args.json {
        let one = |age: usize| json!({ "commit": commits[age].hash, "subject": commits[age].subject, "found": search.found.get(&age) });
        let suspects: Vec<_> = suspects.map(one).collect();
        session.console.say(json!({ "exit": exit.code(), "good": good, "suspects": suspects, "builds": builds }));
        return exit;
    }
    session.console.say(match (good, suspects.len()) {
        (None, _) => "No commit was found at which it passes. It fails at least since:".to_owned(),
        (_, 1) => format!("The first commit that fails, found with {}:", counted(builds, noun)),
        (_, count) => format!("One of {count} commits is the first that fails. Those that were tried:"),
    });
    for (age, found) in search.found.range(suspects) {
        let remark = if exit == Exit::Passed { String::new() } else { format!(": {}", found.words()) };
        session.console.say(format!("  {:.10} {}{remark}", commits[*age].hash, commits[*age].subject));
    }
    exit
}
