//! Checks that the files of this machine are still those that the earlier runs of a resumed sweep have read.
//!
//! Executables may read anything under their mounts and under `/usr`. That is too much to hash, and may include the
//! sweep's own folder. So each result lists what its run was the first to learn about those files, and a resumed sweep
//! looks again. No such list has modification times, so the first run that read each file is also repeated, and
//! must go the same way. Usually one run has read them all.

use super::error::Error;
use super::recipe::Recipe;
use scenario::{HostInput, Verdict};
use std::collections::BTreeSet;

/// The most inputs that are remembered, to bound memory. Further ones are listed by every run that has them.
const KNOWN_MAX: usize = 1 << 18;

/// Runs a seed, and lists all of its inputs in the result.
pub(super) fn run_and_record(runner: &Recipe<'_>, seed: u64) -> Result<Verdict, Error> {
    let (result, inputs) = HostInput::record(|| runner.run_seed(seed));
    let mut result = result?;
    result.inputs = inputs;
    Ok(result)
}

/// The inputs that the results so far have listed.
#[derive(Default)]
pub(super) struct Known(BTreeSet<HostInput>);

impl Known {
    /// Drops the inputs that an earlier result has listed. Python alone has hundreds.
    pub(super) fn keep_new(&mut self, result: &mut Verdict) {
        result.inputs.retain(|input| !self.0.contains(input));
        self.remember(result);
    }

    /// Fails if an input of a stored run has changed.
    pub(super) fn check(&mut self, stored: &Verdict) -> Result<(), Error> {
        if let Some(input) = stored.inputs.iter().find(|input| !self.0.contains(input) && input.has_changed()) {
            return Err(Error::ChangedInput {
                path: stored.scenario.clone(),
                seed: stored.seed,
                input: input.path.clone(),
            });
        }
        self.remember(stored);
        Ok(())
    }

    fn remember(&mut self, result: &Verdict) {
        self.0.extend(result.inputs.iter().take(KNOWN_MAX - self.0.len()).cloned());
    }
}

/// The digests of one scenario's files that are known to be unchanged.
#[derive(Clone, Default)]
pub(super) struct Unchanged(BTreeSet<Vec<u8>>);

impl Unchanged {
    /// Repeats a stored run unless all of its files have been checked. Fails if it goes differently now.
    pub(super) fn check(&mut self, runner: &Recipe<'_>, stored: &Verdict) -> Result<(), Error> {
        // A run that is not reproducible fails the sweep anyway.
        if !stored.is_reproducible() || stored.host_files().all(|digest| self.0.contains(digest)) {
            return Ok(());
        }
        let again = runner.run_seed(stored.seed)?;
        if again.token() != stored.token() {
            return Err(Error::OtherInputs {
                path: stored.scenario.clone(),
                seed: stored.seed,
                replay: stored.replay(),
            });
        }
        self.0.extend(stored.host_files().map(<[u8]>::to_vec));
        Ok(())
    }
}
