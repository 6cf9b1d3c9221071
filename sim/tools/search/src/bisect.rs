//! From a scenario that fails to the commit that made it fail.
//!
//! A seed may take another course at another commit, so a commit counts as good only if more seeds pass. One that does
//! not build, or fails in another way, says nothing: the search goes around it.

use crate::Effort;
use crate::checkout::{self, Built, Checkout, git};
use scenario::Scenario;
use serde::Serialize;
use std::collections::BTreeMap;
use std::ops::Range;

/// The search gives up after this many builds in a row that told it nothing.
const UNCLEAR_MAX: usize = 10;
/// A run of executables may take seconds, so they get their seeds in batches of growing size. This is the first.
const FIRST_BATCH: u64 = 8;
/// If this many seeds fail at the bad commit, another bad one passes them all with a chance of about 1 in 32.
const FAILURES_WANTED: u64 = 5;

/// A commit on the first-parent line.
pub struct Commit {
    /// Its hash.
    pub hash: String,
    /// The first line of its message.
    pub subject: String,
}

/// What a search is doing.
pub enum Progress<'a> {
    /// It begins with a commit.
    Trying {
        /// The commit.
        commit: &'a Commit,
        /// How many suspects are left.
        left: usize,
    },
    /// It has tried that commit.
    Tried(&'a Found),
    /// It has measured how many seeds a commit must pass.
    Measured {
        /// The seeds that were tried at the bad commit.
        seeds: u64,
        /// Those that failed.
        failed: u64,
    },
}

/// The result of the scenario at a commit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case", tag = "result", content = "why")]
pub enum Found {
    /// The scenario passes.
    Passes,
    /// It has the failure that is searched for.
    Fails,
    /// It has another failure, which this describes.
    FailsOtherwise(String),
    /// The commit does not build, for this reason.
    DoesNotBuild(String),
    /// Its program cannot run the scenario, for this reason.
    DoesNotRun(String),
}

/// The results of the commits, by their age: 0 is the bad one.
pub struct Search {
    /// The commits that were tried.
    pub found: BTreeMap<usize, Found>,
    /// How many commits were checked out and tried.
    pub builds: u32,
    commits: usize,
    /// Whether the oldest commit is said to be good. That is only checked if no younger one passes.
    is_bounded: bool,
}

impl Search {
    /// A search among this many commits, of which nothing is known yet.
    pub fn new(commits: usize, is_bounded: bool) -> Search {
        Search { found: BTreeMap::new(), builds: 0, commits, is_bounded }
    }

