//! Treats one mutant as a user would treat a change: sweeps for its file, shrinks the first failure, and explains it.

use super::child::{self, End, Ended};
use super::{Judgement, Kind, Mutant, Reading};
use anyhow::{Context, Result, bail};
use scenario::panics::without_numbers;
use scenario::token::Token;
use search::sweep::{changed, ran};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::ffi::{OsStr, OsString};
use std::path::Path;
use std::process::Command;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

/// A place is right if it is at most so many lines from the mutant.
pub const NEAR: u32 = 5;
/// A run that takes longer is a failure.
const RUN_LIMIT: Duration = Duration::from_secs(10);
/// The most processor time for one `shrink`, `explain` or `replay`.
const STEP_MAX: Duration = Duration::from_secs(60);
/// Without its mutant, a scenario may take so many times the whole sweep's time for the same runs. A mutant may skip the work.
const CONTROL_TIMES: u32 = 3;

/// The settings of all trials.
pub struct Trials<'a> {
    /// The program with the mutants.
    pub program: &'a Path,
    /// The workspace's folder.
    pub root: &'a Path,
    /// Scenario files or folders.
    pub paths: &'a [String],
    /// Whether sweeps can concentrate on a changed file.
    pub knows_reach: bool,
    /// The processor time of a sweep.
    pub time: Duration,
    /// How long to shrink; `None` to neither shrink nor explain.
    pub shrink_time: Option<Duration>,
    /// Where to keep the shrunk scenarios.
    pub folder: &'a Path,
    /// Set to stop early.
    pub interrupted: &'a AtomicBool,
}

/// The result of a mutant's trial.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Outcome {
    /// See [`Mutant::id`].
    pub id: String,
    /// Its kind.
    pub kind: Kind,
    /// Its file.
    pub file: String,
    /// Its first line.
    pub line: u32,
    /// The mistake in words.
    pub change: String,
    /// Whether any run executed it.
    pub reached: bool,
    /// The signature of the first failure; `None` if it survived.
    pub found: Option<String>,
    /// The scenario of that failure.
    pub scenario: Option<String>,
    /// The processor time of the sweep.
    pub seconds: f64,
    /// The places that `explain` showed.
    pub places: Vec<Shown>,
}

/// A place that `explain` showed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Shown {
    /// Its file.
    pub file: String,
    /// Its line.
    pub line: u32,
    /// Whether it is near the mutant.
    pub right: bool,
}

