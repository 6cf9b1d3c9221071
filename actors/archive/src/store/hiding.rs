//! Hides the records that each message makes out of date, in the window and in the segments.
//!
//! Nothing can be hidden in a segment that is quarantined. When it can be read again, all messages since then are gone through
//! once more, as they say what they delete. Of several that delete the same record, the latest one always remains.
//! Only a `#sync` does not say so: its effect depends on the commit before it, which compaction may remove in the meantime.
//! So the store remembers that effect while anything is quarantined.

use super::accounts::{IndexedHead, Status};
use super::{News, PAGE, Store, StoreError};
use crate::rules::{self, Effect, Head};
use crate::segment::{Found, Message, SegmentError, Subject};
use crate::tombstones::WORDS_MAX;
use atproto::wire::Frame;
use contract::Disk;
use std::collections::BTreeSet;
use std::ops::Range;

/// What a message makes out of date.
struct Outdated {
    /// All earlier versions of these paths. `None` stands for everything from the account.
    paths: Vec<Option<String>>,
    /// False if a quarantined segment may show otherwise.
    is_certain: bool,
}

impl Store {
    /// Hides what a message makes out of date.
    pub(super) fn hide(
        &mut self,
        did: &str,
        seq: u64,
        frame: &Frame<'_>,
        disk: &mut Disk<'_>,
    ) -> Result<(), StoreError> {
        let effect = rules::effect(frame);
        if matches!(effect, Effect::Delete | Effect::SwitchOff | Effect::SwitchOn) {
            let is_inactive = effect != Effect::SwitchOn;
            let mut deferred = self.status(did, disk)?.deferred;
            if effect == Effect::Delete {
                self.marks.remove(did);
                self.marks.suspects.remove(did);
                deferred = None;
            }
            self.accounts.set_status(did, Status { is_inactive, deferred });
            self.marks.set_inactive(did, is_inactive);
        }
        let is_sync = matches!(effect, Effect::Restart(_));
        let Outdated { mut paths, is_certain } = self.outdated(did, seq, effect, disk)?;
        // A version in the window has hidden the sealed ones, so a record that changes often costs one search in each window.
        paths.retain(|path| !self.window.hide(did, path.as_deref()) || path.is_none());
        let segments = if paths.contains(&None) {
            self.segments_of(did, disk)?
        } else {
            self.segments_with(did, paths.iter().flatten().map(String::as_str), disk)?
        };
        self.hide_sealed(&segments, did, seq, &paths, disk)?;
        // An uncertain reset is decided again later, unless it has hidden deletions that a quarantined segment still needs.
        if is_sync
            && let Some(since) = self.catalog.lost_since()
            && (is_certain || self.has_deleted(did, since..seq, disk)?)
        {
            self.resets.insert(seq, !paths.is_empty());
            self.needs_heads |= self.window.head(did, seq).is_none();
        }
        Ok(())
    }

    /// Whether one of these messages can be read, and may delete records of the account.
    fn has_deleted(&mut self, did: &str, seqs: Range<u64>, disk: &mut Disk<'_>) -> Result<bool, StoreError> {
        let deletes = |message: &Message| {
            let effect = Frame::decode(&message.bytes).map(|frame| rules::effect(&frame));
            seqs.contains(&message.seq)
                && matches!(effect, Ok(Effect::Replace(_) | Effect::Delete | Effect::Restart(_)))
        };
        for index in self.segments_of(did, disk)? {
            if self.catalog.seqs(index).1 >= seqs.start
                && let Some(found) = self.sealed_messages(index, did, disk)?
                && found.iter().any(|found| deletes(&found.message))
            {
                return Ok(true);
            }
        }
        Ok(self.window.of(did).any(|(message, _)| deletes(message)))
    }

    fn outdated(&mut self, did: &str, seq: u64, effect: Effect, disk: &mut Disk<'_>) -> Result<Outdated, StoreError> {
        let mut is_certain = true;
        let paths = match effect {
            Effect::Replace(paths) => paths.into_iter().map(Some).collect(),
            Effect::Delete => vec![None],
            Effect::Restart(_) if let Some(&is_reset) = self.resets.get(&seq) => {
                if is_reset {
                    vec![None]
                } else {
                    Vec::new()
                }
            }
            Effect::Restart(tree) => {
                let before = self.head(did, seq, disk)?.map(|head| head.tree);
                if before.is_none() && self.catalog.lost().next().is_some() {
                    is_certain = false;
                    self.news.push(News::Unsure(seq, did.to_owned()));
                }
                self.needs_heads |= tree == before && self.window.head(did, seq).is_none();
                if tree == before { Vec::new() } else { vec![None] }
            }
            Effect::SwitchOff | Effect::SwitchOn | Effect::Nothing => Vec::new(),
        };
        Ok(Outdated { paths, is_certain })
    }

