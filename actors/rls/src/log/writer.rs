//! The ledger that is being written, as plain data: which records are not committed yet, and who has them.

use crate::chain::{Fragment, Member};
use crate::limits::fitting;
use crate::message::{LedgerId, Record, Request};
use component::Call;
use std::collections::VecDeque;

/// A record that is not committed yet.
#[derive(Clone, Debug)]
pub(super) struct Pending {
    pub record: Record,
    /// The bookies that have it.
    pub holders: Vec<Member>,
    /// The client that gets a reply when this record is committed.
    pub call: Option<Call<Request>>,
}

impl Pending {
    pub fn new(record: Record) -> Pending {
        Pending { record, holders: Vec::new(), call: None }
    }
}

/// A ledger that is being written.
///
/// ```text
///        committed          | carried over | new
///   -----------------------|--------------|-------->
///                        confirmed
/// ```
///
/// Nothing is committed before the ledger is in the log's list, and it gets there only when a quorum has the records
/// that were carried over from the ledger before.
#[derive(Clone, Debug)]
pub(super) struct Writer {
    pub id: LedgerId,
    /// The copies that make a record committed.
    pub quorum: usize,
    /// Where new records go.
    pub fragment: Fragment,
    /// The LSN after the last committed record.
    pub confirmed: u64,
    /// The records from `confirmed` on.
    pub pending: VecDeque<Pending>,
    /// The number of pending records that were carried over. They come first.
    carried: usize,
}

impl Writer {
    /// A new ledger that begins at `first` with records of the one before.
    pub fn new(id: LedgerId, quorum: usize, first: u64, ensemble: Vec<Member>, mut pending: VecDeque<Pending>) -> Self {
        assert!(ensemble.len() >= quorum, "a quorum of the ensemble can hold a record");
        // Copies in the former ledger do not count for this one.
        for carried in &mut pending {
            carried.holders.clear();
        }
        Writer { id, quorum, fragment: Fragment { first, ensemble }, confirmed: first, carried: pending.len(), pending }
    }

    /// The bookies that get new records.
    pub fn ensemble(&self) -> &[Member] {
        &self.fragment.ensemble
    }

    /// The payload that is not committed yet, in bytes.
    pub fn bytes(&self) -> usize {
        self.pending.iter().map(|pending| pending.record.payload.len()).sum()
    }

    /// The pending records from the `skip`-th on, in groups of about `bytes` of payload, so that many of them share a sync.
    /// Each group fits into a message.
    pub fn batches(&self, mut skip: usize, bytes: usize, message_bytes: usize) -> Vec<Vec<Record>> {
        let mut batches = Vec::new();
        while skip < self.pending.len() {
            let rest = self.pending.range(skip..).map(|pending| &pending.record);
            let mut size = 0;
            let lengths = rest.clone().map(|record| record.payload.len()).take_while(|length| {
                let has_room = size < bytes;
                size += length;
                has_room
            });
            let count = fitting(message_bytes, lengths);
            batches.push(rest.take(count).cloned().collect());
            skip += count;
        }
        batches
    }

    /// Notes that a bookie has the record.
    pub fn hold(&mut self, lsn: u64, member: Member) {
        let index = lsn.checked_sub(self.confirmed).and_then(|index| usize::try_from(index).ok());
        let pending = index.and_then(|index| self.pending.get_mut(index));
        if let Some(pending) = pending.filter(|pending| !pending.holders.contains(&member)) {
            pending.holders.push(member);
        }
    }

    /// Whether a quorum has the records that were carried over.
    pub fn is_carried(&self) -> bool {
        self.pending.iter().take(self.carried).all(|pending| self.copies(pending, self.ensemble()) >= self.quorum)
    }

    /// Whether the records that were carried over are committed. Only then is it known where new ones begin.
    pub fn is_settled(&self) -> bool {
        self.carried == 0
    }

    /// Takes the next record that is committed, with its LSN. `listed` is the ensemble in the log's list. While that is
    /// being replaced, only members of both count: whichever the next owner finds, it then finds the record.
    pub fn commit(&mut self, listed: &[Member], quorum: usize) -> Option<(u64, Pending)> {
        let copies = self.copies(self.pending.front()?, listed);
        if copies < quorum {
            return None;
        }
        self.confirmed += 1;
        self.carried = self.carried.saturating_sub(1);
        Some((self.confirmed - 1, self.pending.pop_front()?))
    }

    /// Sends records from the first pending one on to other bookies; returns the new ones. Earlier records stay where they
    /// are.
    pub fn change(&mut self, ensemble: Vec<Member>) -> Vec<Member> {
        assert!(ensemble.len() >= self.quorum, "a quorum of the ensemble can hold a record");
        let new = ensemble.iter().copied().filter(|member| !self.ensemble().contains(member)).collect();
        self.fragment = Fragment { first: self.confirmed, ensemble };
        new
    }

    fn copies(&self, pending: &Pending, listed: &[Member]) -> usize {
        let counts = |member: &&Member| self.ensemble().contains(member) && listed.contains(member);
        pending.holders.iter().filter(counts).count()
    }
}