    /// Builds and tries commits until the first that fails is known, or cannot be told. Fails if git does.
    pub fn narrow_down(
        &mut self,
        commits: &[Commit],
        checkout: &Checkout,
        scenario: &Scenario,
        seeds: Option<Range<u64>>,
        tell: &mut dyn FnMut(Progress<'_>),
    ) -> Result<(), String> {
        let mut test = Test::new(scenario, seeds);
        let mut unclear = 0;
        while unclear < UNCLEAR_MAX
            && let Some(age) = self.next()
        {
            let commit = &commits[age];
            let left = self.suspects();
            tell(Progress::Trying { commit, left: left.len() });
            checkout.switch(&commit.hash)?;
            let built = checkout.build();
            let found = match &built {
                Ok(built) => test.run(built),
                Err(why) => Found::DoesNotBuild(why.clone()),
            };
            tell(Progress::Tried(&found));
            if let (0, Found::Fails, Ok(built)) = (age, &found, &built) {
                test.measure(built, tell)?;
            }
            // Neighbours that differ only in files that the build did not read need no build of their own.
            let inputs = built.ok().map(|built| built.inputs());
            let is_same = |other: &usize| {
                let Some(inputs) = &inputs else { return false };
                let other = &commits[*other].hash;
                let changed = git(&["diff", "--name-only", "--no-renames", "--no-relative", &commit.hash, other]);
                changed.is_ok_and(|changed| !changed.iter().any(|file| inputs.has(file)))
            };
            let same = (left.start..age).rev().take_while(is_same).chain((age + 1..left.end).take_while(is_same));
            self.found.extend(same.chain([age]).map(|age| (age, found.clone())));
            self.builds += 1;
            unclear = if matches!(found, Found::Passes | Found::Fails) { 0 } else { unclear + 1 };
        }
        Ok(())
    }

    /// The commits that may be the first to fail: from the oldest that fails to just before the next that passes.
    pub fn suspects(&self) -> Range<usize> {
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
    /// The result in words.
    pub fn words(&self) -> String {
        match self {
            Found::Passes => "passes".to_owned(),
            Found::Fails => "fails".to_owned(),
            Found::FailsOtherwise(why) => format!("fails in another way ({why})"),
            Found::DoesNotBuild(why) => format!("does not build ({why})"),
            Found::DoesNotRun(why) => format!("cannot run the file ({why})"),
        }
    }
}

/// The commits from `bad` back to `good`, youngest first. A merge stands for its branch.
pub fn commits(bad: &str, good: Option<&str>) -> Result<Vec<Commit>, String> {
    let lines = git(&["log", "--first-parent", "--no-show-signature", "--format=%H %s", &checkout::commit(bad)?])?;
    let pairs = lines.iter().filter_map(|line| line.split_once(' '));
    let mut commits: Vec<_> =
        pairs.map(|(hash, subject)| Commit { hash: hash.into(), subject: subject.into() }).collect();
    if let Some(name) = good {
        let good = checkout::commit(name)?;
        let elsewhere = || format!("{name} is not in `git log --first-parent {bad}`; name a commit that is");
        commits.truncate(commits.iter().position(|it| it.hash == good).ok_or_else(elsewhere)? + 1);
    }
    Ok(commits)
}

/// What is run at each commit.
struct Test {
    /// The file's own seed.
    own: Option<Range<u64>>,
    batches: Vec<Range<u64>>,
    /// If the file names none, the first one found is meant.
    signature: Option<String>,
    /// Whether only as many batches are wanted as the failure's rate calls for.
    is_flexible: bool,
    /// How many runs of each batch had the failure at the latest commit, as far as they were run.
    counts: Vec<u64>,
}

impl Test {
    fn new(scenario: &Scenario, seeds: Option<Range<u64>>) -> Test {
        let Effort { bisect_seeds, bisects_in_batches: is_batched, .. } = Effort::of(scenario);
        let is_flexible = *is_batched && seeds.is_none();
        let mut seeds = seeds.unwrap_or_else(|| bisect_seeds[usize::from(scenario.saved_seed().is_some())].clone());
        // A sweep that begins with a saved seed also tries it with other timing, and once is enough.
        if *is_batched && scenario.seed == Some(seeds.start) {
            seeds = seeds.start + 1..if is_flexible { seeds.end + 1 } else { seeds.end };
        }
        Test {
            own: scenario.seed.map(|seed| seed..seed.saturating_add(1)),
            batches: if *is_batched { batches(&seeds) } else { vec![seeds] },
            signature: scenario.expect.signature.clone(),
            is_flexible,
            counts: Vec::new(),
        }
    }

    /// Looks for the failure.
    fn run(&mut self, built: &Built<'_>) -> Found {
        let mut other = None;
        self.counts.clear();
        for (seeds, is_batch) in self.own.iter().map(|it| (it, false)).chain(self.batches.iter().map(|it| (it, true))) {
            let failures = match built.failures(seeds) {
                Ok(failures) => failures,
                Err(why) => return Found::DoesNotRun(why),
            };
            self.signature = self.signature.take().or_else(|| failures.keys().next().cloned());
            let count = self.count(&failures);
            self.counts.extend(is_batch.then_some(count));
            if count > 0 {
                return Found::Fails;
            }
            other = other.or(failures.into_keys().next());
        }
        other.map_or(Found::Passes, Found::FailsOtherwise)
    }

    fn count(&self, failures: &BTreeMap<String, u64>) -> u64 {
        self.signature.as_ref().and_then(|signature| failures.get(signature)).copied().unwrap_or(0)
    }

    /// Goes on at the bad commit until enough seeds have failed, and drops the remaining batches.
    fn measure(&mut self, built: &Built<'_>, tell: &mut dyn FnMut(Progress<'_>)) -> Result<(), String> {
        if !self.is_flexible {
            return Ok(());
        }
        while self.counts.iter().sum::<u64>() < FAILURES_WANTED
            && let Some(seeds) = self.batches.get(self.counts.len())
        {
            self.counts.push(self.count(&built.failures(seeds)?));
        }
        self.batches.truncate(self.counts.len());
        let seeds = self.batches.iter().map(|seeds| seeds.end - seeds.start).sum();
        tell(Progress::Measured { seeds, failed: self.counts.iter().sum() });
        Ok(())
    }
}

/// Each batch doubles the seeds so far.
fn batches(seeds: &Range<u64>) -> Vec<Range<u64>> {
    let from = |start: u64| {
        let size = (start - seeds.start).max(FIRST_BATCH);
        (start < seeds.end).then(|| start..start.saturating_add(size).min(seeds.end))
    };
    std::iter::successors(from(seeds.start), |batch| from(batch.end)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn batches_double_and_cover_the_seeds() {
        assert_eq!(batches(&(10..50)), [10..18, 18..26, 26..42, 42..50]);
        assert_eq!(batches(&(0..u64::MAX)).last().map(|batch| batch.end), Some(u64::MAX));
    }

    proptest::proptest! {
        #[test]
        fn the_culprit_is_found_unless_broken_commits_hide_it(
            culprit in 0..99_usize, from in 1..99_usize, length in 0..8_usize, is_bounded: bool,
        ) {
            let broken = from..from + length;
            let mut search = Search::new(100, is_bounded);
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
