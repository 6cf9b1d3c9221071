//! `stormproof bisect`: from a scenario that fails to the commit that made it fail.
//!
//! A seed may take another course at another commit, so a commit counts as good only if more seeds pass. One that does
//! not build, or fails in another way, says nothing: the search goes around it.

use super::{Outcome, Session};
use clap::Args;
use scenario::exit::Exit;
use scenario::units;
use search::checkout::{self, Built, Checkout, git};
use serde::Serialize;
use serde_json::json;
use std::collections::BTreeMap;
use std::ops::Range;

/// The search gives up after this many builds in a row that told it nothing.
const UNCLEAR_MAX: usize = 10;

#[derive(Args)]
pub struct BisectArgs {
    /// A scenario file that fails; best one that `shrink` wrote.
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

/// What the scenario does at a commit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case", tag = "result", content = "why")]
enum Found {
    Passes,
    Fails,
    FailsOtherwise(String),
    DoesNotBuild(String),
    DoesNotRun(String),
}

/// What is known of the commits, by their age: 0 is the bad one.
struct Search {
    found: BTreeMap<usize, Found>,
    commits: usize,
    /// Whether the oldest commit is said to be good. That is only checked if no younger one passes.
    is_bounded: bool,
}

impl Search {
    /// The commits that may be the first to fail: from the oldest that fails to just before the next that passes.
    fn suspects(&self) -> Range<usize> {
        let good = self.found.iter().find(|(_, found)| **found == Found::Passes).map_or(self.commits, |(age, _)| *age);
        self.found.range(..good).rfind(|(_, found)| **found == Found::Fails).map_or(0, |(age, _)| *age)..good
    }

