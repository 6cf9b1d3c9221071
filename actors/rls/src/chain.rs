//! The list of a log's ledgers, which the routing service keeps under the key `logs/{territory}`.
//!
//! ```text
//!   epoch 7   ledger 4/0            ledger 4/1     ledger 7/0
//!             1 ........... 250     251 .... 380   381 ...          LSNs
//!             A B C     | A B D     A B D          B C D            bookies that keep them
//! ```
//!
//! Only the last ledger grows. A ledger ends where the next one begins, so LSNs are dense. Whoever wants to write first
//! raises the epoch, which makes every change by a former owner fail: the list is only changed by compare-and-swap.
//!
//! It is not a record of [`consensus::rcs::schema`]: those are JSON for people, and a long list would be too long.

use crate::message::LedgerId;
use crate::producers::Producers;
use consensus::rcs::message::{Compare, Keys, Relation, Step, Target, Transaction};
use contract::{Blob, codec};
use serde::{Deserialize, Serialize};

/// A revision that no list has: whoever replaces it is told the current list.
pub const NO_REVISION: u64 = u64::MAX;

/// The ledgers of a log, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Chain {
    /// Counts how often the log was opened. This is the fencing epoch.
    pub epoch: u64,
    /// The owner, by the id that it has chosen; 0 before the first.
    pub owner: u64,
    /// The epoch in which it took the log over from another owner. Requests of those who know only earlier epochs are refused.
    pub since: u64,
    /// The ledgers; only the last one may be open.
    pub ledgers: Vec<Ledger>,
    /// The producers of all records before the last fragment, and perhaps of later ones.
    pub producers: Producers,
}

/// One ledger.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ledger {
    /// Its id.
    pub id: LedgerId,
    /// The copies that make a record committed.
    pub quorum: usize,
    /// In order; never empty.
    pub fragments: Vec<Fragment>,
}

/// Records of a ledger that the same bookies keep.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fragment {
    /// The first LSN.
    pub first: u64,
    /// The bookies. There are at least as many as the ledger's quorum.
    pub ensemble: Vec<Member>,
}

/// A bookie as a member of an ensemble. If it loses its disk, it is another member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Member {
    /// Its index among the bookies.
    pub slot: u32,
    /// Its disk.
    pub disk: u64,
}

/// The id of a disk after it has cut off a doubtful append. The step is random, because the cut may have undone the last one.
pub(crate) fn successor(disk: u64, random: u64) -> u64 {
    disk.wrapping_add(1 + random % (1 << 22)).max(1)
}

/// Whether both ids belong to one disk, before and after a [`successor`]. The random ids of other disks are far apart.
pub(crate) fn are_related(disk: u64, former: u64) -> bool {
    (1..1 << 32).contains(&disk.abs_diff(former))
}

/// A range of LSNs in one ledger.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Stretch {
    /// The ledger.
    pub ledger: LedgerId,
    /// The first LSN.
    pub from: u64,
    /// The LSN after the last; the largest number if there is no end yet.
    pub until: u64,
}

impl Stretch {
    /// The ranges of these records, which are in order.
    pub fn join(records: impl Iterator<Item = (LedgerId, u64)>) -> Vec<Stretch> {
        let mut all: Vec<Stretch> = Vec::new();
        for (ledger, lsn) in records {
            match all.last_mut() {
                Some(last) if (last.ledger, last.until) == (ledger, lsn) => last.until += 1,
                _ => all.push(Stretch { ledger, from: lsn, until: lsn + 1 }),
            }
        }
        all
    }
}

impl Ledger {
    /// The first LSN.
    pub fn first(&self) -> u64 {
        self.fragments.first().map_or(0, |fragment| fragment.first)
    }

    /// The fragment that grows, if the ledger does.
    pub fn last(&self) -> &Fragment {
        match self.fragments.last() {
            Some(fragment) => fragment,
            None => unreachable!("a ledger has a fragment"),
        }
    }
}

impl Chain {
    /// The key of a log's list in the routing service.
    pub(crate) fn key(log: u32) -> Blob {
        format!("logs/{log}").into_bytes().into()
    }

    /// Reads a value of the routing service; `None` if it is no valid list.
    pub fn decode(value: &[u8]) -> Option<Chain> {
        codec::decode(value).ok().filter(Chain::is_sound)
    }

    /// Whether ledgers have fragments, and fragments enough bookies.
    pub(crate) fn is_sound(&self) -> bool {
        let enough = |ledger: &Ledger| ledger.fragments.iter().all(|part| part.ensemble.len() >= ledger.quorum.max(1));
        self.ledgers.iter().all(|ledger| !ledger.fragments.is_empty() && enough(ledger))
    }

    /// The first LSN that can be read.
    pub fn start(&self) -> u64 {
        self.ledgers.first().map_or(1, Ledger::first)
    }

