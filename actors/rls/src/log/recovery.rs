//! Recovery of a sealed ledger: where it ends, and which records the next owner has to carry over.
//!
//! A record is committed once a quorum of the ensemble has it. Of those asked, all but `quorum - 1` must reply for
//! certain. Then every record that was committed is in one of the replies, and no other one can be committed any more,
//! because a sealed ledger accepts nothing from its writer. A bookie that lost data helps with what it has, but its
//! "I never had it" does not count.

use crate::chain::{Ledger, Member};
use crate::message::{Record, Sealed};
use crate::producers::Producers;
use std::collections::BTreeMap;

/// The end of a sealed ledger.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Recovered {
    /// The ledger ends before this LSN. All records up to there are committed.
    pub end: u64,
    /// The records from there on, which the next ledger begins with. Some may have been acknowledged.
    pub tail: Vec<Record>,
    /// The producers of the records before `end`.
    pub producers: Producers,
}

impl Sealed {
    /// Adds the next part of a bookie's reply.
    pub(super) fn extend(&mut self, next: Sealed) {
        self.confirmed = self.confirmed.max(next.confirmed);
        self.tail.extend(next.tail);
        self.producers.merge(&next.producers);
        self.sure = self.sure && next.sure;
        self.more = next.more;
    }
}

/// The LSN before which the list or a bookie knows all records to be committed.
pub(super) fn confirmed_until(ledger: &Ledger, replies: &BTreeMap<Member, Sealed>) -> u64 {
    replies.values().map(|sealed| sealed.confirmed).fold(ledger.last().first, u64::max)
}

impl Recovered {
    /// A log without ledgers.
    pub fn nothing() -> Self {
        Recovered { end: 1, tail: Vec::new(), producers: Producers::default() }
    }

    /// Reads the replies of the bookies that have sealed the ledger; `None` if there are too few.
    pub fn from(ledger: &Ledger, replies: &BTreeMap<Member, Sealed>) -> Option<Self> {
        let last = ledger.last();
        assert!(last.ensemble.len() >= ledger.quorum, "a quorum of the ensemble can hold a record");
        let enough = last.ensemble.len() + 1 - ledger.quorum;
        if replies.values().filter(|sealed| !sealed.more && sealed.sure).count() < enough {
            return None;
        }
        Some(Recovered::gather(ledger, replies))
    }

    /// Ends the ledger so that little is carried over, for bookies without space. Records stay where they are if a quorum
    /// has them, and are dropped if no quorum can have had them. The tail begins where the replies leave that open.
    pub(super) fn in_place(ledger: &Ledger, replies: &BTreeMap<Member, Sealed>) -> Option<Self> {
        let Recovered { end: first, tail, mut producers } = Recovered::from(ledger, replies)?;
        let mut end = confirmed_until(ledger, replies);
        for record in tail.iter().skip((end - first) as usize) {
            let mut copies = 0;
            let mut denials = 0;
            for sealed in replies.values() {
                if sealed.tail.iter().any(|(lsn, _)| *lsn == end) {
                    copies += 1;
                } else if sealed.sure && !sealed.more {
                    denials += 1;
                }
            }
            if denials + ledger.quorum > ledger.last().ensemble.len() {
                break;
            }
            if copies < ledger.quorum {
                return Some(Recovered { end, tail: tail[(end - first) as usize..].to_vec(), producers });
            }
            producers.note(record, end);
            end += 1;
        }
        Some(Recovered { end, tail: Vec::new(), producers })
    }

    /// Puts the replies together, however few they are.
    pub(super) fn gather(ledger: &Ledger, replies: &BTreeMap<Member, Sealed>) -> Self {
        let end = confirmed_until(ledger, replies);
        let mut producers = Producers::default();
        for sealed in replies.values() {
            producers.merge(&sealed.producers);
            // This bookie did not know yet that they are committed.
            for (lsn, record) in sealed.tail.iter().filter(|(lsn, _)| *lsn < end) {
                producers.note(record, *lsn);
            }
        }
        let find = |lsn| replies.values().flat_map(|sealed| &sealed.tail).find(|(at, _)| *at == lsn);
        // A short ledger is carried over as a whole and leaves the list. Otherwise many owners in a row would make the
        // list too long.
        let is_short = (ledger.first()..end).rev().all(|lsn| find(lsn).is_some());
        let end = if is_short { ledger.first() } else { end };
        let mut tail = Vec::new();
        while let Some((_, record)) = find(end + tail.len() as u64) {
            tail.push(record.clone());
        }
        Recovered { end, tail, producers }
    }
}

