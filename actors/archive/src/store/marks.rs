//! Which accounts are out of step with their repositories. A mark is logged before the message that causes it.
//!
//! | mark | without room in memory | found again by |
//! |---|---|---|
//! | urgent | it is *deferred* to the table of accounts, and readers are still warned | a survey, or the account's next commit or activation |
//! | of the backfill | it is dropped | the backfill's next pass |
//!
//! A mark ends without a fetch if the stored records make up the stored commit. That says nothing about a *suspect*: an account
//! that may have a later commit, of which no trustworthy revision is known.

use super::accounts::Status;
use super::entries::Entry;
use super::{Limits, Store, StoreError};
use crate::rules::{self, Head};
use crate::segment::{Message, Subject};
use crate::verifier::{Reason, Verdict};
use atproto::identity::syntax::Tid;
use atproto::wire::Frame;
use atproto::wire::mst::Tree;
use contract::Disk;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The messages that date the archive's beginning, and how far visible ones are searched for.
const SAMPLE: u32 = 100;
const SEARCHED_MAX: u64 = 100_000;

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
    /// Revision and status, after a gap or after an urgent mark found no room.
    Heads,
    /// Only earlier releases write this. It stands for `Heads` and a pass of the backfill.
    Records,
}

/// The progress of the backfill, which passes over the relay's accounts in order.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Backfill {
    /// The last account that the current pass has dealt with; empty at its start, and `None` between passes.
    pub cursor: Option<String>,
    /// The number of accounts up to the cursor.
    pub checked: u64,
    /// Whether an account was left to a pass that has yet to start.
    pub is_due: bool,
}

/// The progress of the backfill, as commands show it.
#[derive(Clone, Debug)]
pub struct BackfillProgress {
    /// The last account that the current pass has checked; `None` between passes.
    pub cursor: Option<String>,
    /// The accounts that the current or last pass has checked.
    pub checked: u64,
    /// The accounts that wait for their fetch.
    pub waiting: usize,
    /// Whether accounts were left to a pass that has yet to start.
    pub is_due: bool,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Marks {
    /// Whether the chains of commits are checked.
    pub is_checking: bool,
    /// Whether nobody repairs accounts. A mark then stays for good, so it is set only for records that may be out of date.
    is_offline: bool,
    /// The suspects, each with the value of `suspicions` when it last became one.
    pub suspects: BTreeMap<String, u64>,
    pub suspicions: u64,
    /// The result of [`Store::first_revision`], once it is final.
    first_revision: Option<String>,
    pub accounts: BTreeMap<String, Mark>,
    /// Whether accounts are marked for the records that they wrote before the archive's time.
    pub is_backfilling: bool,
    /// The marked accounts that are inactive. Their marks take no room, because they leave memory at their next turn.
    inactive: BTreeSet<String>,
    /// The number of other marks: those of the backfill, and the urgent ones.
    active: [usize; 2],
    pub backfill: Backfill,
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
        let backfill = (self.backfill != Backfill::default()).then(|| Entry::Backfill(self.backfill.clone()));
        let suspects = self.suspects.keys().cloned().map(Entry::Suspect);
        self.accounts.values().cloned().map(Entry::Marked).chain(survey).chain(backfill).chain(suspects)
    }

    pub(super) fn suspect(&mut self, did: String) {
        self.suspicions += 1;
        self.suspects.insert(did, self.suspicions);
    }

    /// The entries that make an account a suspect.
    fn suspect_entries(&mut self, did: &str) -> Vec<Entry> {
        let has_room = self.suspects.len() < self.limits.marked_max || self.suspects.contains_key(did);
        // Without room, the next survey finds the account's revision.
        self.had_overflow |= !has_room;
        let suspicion = if has_room { Entry::Suspect(did.to_owned()) } else { Entry::Survey(Survey::Heads) };
        let mark = Mark { did: did.to_owned(), rev: String::new(), is_urgent: true };
        [suspicion].into_iter().chain(self.entries(mark)).collect()
    }

    /// Each kind of mark has its own room, so the backfill cannot displace an urgent one.
    pub fn has_room(&self, is_urgent: bool) -> bool {
        self.active[usize::from(is_urgent)] < self.limits.marked_max / if is_urgent { 1 } else { 2 }
    }

    pub(super) fn set_inactive(&mut self, did: &str, is_inactive: bool) {
        if let Some(mark) = self.remove(did) {
            self.insert(mark, is_inactive);
        }
    }

    pub(super) fn remove(&mut self, did: &str) -> Option<Mark> {
        let mark = self.accounts.remove(did)?;
        if !self.inactive.remove(did) {
            self.active[usize::from(mark.is_urgent)] -= 1;
        }
        Some(mark)
    }

