//! What follows a slow run before it counts. A failure is told at once, and withdrawn if these further runs disagree:
//!
//! | run | when |
//! |---|---|
//! | the same seed again | if `--recheck` selects it |
//! | the scenario without faults | if no run has shown yet that the application and its check work |

use super::error::Error;
use super::first_failure::{FACTS, FAILURES_MAX, FirstFailure};
use super::inquiry::{Inquiry, Told};
use super::journal::FAILURES;
use super::recipe::FirstRun;
use super::{Totals, Watcher, folder, rehearsal};
use crate::RunLimit;
use explain::Narration;
use kernel::Details;
use scenario::{Exit, Proof, Verdict, parallel};
use std::path::{Path, PathBuf};

enum FurtherRun {
    Recheck(Details),
    Rehearsal,
}

enum Learnt {
    Verdict(Box<Verdict>),
    Notice(Option<String>),
}

impl Totals<'_> {
    /// The final verdict of a run.
    pub(super) fn settle(&mut self, index: usize, run: FirstRun, watcher: &mut dyn Watcher) -> Result<Verdict, Error> {
        let FirstRun { verdict, proof, narration, unchecked } = run;
        let rehearses = std::mem::take(&mut self.owes_rehearsal) && proof < Proof::Works;
        if rehearses && proof == Proof::None {
            self.rehearse(index, watcher)?;
            return self.settle(index, FirstRun { verdict, proof, narration, unchecked }, watcher);
        }
        let further = Vec::from_iter(
            unchecked.map(FurtherRun::Recheck).into_iter().chain(rehearses.then_some(FurtherRun::Rehearsal)),
        );
        let is_new = self.is_new(index, &verdict);
        let narration = narration.filter(|_| is_new);
        if is_new && (narration.is_some() || !further.is_empty()) {
            let (seed, path) = (verdict.seed, &verdict.scenario);
            watcher.note(&format!("seed {seed} of {path} fails: {}", verdict.signature().unwrap_or_default()));
        }
        let told = narration.map(|it| self.tell(index, &verdict, it, watcher)).transpose()?.flatten();
        let settled = self.run_further(index, verdict, further, watcher);
        let is_refuted = |it: &Verdict| it.exit() == Exit::NotDeterministic || !it.is_reproducible();
        if let Some(told) = told.filter(|_| settled.as_ref().map_or(true, is_refuted)) {
            withdraw(&told, "a further run disagrees with it", watcher)?;
        }
        settled
    }

    pub(super) fn rehearse(&self, index: usize, watcher: &mut dyn Watcher) -> Result<(), Error> {
        let recipe = &self.sweep.recipes[index];
        rehearse(&recipe.scenario, recipe.registry, self.options, watcher)
    }

    fn is_new(&self, index: usize, verdict: &Verdict) -> bool {
        let is_known = |signature| self.tallies.iter().any(|tally| tally.groups.contains_key(signature));
        verdict.failed() && !self.tallies[index].is_negative() && verdict.signature().is_some_and(|it| !is_known(it))
    }

    /// Writes the story, unless an earlier sweep has left a folder for it. Returns the folder.
    fn tell(
        &mut self,
        index: usize,
        verdict: &Verdict,
        narration: Narration,
        watcher: &mut dyn Watcher,
    ) -> Result<Option<PathBuf>, Error> {
        let Some(journal) = self.journal.as_mut().filter(|it| it.told.len() < FAILURES_MAX) else { return Ok(None) };
        let recipe = &self.sweep.recipes[index];
        let (first, failures) = (FirstFailure::new(index, &recipe.scenario, verdict), journal.folder.join(FAILURES));
        let folder = failures.join(first.name());
        if folder.exists() {
            return Ok(None);
        }
        let told = tell(&first, recipe.registry, &failures, narration, watcher).map_err(Error::WriteStory)?;
        let Some(told) = told else { return Ok(None) };
        journal.told.push(told);
        Ok(Some(folder))
    }

    fn run_further(
        &self,
        index: usize,
        first: Verdict,
        further: Vec<FurtherRun>,
        watcher: &mut dyn Watcher,
    ) -> Result<Verdict, Error> {
        let (recipe, limit) = (&self.sweep.recipes[index], self.options.run_limit);
        let activity = match further[..] {
            [] => return Ok(first),
            [FurtherRun::Rehearsal] => rehearsal::ACTIVITY.to_owned(),
            _ => format!("checking that seed {} repeats", first.seed),
        };
        let work = |run| match run {
            FurtherRun::Recheck(details) => {
                recipe.recheck(first.clone(), &details).map(|it| Learnt::Verdict(it.into()))
            }
            FurtherRun::Rehearsal => rehearsal::rehearse(&recipe.scenario, recipe.registry, limit).map(Learnt::Notice),
        };
        let mut settled = first.clone();
        for learnt in attend(self.options.threads(), further, work, &activity, watcher) {
            match learnt? {
                Learnt::Verdict(verdict) => settled = *verdict,
                Learnt::Notice(notice) => notice.into_iter().for_each(|notice| watcher.note(&notice)),
            }
        }
        Ok(settled)
    }
}

/// Writes the story of a failure into its folder below `failures`, and says so.
pub(super) fn tell(
    first: &FirstFailure<'_>,
    registry: &scenario::Registry,
    failures: &Path,
    narration: Narration,
    watcher: &mut dyn Watcher,
) -> Result<Option<Told>, String> {
    let limit = RunLimit::new(std::time::Duration::ZERO);
    let told = Inquiry::new(first, registry, &limit, Some(failures), false).tell_narration(narration)?;
    if told.is_some() {
        let facts = failures.join(first.name()).join(FACTS);
        watcher.note(&format!("wrote the story to {}, beside the logs", facts.display()));
    }
    Ok(told)
}

pub(super) fn withdraw(story: &Path, why: &str, watcher: &mut dyn Watcher) -> Result<(), Error> {
    folder::remove_failure(story).map_err(Error::WriteResults)?;
    watcher.note(&format!("withdrew the story in {}: {why}", story.display()));
    Ok(())
}

/// Refuses an application that does not work even without faults.
pub(super) fn rehearse(
    scenario: &scenario::Scenario,
    registry: &scenario::Registry,
    options: &super::Options,
    watcher: &mut dyn Watcher,
) -> Result<(), Error> {
    let limit = options.run_limit;
    for notice in attend(1, vec![()], |()| rehearsal::rehearse(scenario, registry, limit), rehearsal::ACTIVITY, watcher)
    {
        notice?.into_iter().for_each(|notice| watcher.note(&notice));
    }
    Ok(())
}

/// Does some work on other threads, and meanwhile says what that is.
fn attend<I: Send, R: Send>(
    threads: usize,
    items: Vec<I>,
    work: impl Fn(I) -> R + Sync,
    activity: &str,
    watcher: &mut dyn Watcher,
) -> Vec<R> {
    let (mut results, watcher) = (Vec::new(), std::cell::RefCell::new(watcher));
    let collect = |result| {
        results.push(result);
        true
    };
    parallel::attended(
        threads.min(items.len()),
        items,
        work,
        collect,
        Some(&|| watcher.borrow_mut().waits_for(activity)),
    );
    results
}
