//! Turns the difference between the archive and a repository into `#commit` messages.
//!
//! Each has the signed commit and the tree nodes that prove its records. So they are stored, read and deleted like any other.

use crate::rules::REPAIR_SEQ;
use crate::store::Holdings;
use atproto::repair::{Export, FetchError};
use atproto::wire::car::write_car;
use atproto::wire::frame::{Action, COMMIT_BLOCKS_BYTES_MAX, CommitEvent, NoBlobs, OPS_MAX, RecordOp};
use atproto::wire::mst::{MstError, Tree, entries, proof};
use atproto::wire::{Cid, Frame, Store};
use contract::{Blob, Wall};
use std::collections::{BTreeMap, BTreeSet};

/// The space that a block needs in a message besides its bytes.
const BLOCK_OVERHEAD: usize = 64;
/// A message ends before its blocks exceed this, unless it has a single record.
pub(super) const MESSAGE_BYTES: usize = 256 << 10;
/// The protocol's limit, less the header.
const BLOCKS_BYTES: usize = COMMIT_BLOCKS_BYTES_MAX - BLOCK_OVERHEAD;
/// Each message has its own copy of a shared block. All together may be so many times the repository, plus so many bytes.
const GROWTH: usize = 3;
const GROWTH_BYTES: usize = 32 << 20;

/// The verified state to which an account is brought.
pub(super) struct Target<'a> {
    export: &'a Export<'a>,
    holdings: &'a Holdings,
    /// Blocks of commits that came after the export.
    newer: BTreeMap<Cid, Vec<u8>>,
    rev: &'a str,
    commit: Cid,
    tree: Cid,
}

impl Store for Target<'_> {
    fn block(&self, cid: &Cid) -> Option<&[u8]> {
        self.export.blocks.get(cid).or_else(|| self.newer.block(cid))
    }
}

impl<'a> Target<'a> {
    /// The export, with the commits that the stream has brought since. So an account that writes all the time is repaired too.
    pub fn new(export: &'a Export<'a>, holdings: &'a Holdings, key: &str, now: Wall) -> Result<Self, FetchError> {
        let rev = export.commit.rev;
        let mut newer = BTreeMap::new();
        let Some(head) = holdings.head.as_ref().filter(|head| *head.rev >= *rev) else {
            export.verify(key, now)?;
            return Ok(Target { export, holdings, newer, rev, commit: export.blocks.root(), tree: export.commit.data });
        };
        let mut tree = Tree::stored(export.commit.data);
        for (path, version) in holdings.paths.iter().filter(|(_, version)| *version.rev > *rev) {
            let changed = match version.record {
                Some(record) => tree.insert(&export.blocks, path, record),
                None => tree.remove(&export.blocks, path),
            };
            (tree, _) = changed.map_err(invalid)?;
        }
        // The relay has verified the head's signature, which covers this hash and so every record.
        if tree.seal(|cid, block| drop(newer.insert(cid, block.to_vec()))) != head.tree {
            return Err(FetchError::Transient("the repository does not lead to the account's last commit".to_owned()));
        }
        newer.insert(head.commit, holdings.commit.clone());
        Ok(Target { export, holdings, newer, rev: &head.rev, commit: head.commit, tree: head.tree })
    }

    /// The messages after which the account has the target's records and head.
    /// `message_bytes` is at most [`MESSAGE_BYTES`].
    pub fn messages(&self, time: &str, message_bytes: usize) -> Result<Vec<Blob>, FetchError> {
        let mut records = BTreeMap::from_iter(entries(self, &self.tree).map_err(invalid)?);
        // Such a record fits into no message. It keeps the account marked, but must not hold up deletions.
        records.retain(|path, cid| {
            self.bytes([&*cid].into_iter()) < BLOCKS_BYTES - MESSAGE_BYTES
                || self.holdings.paths.get(path).is_some_and(|held| held.record == Some(*cid))
        });
        let mut messages = Vec::new();
        let mut ops = Vec::new();
        let mut blocks = BTreeSet::from([self.commit]);
        let mut bytes = 0;
        let mut total = 0;
        let exported: usize = self.export.blocks.iter().map(|(_, block)| block.len() + BLOCK_OVERHEAD).sum();
        for op in self.changes(&records) {
            let mut needed = BTreeSet::from_iter(op.cid.into_iter().chain([self.commit]));
            proof(self, &self.tree, op.path, &mut needed).map_err(invalid)?;
            let mut added = self.bytes(needed.difference(&blocks));
            let is_shared = op.cid.is_some_and(|cid| blocks.contains(&cid));
            let limit = if is_shared { BLOCKS_BYTES } else { message_bytes };
            if ops.len() == OPS_MAX || bytes + added > limit && !ops.is_empty() {
                messages.push(self.message(std::mem::take(&mut ops), &std::mem::take(&mut blocks), time));
                bytes = 0;
                added = self.bytes(needed.iter());
            }
            bytes += added;
            total += added;
            if bytes > BLOCKS_BYTES || total > GROWTH * exported + GROWTH_BYTES {
                return Err(FetchError::Transient("the repository repeats large blocks too often".to_owned()));
            }
            ops.push(op);
            blocks.extend(needed);
        }
        if !ops.is_empty() || self.holdings.head.as_ref().is_none_or(|head| head.commit != self.commit) {
            messages.push(self.message(ops, &blocks, time));
        }
        Ok(messages)
    }

    /// Deletions come first, in case a crash interrupts the repair.
    fn changes<'r>(&'r self, records: &'r BTreeMap<String, Cid>) -> Vec<RecordOp<'r>> {
        let mut ops = Vec::new();
        for (path, held) in &self.holdings.paths {
            if held.record.is_some() && !records.contains_key(path) {
                ops.push(RecordOp { action: Action::Delete, path, cid: None, prev: held.record });
            }
        }
        for (path, cid) in records {
            let held = self.holdings.paths.get(path);
            let prev = held.and_then(|held| held.record);
            if prev != Some(*cid) {
                let action = if held.is_some() || self.holdings.is_partial { Action::Update } else { Action::Create };
                ops.push(RecordOp { action, path, cid: Some(*cid), prev });
            }
        }
        ops
    }

    fn bytes<'c>(&self, blocks: impl Iterator<Item = &'c Cid>) -> usize {
        blocks.filter_map(|cid| self.block(cid)).map(|block| block.len() + BLOCK_OVERHEAD).sum()
    }

    fn message(&self, ops: Vec<RecordOp<'_>>, blocks: &BTreeSet<Cid>, time: &str) -> Blob {
        let event = CommitEvent {
            seq: REPAIR_SEQ,
            repo: self.export.commit.did,
            rev: self.rev,
            since: None,
            commit: self.commit,
            blocks: &write_car(&self.commit, blocks.iter().filter_map(|cid| Some((cid, self.block(cid)?)))),
            ops,
            prev_data: None,
            time,
            too_big: false,
            rebase: false,
            blobs: NoBlobs,
        };
        Frame::Commit(event).encode().into()
    }
}

fn invalid(error: MstError) -> FetchError {
    FetchError::Transient(format!("the repository is invalid: {error}"))
}
