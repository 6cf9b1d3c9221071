//! `--record` of `run`, `sweep` and `shrink`: writes a recording of a failure.

#![allow(clippy::disallowed_methods, reason = "recordings are files of whoever asks for them")]

use super::Session;
use explain::recording::{self, Recording};
use scenario::explore::again;
use scenario::file::write::Comments;
use scenario::file::{Scenario, Strategy};
use scenario::units::counted;
use scenario::verdict::Verdict;
use scenario::{Exit, run};
use search::shrink::Shrunk;
use std::path::Path;
use xxhash_rust::xxh3::xxh3_64;

/// Repeats a failure and writes its recording. If the run did not fail, only says so.
pub fn failure(session: &mut Session<'_, '_>, file: &Path, scenario: &Scenario, verdict: &Verdict) -> Result<(), Exit> {
    if !verdict.failed() {
        session.console.note(format!("nothing recorded: seed {} of {} does not fail", verdict.seed, scenario.path));
        return Ok(());
    }
    let expected = (verdict.signature.as_deref(), verdict.fingerprint);
    let (by, aim, forks) = (verdict.strategy, verdict.aim.as_deref(), &verdict.forks);
    if by == Strategy::Uniform && aim.is_none() && forks.is_empty() && scenario.like.is_none() {
        let text = text_of(scenario).map_err(|why| session.broken(why))?;
        return write(session, file, scenario, &text, verdict.seed, expected);
    }
    // The file alone does not describe this run, so the recording holds the scenario as the strategy changed it.
    let explored = again(scenario, session.registry, verdict.seed, by, aim, forks);
    let explored = explored.map_err(|error| session.refused(error))?;
    let text = scenario::file::write::write(&explored, &Comments::default());
    write(session, file, &explored, &text, verdict.seed, expected)
}

/// Writes a recording of a shrunk failure; `out` is the shrunk scenario's file.
pub fn shrunk(session: &mut Session<'_, '_>, file: &Path, shrunk: &Shrunk, out: Option<&Path>) -> Result<(), Exit> {
    let mut scenario = shrunk.scenario.clone();
    if let Some(out) = out {
        scenario.path = out.to_string_lossy().replace('\\', "/");
    }
    write(session, file, &scenario, &shrunk.text, shrunk.seed, (Some(&shrunk.signature), None))
}

/// Reads a scenario's text again. Fails if the file has changed since it was loaded.
fn text_of(scenario: &Scenario) -> Result<String, String> {
    let path = &scenario.path;
    let text =
        input::source(path).map_err(|error| format!("cannot read {path} for the recording: {}", error.reason()))?;
    if xxh3_64(text.as_bytes()) == scenario.hash {
        Ok(text)
    } else {
        Err(format!("{path} has changed while it ran: run it again with --record"))
    }
}

/// Records a run and writes the recording. Fails unless the run ends with the `expected` signature and fingerprint.
fn write(
    session: &mut Session<'_, '_>,
    file: &Path,
    scenario: &Scenario,
    text: &str,
    seed: u64,
    expected: (Option<&str>, Option<u64>),
) -> Result<(), Exit> {
    let recording = Recording::make(scenario, text, session.registry, seed).map_err(|error| session.refused(error))?;
    let same = recording.signature.as_deref() == expected.0
        && expected.1.is_none_or(|fingerprint| fingerprint == recording.fingerprint);
    // The fingerprint leaves out some values of marks, which a replay compares.
    let replayed =
        run::run(scenario, session.registry, seed, recording::KEEP).map_err(|error| session.refused(error))?;
    let divergence = recording.divergence(scenario, &replayed);
    if !same || divergence.is_some() {
        let path = &scenario.path;
        session.console.note(format!(
            "error: seed {seed} of {path} went another way when it was recorded: check it with \
             `stormproof run {path} --seed {seed} --check-determinism`"
        ));
        if let Some(divergence) = divergence {
            session.console.note(divergence.lines().join("\n"));
        }
        return Err(Exit::NotDeterministic);
    }
    let bytes = recording.encode().map_err(|error| session.refused(format!("cannot be recorded: {error}")))?;
    session.write(file, &bytes)?;
    let (events, samples, size) = (recording.events, recording.samples.all.len(), bytes.len().div_ceil(1024));
    session.console.note(format!(
        "recorded {samples} of {} in {} ({size} KiB)",
        counted(events, "event"),
        file.display()
    ));
    Ok(())
}
