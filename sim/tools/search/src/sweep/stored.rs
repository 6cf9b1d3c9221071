//! Retries the failures that earlier sweeps have stored in the folder, before any new seed runs.
//!
//! A failure counts as fixed only if its shrunk run passes, its original run passes, and a [`Retry`] finds nothing.

use super::first_failure::{MINIMAL, TOKEN};
use super::recipe::Recipe;
use super::tally::Tally;
use super::{Options, folder};
use crate::{Retry, RunLimit};
use scenario::stored_run::StoredRun;
use scenario::token::Token;
use scenario::verdict::DIFFERS;
use scenario::{Scenario, Verdict};
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering::Relaxed;
use textio::{input, output};

/// A stored failure of one of the sweep's scenarios.
pub struct Stored {
    pub(super) folder: PathBuf,
    /// The index of that scenario.
    pub(super) index: usize,
    pub(super) state: State,
}

pub(super) enum State {
    Fixed,
    Fails(Box<Failure>),
    /// Says why it is not known whether it is fixed.
    Unsettled(String),
    /// Its scenario has a planted defect, which every sweep looks for anew.
    Planted,
}

/// A run of a stored failure that still fails, perhaps in another way.
pub(super) struct Failure {
    /// The scenario that the run's token names.
    pub file: Scenario,
    pub verdict: Verdict,
    /// Whether that is the folder's shrunk file, and it fails as it says.
    pub is_shrunk: bool,
}

/// One of the two runs that a folder stores.
struct Run {
    file: Scenario,
    /// The file with the strategy and the forks of the run.
    planned: Scenario,
    stored: StoredRun,
    is_shrunk: bool,
}

