//! A repair without a node, for tests and benchmarks.

use super::patch::{Envelope, MESSAGE_BYTES, Patch};
use super::spool::{SPOOL_BUFFER_BYTES, Spool};
use super::task::{Outcome, Stage};
use crate::budget::{Budget, STEP_WORK};
use crate::store::{Store, StoreError};
use atproto::repair::FetchError;
use contract::codec::BODY_MAX;
use contract::{Disk, Wall};

/// Repairs an account from its repository, in the same steps as a node.
#[derive(Debug)]
pub struct Repair<'a> {
    did: &'a str,
    key: &'a str,
    /// The part of the repository that is still to be spooled.
    car: &'a [u8],
    spool: Spool,
    stage: Option<Stage>,
    pub(super) work: usize,
    pub(super) message_bytes: usize,
}

impl<'a> Repair<'a> {
    /// `key` is the account's `did:key`.
    pub fn new(did: &'a str, key: &'a str, car: &'a [u8]) -> Self {
        Repair { did, key, car, spool: Spool::default(), stage: None, work: STEP_WORK, message_bytes: MESSAGE_BYTES }
    }

    /// Does one step. The last one returns whether the account is in step, or what is wrong with the repository.
    pub fn step(
        &mut self,
        store: &mut Store,
        disk: &mut Disk<'_>,
    ) -> Result<Option<Result<bool, FetchError>>, StoreError> {
        if !store.admits_repairs() {
            return store.tend_briefly(disk).map(|_| None);
        }
        let Some(stage) = &mut self.stage else { return Ok(self.download(disk).err().map(Err)) };
        let envelope = Envelope { did: self.did, time: "", bytes_max: self.message_bytes };
        match stage.advance(envelope, store, &mut Budget(self.work), disk)? {
            Outcome::Pending => Ok(None),
            Outcome::Message(message) => store.add_repair(0, message, disk).map(|_| None),
            Outcome::Checked(checked) => Ok(Some(Ok(checked.is_in_step("")))),
            Outcome::Failed(error) => Ok(Some(Err(error))),
        }
    }

    fn download(&mut self, disk: &mut Disk<'_>) -> Result<(), FetchError> {
        let (chunk, rest) = self.car.split_at(self.car.len().min(BODY_MAX));
        self.car = rest;
        self.spool.push(chunk, SPOOL_BUFFER_BYTES, disk)?;
        if rest.is_empty() {
            let patch = Box::new(Patch::new(&mut self.spool, self.did, self.key, Wall(0), disk)?);
            self.stage = Some(Stage::Patch { patch, waits_since: None });
        }
        Ok(())
    }
}

/// Whether these chunks make a well-formed repository file, for the fuzzer.
pub fn is_spooled<'c>(mut chunks: impl Iterator<Item = &'c [u8]>) -> bool {
    let mut spool = Spool::default();
    chunks.all(|chunk| spool.parse(chunk).is_ok()) && spool.root().is_ok()
}
