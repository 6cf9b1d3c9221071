//! `--record` of `run`, `sweep` and `shrink`: writes a recording of a failure.

use super::{Error, Session, write_file};
use explain::recording::{self, Recording};
use scenario::file::Strategy;
use scenario::units::counted;
use scenario::{Scenario, Verdict};
use search::shrink::Shrunk;
use std::path::Path;
use textio::input;
use xxhash_rust::xxh3::xxh3_64;

/// The run that a recording must show.
#[derive(Clone, Copy)]
struct Expected<'a> {
    seed: u64,
    signature: Option<&'a str>,
    fingerprint: Option<u64>,
}

/// Repeats a failure and writes its recording. If the run did not fail, only says so.
pub fn failure(
    session: &mut Session<'_, '_>,
    file: &Path,
    scenario: &Scenario,
    verdict: &Verdict,
) -> Result<(), Error> {
    if !verdict.failed() {
        session.console.note(format!("nothing recorded: seed {} of {} does not fail", verdict.seed, scenario.path));
        return Ok(());
    }
    let Verdict { seed, fingerprint, strategy, ref aim, ref forks, .. } = *verdict;
    let expected = Expected { seed, signature: verdict.signature(), fingerprint };
    if strategy == Strategy::Uniform && aim.is_none() && forks.is_empty() && !scenario.needs_other_files() {
        return write(session, file, scenario, &text_of(scenario)?, expected);
    }
    // The file alone does not describe this run, so the recording holds the scenario as the strategy changed it.
    let explored =
        scenario.explored_again(session.registry, seed, strategy, aim.as_deref(), forks).map_err(Error::usage)?;
    let text = explored.text();
    write(session, file, &explored, &text, expected)
}

/// Writes a recording of a shrunk failure; `out` is the shrunk scenario's file.
pub fn shrunk(session: &mut Session<'_, '_>, file: &Path, shrunk: &Shrunk, out: Option<&Path>) -> Result<(), Error> {
    let mut scenario = shrunk.scenario.clone();
    if let Some(out) = out {
        scenario.path = out.to_string_lossy().replace('\\', "/");
    }
    // `shrunk.seed` is that of the original run. The search may have moved to another.
    let seed = scenario.seed.unwrap_or(shrunk.seed);
    let expected = Expected { seed, signature: Some(&shrunk.signature), fingerprint: None };
    write(session, file, &scenario, &scenario.text(), expected)
}

/// Reads a scenario's text again. Fails if the file has changed since it was loaded.
fn text_of(scenario: &Scenario) -> Result<String, Error> {
    let path = &scenario.path;
    let why = match input::source(path) {
        Ok(text) if xxh3_64(text.as_bytes()) == scenario.hash => return Ok(text),
        Ok(_) => format!("{path} has changed while it ran: run it again with --record"),
        Err(error) => format!("cannot read {path} for the recording: {}", error.reason()),
    };
    Err(Error::infrastructure(why))
}

/// Records a run and writes the recording. Fails unless the run ends with the `expected` signature and fingerprint.
fn write(
    session: &mut Session<'_, '_>,
    file: &Path,
    scenario: &Scenario,
    text: &str,
    expected: Expected<'_>,
) -> Result<(), Error> {
    let Expected { seed, signature, fingerprint } = expected;
    let recording = Recording::make(scenario, text, session.registry, seed).map_err(Error::usage)?;
    let same = recording.signature.as_deref() == signature
        && fingerprint.is_none_or(|fingerprint| fingerprint == recording.fingerprint);
    // The fingerprint leaves out some values of facts, which a replay compares.
    let replayed = scenario.run(session.registry, seed, recording::KEEP).map_err(Error::usage)?;
    let divergence = recording.divergence(scenario, &replayed.world);
    if !same || divergence.is_some() {
        let path = &scenario.path;
        let mut lines = vec![format!(
            "seed {seed} of {path} ran differently when it was recorded: check it with \
             `stormproof run {path} --seed {seed} --check-determinism`"
        )];
        if let Some(divergence) = divergence {
            lines.extend(divergence.lines());
        }
        return Err(Error::NotDeterministic(lines.join("\n")));
    }
    let bytes = recording.encode().map_err(|error| Error::usage(format!("the run cannot be recorded: {error}")))?;
    write_file(file, &bytes)?;
    let samples = format!("{} of {}", recording.samples.all.len(), counted(recording.events, "event"));
    session.console.note(format!("recorded {samples} in {} ({} KiB)", file.display(), bytes.len().div_ceil(1024)));
    Ok(())
}
