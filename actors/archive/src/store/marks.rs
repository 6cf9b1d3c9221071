//! Which accounts are out of step with their repositories. A mark is logged before the message that causes it.

use super::entries::Entry;
use super::{Limits, Store, StoreError};
use crate::rules::{self, Head};
use crate::segment::Subject;
use atproto::wire::Frame;
use atproto::wire::mst::Tree;
use contract::Disk;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Mark {
    pub did: String,
    /// The account has reached at least this revision.
    pub rev: String,
    /// Whether deleted records may be in view. Otherwise, only records from before the archive's time are missing.
    pub is_urgent: bool,
}

/// The comparison that is due for all accounts of the relay.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Survey {
    #[default]
    Nothing,
    /// Revision and status, after a gap.
    Heads,
    /// Also the records, after a mark found no room.
    Records,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Marks {
    /// Only a node that repairs accounts checks their chains.
    pub is_checking: bool,
    pub accounts: BTreeMap<String, Mark>,
    /// The marked accounts that are inactive. Their marks take no room, because no repair can free it. The store keeps
    /// every inactive account in memory anyway.
    inactive: BTreeSet<String>,
    pub survey: Survey,
    /// The owner takes these three: new marks, and whether there was a gap or a mark without room.
    pub added: Vec<Mark>,
    pub had_gap: bool,
    pub had_overflow: bool,
    /// Accounts with an `#account`, since the owner has set it to `Some`.
    pub switched: Option<BTreeSet<String>>,
    limits: Limits,
}

/// The changes that the earlier messages of a batch will make once they are applied.
#[derive(Default)]
pub(super) struct Unapplied {
    heads: BTreeMap<String, Head>,
    off: BTreeSet<String>,
}

impl Marks {
    /// The state of a checkpoint without entries about marks.
    pub(super) fn implied(gap: u64, limits: Limits) -> Marks {
        Marks { survey: if gap > 0 { Survey::Heads } else { Survey::Nothing }, limits, ..Marks::default() }
    }

    pub(super) fn checkpoint(&self, gap: u64) -> impl Iterator<Item = Entry> {
        let survey = (self.survey != Marks::implied(gap, self.limits).survey).then_some(Entry::Survey(self.survey));
        self.accounts.values().cloned().map(Entry::Marked).chain(survey)
    }

    /// Half of the room is reserved for urgent marks.
    pub fn is_crowded(&self) -> bool {
        self.active() >= self.limits.marked_max / 2
    }

    fn active(&self) -> usize {
        self.accounts.len() - self.inactive.len()
    }

    pub(super) fn set_inactive(&mut self, did: &str, is_inactive: bool) {
        if is_inactive && self.accounts.contains_key(did) {
            self.inactive.insert(did.to_owned());
        } else {
            self.inactive.remove(did);
        }
    }

    pub(super) fn remove(&mut self, did: &str) {
        self.accounts.remove(did);
        self.inactive.remove(did);
    }

    pub(super) fn add(&mut self, mut mark: Mark, is_inactive: bool) {
        if let Some(earlier) = self.accounts.remove(&mark.did) {
            mark.rev = mark.rev.max(earlier.rev);
            mark.is_urgent |= earlier.is_urgent;
        }
        self.added.push(mark.clone());
        let did = mark.did.clone();
        self.accounts.insert(did.clone(), mark);
        self.set_inactive(&did, is_inactive);
    }

    pub(super) fn note_gap(&mut self) {
        self.survey = self.survey.max(Survey::Heads);
        self.had_gap = true;
    }

    fn entry(&mut self, mark: Mark) -> Entry {
        let has_room = if mark.is_urgent { self.active() < self.limits.marked_max } else { !self.is_crowded() };
        if has_room || self.accounts.contains_key(&mark.did) { Entry::Marked(mark) } else { self.overflow() }
    }

    fn overflow(&mut self) -> Entry {
        self.had_overflow = true;
        Entry::Survey(Survey::Records)
    }
}

impl Store {
    /// The accounts whose records may differ from their repositories, because their repair is pending.
    pub fn out_of_step(&self) -> impl Iterator<Item = &str> {
        self.marks.accounts.keys().map(String::as_str)
    }

    /// Whether all accounts that [gaps](Store::last_gap) have affected are repaired or [known](Store::out_of_step).
    pub fn is_surveyed(&self) -> bool {
        self.marks.survey == Survey::Nothing
    }

    /// The message after which a replay may start. Before a new beginning, the relay's numbers meant other events.
    pub(crate) fn replay_start(&self) -> u64 {
        if self.is_surveyed() && !self.metadata.is_anew { 0 } else { self.metadata.gap }
    }

