//! The stored records of one account, and how a repair adds to them.

use super::entries::Entry;
use super::{News, Store, StoreError};
use crate::rules::{self, Head};
use atproto::wire::mst::Tree;
use atproto::wire::{Cid, Frame};
use contract::{Blob, Disk};
use std::collections::BTreeMap;

#[derive(Debug, Default)]
pub(crate) struct Holdings {
    pub head: Option<Head>,
    /// The block of that commit.
    pub commit: Vec<u8>,
    /// The last change of each path, unless it is hidden.
    pub paths: BTreeMap<String, Version>,
    /// Whether a damaged segment may have more.
    pub is_partial: bool,
}

#[derive(Debug)]
pub(crate) struct Version {
    pub rev: String,
    /// `None` if the record is deleted, or came without its contents.
    pub record: Option<Cid>,
}

impl Holdings {
    fn add(&mut self, message: &[u8], is_hidden: impl Fn(usize) -> bool) {
        let Ok(frame) = Frame::decode(message) else { return };
        let Some(blocks) = rules::blocks(&frame) else { return };
        let Some(head) = rules::head_in(&frame, &blocks) else { return };
        for (index, (path, cid)) in rules::changes(&frame).into_iter().enumerate() {
            if !is_hidden(index) {
                let record = cid.filter(|cid| blocks.get(cid).is_some());
                self.paths.insert(path.to_owned(), Version { rev: head.rev.clone(), record });
            }
        }
        self.commit = blocks.get(&head.commit).unwrap_or_default().to_vec();
        self.head = Some(head);
    }

    /// Whether the records make up the signed tree of that revision or a later one.
    pub fn is_in_step(&self, rev: &str) -> bool {
        let Some(head) = self.head.as_ref().filter(|head| *head.rev >= *rev) else { return false };
        let mut tree = Tree::empty();
        let no_blocks = BTreeMap::<Cid, Blob>::new();
        for (path, version) in &self.paths {
            let Some(record) = version.record else { continue };
            let Ok((grown, _)) = tree.insert(&no_blocks, path, record) else { return false };
            tree = grown;
        }
        tree.seal(|_, _| ()) == head.tree
    }
}

impl Store {
    pub(crate) fn is_inactive(&self, did: &str) -> bool {
        self.metadata.off.contains(did)
    }

    pub(crate) fn holdings(&mut self, did: &str, disk: &mut Disk<'_>) -> Result<Holdings, StoreError> {
        let mut holdings = Holdings::default();
        for index in 0..self.catalog.len() {
            let found = self.sealed_messages(index, did, disk)?;
            holdings.is_partial |= found.is_none();
            for found in found.into_iter().flatten() {
                holdings.add(&found.message.bytes, |nth| self.tombstones.is_hidden(found.record + nth as u64));
            }
        }
        let unsealed: Vec<_> = self.window.of(did).collect();
        for (message, hidden) in unsealed.into_iter().rev() {
            holdings.add(&message.bytes, |nth| hidden[nth]);
        }
        Ok(holdings)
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