    /// Adds the fragment that is being written now, to the last ledger or to a new one. What was written before ends
    /// where it begins.
    pub fn list(&mut self, id: LedgerId, quorum: usize, fragment: Fragment) {
        assert!(fragment.ensemble.len() >= quorum, "a quorum of the ensemble can hold a record");
        if let Some(last) = self.ledgers.last_mut() {
            last.fragments.retain(|before| before.first < fragment.first);
            if last.fragments.is_empty() {
                self.ledgers.pop();
            }
        }
        match self.ledgers.last_mut() {
            Some(last) if last.id == id => last.fragments.push(fragment),
            last => {
                assert!(last.is_none_or(|last| last.id < id), "later ledgers are greater");
                self.ledgers.push(Ledger { id, quorum, fragments: vec![fragment] });
            }
        }
    }

    /// Every fragment with its range, in order.
    pub fn stretches(&self) -> Vec<(Stretch, &[Member])> {
        let mut all: Vec<(Stretch, &[Member])> = Vec::new();
        for ledger in &self.ledgers {
            for fragment in &ledger.fragments {
                if let Some((before, _)) = all.last_mut() {
                    before.until = fragment.first;
                }
                all.push((Stretch { ledger: ledger.id, from: fragment.first, until: u64::MAX }, &fragment.ensemble));
            }
        }
        all
    }

    /// The fragment that holds this LSN, or will.
    pub fn find(&self, lsn: u64) -> Option<(Stretch, &[Member])> {
        let (before, after) = self.ledgers.split_at(self.ledgers.partition_point(|ledger| ledger.first() <= lsn));
        let ledger = before.last()?;
        let index = ledger.fragments.iter().rposition(|part| part.first <= lsn)?;
        let next = ledger.fragments.get(index + 1).map(|next| next.first).or(after.first().map(Ledger::first));
        let Fragment { first, ensemble } = &ledger.fragments[index];
        Some((Stretch { ledger: ledger.id, from: *first, until: next.unwrap_or(u64::MAX) }, ensemble))
    }

    /// Names other bookies for a fragment that has ended.
    pub fn move_to(&mut self, stretch: Stretch, ensemble: &[Member]) {
        let Some(ledger) = self.ledgers.iter_mut().find(|ledger| ledger.id == stretch.ledger) else { return };
        for fragment in ledger.fragments.iter_mut().filter(|fragment| fragment.first == stretch.from) {
            fragment.ensemble = ensemble.to_vec();
        }
    }

    /// Removes the ledgers that end at `below` or before; returns whether there were any.
    pub fn trim(&mut self, below: u64) -> bool {
        let gone = self.ledgers.iter().skip(1).take_while(|next| next.first() <= below).count();
        self.ledgers.drain(..gone);
        gone > 0
    }

    /// Like [`Chain::trim`], but also shortens the ledger that holds `below`.
    pub(crate) fn trim_exactly(&mut self, below: u64) {
        self.trim(below);
        let Some(Ledger { fragments, .. }) = self.ledgers.first_mut() else { return };
        let gone = fragments.iter().skip(1).take_while(|next| next.first <= below).count();
        fragments.drain(..gone);
        fragments[0].first = fragments[0].first.max(below);
    }

    /// The transaction that takes these steps if the list of `revision` is still there, and reads the list otherwise.
    pub(crate) fn if_unchanged(log: u32, revision: u64, then: Vec<Step>) -> Transaction {
        let key = Chain::key(log);
        let target = Target::Modified(revision);
        let relation = Relation::Equal;
        Transaction {
            compare: vec![Compare { key: key.clone(), target, relation }],
            then,
            otherwise: vec![Step::Range { keys: Keys::One(key), limit: 0 }],
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Chain, Fragment, Member};
    use crate::message::LedgerId;

    fn list(chain: &mut Chain, epoch: u64, first: u64) {
        let ensemble = (0..3).map(|slot| Member { slot, disk: 7 }).collect();
        chain.list(LedgerId { log: 0, epoch, roll: 0 }, 2, Fragment { first, ensemble });
    }

    fn ranges(chain: &Chain) -> Vec<(u64, u64, u64)> {
        chain.stretches().iter().map(|(part, _)| (part.ledger.epoch, part.from, part.until)).collect()
    }

    #[test]
    fn a_ledger_ends_where_the_next_begins_and_an_empty_one_leaves_the_list() {
        let mut chain = Chain::default();
        for (epoch, first) in [(1, 1), (1, 1), (1, 5), (1, 9), (2, 9)] {
            list(&mut chain, epoch, first);
        }
        assert_eq!(ranges(&chain), [(1, 1, 5), (1, 5, 9), (2, 9, u64::MAX)]);
        list(&mut chain, 3, 9);
        assert_eq!(ranges(&chain), [(1, 1, 5), (1, 5, 9), (3, 9, u64::MAX)]);
        assert_eq!(chain.find(8).unwrap().0.from, 5);
        assert_eq!(chain.find(1_000).unwrap().0.ledger.epoch, 3);
    }

    #[test]
    fn only_whole_ledgers_are_trimmed_and_never_the_last() {
        let mut chain = Chain::default();
        for (epoch, first) in [(1, 1), (2, 10), (3, 20)] {
            list(&mut chain, epoch, first);
        }
        assert!(!chain.trim(9));
        assert!(chain.trim(10));
        assert_eq!(chain.start(), 10);
        assert!(chain.trim(1_000));
        assert_eq!(ranges(&chain), [(3, 20, u64::MAX)]);
    }
}