    pub(crate) fn mark(&mut self, marks: Vec<Mark>, disk: &mut Disk<'_>) -> Result<(), StoreError> {
        let entries = marks.into_iter().map(|mark| self.marks.entry(mark)).collect();
        self.commit(entries, disk)
    }

    pub(crate) fn unmark(&mut self, did: &str, disk: &mut Disk<'_>) -> Result<(), StoreError> {
        self.commit(vec![Entry::Unmarked(did.to_owned())], disk)
    }

    /// Frees the room of a mark, and leaves its account to a later survey.
    pub(crate) fn evict(&mut self, did: &str, disk: &mut Disk<'_>) -> Result<(), StoreError> {
        let entries = vec![self.marks.overflow(), Entry::Unmarked(did.to_owned())];
        self.commit(entries, disk)
    }

    pub(crate) fn finish_survey(&mut self, disk: &mut Disk<'_>) -> Result<(), StoreError> {
        self.commit(vec![Entry::Survey(Survey::Nothing)], disk)
    }

    /// Adds a mark to `entries` if the event does not follow from its account's last one. Returns whether the event is new.
    pub(super) fn check_chain(
        &mut self,
        bytes: &[u8],
        unapplied: &mut Unapplied,
        entries: &mut Vec<Entry>,
        disk: &mut Disk<'_>,
    ) -> Result<bool, StoreError> {
        let Some(Ok(frame)) = self.marks.is_checking.then(|| Frame::decode(bytes)) else { return Ok(true) };
        let did = Subject::in_frame(&frame).did.to_owned();
        if let Frame::Account(event) = frame {
            if let Some(switched) = &mut self.marks.switched {
                switched.insert(did.clone());
            }
            if !event.active {
                unapplied.off.insert(did);
            } else if self.is_inactive(&did) || unapplied.off.contains(&did) {
                // It may return from a deletion, and its repository could not be fetched meanwhile.
                entries.push(self.marks.entry(Mark { did, rev: String::new(), is_urgent: true }));
            }
            return Ok(true);
        }
        let Some(head) = rules::head(&frame) else { return Ok(true) };
        let last = match unapplied.heads.get(&did) {
            Some(last) => Some(last.clone()),
            None => self.head(&did, u64::MAX, disk)?,
        };
        // A repair may have overtaken the stream, and a restored relay repeats commits. They would bring back deleted records.
        let is_commit = matches!(frame, Frame::Commit(_));
        if last.as_ref().is_some_and(|last| head.rev < last.rev || head.rev == last.rev && is_commit) {
            return Ok(false);
        }
        let tree = last.as_ref().map_or_else(|| Tree::empty().seal(|_, _| ()), |last| last.tree);
        let follows = match &frame {
            Frame::Commit(event) if event.too_big => false,
            Frame::Commit(event) if event.prev_data.is_some() => event.prev_data == Some(tree),
            Frame::Commit(event) => event.since == last.as_ref().map(|last| &*last.rev),
            _ => head.tree == tree,
        };
        if !follows {
            entries.push(self.marks.entry(Mark { did: did.clone(), rev: head.rev.clone(), is_urgent: last.is_some() }));
        }
        unapplied.heads.insert(did, head);
        Ok(true)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::planted::Planted;
    use atproto::wire::frame::AccountEvent;
    use kit::FakeDisk;

    fn open(disk: &mut Disk<'_>) -> Store {
        let config = component::config::defaults().unwrap();
        let limits = Limits { marked_max: 4, ..Limits::default() };
        Store::open_within(&config, [1, 2], Planted::default(), limits, disk).unwrap().0
    }

    fn set_status(store: &mut Store, did: &str, status: Option<&str>, disk: &mut Disk<'_>) {
        let event = AccountEvent { seq: store.cursor() + 1, did, time: "", active: status.is_none(), status };
        store.add(0, vec![Frame::Account(event).encode().into()], disk).unwrap();
    }

    #[test]
    fn marks_of_inactive_accounts_take_no_room() {
        let mut fake = FakeDisk::default();
        let disk = &mut Disk::new(&mut fake);
        let mut store = open(disk);
        let dids = ["a", "b", "c", "d", "e"].map(|name| format!("did:web:{name}.test"));
        for did in &dids {
            store.mark(vec![Mark { did: did.clone(), rev: String::new(), is_urgent: false }], disk).unwrap();
            set_status(&mut store, did, Some("deactivated"), disk);
        }
        store.seal(disk).unwrap();
        let mut store = open(disk);
        assert_eq!(store.out_of_step().count(), dids.len());
        assert!(store.is_surveyed() && !store.marks.is_crowded());
        set_status(&mut store, &dids[0], None, disk);
        set_status(&mut store, &dids[1], None, disk);
        assert!(store.marks.is_crowded());
    }
}
