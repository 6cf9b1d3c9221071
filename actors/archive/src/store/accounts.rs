//! The table of accounts, which saves a commit the search through all segments. Its keys are hashes, and it holds no record.
//!
//! | files | key after the account's hash | value | if a file is lost |
//! |---|---|---|---|
//! | `archive.index1-*` | [`HEAD`] | the last commit's number, CID, tree and revision | the segments are indexed again |
//! | | [`PATH`], a path's hash | the number of the last message that names the path | |
//! | | [`SEGMENT`], a segment's first number | none: the segment has messages of the account | |
//! | `archive.status1-*` | [`STATUS`] | the number of the run that first had it, and the [`Status`] | the store refuses to go on |
//!
//! Statuses have files of their own because they do not follow from the segments: compaction may have removed an `#account`.
//! Lookups also visit every segment that is not indexed. So the archive of an earlier release works at once, and is
//! indexed step by step.

use super::entries::{self, Entry};
use super::table::{Extent, Key, Rows, Table};
use super::{News, Store, StoreError};
use crate::budget::Budget;
use crate::rules::{self, Head};
use crate::segment::{Found, Segment, SegmentError, Subject};
use atproto::wire::{Cid, Frame};
use contract::Disk;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

const INDEX_FILES: &str = "archive.index1-";
pub(super) const STATUS_FILES: &str = "archive.status1-";
const HEAD: u8 = 0;
const PATH: u8 = 1;
const SEGMENT: u8 = 2;
const STATUS: u8 = 3;
/// The longest revision that a row holds. A valid one has 13 bytes.
const REV_BYTES_MAX: usize = 128;
/// A record adds at most three rows, and a merge must be twice as fast as its next inputs grow.
const MERGED_PER_RECORD: usize = 6;

/// The state of an account that does not follow from the segments.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Status {
    pub is_inactive: bool,
    /// The revision of an urgent mark that waits on disk, for room or for the account's return.
    pub deferred: Option<String>,
}

/// The table's description in the log.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Stored {
    index: Vec<Extent>,
    statuses: Vec<Extent>,
    /// The ranges of messages that are indexed: the last number of each, by its first.
    indexed: BTreeMap<u64, u64>,
}

#[derive(Clone, Debug)]
pub(super) struct Accounts {
    index: Table,
    statuses: Table,
    indexed: BTreeMap<u64, u64>,
    /// The statuses that have changed since the last checkpoint.
    /// Why the stored index could not be opened.
    unloaded: Option<SegmentError>,
    changed: BTreeMap<String, Status>,
    /// The records that were taken since merges last advanced.
    pub new_records: usize,
}

/// The last commit or `#sync` of an account in the indexed segments.
pub(super) struct IndexedHead {
    pub seq: u64,
    pub head: Option<Head>,
}

impl Stored {
    pub fn forget_index(&mut self) {
        self.index.clear();
        self.indexed.clear();
    }

    /// An upper bound on the encoded length.
    pub fn len_max(&self) -> usize {
        2 * ((self.index.len() + self.statuses.len()) * size_of::<Extent>() + self.indexed.len() * size_of::<u128>())
    }
}

impl Accounts {
    /// Opens the table. The loss of its index goes to `news`.
    pub fn open(
        stored: Stored,
        random: u64,
        limits: super::Limits,
        news: &mut Vec<News>,
        disk: &mut Disk<'_>,
    ) -> Result<Self, SegmentError> {
        let files = disk.list(".").map_err(crate::segment::folder::at("."))?;
        let mut accounts = Accounts {
            index: Table::new(INDEX_FILES, random, limits, &files),
            statuses: Table::new(STATUS_FILES, !random, limits, &files),
            indexed: stored.indexed,
            changed: BTreeMap::new(),
            new_records: 0,
            unloaded: None,
        };
        accounts.statuses.load(&stored.statuses, disk)?;
        if let Err(error) = accounts.index.load(&stored.index, disk) {
            accounts.unloaded = Some(error.clone());
            news.push(accounts.drop_index(error, disk)?);
        }
        Ok(accounts)
    }

    /// Gives up the index if the error says that a part of it is lost.
    fn drop_index(&mut self, error: SegmentError, disk: &mut Disk<'_>) -> Result<News, SegmentError> {
        if !error.is_loss() {
            return Err(error);
        }
        self.index.clear(disk);
        self.indexed.clear();
        Ok(News::Lost(error))
    }

