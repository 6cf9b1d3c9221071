//! Copies of records: what a disk has, it keeps, and each record gets as many copies as it should have.
//!
//! - **Q1** A disk has everything that it had before, unless the log no longer needs it. A bookie that lost data must
//!   say so, by a new disk id: otherwise "it was never here" would be a lie, and a recovery would believe it.
//! - Once healed, all records of the log's list have enough copies, or as many as there are bookies that work. The last
//!   fragment may hold uncommitted records, so there this covers those that were acknowledged, or had all their
//!   copies when a disk was lost.
//!
//! Bookies report what they have written, and their next start reports what it found. The list of ledgers is reported by
//! whoever changed or read it. The oracle works out the ranges and the number of copies without the log's own functions.

use super::operator::{Epochs, Event, Follows};
use crate::chain::Stretch;
pub use crate::fact::Fact;
use crate::message::LedgerId;
use component::Oracle;
use component::oracle::{Promises, Violation};
use contract::{Observed, ProcessId};
use std::collections::{BTreeMap, BTreeSet};

/// The oracle; see the module.
#[derive(Clone, Debug, Default)]
pub struct Copies {
    bookies: BTreeMap<ProcessId, Bookie>,
    /// Processes that may stay broken for good, or cut off from some bookies. The copies of such a bookie count, because
    /// the log counts them too if it works.
    excused: BTreeSet<ProcessId>,
    lists: BTreeMap<u32, List>,
    /// Records that were fully replicated until a disk was lost.
    degraded: BTreeSet<(LedgerId, u64)>,
    /// The highest LSN that a client was told, by log.
    acked: BTreeMap<u32, u64>,
    epochs: BTreeMap<u32, Epochs>,
    backup: Option<Box<Copies>>,
}

#[derive(Clone, Debug, Default)]
struct Bookie {
    disk: u64,
    records: BTreeSet<(LedgerId, u64)>,
}

#[derive(Clone, Debug)]
struct List {
    revision: u64,
    /// Who owns the log.
    owner: ProcessId,
    copies: usize,
    parts: Vec<Stretch>,
}

/// The records of some ranges.
fn records(has: &[Stretch]) -> impl Iterator<Item = (LedgerId, u64)> + '_ {
    has.iter().flat_map(|part| (part.from..part.until).map(|lsn| (part.ledger, lsn)))
}

impl Copies {
    fn count(&self, record: &(LedgerId, u64)) -> usize {
        self.bookies.values().filter(|bookie| bookie.records.contains(record)).count()
    }
}

impl Follows for Copies {
    fn follow(&mut self, event: Event, seen: &Observed) -> Result<(), Violation> {
        match event {
            Event::BackedUp {} => {
                self.backup = None;
                self.backup = Some(Box::new(self.clone()));
            }
            Event::Restored {} => {
                let Copies { bookies, lists, degraded, acked, .. } = *self.backup.clone().unwrap_or_default();
                self.bookies = bookies;
                self.lists = lists;
                self.degraded = degraded;
                self.acked = acked;
                for epochs in self.epochs.values_mut() {
                    epochs.restore();
                }
            }
            Event::Elected { group, epoch } => {
                if let Some(log) = Epochs::log_of(group.as_deref()) {
                    self.epochs.entry(log).or_default().begin(epoch);
                }
            }
            Event::Acked { log, epoch, lsn } if !self.epochs.entry(log).or_default().is_undone(epoch) => {
                let highest = self.acked.entry(log).or_default();
                *highest = lsn.max(*highest);
            }
            Event::Shortened { ledger, start } => {
                let parts = self.lists.get(&ledger.log).map_or(&[][..], |list| &list.parts);
                if let Some(part) = parts.iter().find(|part| part.ledger == ledger && part.from < start) {
                    let facts = format!("the list has LSN {} of ledger {ledger:?}", part.from);
                    return Err(Self::broken("Q1", "bookie dropped a listed record", facts));
                }
                self.bookies
                    .entry(seen.process)
                    .or_default()
                    .records
                    .retain(|(id, lsn)| *id != ledger || *lsn >= start);
            }
            Event::Acked { .. } | Event::TrimAsked { .. } => {}
        }
        Ok(())
    }
}

