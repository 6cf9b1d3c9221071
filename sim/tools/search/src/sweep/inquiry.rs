//! What follows the verdict of a sweep, for one failure.
//!
//! | step | runs | ends early at |
//! |---|---|---|
//! | [`Inquiry::tell`] writes the story and the logs of the original run | one, unless the sweep has kept its [`Narration`] | Ctrl-C |
//! | [`Inquiry::refine`] shrinks the run, diagnoses its disk, and writes the story of the result | many | also `--shrink-time` |

#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "it writes files, and has a time limit")]

use super::first_failure::{FirstFailure, MINIMAL, REPORT, TOKEN, guesses};
use super::folder::{Draft, Minimal};
use super::nodes;
use super::record::{Diagnosis, Record};
use crate::Effort;
use crate::run_limit::RunLimit;
use crate::shrink::{self, Options, Original, Shrunk, Size};
use explain::{Narration, Report, Story, Tracee, page, story};
use kernel::UsedWeaknesses;
use scenario::run::Keep;
use scenario::units::counted;
use scenario::{DiskNeeds, Registry, Scenario};
use std::path::{Path, PathBuf};
use std::time::Instant;
use std::{fs, io};

/// Repeats the run of a file or a token in another process.
pub type Tracer<'t> = &'t dyn Fn(String) -> Option<Tracee>;

/// What is known of a failure whose story was written during its sweep.
#[derive(Clone)]
pub struct Told {
    original: Original,
    used: Option<UsedWeaknesses>,
    story: Vec<String>,
}

/// The work on one failure.
pub struct Inquiry<'a> {
    /// The failure.
    pub first: &'a FirstFailure<'a>,
    registry: &'a Registry,
    limit: &'a RunLimit,
    /// The failure's own folder, if it gets one.
    folder: Option<PathBuf>,
    /// The scenario of the run, with the checkpoints that the first replay has left.
    warm: Option<Scenario>,
    /// What the first replay has measured.
    original: Option<Original>,
    used: Option<UsedWeaknesses>,
    diagnosis: Option<Diagnosis>,
    /// The text of the smallest scenario, or why there is none.
    minimal: Option<Result<String, String>>,
    story: Vec<String>,
    /// The run whose story comes next, if that has been made already.
    narration: Option<Narration>,
    is_finished: bool,
}

