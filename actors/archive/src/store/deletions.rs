//! Checks that `tombstones.log` has the deletions that the segments contain.
//!
//! The store creates that log at the first deletion, so its absence alone proves nothing. But the segments keep the
//! messages that delete, and show what compaction has removed.

use super::{Store, StoreError, TOMBSTONES_LOG};
use crate::planted::Planted;
use crate::rules::{self, Effect};
use crate::segment::{Folder, Found, Segment, SegmentError, Subject};
use crate::tombstones::{Config, PlainEpochs, Tombstones};
use atproto::wire::frame::Action;
use atproto::wire::{Cid, Frame};
use contract::Disk;
use std::collections::{BTreeMap, BTreeSet};

/// Nothing is appended here, so the sizes do not matter.
const CONFIG: Config = Config { log: TOMBSTONES_LOG, file_bytes: u64::MAX, spare_entries: 0 };
const EPOCH_WORDS: u64 = 1 << 12;
/// Messages that are read together: a segment of the default size.
const PAGE: u64 = 10_000;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Verdict {
    Complete,
    /// A deleted record is not hidden.
    Incomplete,
    /// Complete for the segments that can be read.
    Undecided,
}

/// Reads all segments. This rewrites the log's newest file, so the store must be opened again afterwards.
pub(super) fn check(store: &Store, random: u64, disk: &mut Disk<'_>) -> Result<Verdict, StoreError> {
    let mut tombstones = Tombstones::open(CONFIG, random, PlainEpochs::new(EPOCH_WORDS), disk)?;
    let (folder, _) = Folder::open("archive", Planted::default(), disk)?;
    let mut verdict = Verdict::Complete;
    let mut next = Some(0);
    while let Some(start) = next {
        let mut later =
            Later { paths: Paths { start, max: store.limits.paths_max, ..Paths::default() }, ..Later::default() };
        for id in store.segments().into_iter().rev() {
            // A segment that is quarantined gets its deletions when it is back.
            let segment = store.why(id.first_seq).cloned().map_or_else(|| Segment::open(&folder, id, disk), Err);
            match segment.and_then(|mut segment| later.is_applied_to_segment(&mut segment, &tombstones, disk)) {
                Ok(true) => {}
                Ok(false) => return Ok(Verdict::Incomplete),
                Err(error) if error.is_loss() => {
                    later.syncs.clear();
                    verdict = Verdict::Undecided;
                }
                Err(error) => return Err(error.into()),
            }
        }
        next = later.paths.end;
    }
    if verdict == Verdict::Complete && tombstones.end() == 0 {
        // Creates an empty log, which saves the next command this check.
        tombstones.checkpoint(disk)?;
    }
    Ok(verdict)
}

/// The deleted paths whose hashes are in a range. The range shrinks when the set is full, and the next pass starts at its end.
#[derive(Default)]
struct Paths {
    max: usize,
    start: u128,
    end: Option<u128>,
    hashes: BTreeSet<u128>,
}

impl Paths {
    fn hash(did: &str, path: &str) -> u128 {
        let mut hasher = blake3::Hasher::new();
        hasher.update(&did.len().to_le_bytes()).update(did.as_bytes()).update(path.as_bytes());
        let mut hash = [0; 16];
        hasher.finalize_xof().fill(&mut hash);
        u128::from_le_bytes(hash)
    }

    fn insert(&mut self, did: &str, path: &str) {
        let hash = Paths::hash(did, path);
        if self.start <= hash && self.end.is_none_or(|end| hash < end) {
            self.hashes.insert(hash);
        }
        if self.hashes.len() > self.max {
            self.end = self.hashes.pop_last();
        }
    }

    fn contains(&self, did: &str, path: &str) -> bool {
        self.hashes.contains(&Paths::hash(did, path))
    }
}

/// The deletions of later messages, collected on the way from the newest message to the oldest.
#[derive(Default)]
struct Later {
    paths: Paths,
    accounts: BTreeSet<String>,
    /// The tree of each `#sync` whose preceding commit is still to come.
    syncs: BTreeMap<String, Option<Cid>>,
}

impl Later {
    fn is_applied_to_segment(
        &mut self,
        segment: &mut Segment,
        tombstones: &Tombstones<PlainEpochs>,
        disk: &mut Disk<'_>,
    ) -> Result<bool, SegmentError> {
        // Compaction removes only hidden records, so each visible one must still be stored.
        let visible = segment.manifest().records().filter(|record| !tombstones.is_hidden(*record)).count() as u64;
        if segment.waste(|record| !tombstones.is_hidden(record), disk)? < visible {
            return Ok(false);
        }
        let (first, last) = segment.manifest().seqs;
        let mut next = last + 1;
        for start in (0..=(last - first) / PAGE).rev().map(|page| first + page * PAGE) {
            for found in segment.by_seq(start..=last.min(start + PAGE - 1), disk)?.iter().rev() {
                self.skip(found.message.seq + 1..next);
                next = found.message.seq;
                if !self.is_applied_to(found, tombstones) {
                    return Ok(false);
                }
            }
        }
        self.skip(first..next);
        Ok(true)
    }

