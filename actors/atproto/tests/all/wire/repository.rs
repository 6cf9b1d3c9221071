//! A repository as a server keeps it. Its commits are what a consumer verifies.

use std::collections::BTreeMap;

use atproto::identity::key::SigningKey;
use atproto::identity::syntax::Tid;
use atproto::testing::server::repository::{self, Envelope, Writes};
use atproto::wire::frame::CommitEvent;
use atproto::wire::{Cid, Frame};
use contract::Blob;

pub const DID: &str = "did:plc:ewvi7nxzyoun6zhxrhs64oiz";

/// A repository that follows from its own events, as after a restart of its server.
pub struct Repository {
    stored: repository::Repository,
    pub blocks: BTreeMap<Cid, Blob>,
    pub data: Cid,
    pub key: SigningKey,
}

/// The message of a commit.
pub struct Change(Vec<u8>);

impl Repository {
    pub fn new() -> Repository {
        let key = SigningKey::k256(&[7; 32]).unwrap();
        let stored = repository::Repository::new(DID, Tid::new(1, 0).unwrap(), &key);
        Repository { blocks: stored.blocks().clone(), data: stored.data(), stored, key }
    }

    /// Writes or deletes these records in one commit. Deletes of absent records do nothing.
    pub fn commit(&mut self, writes: &Writes) -> Change {
        let rev = Tid::new(self.stored.rev().microseconds() + 1, 0).unwrap();
        let envelope = Envelope { seq: 1, did: DID, time: "2026-01-01T00:00:00Z" };
        let change = Change(self.stored.prepare(writes, rev, &self.key, envelope).unwrap().0);
        self.stored.take(&change.event());
        (self.blocks, self.data) = (self.stored.blocks().clone(), self.stored.data());
        change
    }
}

impl Change {
    pub fn event(&self) -> CommitEvent<'_> {
        match Frame::decode(&self.0).unwrap() {
            Frame::Commit(event) => event,
            other => panic!("a commit was written: {other:?}"),
        }
    }
}