impl<'a> Inquiry<'a> {
    /// `failures` holds a folder for each signature. If the sweep was `resumed`, a folder that it has finished stays.
    pub fn new(
        first: &'a FirstFailure<'a>,
        registry: &'a Registry,
        limit: &'a RunLimit,
        failures: Option<&Path>,
        resumed: bool,
    ) -> Inquiry<'a> {
        let folder = failures.map(|failures| failures.join(first.name()));
        let read = |name| fs::read_to_string(folder.as_ref()?.join(name)).ok();
        let record = folder.as_deref().and_then(Record::read);
        let is_own = resumed && read(TOKEN).is_some_and(|token| token.trim() == first.verdict.token().to_string());
        let is_finished = is_own && record.as_ref().is_some_and(|record| record.finished);
        let kept = record.and_then(|record| record.disk).filter(|it| is_finished || it.is_of(&first.verdict));
        let sampled = first.is_diagnosed.then(|| Diagnosis::new(first.verdict.fingerprint, first.verdict.disk.clone()));
        let minimal = (is_finished || first.is_shrunk).then(|| read(MINIMAL).ok_or_else(|| "not shrunk".to_owned()));
        Inquiry {
            first,
            registry,
            limit,
            folder,
            warm: None,
            original: None,
            used: None,
            diagnosis: kept.or(sampled),
            minimal,
            story: Vec::new(),
            narration: None,
            is_finished,
        }
    }

    /// Goes on from one of these stories, if it is about this run.
    #[must_use]
    pub fn after(self, told: &[Told]) -> Inquiry<'a> {
        let is_own = |it: &&Told| it.original.verdict.token() == self.first.verdict.token();
        let Some(Told { original, used, story }) = told.iter().find(is_own).cloned() else { return self };
        Inquiry { original: Some(original), used, story, ..self }
    }

    /// Like [`Inquiry::tell`], without a run.
    pub(super) fn tell_narration(mut self, narration: Narration) -> Result<Option<Told>, String> {
        self.narration = Some(narration);
        let is_told = self.tell(false, &|_| None)?;
        Ok(self.original.filter(|_| is_told).map(|original| Told { original, used: self.used, story: self.story }))
    }

    /// The failure's folder, if it gets one.
    pub fn folder(&self) -> Option<&Path> {
        self.folder.as_deref()
    }

    /// Writes the story and the logs of the run as it was found. Returns whether it did.
    ///
    /// Checkpoints speed [`Inquiry::refine`] up, but hold processes until then.
    pub fn tell(&mut self, keeps_checkpoints: bool, tracer: Tracer<'_>) -> Result<bool, String> {
        if self.folder.is_none() || self.is_finished || self.original.is_some() || self.limit.is_due() {
            return Ok(false);
        }
        let (first, limit) = (self.first, self.limit);
        let Ok(scenario) = first.planned(self.registry).map(|it| it.with_checkpoints()) else { return Ok(false) };
        // No second story follows that of a shrunk file.
        let refinement = first.is_shrunk.then(|| (limit, tracer, first.scenario.path.clone()));
        let is_told = self.write(|inquiry, draft| inquiry.explain(draft, &scenario, first.verdict.seed, refinement))?;
        self.warm = keeps_checkpoints.then_some(scenario);
        Ok(is_told)
    }

    /// Whether [`Inquiry::refine`] will shrink the run.
    pub fn will_shrink(&self, options: &Options) -> bool {
        self.minimal.is_none() && self.first.repeats() && options.time.is_none_or(|time| !time.is_zero())
    }

    /// Shrinks the run, diagnoses the disk, and completes the folder. After Ctrl-C, the folder stays as it is.
    ///
    /// Once the time is up, it only checks the shrunk file and tells its story.
    pub fn refine(&mut self, options: &Options, tracer: Tracer<'_>) -> Result<(), String> {
        let is_unasked = self.folder.is_none() && !self.will_shrink(options);
        if self.is_finished || (is_unasked && (self.diagnosis.is_some() || !self.first.suggests_disk())) {
            return Ok(());
        }
        let timed =
            self.limit.until(options.time.filter(|time| !time.is_zero()).and_then(|it| Instant::now().checked_add(it)));
        let scenario = self.warm.take().map_or_else(|| self.first.planned(self.registry), Ok);
        let shrunk = self.shrink(&scenario, options);
        if let (None, None, Ok(scenario)) = (&shrunk, &self.diagnosis, &scenario) {
            self.diagnose(scenario, &timed);
        }
        if self.limit.is_due() {
            return Ok(());
        }
        self.is_finished = true;
        let written = self.write(|inquiry, draft| {
            if let Some(shrunk) = &shrunk {
                fs::write(draft.join(MINIMAL), &shrunk.text)?;
            }
            let Some((scenario, seed, subject)) = inquiry.second_story(draft, shrunk, scenario.ok()) else {
                return Ok(true);
            };
            // The search for a passing run of actors or functions has a budget of about a second.
            let limit = if Effort::of(&scenario).searches_for_causes { inquiry.limit } else { &timed };
            inquiry.is_finished = inquiry.explain(draft, &scenario, seed, Some((limit, tracer, subject)))?;
            Ok(true)
        });
        written.map(drop)
    }

    fn shrink(&mut self, scenario: &Result<Scenario, String>, options: &Options) -> Option<Shrunk> {
        if self.minimal.is_some() {
            return None;
        }
        let (limit, registry, seed) = (self.limit, self.registry, self.first.verdict.seed);
        let shrunk = match (scenario, &self.original) {
            (Err(why), _) => Err(why.clone()),
            _ if !self.will_shrink(options) => Err("--shrink-time is 0".to_owned()),
            (Ok(scenario), Some(original)) => {
                shrink::shrink_known(limit, scenario, registry, original, options).map_err(|refusal| refusal.why)
            }
            (Ok(scenario), None) => shrink::shrink_within(limit, scenario, registry, seed, options, &mut |_| {})
                .map_err(|refusal| refusal.why),
        };
        self.minimal = Some(shrunk.as_ref().map(|it| it.text.clone()).map_err(|why| format!("not shrunk: {why}")));
        let mut shrunk = shrunk.ok()?;
        self.narration = shrunk.narration.take();
        self.diagnosis = Some(Diagnosis::new(shrunk.fingerprint, shrunk.disk.clone()));
        Some(shrunk)
    }

    fn diagnose(&mut self, scenario: &Scenario, limit: &RunLimit) {
        let mut verdict = self.first.verdict.clone();
        limit.diagnose_disk(scenario, self.registry, &mut verdict, self.used.take());
        self.diagnosis = Some(Diagnosis::new(verdict.fingerprint, verdict.disk));
    }

    /// The scenario and the seed of the run whose story replaces the first, and a file or token that names it.
    fn second_story(
        &self,
        draft: &Path,
        shrunk: Option<Shrunk>,
        original: Option<Scenario>,
    ) -> Option<(Scenario, u64, String)> {
        let is_affordable = Effort::of(self.first.scenario).searches_for_causes || guesses();
        let Some(shrunk) = shrunk else {
            let verdict = &self.first.verdict;
            let original = original.filter(|_| is_affordable && !self.first.is_shrunk)?;
            return Some((original, verdict.seed, verdict.token().to_string()));
        };
        if !is_affordable && shrunk.fingerprint == self.first.verdict.fingerprint {
            return None;
        }
        let mut scenario = shrunk.scenario.with_checkpoints();
        scenario.path = self.folder.as_ref()?.join(MINIMAL).to_string_lossy().replace('\\', "/");
        let seed = scenario.seed.unwrap_or(shrunk.seed);
        Some((scenario, seed, draft.join(MINIMAL).to_string_lossy().into_owned()))
    }

    /// Writes the page and the nodes of a run. Returns `false` after Ctrl-C. With a `refinement`, it also looks for a
    /// passing run within that limit, and guesses lines if that is requested.
    fn explain(
        &mut self,
        draft: &Path,
        scenario: &Scenario,
        seed: u64,
        refinement: Option<(&RunLimit, Tracer<'_>, String)>,
    ) -> io::Result<bool> {
        let (registry, began) = (self.registry, Instant::now());
        let drawn = scenario.draw(seed, Keep::ALL.trace, true).map_err(|error| io::Error::other(error.to_string()))?;
        let report = match self.narration.take() {
            Some(narration) => Some(Report::of_narration(narration, scenario, registry, &drawn)),
            None => Report::before_alarm(scenario, registry, &drawn, self.limit.due_alarm()),
        };
        let Some(mut report) = report else { return Ok(false) };
        let (run_time, mut ended) = (began.elapsed(), report.ended(scenario, registry, &drawn));
        nodes::write(draft, scenario, &mut ended)?;
        if self.original.is_none() {
            let verdict = self.first.verdict.clone();
            self.used = ended.world.used_weaknesses();
            self.original =
                Some(Original { size: Size::of(scenario, &drawn, &ended.world, &verdict), verdict, run_time });
        }
        drop(ended);
        if let Some((limit, tracer, subject)) = refinement {
            report = report.with_passing(scenario, registry, &drawn, Some(&limit.due_alarm()), |_| {});
            if guesses() && !self.limit.is_due() {
                report = report.with_deciding_event(scenario, registry, &drawn).with_spots(tracer(subject).as_ref());
            }
        }
        let story = Story::new(&report, scenario, registry, &drawn);
        let diagnosis = self.diagnosis.as_ref().filter(|diagnosis| diagnosis.is_of(&report.failing.verdict));
        report.failing.verdict.add_disk_needs(diagnosis.and_then(|diagnosis| diagnosis.needs.clone()));
        self.story = self.story_lines(&report, &story);
        fs::write(draft.join(REPORT), page::html_with_story(&report, &story)).map(|()| true)
    }

    fn story_lines(&self, report: &Report, story: &Story) -> Vec<String> {
        let mut lines = Vec::new();
        if let Some(Ok(_)) = self.minimal {
            let smallest = &report.failing.verdict;
            lines.push(format!("The smallest run has {}.", counted(smallest.events, "event")));
            // Its story may be about another value than the original run's.
            lines.extend(smallest.lines().first().filter(|own| !self.first.verdict.lines().contains(own)).cloned());
        }
        [lines, story.screen(report), story::places(report)].concat()
    }

    /// Lets `fill` write files, and moves them into the folder with the facts, unless it returns `false`.
    fn write(&mut self, fill: impl FnOnce(&mut Self, &Path) -> io::Result<bool>) -> Result<bool, String> {
        let Some(folder) = self.folder.clone() else { return Ok(false) };
        let write = || -> io::Result<bool> {
            let draft = Draft::begin(&folder)?;
            if !fill(self, draft.path())? {
                return Ok(false);
            }
            let record = self.first.record(self.facts(), self.is_finished, self.diagnosis.clone());
            // The token of a stored failure names its original run, which the next sweep tries too.
            let token = (!self.first.is_shrunk).then(|| self.first.verdict.token());
            let is_outdated = self.is_finished && self.first.outdates_minimal;
            draft.publish(token.as_ref(), &record, if is_outdated { Minimal::IsOutdated } else { Minimal::Stays })?;
            Ok(true)
        };
        write().map_err(|error| format!("cannot write {}: {error}", folder.display()))
    }

    /// What is known about the failure, ending with its story.
    pub fn facts(&self) -> Vec<String> {
        let needs = self.late_needs().map_or_default(DiskNeeds::lines);
        let not_shrunk = Vec::from_iter(self.minimal.clone().and_then(Result::err));
        [self.first.facts(needs), not_shrunk, self.story.clone()].concat()
    }

    /// What the failure needs from its disk, unless its verdict has said that already.
    pub fn late_needs(&self) -> Option<&DiskNeeds> {
        self.diagnosis.as_ref()?.needs.as_ref().filter(|_| self.first.verdict.disk.is_none())
    }

    /// The text of the smallest scenario, or why there is none.
    pub fn minimal(&self) -> Result<&str, &str> {
        let unasked = if self.first.repeats() { "not shrunk" } else { "not shrunk: the failure is not reproducible" };
        self.minimal.as_ref().map_or(Err(unasked), |minimal| minimal.as_deref().map_err(String::as_str))
    }
}