    pub fn is_indexed(&self, (first, last): (u64, u64)) -> bool {
        self.indexed.range(..=first).next_back().is_some_and(|(_, end)| last <= *end)
    }

    fn set_indexed(&mut self, (first, last): (u64, u64)) {
        let before = self.indexed.range(..=first).next_back().filter(|(_, end)| first <= **end + 1);
        let first = before.map_or(first, |(start, _)| *start);
        let last = self.indexed.remove(&(last + 1)).unwrap_or(last);
        self.indexed.insert(first, last);
    }

    pub fn set_status(&mut self, did: &str, status: Status) {
        self.changed.insert(did.to_owned(), status);
    }

    pub fn changed_statuses(&self) -> usize {
        self.changed.len()
    }

    /// Writes the changed statuses as a new run.
    pub fn write_statuses(&mut self, disk: &mut Disk<'_>) -> Result<(), SegmentError> {
        let version = self.statuses.next_id().to_be_bytes();
        let row = |(did, status): (&String, &Status)| {
            let flags = [status.is_inactive, status.deferred.is_some()].map(u8::from);
            let rev = status.deferred.as_deref().filter(|rev| rev.len() <= REV_BYTES_MAX).unwrap_or_default();
            (Keys::of(did).with(STATUS, &[]), [&version[..], &flags, rev.as_bytes()].concat())
        };
        self.statuses.add(&self.changed.iter().map(row).collect(), disk)?;
        self.changed.clear();
        Ok(())
    }

    /// Makes the table's files durable, and returns the entry that names them.
    pub fn sync(&mut self, disk: &mut Disk<'_>) -> Result<Entry, SegmentError> {
        let indexed = self.indexed.clone();
        Ok(Entry::Accounts(Stored { index: self.index.sync(disk)?, statuses: self.statuses.sync(disk)?, indexed }))
    }

    /// Removes unused files. The caller has just logged the entry of [`Accounts::sync`].
    pub fn collect_garbage(&mut self, disk: &mut Disk<'_>) {
        self.index.collect_garbage(disk);
        self.statuses.collect_garbage(disk);
    }

    pub fn verify(&self, disk: &mut Disk<'_>) -> Result<(), SegmentError> {
        self.statuses.verify(disk)?;
        // A missing file is how an operator asks for a new index.
        if let Some(damage @ SegmentError::Damaged(_)) = &self.unloaded {
            return Err(damage.clone());
        }
        self.index.verify(disk)
    }
}

/// Makes the keys of one account. They are adjacent, so a commit's lookups mostly share their blocks.
struct Keys(blake3::Hash);

impl Keys {
    const ACCOUNT_BYTES: usize = 16;
    const PATH_BYTES: usize = 15;

    fn of(did: &str) -> Keys {
        Keys(blake3::hash(did.as_bytes()))
    }

    fn with(&self, kind: u8, suffix: &[u8]) -> Key {
        let mut key = *self.0.as_bytes();
        key[Keys::ACCOUNT_BYTES..].fill(0);
        key[Keys::ACCOUNT_BYTES] = kind;
        key[size_of::<Key>() - suffix.len()..].copy_from_slice(suffix);
        key
    }

    fn path(&self, path: &str) -> Key {
        self.with(PATH, &blake3::keyed_hash(self.0.as_bytes(), path.as_bytes()).as_bytes()[..Keys::PATH_BYTES])
    }

    fn segment(&self, first_seq: u64) -> Key {
        self.with(SEGMENT, &first_seq.to_be_bytes())
    }
}

/// Adds the rows for a message of the segment that starts at `first_seq`. An account's messages must come in order.
pub(super) fn add_rows(rows: &mut Rows, first_seq: u64, seq: u64, subject: &Subject<'_>, head: Option<&Head>) {
    let keys = Keys::of(subject.did);
    let seq = seq.to_be_bytes();
    rows.insert(keys.segment(first_seq), Vec::new());
    rows.extend(subject.paths.iter().map(|path| (keys.path(path), seq.to_vec())));
    match head {
        Some(Head { rev, commit, tree }) if rev.len() <= REV_BYTES_MAX => {
            rows.insert(keys.with(HEAD, &[]), [&seq[..], commit.as_bytes(), tree.as_bytes(), rev.as_bytes()].concat());
        }
        Some(_) => _ = rows.insert(keys.with(HEAD, &[]), seq.to_vec()),
        None => {}
    }
}

