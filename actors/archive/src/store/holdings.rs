//! The stored records of one account, and how a repair adds to them.

use super::entries::Entry;
use super::{News, Store, StoreError};
use crate::budget::Budget;
use crate::rules::{self, Effect, Head};
use crate::segment::{Message, Segment};
use atproto::wire::{Cid, Frame};
use contract::{Blob, Disk};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// An account's records as of some message. [`Store::gather`] reads them in steps, between which the stream goes on.
#[derive(Clone, Debug, Default)]
pub(crate) struct Holdings {
    pub head: Option<Head>,
    /// The block of that commit.
    pub commit: Vec<u8>,
    /// The last change of each path, unless it is hidden.
    pub paths: BTreeMap<Arc<str>, Version>,
    /// The paths that have changed since the revision `since`, or that the stream has changed since the first step.
    pub changed: BTreeSet<Arc<str>>,
    /// Whether a damaged segment may have more.
    pub is_partial: bool,
    /// Whether a `#sync` or the account's deletion may have hidden what earlier steps have read.
    pub is_void: bool,
    since: Option<String>,
    /// The store's last message at the first step.
    begun: Option<u64>,
    /// The messages up to this one have been read.
    after: u64,
}

#[derive(Clone, Debug)]
pub(crate) struct Version {
    pub rev: Arc<str>,
    /// `None` if the record is deleted, or came without its contents.
    pub record: Option<Cid>,
}

impl Holdings {
    /// Holdings that will list the paths that have [changed](Holdings::changed) since a revision.
    pub fn since(rev: &str) -> Holdings {
        Holdings { since: Some(rev.to_owned()), ..Holdings::default() }
    }

    pub fn record(&self, path: &str) -> Option<Cid> {
        self.paths.get(path)?.record
    }

    /// Frees some of the paths, and returns whether none is left.
    pub fn release(&mut self, budget: &mut Budget) -> bool {
        budget.drain(|| self.paths.pop_first())
    }

    /// The first path after this one.
    pub fn next_after(&self, path: &str) -> Option<(&Arc<str>, &Version)> {
        self.paths.range::<str, _>((std::ops::Bound::Excluded(path), std::ops::Bound::Unbounded)).next()
    }

    fn add(&mut self, message: &Message, is_hidden: impl Fn(usize) -> bool, budget: &mut Budget) {
        self.after = message.seq;
        budget.spend_on_bytes(message.bytes.len());
        let Ok(frame) = Frame::decode(&message.bytes) else { return };
        let is_new = Some(message.seq) > self.begun;
        self.is_void |= is_new && matches!(rules::effect(&frame), Effect::Delete | Effect::Restart(_));
        let Some(blocks) = rules::blocks(&frame) else { return };
        let Some(head) = rules::head_in(&frame, &blocks) else { return };
        let is_change = |since: &String| if is_new { !rules::is_repair(&frame) } else { head.rev > *since };
        let is_change = self.since.as_ref().is_some_and(is_change);
        let rev = Arc::from(&*head.rev);
        for (index, (path, cid)) in rules::changes(&frame).into_iter().enumerate() {
            if !is_hidden(index) {
                let path = Arc::from(path);
                let record = cid.filter(|cid| blocks.get(cid).is_some());
                self.changed.extend(is_change.then(|| Arc::clone(&path)));
                self.paths.insert(path, Version { rev: Arc::clone(&rev), record });
            }
        }
        self.commit = blocks.get(&head.commit).unwrap_or_default().to_vec();
        self.head = Some(head);
    }
}

impl Store {
    /// Reads further messages of an account, and returns whether `holdings` has all of them now.
    pub(crate) fn gather(
        &mut self,
        did: &str,
        holdings: &mut Holdings,
        budget: &mut Budget,
        disk: &mut Disk<'_>,
    ) -> Result<bool, StoreError> {
        holdings.begun.get_or_insert(self.last());
        while let Some(index) = self.segments_after(did, holdings.after, 1, disk)?.pop() {
            if budget.is_spent() {
                return Ok(false);
            }
            budget.spend(Budget::SEGMENT);
            self.gather_cluster(index, did, holdings, budget, disk)?;
        }
        let unsealed: Vec<_> = self.window.of(did).take_while(|(message, _)| message.seq > holdings.after).collect();
        for (message, hidden) in unsealed.into_iter().rev() {
            if budget.is_spent() {
                return Ok(false);
            }
            holdings.add(message, |nth| hidden[nth], budget);
        }
        holdings.after = self.last();
        Ok(true)
    }

    /// Reads the account's next cluster in a segment.
    fn gather_cluster(
        &mut self,
        index: usize,
        did: &str,
        holdings: &mut Holdings,
        budget: &mut Budget,
        disk: &mut Disk<'_>,
    ) -> Result<(), StoreError> {
        let after = holdings.after;
        let read = self.catalog.read_shard_of(index, did, self.metadata.next_seq, disk, |segment, disk| {
            let mut clusters = segment.clusters_after(did, after, disk)?.into_iter();
            let found = segment.messages_in(clusters.next().map(|(place, _)| place), |it| it.seq > after, disk)?;
            Ok((found, clusters.next().map(|(_, first)| first)))
        })?;
        holdings.is_partial |= read.is_none();
        let (found, next) = read.unwrap_or_default();
        for found in found {
            holdings.add(&found.message, |nth| self.tombstones.is_hidden(found.record + nth as u64), budget);
        }
        holdings.after = next.map_or(self.catalog.seqs(index).1, |first| first - 1);
        Ok(())
    }

    /// Whether the store may have a commit of the account that no deletion of the account has followed.
    pub(crate) fn may_have_records(&mut self, did: &str, disk: &mut Disk<'_>) -> Result<bool, StoreError> {
        let verdict = |message: &Message| match rules::effect(&Frame::decode(&message.bytes).ok()?) {
            Effect::Delete => Some(false),
            Effect::Replace(_) => Some(true),
            _ => None,
        };
        if let Some(verdict) = self.window.of(did).find_map(|(message, _)| verdict(message)) {
            return Ok(verdict);
        }
        for index in self.segments_of(did, disk)?.into_iter().rev() {
            let Some(found) = self.sealed_messages(index, did, disk)? else { return Ok(true) };
            if let Some(verdict) = found.iter().rev().find_map(|found| verdict(&found.message)) {
                return Ok(verdict);
            }
        }
        Ok(false)
    }

    /// The accounts of the segment or window that follows a message, and the last message of that.
    pub(crate) fn accounts_after(&mut self, seq: u64, disk: &mut Disk<'_>) -> Result<(Vec<String>, u64), StoreError> {
        let index = self.catalog.first_after(seq);
        if index >= self.catalog.len() {
            return Ok((self.window.accounts().cloned().collect(), self.last()));
        }
        let accounts = self.catalog.read_intact(index, self.metadata.next_seq, disk, Segment::accounts)?;
        Ok((accounts.unwrap_or_default(), self.catalog.seqs(index).1))
    }

    /// Takes a message that the archive has made itself. Like [`Store::add`], it is followed by [`Store::tend`].
    pub(crate) fn add_repair(
        &mut self,
        time_us: u64,
        message: Blob,
        disk: &mut Disk<'_>,
    ) -> Result<Vec<News>, StoreError> {
        assert!(Frame::decode(&message).is_ok_and(|frame| rules::is_repair(&frame)), "a repair is a valid frame");
        if !self.is_begun {
            self.begin_window(disk)?;
        }
        self.commit(vec![Entry::Message(time_us, message)], disk)?;
        Ok(self.news())
    }
}