    fn next(&self) -> Option<usize> {
        let Some(first) = self.found.get(&0) else { return Some(0) };
        let Range { start, end } = self.suspects();
        let mut known: Vec<usize> = self.found.range(start..end).map(|(age, _)| *age).collect();
        let oldest = *known.last().filter(|_| *first == Found::Fails)?;
        if end == self.commits && !self.is_bounded && oldest + 1 < end {
            return Some((2 * oldest + 1).min(end - 1));
        }
        known.push(end);
        // Broken commits come in a row, so the middle of the widest gap is the best guess.
        let gap = known.windows(2).max_by_key(|gap| gap[1] - gap[0])?;
        (gap[1] - gap[0] > 1).then(|| gap[0].midpoint(gap[1]))
    }
}

impl Found {
    fn words(&self) -> String {
        match self {
            Found::Passes => "passes".to_owned(),
            Found::Fails => "fails".to_owned(),
            Found::FailsOtherwise(why) => format!("fails otherwise ({why})"),
            Found::DoesNotBuild(why) => format!("does not build ({why})"),
            Found::DoesNotRun(why) => format!("cannot run the file ({why})"),
        }
    }
}

/// Searches, and prints the commit.
pub fn bisect(session: &mut Session<'_, '_>, args: &BisectArgs) -> Outcome {
    let scenario = session.load(&args.file)?;
    let commits = commits(args).map_err(|why| session.refused(why))?;
    let checkout = Checkout::open(&scenario, &args.cargo).map_err(|why| session.broken(why))?;
    let seeds: Vec<_> = scenario.seed.map(|seed| seed..seed + 1).into_iter().chain([args.seeds.clone()]).collect();
    let mut search = Search { found: BTreeMap::new(), commits: commits.len(), is_bounded: args.good.is_some() };
    let (mut signature, mut builds, mut unclear) = (scenario.expect.signature, 0, 0);
    while let Some(age) = search.next().filter(|_| unclear < UNCLEAR_MAX) {
        let ((hash, subject), left) = (&commits[age], search.suspects());
        session.console.note(format!("{:>5} left, building {hash:.10} {subject}", left.len()));
        checkout.switch(hash).map_err(|why| session.broken(why))?;
        let built = checkout.build();
        let found =
            built.as_ref().map_or_else(|why| Found::DoesNotBuild(why.clone()), |it| test(it, &seeds, &mut signature));
        session.console.note(format!("{:12}it {}", "", found.words()));
        // Neighbours that differ only in files that the build did not read need no build of their own.
        let inputs = built.ok().map(|built| built.inputs());
        let is_same = |other: &usize| {
            let changed = git(&["diff", "--name-only", "--no-renames", "--no-relative", hash, &commits[*other].0]).ok();
            changed.zip(inputs.as_ref()).is_some_and(|(changed, inputs)| !changed.iter().any(|file| inputs.has(file)))
        };
        let same = (left.start..age).rev().take_while(is_same).chain((age + 1..left.end).take_while(is_same));
        search.found.extend(same.chain([age]).map(|age| (age, found.clone())));
        (builds, unclear) = (builds + 1, if matches!(found, Found::Passes | Found::Fails) { 0 } else { unclear + 1 });
    }
    if search.found[&0] != Found::Fails {
        let remedy = "commit what makes it fail, or try --bad or other --seeds";
        return Err(session.refused(format!("{} {}; {remedy}", args.bad, search.found[&0].words())));
    }
    Ok(report(session, args, &commits, &search, builds))
}

/// The hashes and subjects of the commits, youngest first. A merge stands for its branch.
fn commits(args: &BisectArgs) -> Result<Vec<(String, String)>, String> {
    let lines =
        git(&["log", "--first-parent", "--no-show-signature", "--format=%H %s", &checkout::commit(&args.bad)?])?;
    let pairs = lines.iter().filter_map(|line| line.split_once(' '));
    let mut commits: Vec<(String, String)> = pairs.map(|(hash, subject)| (hash.into(), subject.into())).collect();
    if let Some(name) = &args.good {
        let good = checkout::commit(name)?;
        let elsewhere = || format!("{name} is not in `git log --first-parent {}`; name a commit that is", args.bad);
        commits.truncate(commits.iter().position(|(hash, _)| *hash == good).ok_or_else(elsewhere)? + 1);
    }
    Ok(commits)
}

/// Looks for the failure. If the file does not name its signature, the first one found is meant.
fn test(built: &Built, seeds: &[Range<u64>], signature: &mut Option<String>) -> Found {
    let mut other = None;
    for seeds in seeds {
        match built.failures(seeds) {
            Ok(failures) if failures.keys().any(|it| it == signature.get_or_insert_with(|| it.clone())) => {
                return Found::Fails;
            }
            Ok(failures) => other = other.or(failures.into_keys().next()),
            Err(why) => return Found::DoesNotRun(why),
        }
    }
    other.map_or(Found::Passes, Found::FailsOtherwise)
}

fn report(
    session: &mut Session<'_, '_>,
    args: &BisectArgs,
    commits: &[(String, String)],
    search: &Search,
    builds: u32,
) -> Exit {
    let suspects = search.suspects();
    let good = commits.get(suspects.end).map(|(hash, _)| hash);
    let exit = if good.is_some() && suspects.len() == 1 { Exit::Passed } else { Exit::Vacuous };
    if args.json {
        let one = |age: usize| json!({ "commit": commits[age].0, "subject": commits[age].1, "found": search.found.get(&age) });
        let suspects: Vec<_> = suspects.map(one).collect();
        session.console.say(json!({ "exit": exit.code(), "good": good, "suspects": suspects, "builds": builds }));
        return exit;
    }
    session.console.say(match (good, suspects.len()) {
        (None, _) => "No commit was found at which it passes. It fails at least since:".to_owned(),
        (_, 1) => format!("The first commit that fails, found with {builds} builds:"),
        (_, count) => format!("One of {count} commits is the first that fails. Those that were tried:"),
    });
    for (age, found) in search.found.range(suspects) {
        let remark = if exit == Exit::Passed { String::new() } else { format!(": {}", found.words()) };
        session.console.say(format!("  {:.10} {}{remark}", commits[*age].0, commits[*age].1));
    }
    exit
}

#[cfg(test)]
mod tests {
    use super::*;

    proptest::proptest! {
        #[test]
        fn the_culprit_is_found_unless_broken_commits_hide_it(
            culprit in 0..99_usize, from in 1..99_usize, length in 0..8_usize, is_bounded: bool,
        ) {
            let broken = from..from + length;
            let mut search = Search { found: BTreeMap::new(), commits: 100, is_bounded };
            while let Some(age) = search.next() {
                let found = if age <= culprit { Found::Fails } else { Found::Passes };
                let found = if broken.contains(&age) { Found::DoesNotBuild(String::new()) } else { found };
                assert_eq!(search.found.insert(age, found), None, "nothing is built twice");
            }
            assert!(search.suspects().contains(&culprit));
            assert!(search.suspects().skip(1).all(|age| broken.contains(&age)));
            assert!(length > 0 || search.found.len() <= if is_bounded { 8 } else { 14 });
        }
    }
}
