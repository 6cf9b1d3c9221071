//! Turns the difference between the archive and a fetched repository into `#commit` messages, one in each step.
//!
//! Each has the signed commit and the tree nodes that prove its records. So they are stored, read and deleted like any other.
//!
//! 1. The fetched tree is walked beside the stored records. Nothing is stored unless all of it is valid.
//! 2. Before each message, the commits that the stream has brought meanwhile are replayed onto the tree. So an account that
//!    writes all the time is repaired too, and no message takes back a deletion.

use super::spool::{Spool, invalid};
use super::target::{Target, Walk};
use crate::budget::Budget;
use crate::rules::{Head, REPAIR_SEQ};
use crate::store::Holdings;
use atproto::repair::{Export, FetchError};
use atproto::wire::car::write_car;
use atproto::wire::frame::{Action, COMMIT_BLOCKS_BYTES_MAX, CommitEvent, NoBlobs, OPS_MAX, RecordOp};
use atproto::wire::{Cid, Frame};
use contract::{Blob, Disk, Wall};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The space that a block needs in a message besides its bytes.
const BLOCK_OVERHEAD: usize = 64;
/// A message ends before its blocks exceed this, unless it has a single record.
pub(super) const MESSAGE_BYTES: usize = 256 << 10;
/// The protocol's limit, less the header.
const BLOCKS_BYTES: usize = COMMIT_BLOCKS_BYTES_MAX - BLOCK_OVERHEAD;
/// A record of this length fits into no message. It keeps its account marked, but must not hold up deletions.
const OVERSIZED_BYTES: usize = BLOCKS_BYTES - MESSAGE_BYTES - BLOCK_OVERHEAD;
/// The most stored records that one message replaces. Hiding each may take a read in another segment.
const REPLACED_MAX: usize = 4;
/// The most changes that are replayed onto the fetched tree. Each keeps a few nodes in memory.
const REPLAYED_MAX: usize = 20_000;
/// Each message has its own copy of a shared block. All together may be this multiple of the repository, plus `GROWTH_BYTES`.
const GROWTH: usize = 3;
const GROWTH_BYTES: usize = 32 << 20;

#[derive(Clone, Debug)]
pub(super) struct Patch {
    /// The owner brings these up to date before each step.
    pub holdings: Holdings,
    pub target: Target,
    /// The commit that signs the target, and its block.
    head: Head,
    commit: Vec<u8>,
    /// The check of the fetched commit's signature. It matters only if the stream has not come as far.
    signature: Result<(), FetchError>,
    comparison: Option<Comparison>,
    /// Paths whose stored records may be out of date. They come first, in case a crash interrupts the repair.
    stale: BTreeSet<Arc<str>>,
    missing: BTreeSet<Arc<str>>,
    replayed: usize,
    /// The length of the blocks in all messages that add records.
    stored_bytes: usize,
}

#[derive(Clone, Debug)]
struct Comparison {
    walk: Walk,
    /// The last path that was compared.
    after: Arc<str>,
    /// The records of the message that this path would be part of.
    message: Contents,
    /// The length of the records in all earlier messages.
    bytes: usize,
}

/// The blocks of a message.
#[derive(Clone, Debug, Default)]
struct Contents {
    blocks: BTreeSet<Cid>,
    bytes: usize,
    ops: usize,
}

pub(super) enum Progress {
    Pending,
    /// The owner stores this message before the next step.
    Message {
        message: Blob,
        replaces_records: bool,
    },
    Done,
}

/// The account, date and size limit of a patch's messages.
#[derive(Clone, Copy)]
pub(super) struct Envelope<'a> {
    pub did: &'a str,
    pub time: &'a str,
    /// At most [`MESSAGE_BYTES`].
    pub bytes_max: usize,
}

impl Contents {
    /// Adds an operation's record and proof, unless the message is full.
    fn add(
        &mut self,
        record: Option<Cid>,
        mut needed: BTreeSet<Cid>,
        bytes_max: usize,
        target: &Target,
    ) -> Result<bool, FetchError> {
        needed.extend(record);
        needed.retain(|cid| !self.blocks.contains(cid));
        let mut bytes = self.bytes;
        for cid in &needed {
            bytes += target.block_len(cid)? + BLOCK_OVERHEAD;
        }
        let is_shared = record.is_some_and(|cid| self.blocks.contains(&cid));
        if self.ops == OPS_MAX || self.ops > 0 && bytes > if is_shared { BLOCKS_BYTES } else { bytes_max } {
            return Ok(false);
        }
        self.blocks.extend(needed);
        self.bytes = bytes;
        self.ops += 1;
        Ok(true)
    }
}