/// The segments that are being read for the index.
#[derive(Clone, Debug, Default)]
pub(super) struct Indexing {
    /// The segments that were read to their end, and their rows.
    segments: Vec<usize>,
    rows: Rows,
    current: Scan,
}

/// The rows of a segment's first clusters. A cluster has the same place in every edition.
#[derive(Clone, Debug, Default)]
struct Scan {
    index: usize,
    clusters: usize,
    rows: Rows,
}

impl Scan {
    /// Reads further clusters, and returns whether that was all.
    fn advance(
        &mut self,
        segment: &mut Segment,
        budget: &mut Budget,
        disk: &mut Disk<'_>,
    ) -> Result<bool, SegmentError> {
        let first_seq = segment.manifest().seqs.0;
        for place in segment.clusters(disk)?.into_iter().skip(self.clusters) {
            if budget.is_spent() {
                return Ok(false);
            }
            for Found { message, .. } in segment.messages_in([place], |_| true, disk)? {
                budget.spend(Budget::of_message(message.bytes.len()));
                let Ok(frame) = Frame::decode(&message.bytes) else { continue };
                add_rows(
                    &mut self.rows,
                    first_seq,
                    message.seq,
                    &Subject::in_frame(&frame),
                    rules::head(&frame).as_ref(),
                );
            }
            self.clusters += 1;
        }
        Ok(true)
    }
}

fn decode_head(mut bytes: &[u8]) -> Option<Head> {
    let mut cid = || Cid::from_bytes(bytes.split_off(..Cid::LEN)?).ok();
    Some(Head { commit: cid()?, tree: cid()?, rev: str::from_utf8(bytes).ok()?.to_owned() })
}

/// Lookups. Those that find segments return their places in the catalog, oldest first.
impl Store {
    pub(crate) fn status(&mut self, did: &str, disk: &mut Disk<'_>) -> Result<Status, StoreError> {
        if let Some(status) = self.accounts.changed.get(did) {
            return Ok(status.clone());
        }
        let row = self.accounts.statuses.get(Keys::of(did).with(STATUS, &[]), disk)?.unwrap_or_default();
        let Some([is_inactive, is_deferred, rev @ ..]) = row.get(size_of::<u64>()..) else {
            return Ok(Status::default());
        };
        let deferred = (*is_deferred != 0).then(|| String::from_utf8_lossy(rev).into_owned());
        Ok(Status { is_inactive: *is_inactive != 0, deferred })
    }

    pub(crate) fn is_inactive(&mut self, did: &str, disk: &mut Disk<'_>) -> Result<bool, StoreError> {
        Ok(self.status(did, disk)?.is_inactive)
    }

    pub(super) fn indexed_head(&mut self, did: &str, disk: &mut Disk<'_>) -> Result<Option<IndexedHead>, StoreError> {
        let row = self.with_index(disk, |index, disk| index.get(Keys::of(did).with(HEAD, &[]), disk))?;
        let fields = row.as_ref().and_then(|row| row.split_first_chunk());
        Ok(fields.map(|(seq, head)| IndexedHead { seq: u64::from_be_bytes(*seq), head: decode_head(head) }))
    }

    /// The segments that may have messages of an account.
    pub(super) fn segments_of(&mut self, did: &str, disk: &mut Disk<'_>) -> Result<Vec<usize>, StoreError> {
        self.segments_after(did, 0, usize::MAX, disk)
    }

    /// The first `count` segments that may have messages of an account after the message `after`.
    pub(super) fn segments_after(
        &mut self,
        did: &str,
        after: u64,
        count: usize,
        disk: &mut Disk<'_>,
    ) -> Result<Vec<usize>, StoreError> {
        let keys = Keys::of(did);
        let start = self.catalog.first_after(after);
        let mut found = Vec::new();
        let mut next = start;
        // A row may name a segment whose files were removed, so one round may find too few.
        while found.len() < count && next < self.catalog.len() {
            let range = keys.segment(self.catalog.seqs(next).0)..=keys.segment(u64::MAX);
            let rows = self.with_index(disk, |index, disk| index.keys(range, count, disk))?;
            for seq in rows.iter().filter_map(|key| key.last_chunk().copied().map(u64::from_be_bytes)) {
                found.extend(self.catalog.find(seq));
                next = self.catalog.find(seq).map_or_else(|| self.catalog.first_after(seq), |index| index + 1);
            }
            if rows.len() < count {
                break;
            }
        }
        found.extend(self.catalog.unindexed.range(start..).take(count));
        Ok(sorted(found).into_iter().take(count).collect())
    }