impl Oracle for Copies {
    type Fact = Fact;
    const NAME: &'static str = "copies";
    const ABOUT: &'static str = "a bookie's disk forgets nothing, and records with too few copies get more";
    // Too few copies are reported by the runner, as `LIVE`.
    const INVARIANTS: &'static [&'static str] = &["Q1", Violation::MARKS];

    fn see(&mut self, fact: Fact, seen: &Observed) -> Result<(), Violation> {
        match fact {
            Fact::Found { disk, has } => {
                let found = Bookie { disk, records: records(&has).collect() };
                let before = self.bookies.insert(seen.process, found.clone()).unwrap_or_default();
                for lost @ (ledger, _) in before.records.difference(&found.records) {
                    if self
                        .lists
                        .get(&ledger.log)
                        .is_some_and(|list| self.count(lost) + 1 >= list.copies.min(self.bookies.len()))
                    {
                        self.degraded.insert(*lost);
                    }
                }
                let missing = before.records.difference(&found.records).next().filter(|_| before.disk == disk);
                let Some((ledger, lsn)) = missing else { return Ok(()) };
                let facts = format!("disk {disk} had LSN {lsn} of ledger {ledger:?}, and its bookie starts without it");
                Err(Self::broken("Q1", "disk forgot a record", facts).of_loss())
            }
            Fact::Kept { disk, has } => {
                match self.bookies.get_mut(&seen.process).filter(|bookie| bookie.disk == disk) {
                    Some(bookie) => {
                        bookie.records.extend(records(&has));
                        Ok(())
                    }
                    None => Err(Self::invalid_fact(seen, "the bookie has not started on this disk")),
                }
            }
            Fact::Dropped { start } => {
                let bookie = self.bookies.entry(seen.process).or_default();
                let is_needed = |(ledger, _): &(LedgerId, u64)| ledger.log != start.log || *ledger >= start;
                bookie.records.retain(is_needed);
                self.degraded.retain(is_needed);
                Ok(())
            }
            Fact::Listed { log, revision, copies, parts } => {
                match self.lists.get_mut(&log) {
                    // The setting may have changed.
                    Some(list) if list.revision >= revision => list.copies = copies,
                    _ => _ = self.lists.insert(log, List { revision, owner: seen.process, copies, parts }),
                }
                Ok(())
            }
        }
    }

    fn waits_for(&self) -> Option<String> {
        self.lists.values().filter(|list| !self.excused.contains(&list.owner)).find_map(|list| {
            let working = self.bookies.keys().filter(|process| !self.excused.contains(process));
            let copies = list.copies.min(working.count());
            let ended = list.parts.iter().filter(|part| part.until < u64::MAX);
            let last = list.parts.last()?;
            let degraded = self.degraded.range((last.ledger, last.from)..=(last.ledger, u64::MAX)).copied();
            let acked = last.from..=self.acked.get(&last.ledger.log).copied().unwrap_or_default();
            let open = degraded.chain(acked.map(|lsn| (last.ledger, lsn)));
            let mut due = ended.flat_map(|part| records(std::slice::from_ref(part))).chain(open);
            let (ledger, lsn) = due.find(|record| self.count(record) < copies)?;
            Some(format!("LSN {lsn} of ledger {ledger:?} has less than {copies} copies"))
        })
    }

    fn excuse(&mut self, process: ProcessId) {
        self.excused.insert(process);
    }

    fn promises(&self) -> Option<Promises> {
        let stored = BTreeSet::from_iter(self.bookies.values().flat_map(|bookie| &bookie.records));
        let parts = || self.lists.values().flat_map(|list| &list.parts);
        let listed = stored.iter().filter(|(ledger, lsn)| {
            parts().any(|part| part.ledger == *ledger && (part.from..part.until).contains(lsn))
        });
        Some(Promises::new(stored.len(), "stored", listed.count(), "checked for copies"))
    }
}
