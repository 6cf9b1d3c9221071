//! `stormproof bisect`: from a scenario that fails to the commit that made it fail.

use super::{Error, Outcome, Session};
use clap::Args;
use scenario::units::counted;
use scenario::{Exit, units};
use search::bisect::{Commit, Found, Progress, Search, commits};
use search::checkout::Checkout;
use serde_json::json;
use std::ops::Range;

#[derive(Args)]
pub struct BisectArgs {
    /// A scenario file that fails, ideally one that `shrink` wrote.
    file: String,
    /// A commit at which it passes. Without it, the search goes back in growing steps until it finds one.
    #[arg(long, value_name = "COMMIT")]
    good: Option<String>,
    /// A commit at which it fails.
    #[arg(long, value_name = "COMMIT", default_value = "HEAD")]
    bad: String,
    /// The seeds to try at commits where the file's own seed does not show the failure.
    #[arg(long, default_value = "0..200", value_parser = units::seeds)]
    seeds: Range<u64>,
    /// Prints one JSON object and nothing else.
    #[arg(long)]
    json: bool,
    /// Arguments for `cargo build`, such as --release or -p NAME.
    #[arg(last = true)]
    cargo: Vec<String>,
}

/// Searches, and prints the commit.
pub fn bisect(session: &mut Session<'_, '_>, args: &BisectArgs) -> Outcome {
    let scenario = session.load(&args.file)?;
    let commits = commits(&args.bad, args.good.as_deref()).map_err(Error::usage)?;
    let checkout = Checkout::open(&scenario, &args.cargo).map_err(Error::infrastructure)?;
    let mut search = Search::new(commits.len(), args.good.is_some());
    let ended = search.narrow_down(&commits, &checkout, &scenario, args.seeds.clone(), &mut |progress| {
        session.console.note(match progress {
            Progress::Building { commit, left } => {
                format!("{left:>5} left, building {:.10} {}", commit.hash, commit.subject)
            }
            Progress::Tried(found) => format!("{:12}it {}", "", found.words()),
        });
    });
    ended.map_err(Error::infrastructure)?;
    if search.found[&0] != Found::Fails {
        let remedy = "commit what makes it fail, or try --bad or other --seeds";
        return Err(Error::usage(format!("{} {}; {remedy}", args.bad, search.found[&0].words())));
    }
    Ok(report(session, args, &commits, &search))
}

fn report(session: &mut Session<'_, '_>, args: &BisectArgs, commits: &[Commit], search: &Search) -> Exit {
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
        (_, 1) => format!("The first commit that fails, found with {}:", counted(builds, "build")),
        (_, count) => format!("One of {count} commits is the first that fails. Those that were tried:"),
    });
    for (age, found) in search.found.range(suspects) {
        let remark = if exit == Exit::Passed { String::new() } else { format!(": {}", found.words()) };
        session.console.say(format!("  {:.10} {}{remark}", commits[*age].hash, commits[*age].subject));
    }
    exit
}