    /// The segments that may have the last version of one of these paths. That version has hidden all earlier ones.
    pub(super) fn segments_with<'p>(
        &mut self,
        did: &str,
        paths: impl IntoIterator<Item = &'p str>,
        disk: &mut Disk<'_>,
    ) -> Result<Vec<usize>, StoreError> {
        let keys = Keys::of(did);
        let mut found = Vec::new();
        for path in paths {
            let row = self.with_index(disk, |index, disk| index.get(keys.path(path), disk))?;
            found.extend(row.and_then(|row| self.catalog.find(u64::from_be_bytes(*row.first_chunk()?))));
        }
        found.extend(&self.catalog.unindexed);
        Ok(sorted(found))
    }

    /// Uses the index. If it turns out to be damaged, the result is empty, and no segment counts as indexed any more.
    fn with_index<T: Default>(
        &mut self,
        disk: &mut Disk<'_>,
        task: impl FnOnce(&mut Table, &mut Disk<'_>) -> Result<T, SegmentError>,
    ) -> Result<T, StoreError> {
        task(&mut self.accounts.index, disk).or_else(|error| {
            self.news.push(self.accounts.drop_index(error, disk)?);
            self.catalog.unindexed.extend(0..self.catalog.len());
            Ok(T::default())
        })
    }
}

fn sorted(mut segments: Vec<usize>) -> Vec<usize> {
    segments.sort_unstable();
    segments.dedup();
    segments
}

/// Maintenance.
impl Store {
    /// Adds all rows of these segments to the index.
    pub(super) fn add_to_index(
        &mut self,
        segments: &[usize],
        rows: &Rows,
        disk: &mut Disk<'_>,
    ) -> Result<(), StoreError> {
        self.accounts.index.add(rows, disk)?;
        for index in segments {
            self.accounts.set_indexed(self.catalog.seqs(*index));
            self.catalog.unindexed.remove(index);
        }
        Ok(())
    }

    /// Goes on indexing the segments that need it, and returns whether it has completed any.
    pub(super) fn index_some(&mut self, budget: &mut Budget, disk: &mut Disk<'_>) -> Result<bool, StoreError> {
        let Indexing { segments, rows, current } = &mut self.maintenance.indexing;
        // The index must not run ahead of the checkpoint, or a replay of the log would find its own messages in it.
        while self.is_begun
            && rows.len() + segments.len() < self.limits.step_rows
            && let Some(&index) = self.catalog.unindexed.range(current.index..).next()
        {
            if budget.is_spent() {
                return Ok(false);
            }
            current.index = index;
            let before = current.rows.len();
            let is_read =
                self.catalog.read(index, self.metadata.next_seq, disk, |it, disk| current.advance(it, budget, disk))?;
            self.accounts.new_records += current.rows.len() - before;
            match is_read {
                Some(false) => return Ok(false),
                Some(true) => {
                    rows.append(&mut current.rows);
                    segments.push(index);
                }
                None => {}
            }
            *current = Scan { index: index + 1, ..Scan::default() };
        }
        let Indexing { segments, rows, .. } = std::mem::take(&mut self.maintenance.indexing);
        if segments.is_empty() {
            return Ok(false);
        }
        self.add_to_index(&segments, &rows, disk)?;
        self.merge_runs(disk)?;
        self.log_table(disk).map(|()| true)
    }

    /// Logs the table's files between two checkpoints.
    pub(super) fn log_table(&mut self, disk: &mut Disk<'_>) -> Result<(), StoreError> {
        entries::append(&mut self.log, [self.accounts.sync(disk)?].into_iter(), disk)?;
        self.accounts.collect_garbage(disk);
        Ok(())
    }

    /// Advances the table's merges in proportion to what the store has taken.
    pub(super) fn merge_runs(&mut self, disk: &mut Disk<'_>) -> Result<(), StoreError> {
        let rows = self.limits.step_rows + MERGED_PER_RECORD * std::mem::take(&mut self.accounts.new_records);
        self.accounts.statuses.merge(rows, disk)?;
        match self.accounts.index.merge(rows, disk) {
            // A failed write is no reason to give up the runs that exist.
            Err(error) if !self.accounts.index.is_named_in(&error) => Err(error.into()),
            merged => self.with_index(disk, |_, _| merged),
        }
    }
}