impl Patch {
    /// Takes over the spool of a download that has ended, unless its commit or the start of its tree is invalid.
    pub fn new(spool: &mut Spool, did: &str, key: &str, now: Wall, disk: &mut Disk<'_>) -> Result<Patch, FetchError> {
        let root = spool.root()?;
        let commit = spool.block(&root, disk)?;
        let car = write_car(&root, [(&root, &commit[..])]);
        let export = Export::read_commit(&car, did)?;
        let mut target = Target::new(std::mem::take(spool), export.commit.data);
        let walk = Walk::new(&mut target, disk).inspect_err(|_| *spool = std::mem::take(&mut target.spool))?;
        Ok(Patch {
            holdings: Holdings::since(export.commit.rev),
            target,
            head: Head { rev: export.commit.rev.to_owned(), commit: root, tree: export.commit.data },
            commit,
            signature: export.verify(key, now),
            comparison: Some(Comparison { walk, after: Arc::default(), message: Contents::default(), bytes: 0 }),
            stale: BTreeSet::new(),
            missing: BTreeSet::new(),
            replayed: 0,
            stored_bytes: 0,
        })
    }

    /// Frees a part of all but the holdings, and returns whether that was the last. The patch cannot advance afterwards.
    pub fn release(&mut self, budget: &mut Budget, disk: &mut Disk<'_>) -> bool {
        budget.drain(|| self.stale.pop_first().or_else(|| self.missing.pop_first()))
            && self.target.spool.release(budget, disk)
    }

    /// The commit to which the patch leads.
    pub fn head(&self) -> &Head {
        &self.head
    }

    pub fn advance(
        &mut self,
        envelope: Envelope<'_>,
        budget: &mut Budget,
        disk: &mut Disk<'_>,
    ) -> Result<Progress, FetchError> {
        if self.holdings.is_void {
            return Err(FetchError::Transient("a `#sync` or a deletion has overtaken the repair".to_owned()));
        }
        while !budget.is_spent() {
            if let Some(comparison) = self.comparison.take() {
                self.comparison = self.compare_next(comparison, budget, disk)?;
            } else if let Some(path) = self.holdings.changed.pop_first() {
                budget.spend(Budget::TREE_CHANGE);
                self.replay(path, disk)?;
            } else {
                self.verify_head()?;
                return self.next_message(envelope, disk);
            }
        }
        Ok(Progress::Pending)
    }

    /// Compares the next path that either side has. Returns `None` after the last one.
    fn compare_next(
        &mut self,
        mut comparison: Comparison,
        budget: &mut Budget,
        disk: &mut Disk<'_>,
    ) -> Result<Option<Comparison>, FetchError> {
        budget.spend(1);
        let Comparison { walk, after, message, bytes } = &mut comparison;
        if let Some((path, held)) = self.holdings.next_after(after)
            && walk.current().is_none_or(|(fetched, _)| path.as_bytes() < fetched)
        {
            *after = Arc::clone(path);
            self.stale.extend(held.record.map(|_| Arc::clone(path)));
            return Ok(Some(comparison));
        }
        let Some((path, record)) = walk.current() else { return Ok(None) };
        *after = String::from_utf8_lossy(path).into();
        walk.advance(&mut self.target, disk)?;
        let len = self.target.block_len(&record)?;
        match self.holdings.record(after) {
            Some(held) if held == record => return Ok(Some(comparison)),
            Some(_) => self.stale.insert(Arc::clone(after)),
            None => self.missing.insert(Arc::clone(after)),
        };
        if len < OVERSIZED_BYTES {
            budget.spend_on_bytes(self.target.block(&record, disk)?.len());
            while !message.add(Some(record), BTreeSet::new(), MESSAGE_BYTES, &self.target)? {
                *bytes += std::mem::take(message).bytes;
            }
        }
        self.check_growth(*bytes)?;
        Ok(Some(comparison))
    }

    fn check_growth(&self, bytes: usize) -> Result<(), FetchError> {
        if bytes > GROWTH * self.target.spool.len() + GROWTH_BYTES {
            return Err(FetchError::Transient("the repository repeats large blocks too often".to_owned()));
        }
        Ok(())
    }