    /// Hides an account's records in some of the segments: these paths, or everything.
    fn hide_sealed(
        &mut self,
        segments: &[usize],
        did: &str,
        before: u64,
        paths: &[Option<String>],
        disk: &mut Disk<'_>,
    ) -> Result<(), StoreError> {
        if paths.is_empty() {
            return Ok(());
        }
        let paths: Option<BTreeSet<&str>> = paths.iter().map(Option::as_deref).collect();
        let mut hidden = Vec::new();
        for &index in segments {
            if self.catalog.seqs(index).0 >= before {
                break;
            }
            let found = self.catalog.read_shard_of(index, did, self.metadata.next_seq, disk, |segment, disk| {
                let Some(paths) = &paths else { return segment.records_before(did, before, disk) };
                let versions = segment.records_at(did, paths, disk)?.into_iter();
                Ok(versions.filter(|found| found.message.seq < before).map(|found| found.record).collect())
            });
            let found = found?.unwrap_or_default();
            if !found.is_empty() {
                self.candidates.insert(index);
            }
            hidden.extend(found);
        }
        self.hide_records(&hidden, disk)
    }

    /// Hides any number of records.
    pub(super) fn hide_records(&mut self, records: &[u64], disk: &mut Disk<'_>) -> Result<(), StoreError> {
        Ok(records.chunks(WORDS_MAX).try_for_each(|part| self.tombstones.hide(part.iter().copied(), disk))?)
    }

    /// An account's head before a message. `None` if it had written nothing, or if the head may be in a quarantined segment.
    pub(crate) fn head(&mut self, did: &str, before: u64, disk: &mut Disk<'_>) -> Result<Option<Head>, StoreError> {
        if let Some(head) = self.window.head(did, before) {
            return Ok(Some(head));
        }
        let (segments, indexed) = match self.indexed_head(did, disk)? {
            Some(IndexedHead { seq, head: Some(head) }) if seq < before => {
                (self.catalog.unindexed.range(self.catalog.first_after(seq)..).copied().collect(), Some(head))
            }
            Some(_) => (self.segments_of(did, disk)?, None),
            None => (self.catalog.unindexed.iter().copied().collect(), None),
        };
        for index in segments.into_iter().rev() {
            let Some(found) = self.sealed_messages(index, did, disk)? else { return Ok(None) };
            let earlier = found.iter().rev().filter(|found| found.message.seq < before);
            let head = earlier.into_iter().find_map(|it| rules::head(&Frame::decode(&it.message.bytes).ok()?));
            if head.is_some() {
                return Ok(head);
            }
        }
        Ok(indexed)
    }

    /// An account's messages in a segment; `None` if its shard is quarantined.
    pub(super) fn sealed_messages(
        &mut self,
        index: usize,
        did: &str,
        disk: &mut Disk<'_>,
    ) -> Result<Option<Vec<Found>>, SegmentError> {
        self.catalog.read_shard_of(index, did, self.metadata.next_seq, disk, |segment, disk| segment.account(did, disk))
    }

    /// Reinstates a segment that was quarantined, if it can be read again.
    pub(super) fn reinstate(&mut self, index: usize, disk: &mut Disk<'_>) -> Result<(), StoreError> {
        let Some(loss) = self.catalog.reinstate(index, disk)? else { return Ok(()) };
        // It may be damaged once more while it is read.
        if !self.hide_again(index, loss.since, disk)? || self.catalog.why(index).is_some() {
            self.catalog.quarantine(loss);
        }
        Ok(())
    }

    /// Hides in a segment what was deleted since that message. Returns whether all messages since then could be read.
    fn hide_again(&mut self, index: usize, since: u64, disk: &mut Disk<'_>) -> Result<bool, StoreError> {
        for first in (since..self.metadata.next_seq).step_by(PAGE as usize) {
            let (messages, missing) = self.stored(first..=first + PAGE - 1, disk)?;
            if !missing.is_empty() {
                return Ok(false);
            }
            for (Message { seq, bytes, .. }, _) in messages {
                let Ok(frame) = Frame::decode(&bytes) else { continue };
                let did = Subject::in_frame(&frame).did;
                let paths = self.outdated(did, seq, rules::effect(&frame), disk)?.paths;
                self.hide_sealed(&[index], did, seq, &paths, disk)?;
            }
        }
        Ok(true)
    }
}
