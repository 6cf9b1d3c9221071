//! Checks that the files of this machine are still those that the earlier runs of a resumed sweep have read.
//!
//! Executables may read anything under their mounts and under `/usr`. That is too much to hash, and may include the
//! sweep's own folder. But each result has a digest of every file that its run has read. So the first run that read
//! each file is repeated, and must go the same way. Usually one run covers all files.

use super::error::Error;
use super::recipe::SeedRunner;
use scenario::Exit;
use scenario::internal::RunResult;
use std::collections::BTreeSet;

/// The digests of one scenario's files that are known to be unchanged.
#[derive(Clone, Default)]
pub(super) struct Unchanged(BTreeSet<Vec<u8>>);

impl Unchanged {
    /// Repeats a stored run unless all of its files have been checked. Fails if it goes differently now.
    pub(super) fn check(&mut self, runner: &SeedRunner<'_>, stored: &RunResult) -> Result<(), Error> {
        // Such a run need not repeat, and it fails the sweep anyway.
        let is_erratic = stored.is_late() || stored.exit == Exit::NotDeterministic;
        if is_erratic || stored.host_files().all(|digest| self.0.contains(digest)) {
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