    fn insert(&mut self, mark: Mark, is_inactive: bool) {
        if is_inactive {
            self.inactive.insert(mark.did.clone());
        } else {
            self.active[usize::from(mark.is_urgent)] += 1;
        }
        self.accounts.insert(mark.did.clone(), mark);
    }

    pub(super) fn set_survey(&mut self, survey: Survey) {
        self.survey = survey.min(Survey::Heads);
        self.backfill.is_due |= survey == Survey::Records;
    }

    pub(super) fn note_gap(&mut self) {
        self.survey = self.survey.max(Survey::Heads);
        self.had_gap = true;
    }

    /// The entries that record a mark.
    fn entries(&mut self, mark: Mark) -> Vec<Entry> {
        let is_wanted = mark.is_urgent || self.is_backfilling;
        if is_wanted && self.has_room(mark.is_urgent) || self.accounts.contains_key(&mark.did) {
            vec![Entry::Marked(mark)]
        } else {
            self.overflow(mark)
        }
    }

    /// The entries that leave an account to a later pass.
    fn overflow(&mut self, mark: Mark) -> Vec<Entry> {
        if mark.is_urgent {
            self.had_overflow = true;
            return vec![Entry::Survey(Survey::Heads), Entry::Deferred(mark)];
        }
        if self.backfill.is_due {
            return Vec::new();
        }
        vec![Entry::Backfill(Backfill { is_due: true, ..self.backfill.clone() })]
    }
}

impl Store {
    /// The progress of the backfill.
    pub fn backfill(&self) -> BackfillProgress {
        let Backfill { cursor, checked, is_due } = self.marks.backfill.clone();
        let waiting = self.marks.accounts.values().filter(|mark| !mark.is_urgent).count();
        BackfillProgress { cursor, checked, waiting, is_due }
    }

    /// Whether an account is marked, in memory or on disk.
    pub fn awaits_repair(&mut self, did: &str, disk: &mut Disk<'_>) -> Result<bool, StoreError> {
        Ok(self.mark_of(did, disk)?.is_some())
    }

    /// Checks each account's chain of commits from now on, as a node's store does.
    pub fn check_chains(&mut self) {
        self.marks.is_checking = true;
    }