    /// Takes in a path that the stream has changed.
    fn replay(&mut self, path: Arc<str>, disk: &mut Disk<'_>) -> Result<(), FetchError> {
        let version = &self.holdings.paths[&path];
        if *version.rev <= *self.head.rev {
            // The fetched tree is newer than this change, so the path must be compared again.
            self.stale.insert(path);
            return Ok(());
        }
        self.replayed += 1;
        if self.replayed > REPLAYED_MAX {
            return Err(FetchError::Transient("the repository is far behind the account's last commit".to_owned()));
        }
        self.target.change(&path, version.record, disk)
    }

    /// Makes sure that a trusted commit signs the target.
    fn verify_head(&mut self) -> Result<(), FetchError> {
        let Some(head) = self.holdings.head.as_ref().filter(|head| head.rev >= self.head.rev) else {
            return self.signature.clone();
        };
        // The head's signature was verified on arrival. It covers this hash and so every record.
        if self.target.root != head.tree {
            return Err(FetchError::Transient("the repository does not lead to the account's last commit".to_owned()));
        }
        self.head.clone_from(head);
        self.commit.clone_from(&self.holdings.commit);
        Ok(())
    }

    fn next_message(&mut self, envelope: Envelope<'_>, disk: &mut Disk<'_>) -> Result<Progress, FetchError> {
        let mut contents = Contents { bytes: self.commit.len() + BLOCK_OVERHEAD, ..Contents::default() };
        let mut changes = BTreeMap::new();
        let mut replaced = 0;
        let replaces_records = !self.stale.is_empty();
        for _ in 0..OPS_MAX {
            let Some(path) = self.stale.first().or(self.missing.first()).cloned() else { break };
            let (record, proof) = self.target.prove(&path, disk)?;
            let held = self.holdings.record(&path);
            let fits = |cid: &Cid| self.target.block_len(cid).is_ok_and(|len| len < OVERSIZED_BYTES);
            let record = record.filter(|cid| held == Some(*cid) || fits(cid));
            if record != held {
                replaced += usize::from(self.holdings.paths.contains_key(&path));
                if replaced > REPLACED_MAX || !contents.add(record, proof, envelope.bytes_max, &self.target)? {
                    break;
                }
                changes.insert(Arc::clone(&path), record);
            }
            self.stale.remove(&path);
            self.missing.remove(&path);
        }
        if changes.is_empty() && self.holdings.head.as_ref().is_some_and(|head| head.commit == self.head.commit) {
            return Ok(if self.stale.is_empty() && self.missing.is_empty() {
                Progress::Done
            } else {
                Progress::Pending
            });
        }
        if contents.bytes > BLOCKS_BYTES {
            return Err(invalid("the proof of a record fits into no message"));
        }
        if changes.values().any(Option::is_some) {
            self.stored_bytes += contents.bytes;
            self.check_growth(self.stored_bytes)?;
        }
        Ok(Progress::Message { message: self.encode(&changes, &contents, envelope, disk)?, replaces_records })
    }

    fn encode(
        &self,
        changes: &BTreeMap<Arc<str>, Option<Cid>>,
        contents: &Contents,
        envelope: Envelope<'_>,
        disk: &mut Disk<'_>,
    ) -> Result<Blob, FetchError> {
        let mut blocks = BTreeMap::from([(self.head.commit, self.commit.clone())]);
        for cid in &contents.blocks {
            blocks.insert(*cid, self.target.block(cid, disk)?);
        }
        let ops = changes.iter().map(|(path, &cid)| {
            let action = match cid {
                None => Action::Delete,
                Some(_) if self.holdings.paths.contains_key(path) || self.holdings.is_partial => Action::Update,
                Some(_) => Action::Create,
            };
            RecordOp { action, path, cid, prev: self.holdings.record(path) }
        });
        let event = CommitEvent {
            seq: REPAIR_SEQ,
            repo: envelope.did,
            rev: &self.head.rev,
            since: None,
            commit: self.head.commit,
            blocks: &write_car(&self.head.commit, blocks.iter().map(|(cid, block)| (cid, &block[..]))),
            ops: ops.collect(),
            prev_data: None,
            time: envelope.time,
            too_big: false,
            rebase: false,
            blobs: NoBlobs,
        };
        Ok(Frame::Commit(event).encode().into())
    }
}
