//! The stages of one account's repair.
//!
//! ```text
//! Check --> Lookup --> (its server's queue) --> Download --> Patch --> Cleanup --> Check
//! ```

use super::check::{Check, Checked};
use super::patch::{Envelope, Patch, Progress};
use super::spool::Spool;
use crate::budget::Budget;
use crate::store::{Mark, Store, StoreError};
use atproto::repair::{Download, FetchError};
use contract::{Blob, Disk, Time};

#[derive(Clone, Debug)]
pub(super) enum Stage {
    /// The stored records are compared with the stored commit, which may save the fetch.
    Check(Box<Check>),
    /// The directory is asked for the account's server and key.
    Lookup,
    Download(Box<Fetch>),
    /// A patch that is ahead of the stream `waits_since` its download, because commits that it overtakes are not archived.
    Patch {
        patch: Box<Patch>,
        waits_since: Option<Time>,
    },
    /// The patch is stored, and its download is freed.
    Cleanup(Box<Patch>),
}

#[derive(Clone, Debug)]
pub(super) struct Fetch {
    pub download: Download,
    pub spool: Spool,
    pub key: String,
}

/// The result of one step.
pub(super) enum Outcome {
    Pending,
    /// The caller stores this message before the next step.
    Message(Blob),
    Checked(Checked),
    Failed(FetchError),
}

impl Stage {
    /// Whether the stage waits for nothing but the processor.
    pub fn is_runnable(&self) -> bool {
        matches!(self, Stage::Check(_) | Stage::Cleanup(_) | Stage::Patch { waits_since: None, .. })
    }

    pub fn advance(
        &mut self,
        envelope: Envelope<'_>,
        store: &mut Store,
        budget: &mut Budget,
        disk: &mut Disk<'_>,
    ) -> Result<Outcome, StoreError> {
        let did = envelope.did;
        let patch = match self {
            Stage::Check(check) => {
                return Ok(check.advance(did, store, budget, disk)?.map_or(Outcome::Pending, Outcome::Checked));
            }
            Stage::Patch { patch, .. } => patch,
            Stage::Cleanup(patch) => {
                if patch.release(budget, disk) {
                    *self = Stage::Check(Box::new(Check::resume(std::mem::take(&mut patch.holdings))));
                }
                return Ok(Outcome::Pending);
            }
            Stage::Lookup | Stage::Download(_) => unreachable!("only runnable stages advance"),
        };
        let progress = if store.is_inactive(did, disk)? {
            Ok(Progress::Done)
        } else if store.gather(did, &mut patch.holdings, budget, disk)? {
            patch.advance(envelope, budget, disk)
        } else {
            Ok(Progress::Pending)
        };
        match progress {
            Err(error) => return Ok(Outcome::Failed(error)),
            Ok(Progress::Pending) => {}
            Ok(Progress::Message { message, replaces_records }) => {
                // The first message overtakes the commits that delete these records, so only the repair can still hide them.
                if replaces_records && store.marks.accounts.get(did).is_some_and(|mark| !mark.is_urgent) {
                    store.mark(
                        vec![Mark { did: did.to_owned(), rev: patch.head().rev.clone(), is_urgent: true }],
                        disk,
                    )?;
                }
                return Ok(Outcome::Message(message));
            }
            Ok(Progress::Done) => {
                if let Stage::Patch { patch, .. } = std::mem::replace(self, Stage::Lookup) {
                    *self = Stage::Cleanup(patch);
                }
            }
        }
        Ok(Outcome::Pending)
    }

    /// Frees a part of a stage that has ended, and returns whether that was the last.
    pub fn release(&mut self, budget: &mut Budget, disk: &mut Disk<'_>) -> bool {
        match self {
            Stage::Check(check) => check.holdings.release(budget),
            Stage::Lookup => true,
            Stage::Download(fetch) => fetch.spool.release(budget, disk),
            Stage::Patch { patch, .. } | Stage::Cleanup(patch) => {
                patch.release(budget, disk) && patch.holdings.release(budget)
            }
        }
    }
}
