//! Tells a failure while its run still confirms it. The confirming watch costs several times as much as all before it.

use super::error::Error;
use super::first_failure::FirstFailure;
use super::first_run::{tell, withdraw};
use super::recipe::{FirstRun, Recipe};
use super::{Watcher, folder};
use explain::Narration;
use scenario::Verdict;
use std::collections::BTreeSet;
use std::path::PathBuf;

/// A failure that is not confirmed yet.
pub(super) struct Suspect {
    /// The index of its scenario.
    pub index: usize,
    pub verdict: Verdict,
    pub narration: Narration,
}

/// The story of the run that a sweep is waiting for.
pub(super) struct EarlyStory {
    /// Where the sweep keeps its failures, if it does.
    failures: Option<PathBuf>,
    /// The folder of the story, and its signature.
    written: Option<(PathBuf, String)>,
    /// The scenarios that have had one. An application that misleads the first watch does so in most runs.
    tried: BTreeSet<usize>,
}

impl EarlyStory {
    pub fn new(failures: Option<PathBuf>) -> EarlyStory {
        EarlyStory { failures, written: None, tried: BTreeSet::new() }
    }

    pub fn write(&mut self, suspect: Suspect, recipes: &[Recipe<'_>], watcher: &mut dyn Watcher) {
        let Suspect { index, verdict, narration } = suspect;
        let recipe = &recipes[index];
        let Some(failures) = self.failures.as_ref().filter(|_| verdict.failed() && !recipe.scenario.is_negative())
        else {
            return;
        };
        let first = FirstFailure::new(index, &recipe.scenario, &verdict);
        let folder = failures.join(first.name());
        if folder.exists() || !self.tried.insert(index) {
            return;
        }
        let (seed, path) = (verdict.seed, &verdict.scenario);
        watcher.note(&format!("seed {seed} of {path} seems to fail; a more careful watch will decide"));
        match tell(&first, recipe.registry, failures, narration, watcher) {
            Ok(told) => self.written = told.map(|_| (folder, first.signature)),
            // The final story goes to the same place, and ends the sweep if it cannot.
            Err(why) => watcher.note(&why),
        }
    }

    /// Makes room for the final story of these runs, or withdraws this one if none of them has its failure.
    pub fn remove(&mut self, runs: &[FirstRun], watcher: &mut dyn Watcher) -> Result<(), Error> {
        let Some((written, signature)) = self.written.take() else { return Ok(()) };
        if runs.iter().any(|run| run.verdict.failed() && run.verdict.signature() == Some(&signature)) {
            folder::remove_failure(&written).map_err(Error::WriteResults)
        } else {
            withdraw(&written, "it was not confirmed", watcher)
        }
    }
}