    /// Like [`Store::check_chains`], for a store whose accounts nobody repairs.
    pub fn check_chains_offline(&mut self) {
        self.marks.is_checking = true;
        self.marks.is_offline = true;
    }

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
        let gap = if self.is_surveyed() && !self.metadata.is_anew { 0 } else { self.metadata.gap };
        gap.max(self.provenance.unordered_until.min(self.last()))
    }

    pub(crate) fn mark(&mut self, marks: Vec<Mark>, disk: &mut Disk<'_>) -> Result<(), StoreError> {
        let entries = marks.into_iter().flat_map(|mark| self.marks.entries(mark)).collect();
        self.commit(entries, disk)
    }

    /// Has an account fetched, although no later revision of it is known.
    pub(crate) fn suspect(&mut self, did: &str, disk: &mut Disk<'_>) -> Result<(), StoreError> {
        let entries = self.marks.suspect_entries(did);
        self.commit(entries, disk)
    }

    pub(crate) fn unmark(&mut self, did: &str, disk: &mut Disk<'_>) -> Result<(), StoreError> {
        self.commit(vec![Entry::Unmarked(did.to_owned())], disk)
    }

    /// Frees the room of these marks, and leaves their accounts to a later pass.
    pub(crate) fn evict(&mut self, marks: Vec<Mark>, disk: &mut Disk<'_>) -> Result<(), StoreError> {
        let mut entries = Vec::new();
        for mark in marks {
            let unmarked = Entry::Unmarked(mark.did.clone());
            entries.extend(self.marks.overflow(mark).into_iter().chain([unmarked]));
        }
        self.commit(entries, disk)
    }

    /// Keeps the mark of an inactive account on disk until the account returns.
    pub(crate) fn defer(&mut self, mark: Mark, disk: &mut Disk<'_>) -> Result<(), StoreError> {
        self.commit(vec![Entry::Deferred(mark)], disk)
    }

    pub(crate) fn set_backfill(&mut self, backfill: Backfill, disk: &mut Disk<'_>) -> Result<(), StoreError> {
        self.commit(vec![Entry::Backfill(backfill)], disk)
    }

    /// An account's mark, whether it is in memory or deferred.
    pub(crate) fn mark_of(&mut self, did: &str, disk: &mut Disk<'_>) -> Result<Option<Mark>, StoreError> {
        if let Some(mark) = self.marks.accounts.get(did) {
            return Ok(Some(mark.clone()));
        }
        Ok(self.status(did, disk)?.deferred.map(|rev| Mark { did: did.to_owned(), rev, is_urgent: true }))
    }

    pub(super) fn apply_mark(&mut self, mark: Mark, disk: &mut Disk<'_>) -> Result<(), StoreError> {
        let mark = self.absorb_earlier(mark, disk)?;
        let Status { is_inactive, deferred } = self.status(&mark.did, disk)?;
        if deferred.is_some() {
            self.accounts.set_status(&mark.did, Status { is_inactive, deferred: None });
        }
        self.marks.added.push(mark.clone());
        self.marks.insert(mark, is_inactive);
        Ok(())
    }

    pub(super) fn apply_unmarking(&mut self, did: &str, disk: &mut Disk<'_>) -> Result<(), StoreError> {
        self.marks.remove(did);
        if self.marks.suspects.contains_key(did) && self.status(did, disk)?.deferred.is_none() {
            self.marks.suspects.remove(did);
        }
        Ok(())
    }

    pub(super) fn apply_deferral(&mut self, mark: Mark, disk: &mut Disk<'_>) -> Result<(), StoreError> {
        let Mark { did, rev, .. } = self.absorb_earlier(mark, disk)?;
        let status = Status { deferred: Some(rev), ..self.status(&did, disk)? };
        self.accounts.set_status(&did, status);
        Ok(())
    }

    /// Combines a mark with the account's earlier one, which leaves memory.
    fn absorb_earlier(&mut self, mut mark: Mark, disk: &mut Disk<'_>) -> Result<Mark, StoreError> {
        if let Some(earlier) = self.mark_of(&mark.did, disk)? {
            self.marks.remove(&mark.did);
            mark.rev = mark.rev.max(earlier.rev);
            mark.is_urgent |= earlier.is_urgent;
        }
        Ok(mark)
    }

    /// Whether an account may have messages although [`Store::head`] finds none.
    pub(crate) fn may_miss_heads(&self) -> bool {
        self.catalog.quarantined().iter().any(|index| self.catalog.unindexed.contains(index))
    }

    pub(crate) fn finish_survey(&mut self, disk: &mut Disk<'_>) -> Result<(), StoreError> {
        self.commit(vec![Entry::Survey(Survey::Nothing)], disk)
    }

    /// A revision from the time at which the archive began: the median of its first commits, unless they are postdated.
    fn first_revision(&mut self, disk: &mut Disk<'_>) -> Result<Option<String>, StoreError> {
        if self.marks.first_revision.is_some() {
            return Ok(self.marks.first_revision.clone());
        }
        let mut first = Vec::new();
        let mut after = 0;
        while first.is_empty() && after < self.last().min(SEARCHED_MAX) {
            first = self.messages(after, SAMPLE, disk)?.0;
            after += u64::from(SAMPLE);
        }
        let rev = |message: &Message| match Frame::decode(&message.bytes) {
            Ok(Frame::Commit(event)) if event.seq != rules::REPAIR_SEQ => Tid::parse(event.rev).ok(),
            _ => None,
        };
        let mut revs: Vec<Tid> = first.iter().filter_map(rev).collect();
        revs.sort_unstable();
        let arrival = first.first().and_then(|message| Tid::new(message.time_us, 0));
        let median = revs.get(revs.len().saturating_sub(1) / 2).copied();
        let earliest = median.into_iter().chain(arrival).min().map(|rev| rev.to_string());
        self.marks.first_revision = earliest.clone().filter(|_| after <= self.last());
        Ok(earliest)
    }

    /// Whether the stream should have brought a commit of that revision. Unless the backfill fetches every account, the
    /// archive must then fetch this one.
    pub(crate) fn has_missed(&mut self, rev: &str, disk: &mut Disk<'_>) -> Result<bool, StoreError> {
        if self.marks.is_backfilling || self.marks.is_offline {
            return Ok(false);
        }
        Ok(self.first_revision(disk)?.is_some_and(|first| *first < *rev))
    }

    /// The entries for a commit or `#sync` that is not stored. It may be genuine all the same, and may delete records.
    pub(super) fn doubt_account(
        &mut self,
        frame: &Frame<'_>,
        reason: Reason,
        unapplied: &Unapplied,
        disk: &mut Disk<'_>,
    ) -> Result<Vec<Entry>, StoreError> {
        let did = Subject::in_frame(frame).did;
        let is_suspect = match self.last_head(did, unapplied, disk)? {
            Some(last) => reason == Reason::Superseded || rules::revision(frame) > Some(&*last.rev),
            None => self.may_miss_heads() || matches!(reason, Reason::Signature | Reason::Unresolved | Reason::Future),
        };
        Ok(if is_suspect { self.marks.suspect_entries(did) } else { Vec::new() })
    }

    fn last_head(&mut self, did: &str, unapplied: &Unapplied, disk: &mut Disk<'_>) -> Result<Option<Head>, StoreError> {
        unapplied.heads.get(did).map_or_else(|| self.head(did, u64::MAX, disk), |last| Ok(Some(last.clone())))
    }

    /// Adds a mark to `entries` if the event does not follow from its account's last one. Returns whether the event is new.
    pub(super) fn check_chain(
        &mut self,
        bytes: &[u8],
        verdict: Verdict,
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
            } else if !self.marks.is_offline && (self.is_inactive(&did, disk)? || unapplied.off.contains(&did)) {
                // It may return from a deletion, and its repository could not be fetched meanwhile.
                let is_urgent = self.status(&did, disk)?.deferred.is_some()
                    || unapplied.heads.contains_key(&did)
                    || self.head(&did, u64::MAX, disk)?.is_some()
                    || self.may_miss_heads();
                entries.extend(self.marks.entries(Mark { did, rev: String::new(), is_urgent }));
            }
            return Ok(true);
        }
        let Some(head) = rules::head(&frame) else { return Ok(true) };
        let last = self.last_head(&did, unapplied, disk)?;
        // A repair may have overtaken the stream, and a restored relay repeats commits. They would bring back deleted records.
        let is_commit = matches!(frame, Frame::Commit(_));
        if last.as_ref().is_some_and(|last| head.rev < last.rev || head.rev == last.rev && is_commit) {
            return Ok(false);
        }
        let empty = || Tree::empty().seal(|_, _| ());
        let tree = last.as_ref().map_or_else(empty, |last| last.tree);
        let follows = match &frame {
            Frame::Commit(event) if event.too_big => false,
            Frame::Commit(event) if event.prev_data.is_some() => event.prev_data == Some(tree),
            // Without `prevData`, a stranger may have removed operations.
            Frame::Commit(event) if verdict == Verdict::Trusted => event.since == last.as_ref().map(|last| &*last.rev),
            _ => head.tree == tree,
        };
        // A relay sends a `#sync` for an account whose commits it has left out. Without a backfill, nothing else fetches them.
        let is_requested = !is_commit && !self.marks.is_backfilling && !self.marks.is_offline && head.tree != empty();
        if !follows || is_requested {
            let since = if let Frame::Commit(event) = &frame { event.since.unwrap_or_default() } else { "" };
            let is_urgent = is_requested || last.is_some() || self.may_miss_heads() || self.has_missed(since, disk)?;
            entries.extend(self.marks.entries(Mark { did: did.clone(), rev: head.rev.clone(), is_urgent }));
        } else if !self.is_surveyed()
            && self.marks.has_room(true)
            && let Some(rev) = self.status(&did, disk)?.deferred
        {
            // A survey may take hours, so a commit brings a deferred mark back too.
            entries.push(Entry::Marked(Mark { did: did.clone(), rev, is_urgent: true }));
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
        let limits = Limits { marked_max: 4, ..Limits::small() };
        let (mut store, _) = Store::open_within(&config, [1, 2], Planted::default(), limits, disk).unwrap();
        store.marks.is_backfilling = true;
        store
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
        assert!(store.is_surveyed() && store.marks.has_room(false));
        set_status(&mut store, &dids[0], None, disk);
        set_status(&mut store, &dids[1], None, disk);
        assert!(!store.marks.has_room(false));
    }

    #[test]
    fn the_backfill_takes_no_room_from_urgent_marks_and_none_of_those_is_lost() {
        let mut fake = FakeDisk::default();
        let disk = &mut Disk::new(&mut fake);
        let mut store = open(disk);
        let mark = |nth| Mark { did: format!("did:web:{nth}.test"), rev: format!("r{nth}"), is_urgent: nth >= 4 };
        for nth in 0..10 {
            assert_eq!(store.is_surveyed(), nth <= 8, "only the fifth urgent mark overflows");
            store.mark(vec![mark(nth)], disk).unwrap();
        }
        store.evict(vec![mark(4)], disk).unwrap();
        open(disk).restart_log(&mut crate::budget::Budget::unlimited(), disk).unwrap();
        let mut store = open(disk);
        assert!(store.marks.backfill.is_due && store.out_of_step().count() == 5);
        for mark in (4..10).map(mark) {
            assert_eq!(store.mark_of(&mark.did, disk).unwrap(), Some(mark));
        }
        store.mark(vec![mark(9)], disk).unwrap();
        store.unmark(&mark(9).did, disk).unwrap();
        store.restart_log(&mut crate::budget::Budget::unlimited(), disk).unwrap();
        assert_eq!(open(disk).mark_of(&mark(9).did, disk).unwrap(), None);
    }
}