impl Trials<'_> {
    /// Tries a mutant. The outcome means nothing if the trials were interrupted.
    ///
    /// # Errors
    /// If the program cannot run, or also fails without the mutant.
    pub fn run(&self, mutant: &Mutant) -> Result<Outcome, String> {
        self.try_mutant(mutant, None, true).map(|judgement| judgement.outcome).map_err(crate::cover::describe)
    }

    /// Like [`Trials::run`], and also counts the sweep's reports. It guesses places only if `STORMPROOF_GUESS` asks for
    /// them. `record` is a `ran.txt` to use in place of the project's.
    ///
    /// # Errors
    /// If the program cannot run, or also fails without the mutant.
    pub fn judge(&self, mutant: &Mutant, record: Option<&Path>) -> Result<Judgement, String> {
        self.try_mutant(mutant, record, search::sweep::first_failure::guesses()).map_err(crate::cover::describe)
    }

    fn try_mutant(&self, mutant: &Mutant, record: Option<&Path>, guesses: bool) -> Result<Judgement> {
        let mut sweep = self.sweep(mutant, record, u64::MAX);
        sweep.env(probe::MUTANT, mutant.number.to_string()).args(self.paths);
        let ended = self.finish(&mut sweep, self.time)?;
        let summary = summary(&ended).cloned();
        let (outcome, reading) = self.outcome(mutant, ended, guesses)?;
        let reported = match summary {
            Some(summary) if outcome.reached && outcome.found.is_none() => self.report(mutant, record, &summary)?,
            _ => None,
        };
        Ok(Judgement { outcome, reported, tests: None, reading })
    }

    fn outcome(&self, mutant: &Mutant, ended: Ended, guesses: bool) -> Result<(Outcome, Option<Reading>)> {
        let Ended { end, took, notes, .. } = ended;
        let mut scenario = None;
        let mut places = Vec::new();
        let mut reading = None;
        let found = match end {
            End::Printed(failure) if failure["blame"] == "machine" => bail!("{}", failure["signature"]),
            End::Printed(failure) if failure["signature"].is_string() => {
                // A path may have spaces and quotes, which the command has escaped.
                let replay = failure["replay"].as_str().unwrap_or_default();
                let start = replay.char_indices().map(|(at, _)| at).find(|at| Token::is_one(&replay[*at..]));
                let token = start.map_or("", |at| replay[at..].trim_end_matches('\'')).replace(r"'\''", "'");
                self.check_control(&token)?;
                if let Some(subject) = self.shrunk(mutant, token)? {
                    reading = self.reading(mutant, &subject)?;
                    places = if guesses { self.places(mutant, &subject)? } else { Vec::new() };
                }
                scenario = failure["scenario"].as_str().map(str::to_owned);
                failure["signature"].as_str().map(str::to_owned)
            }
            End::Printed(_) | End::Stopped => None,
            End::Hung => Some("a handler does not return".to_owned()),
            End::OutOfMemory => Some("the memory fills up".to_owned()),
            End::Exited(None | Some(101)) => Some("the program crashes".to_owned()),
            // The mutant makes the roles reject a scenario.
            End::Exited(_) if notes.iter().any(|it| it == probe::REACHED) => Some("a scenario is refused".to_owned()),
            End::Exited(_) => bail!("the sweep did not start:\n{}", notes.join("\n")),
        };
        let Mutant { id, kind, file, lines, change, .. } = mutant.clone();
        let reached = found.is_some() || notes.iter().any(|it| it == probe::REACHED);
        let seconds = took.as_secs_f64();
        Ok((
            Outcome { id, kind, file, line: *lines.start(), change, reached, found, scenario, seconds, places },
            reading,
        ))
    }

    /// A sweep for the mutant's file, so far without the mutant and without scenarios.
    fn sweep(&self, mutant: &Mutant, record: Option<&Path>, runs_max: u64) -> Command {
        let mut sweep = self.command(None, "sweep");
        sweep.env(changed::TRIAL_RUNS, runs_max.to_string()).envs(record.map(|file| (ran::ELSEWHERE, file)));
        if self.knows_reach || record.is_some() {
            sweep.arg("--changed").arg(self.root.join(&mutant.file));
        }
        // The time limit is ours, because the sweep's own also counts the time in which it waits for a processor.
        sweep.args(["--json", "--jobs=1", "--time=1000h"]).arg(format!("--run-limit={}s", RUN_LIMIT.as_secs()));
        sweep
    }

    /// The first reason for which a scenario is vacuous with the mutant, and not in the same runs without it.
    fn report(&self, mutant: &Mutant, record: Option<&Path>, with_mutant: &Value) -> Result<Option<String>> {
        for swept in list(&with_mutant["scenarios"]).filter(|it| it["verdict"] == "vacuous") {
            let (Some(path), Some(runs @ 1..)) = (swept["scenario"].as_str(), swept["runs"].as_u64()) else { continue };
            let ended = self.finish(self.sweep(mutant, record, runs).arg(path), self.time * CONTROL_TIMES)?;
            let Some(control) = summary(&ended).map(|it| &it["scenarios"][0]) else { continue };
            // Fewer runs might not yet show what is also wrong without the mutant.
            if control["runs"].as_u64() < Some(runs) {
                continue;
            }
            let usual: Vec<String> = list(&control["why"]).filter_map(Value::as_str).map(without_numbers).collect();
            let mut reasons = list(&swept["why"]).filter_map(Value::as_str);
            if let Some(reason) = reasons.find(|it| !usual.contains(&without_numbers(it))) {
                return Ok(Some(format!("{path}: {reason}")));
            }
        }
        Ok(None)
    }

    /// A failure that the mutant did not cause must not count for it.
    fn check_control(&self, token: &str) -> Result<()> {
        match self.finish(self.command(None, "replay").args([token, "--json"]), STEP_MAX)?.end {
            End::Printed(run) if run["signature"].is_string() => {
                bail!("{token} also fails without a mutant: fix that first, or leave its scenario out")
            }
            _ => Ok(()),
        }
    }

    /// The shrunk file, or the token if shrinking fails. `None` if failures are not explained.
    fn shrunk(&self, mutant: &Mutant, token: String) -> Result<Option<OsString>> {
        let Some(time) = self.shrink_time else { return Ok(None) };
        let file = self.folder.join(format!("{}.toml", mutant.id));
        let mut shrink = self.command(Some(mutant), "shrink");
        shrink.args([&token, "--json", "--jobs=1", &format!("--time={}ms", time.as_millis()), "--out"]).arg(&file);
        Ok(Some(match self.finish(&mut shrink, time + STEP_MAX)?.end {
            End::Printed(_) => file.into_os_string(),
            _ => token.into(),
        }))
    }

    /// The story is told without the sound build, which then names the first event that differs.
    fn reading(&self, mutant: &Mutant, subject: &OsStr) -> Result<Option<Reading>> {
        let transcript = self.folder.join(format!("{}.transcript", mutant.id));
        let explain = |mutant: Option<&Mutant>, flag: &str| {
            self.finish(self.command(mutant, "explain").arg(subject).arg(flag).arg(&transcript), STEP_MAX)
        };
        let End::Printed(story) = explain(Some(mutant), "--transcript")?.end else { return Ok(None) };
        let compared = explain(None, "--against")?.end;
        let _ = std::fs::remove_file(&transcript);
        let End::Printed(compared) = compared else { return Ok(None) };
        Ok(Some(Reading::of(&story, compared["divergence"]["event"].as_u64())))
    }

    /// The places that `explain` guesses.
    fn places(&self, mutant: &Mutant, subject: &OsStr) -> Result<Vec<Shown>> {
        let End::Printed(report) =
            self.finish(self.command(Some(mutant), "explain").arg(subject).args(["--json", "--guess"]), STEP_MAX)?.end
        else {
            return Ok(Vec::new());
        };
        let shown = |place: &Value| {
            let file = place["file"].as_str()?;
            let line = place["line"].as_u64()? as u32;
            let file = file.rsplit_once("instrumented/source/").map_or(file, |(_, inside)| inside);
            let near = mutant.lines.start().saturating_sub(NEAR)..=mutant.lines.start() + NEAR;
            Some(Shown { file: file.to_owned(), line, right: file == mutant.file && near.contains(&line) })
        };
        Ok(list(&report["places"]).filter_map(shown).collect())
    }

    fn command(&self, mutant: Option<&Mutant>, name: &str) -> Command {
        let mut command = Command::new(self.program);
        command.arg(name).env_remove("STORMPROOF_SEED").env_remove(probe::MUTANT);
        command.envs(mutant.map(|it| (probe::MUTANT, it.number.to_string())));
        command
    }

    fn finish(&self, command: &mut Command, time: Duration) -> Result<Ended> {
        let ended = child::run(command, time, 2 * RUN_LIMIT, self.interrupted);
        ended.with_context(|| format!("cannot run {}", self.program.display()))
    }
}

/// The summary that a sweep printed, when it ended by itself or was asked to.
fn summary(ended: &Ended) -> Option<&Value> {
    let printed = if let End::Printed(value) = &ended.end { Some(value) } else { ended.last.as_ref() };
    printed.filter(|it| it["scenarios"].is_array())
}

fn list(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}
