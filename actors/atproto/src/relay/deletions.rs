//! Which records of the relay's window may no longer be served.
//!
//! A deletion is newer than what it deletes, so the window itself has everything that this index needs.

use crate::wire::car::write_car;
use crate::wire::frame::{Action, CommitEvent, IdentityEvent, RecordOp};
use crate::wire::{Blocks, Cid, Commit, Frame};
use contract::Blob;
use std::collections::BTreeMap;

/// Stands for every path of an account. No record has it.
const ALL_RECORDS: &str = "*";

/// The accounts that have deleted something, or are inactive.
#[derive(Clone, Debug, Default)]
pub(super) struct Deletions {
    accounts: BTreeMap<String, Account>,
    /// The last commit or `#sync` of each account in the window.
    heads: BTreeMap<String, Head>,
    /// The last event that deleted something.
    pub(super) last: u64,
}

#[derive(Clone, Copy, Debug)]
struct Head {
    seq: u64,
    tree: Option<Cid>,
}

/// Sequence numbers of events; 0 if there is none.
#[derive(Clone, Debug, Default)]
struct Account {
    /// The deletions of each path, oldest first. `None` stands for the whole account.
    deleted: BTreeMap<Option<String>, Vec<u64>>,
    inactive: u64,
}

impl Deletions {
    pub(super) fn note(&mut self, message: &[u8]) {
        match Frame::decode(message) {
            Ok(Frame::Commit(event)) => {
                // The relay passes on commits of active accounts only.
                self.activate(event.repo);
                let before =
                    self.heads.insert(event.repo.to_owned(), Head { seq: event.seq, tree: tree(event.blocks) });
                // The missing commits may have deleted any record.
                if event.prev_data.is_some() && before.is_some_and(|before| before.tree != event.prev_data) {
                    self.delete(event.repo, Some(ALL_RECORDS), event.seq);
                }
                for op in event.ops.iter().filter(|op| op.action == Action::Delete) {
                    self.delete(event.repo, Some(op.path), event.seq);
                }
            }
            Ok(Frame::Sync(event)) => {
                let head = Head { seq: event.seq, tree: tree(event.blocks) };
                // It does not say which records are left.
                if self.heads.insert(event.did.to_owned(), head).is_some_and(|before| before.tree != head.tree) {
                    self.delete(event.did, Some(ALL_RECORDS), event.seq);
                }
            }
            Ok(Frame::Account(event)) if event.active => self.activate(event.did),
            Ok(Frame::Account(event)) if event.status == Some("deleted") => self.delete(event.did, None, event.seq),
            Ok(Frame::Account(event)) => self.accounts.entry(event.did.to_owned()).or_default().inactive = event.seq,
            _ => {}
        }
    }

    fn activate(&mut self, did: &str) {
        if let Some(account) = self.accounts.get_mut(did) {
            account.inactive = 0;
        }
    }

    fn delete(&mut self, did: &str, path: Option<&str>, seq: u64) {
        let account = self.accounts.entry(did.to_owned()).or_default();
        account.deleted.entry(path.map(str::to_owned)).or_default().push(seq);
        self.last = seq;
    }

    /// Drops what concerns only events up to `gone`.
    pub(super) fn forget(&mut self, gone: u64) {
        self.heads.retain(|_, head| head.seq > gone);
        self.accounts.retain(|_, account| {
            account.deleted.retain(|_, seqs| {
                seqs.retain(|seq| *seq > gone);
                !seqs.is_empty()
            });
            account.inactive > gone || !account.deleted.is_empty()
        });
    }

    /// The event as a replay has it: without deleted records, and without those of an inactive account.
    pub(super) fn visible(&self, message: &Blob) -> Blob {
        self.without(message, |account, path, seq| seq < account.inactive || account.deletes(path, seq, u64::MAX))
    }

    /// The event without the records that events up to `until` have deleted.
    pub(super) fn erased(&self, message: &Blob, until: u64) -> Blob {
        self.without(message, |account, path, seq| account.deletes(path, seq, until))
    }

    fn without(&self, message: &Blob, is_hidden: impl Fn(&Account, Option<&str>, u64) -> bool) -> Blob {
        let is_hidden =
            |did: &str, path: Option<&str>, seq| self.accounts.get(did).is_some_and(|it| is_hidden(it, path, seq));
        match Frame::decode(message) {
            Ok(Frame::Commit(event)) => {
                let (hidden, visible): (Vec<&RecordOp<'_>>, _) = (event.ops.iter())
                    .filter(|op| op.cid.is_some())
                    .partition(|op| is_hidden(event.repo, Some(op.path), event.seq));
                // Equal records share a block.
                let is_shared = |cid: &Cid| visible.iter().any(|op| op.cid == Some(*cid));
                let cut: Vec<Cid> = hidden.iter().filter_map(|op| op.cid).filter(|cid| !is_shared(cid)).collect();
                if cut.is_empty() { message.clone() } else { cut_out(event, &cut) }
            }
            Ok(Frame::Identity(event)) if is_hidden(event.did, None, event.seq) => {
                Frame::Identity(IdentityEvent { handle: None, ..event }).encode().into()
            }
            _ => message.clone(),
        }
    }
}

impl Account {
    /// Whether an event after `seq`, and up to `until`, deletes the path or the account.
    fn deletes(&self, path: Option<&str>, seq: u64, until: u64) -> bool {
        let lists = [None, path, path.and(Some(ALL_RECORDS))].map(|key| self.deleted.get(&key.map(str::to_owned)));
        let next = |seqs: &Vec<u64>| seqs.get(seqs.partition_point(|it| *it <= seq)).copied();
        lists.into_iter().flatten().filter_map(next).any(|deletion| deletion <= until)
    }
}

fn tree(archive: &[u8]) -> Option<Cid> {
    let blocks = Blocks::read_unchecked(archive).ok()?;
    Some(Commit::read(blocks.get(&blocks.root())?).ok()?.data)
}

fn cut_out(event: CommitEvent<'_>, records: &[Cid]) -> Blob {
    let blocks = Blocks::read(event.blocks).ok();
    let kept: Vec<_> = blocks.iter().flat_map(Blocks::iter).filter(|(cid, _)| !records.contains(cid)).collect();
    let blocks = write_car(&event.commit, kept.iter().map(|(cid, block)| (cid, *block)));
    Frame::Commit(CommitEvent { blocks: &blocks, ..event }).encode().into()
}