#[cfg(test)]
mod tests {
    use super::Recovered;
    use crate::chain::{Fragment, Ledger, Member};
    use crate::message::{LedgerId, Record, Sealed};
    use crate::producers::Producers;

    fn record(number: u64) -> Record {
        Record { producer: 7, number, payload: vec![1].into() }
    }

    /// Recovers a ledger that begins at LSN 10, from what each of three bookies replies: how much is committed, which
    /// LSNs it has after that, and whether it is sure. The record at LSN n has number n.
    fn recover(replies: Replies<'_>) -> Option<(u64, Vec<u64>, Option<u64>)> {
        recover_by(Recovered::from, replies)
    }

    type Replies<'a> = [Option<(u64, &'a [u64], bool)>; 3];
    type Rule = fn(&Ledger, &std::collections::BTreeMap<Member, Sealed>) -> Option<Recovered>;

    fn recover_by(rule: Rule, replies: Replies<'_>) -> Option<(u64, Vec<u64>, Option<u64>)> {
        let member = |slot| Member { slot, disk: 1 };
        let fragments = vec![Fragment { first: 10, ensemble: (0..3).map(member).collect() }];
        let ledger = Ledger { id: LedgerId { log: 0, epoch: 1, roll: 0 }, quorum: 2, fragments };
        let sealed = |(confirmed, has, sure): (u64, &[u64], bool)| {
            let tail = has.iter().map(|&lsn| (lsn, record(lsn))).collect();
            Sealed { confirmed, tail, producers: Producers::default(), sure, more: false }
        };
        let replies = (0..).zip(replies).filter_map(|(slot, reply)| Some((member(slot), sealed(reply?)))).collect();
        let found = rule(&ledger, &replies)?;
        let last = found.producers.last(7).map(|last| last.lsn);
        Some((found.end, found.tail.iter().map(|record| record.number).collect(), last))
    }

    #[test]
    fn enough_bookies_must_answer_and_those_that_lost_data_do_not_count() {
        assert_eq!(recover([Some((0, &[10], true)), None, None]), None);
        assert_eq!(recover([Some((0, &[], true)), Some((0, &[10], false)), None]), None);
        assert_eq!(recover([Some((0, &[], true)), Some((0, &[], true)), None]), Some((10, vec![], None)));
        assert_eq!(
            recover([Some((0, &[], true)), Some((0, &[10], false)), Some((0, &[], true))]),
            Some((10, vec![10], None))
        );
    }

    #[test]
    fn the_tail_is_gathered_from_all_answers_up_to_the_first_gap() {
        let found = recover([Some((12, &[12, 14], true)), Some((0, &[11, 13], true)), None]);
        assert_eq!(found, Some((12, vec![12, 13, 14], Some(11))));
        let found = recover([Some((12, &[12, 14], true)), Some((0, &[11], true)), None]);
        assert_eq!(found, Some((12, vec![12], Some(11))));
    }

    #[test]
    fn on_full_disks_only_doubtful_records_are_carried_over() {
        let with =
            |third| recover_by(Recovered::in_place, [Some((10, &[10, 11], true)), Some((10, &[10], true)), third]);
        assert_eq!(with(None), Some((11, vec![11], Some(10))));
        assert_eq!(with(Some((0, &[], false))), with(None));
        assert_eq!(with(Some((0, &[], true))), Some((11, vec![], Some(10))));
        assert_eq!(with(Some((0, &[11], true))), Some((12, vec![], Some(11))));
    }

    #[test]
    fn a_short_ledger_is_carried_over_as_a_whole() {
        let found = recover([Some((12, &[10, 11], true)), Some((11, &[10, 11, 12], true)), None]);
        assert_eq!(found, Some((10, vec![10, 11, 12], Some(11))));
    }

    #[test]
    fn producers_of_records_that_only_another_bookie_knows_to_be_committed_are_remembered() {
        let found = recover([Some((13, &[], true)), Some((10, &[10, 12], true)), None]);
        assert_eq!(found, Some((13, vec![], Some(12))));
    }
}