/// Tries the failures in `out`, except those that `tallies` have from before the sweep was resumed.
pub(super) fn retry(
    out: &Path,
    recipes: &[Recipe<'_>],
    tallies: &[Tally],
    options: &Options,
    note: &mut dyn FnMut(&str),
) -> Vec<Stored> {
    let groups = tallies.iter().flat_map(|tally| tally.groups.values());
    let own = Vec::from_iter(groups.map(|group| group.first.token()));
    let mut all = Vec::new();
    for folder in folder::failures(out).into_iter().take_while(|_| !options.interrupted.load(Relaxed)) {
        let token = input::read(folder.join(TOKEN)).ok().and_then(|text| Token::parse(&text).ok());
        if token.as_ref().is_some_and(|token| own.contains(token)) {
            continue;
        }
        let runs = runs(&folder, token.as_ref(), recipes);
        let name = folder.display().to_string();
        let Some(index) = runs.iter().find_map(|run| position(recipes, &run.file)) else {
            note(&format!("{name} stays as it is: it belongs to no scenario of this sweep"));
            continue;
        };
        let state = if recipes[index].scenario.is_negative() {
            State::Planted
        } else {
            note(&format!("retrying {name}"));
            let (state, sentence) = try_runs(&runs, &recipes[index], options);
            note(&format!("  {}", sentence.replace('\n', "\n  ")));
            state.unwrap_or_else(|| State::Unsettled(format!("{name}: {sentence}; sweep again, or delete that folder")))
        };
        all.push(Stored { folder, index, state });
    }
    all
}

/// The shrunk run and the original one, as far as their files can still be read.
fn runs(folder: &Path, token: Option<&Token>, recipes: &[Recipe<'_>]) -> Vec<Run> {
    let Some(registry) = recipes.first().map(|recipe| recipe.registry) else { return Vec::new() };
    let minimal = Scenario::load(&folder.join(MINIMAL).to_string_lossy(), registry).ok();
    let shrunk = minimal.filter(|file| file.saved_seed().is_some()).map(|file| Run {
        planned: file.clone(),
        stored: StoredRun::of_file(&file),
        file,
        is_shrunk: true,
    });
    let original = token.and_then(|token| {
        // A scenario of the sweep has run its set-up commands already.
        let swept = recipes.iter().map(|recipe| &recipe.scenario).find(|it| is_same_file(&it.path, &token.path));
        let mut file = swept.cloned().or_else(|| Scenario::load(&token.path, registry).ok())?;
        let planned = token.scenario(&file, registry).ok()?;
        file.migrate_from(token.stamp);
        let stored = StoredRun::new(token.stamp, token.seed, token.signature, token.fingerprint);
        Some(Run { file, planned, stored, is_shrunk: false })
    });
    shrunk.into_iter().chain(original).collect()
}

/// Which scenario of the sweep is this file, or the one that it was shrunk from.
fn position(recipes: &[Recipe<'_>], file: &Scenario) -> Option<usize> {
    let mut paths = std::iter::once(&file.path).chain(&file.expect.origin);
    paths.find_map(|path| recipes.iter().position(|recipe| is_same_file(&recipe.scenario.path, path)))
}

fn is_same_file(one: &str, other: &str) -> bool {
    // A scenario that a test gives as text has a name, but no file.
    one == other || output::overwrites(Path::new(one), Path::new(other))
}

/// The state of the failure, unless that stays unknown, and a sentence about it. `runs` is not empty.
fn try_runs(runs: &[Run], swept: &Recipe<'_>, options: &Options) -> (Option<State>, String) {
    let fails = |run: &Run, verdict, is_same: bool| {
        let failure = Failure { file: run.file.clone(), verdict, is_shrunk: run.is_shrunk && is_same };
        Some(State::Fails(Box::new(failure)))
    };
    let mut other = None;
    for run in runs {
        match run.repeat(swept, options) {
            Err(why) => return (None, why),
            Ok(verdict) if !verdict.failed() => {}
            Ok(verdict) if verdict.signature().map(Token::digest) == run.stored.signature => {
                return (fails(run, verdict, true), "it still fails the same way".to_owned());
            }
            Ok(verdict) => other = other.or(Some((run, verdict))),
        }
    }
    // The new failure may hide the stored one, which therefore stays.
    if let Some((run, verdict)) = other {
        let sentence = format!("it fails in another way now: {}", verdict.signature().unwrap_or_default());
        return (fails(run, verdict, false), sentence);
    }
    let (run, limit) = (&runs[0], RunLimit::new(options.run_limit).stopped_by(&options.interrupted));
    let retry =
        Retry::after_pass(&run.planned, swept.registry, &run.stored, &limit, options.threads(), &options.interrupted);
    let sentence = Vec::from_iter(std::iter::once(retry.sentence()).chain(retry.warning())).join("\n");
    match (retry.failure, retry.other) {
        (Some((_, verdict)), _) => (fails(run, verdict, true), sentence),
        // This sweep looks for any failure of the scenario, so it must not pass after it has seen one.
        (None, Some(verdict)) => (fails(run, verdict, false), sentence),
        (None, None) => ((!retry.is_incomplete).then_some(State::Fixed), sentence),
    }
}

impl Run {
    fn repeat(&self, swept: &Recipe<'_>, options: &Options) -> Result<Verdict, String> {
        // It takes two runs to show that they differ.
        let recheck = u64::from(self.stored.signature == Some(Token::digest(DIFFERS)));
        let plain = Options { recheck, run_limit: options.run_limit, ..Options::default() };
        Recipe::watched(self.planned.clone(), swept.registry, &plain, swept.watchdog.clone())?.run(self.stored.seed)
    }
}

impl Stored {
    /// A failure that is still there counts as one run, unless a seed has met it too.
    pub(super) fn add_to(&self, tally: &mut Tally) {
        match &self.state {
            State::Fails(failure) if failure.verdict.signature().is_none_or(|it| !tally.groups.contains_key(it)) => {
                let mut verdict = failure.verdict.clone();
                let origin = format!("an earlier sweep stored this run in {}", self.folder.display());
                verdict.extend([scenario::Finding::detail(origin)]);
                tally.counts.runs += 1;
                tally.fail(&verdict);
            }
            State::Unsettled(why) => tally.unsettled = Some(why.clone()),
            _ => {}
        }
    }

    pub(super) fn failure(&self) -> Option<&Failure> {
        match &self.state {
            State::Fails(failure) => Some(failure),
            _ => None,
        }
    }
}