    /// Any message that compaction has removed may be the commit that precedes a `#sync`.
    fn skip(&mut self, removed: std::ops::Range<u64>) {
        if !removed.is_empty() {
            self.syncs.clear();
        }
    }

    /// Whether the deleted records of a message are hidden. Also notes what the message itself deletes.
    fn is_applied_to(&mut self, found: &Found, tombstones: &Tombstones<PlainEpochs>) -> bool {
        let Ok(frame) = Frame::decode(&found.message.bytes) else { return true };
        let did = Subject::in_frame(&frame).did;
        if matches!(frame, Frame::Commit(_) | Frame::Sync(_))
            && let Some(tree) = self.syncs.remove(did)
            && rules::head(&frame).is_some_and(|head| Some(head.tree) != tree)
        {
            self.accounts.insert(did.to_owned());
        }
        let Frame::Commit(commit) = &frame else {
            match rules::effect(&frame) {
                Effect::Delete => _ = self.accounts.insert(did.to_owned()),
                Effect::Restart(tree) => _ = self.syncs.insert(did.to_owned(), tree),
                Effect::Replace(_) | Effect::SwitchOff | Effect::SwitchOn | Effect::Nothing => {}
            }
            return true;
        };
        let is_deleted = |path: &str| self.accounts.contains(did) || self.paths.contains(did, path);
        let mut records = commit.ops.iter().zip(found.record..);
        let is_applied = records.all(|(op, record)| tombstones.is_hidden(record) || !is_deleted(op.path));
        for op in commit.ops.iter().filter(|op| op.action != Action::Create) {
            self.paths.insert(did, op.path);
        }
        is_applied
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use atproto::identity::key::SigningKey;
    use atproto::identity::syntax::Tid;
    use atproto::testing::server::repository::{Envelope, Repository};
    use contract::Blob;
    use contract::disk::Storage;

    const RECORDS: u64 = 7;

    /// A commit that writes the records, and one that deletes them.
    fn commits() -> Vec<Blob> {
        let did = "did:web:a.test";
        let key = SigningKey::k256(&[7; 32]).unwrap();
        let mut repository = Repository::new(did, Tid::new(1, 0).unwrap(), &key);
        let mut commits = Vec::new();
        for (seq, record) in [(1, Some(vec![0xa0])), (2, None)] {
            let writes = (0..RECORDS).map(|nth| (format!("a.b.c/{nth}"), record.clone())).collect();
            let envelope = Envelope { seq, did, time: "" };
            let (bytes, _) = repository.prepare(&writes, Tid::new(seq + 1, 0).unwrap(), &key, envelope).unwrap();
            let Ok(Frame::Commit(event)) = Frame::decode(&bytes) else { panic!("a commit was written") };
            repository.take(&event);
            commits.push(bytes.into());
        }
        commits
    }

    #[test]
    fn any_missing_deletion_is_found_when_the_paths_exceed_their_limit() {
        let mut fake = kit::FakeDisk::default();
        let disk = &mut Disk::new(&mut fake);
        let config = component::config::defaults().unwrap();
        let (mut store, _) =
            Store::open_within(&config, [1, 2], Planted::default(), crate::store::Limits::small(), disk).unwrap();
        store.add(0, commits(), disk).unwrap();
        store.seal(disk).unwrap();
        for path in fake.clone().paths().iter().filter(|path| path.starts_with(TOMBSTONES_LOG)) {
            fake.unlink(path).unwrap();
        }
        for missing in (0..RECORDS).map(Some).chain([None]) {
            let mut copy = fake.clone();
            let disk = &mut Disk::new(&mut copy);
            let mut tombstones = Tombstones::open(CONFIG, 3, PlainEpochs::new(EPOCH_WORDS), disk).unwrap();
            tombstones.hide((0..RECORDS).filter(|record| Some(*record) != missing), disk).unwrap();
            let expected = if missing.is_some() { Verdict::Incomplete } else { Verdict::Complete };
            assert!(check(&store, 4, disk).unwrap() == expected, "{missing:?}");
        }
    }

    #[test]
    fn a_pass_keeps_a_limited_number_of_paths() {
        let mut paths = Paths { max: 2, ..Paths::default() };
        for nth in 0..RECORDS {
            paths.insert("did:web:a.test", &nth.to_string());
        }
        assert_eq!(paths.hashes.len(), 2);
    }
}
