//! Checks **N3**: an intake pauses if the ledger was replaced, and only then. It never skips a record of the new one.
//! Also checks **N4**: a record keeps its position for the hosts, and no other record ever has that position.

use component::Oracle;
use component::oracle::{Promises, Violation};
use contract::Observed;
use std::collections::{BTreeMap, BTreeSet};

component::facts! {
    /// Facts about the ledger and its reader.
    pub(crate) enum Fact {
        /// There is an intake.
        Began {} = "intake.began",
        /// The ledger has a record.
        Applied { id: u64, lsn: u64 } = "edge.ledger_applied",
        /// At boot the place had these records, and `unread` older ones.
        Found { place: String, ids: Vec<u64>, unread: Option<u64> } = "custody.found",
        /// The intake has come to this record.
        Sent { record: u64 } = "intake.sent",
        /// The intake sends a record with this position.
        Fed { record: u64, timeline: u64, lsn: u64 } = "intake.fed",
        /// The intake says that the ledger was replaced.
        Paused {} = "intake.paused",
        /// It reads on.
        Returned {} = "intake.ledger_returned",
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Cursors {
    is_reading: bool,
    ledger: BTreeSet<u64>,
    /// The record that each log sequence number was last given to.
    applied: BTreeMap<u64, u64>,
    /// Records that vanished when the ledger was replaced. The intake may have read them before.
    vanished: BTreeSet<u64>,
    sent: BTreeSet<u64>,
    /// The other records of the ledger, by log sequence number.
    unsent: BTreeMap<u64, u64>,
    /// The records that were sent, by timeline and log sequence number.
    fed: BTreeMap<(u64, u64), u64>,
    /// The last timeline of each of them.
    timelines: BTreeMap<u64, u64>,
}

impl Cursors {
    fn on_fed(&mut self, record: u64, timeline: u64, lsn: u64) -> Result<(), Violation> {
        let facts = || format!("record {record:x} at LSN {lsn} of timeline {timeline:x}");
        if self.fed.insert((timeline, lsn), record).is_some_and(|other| other != record) {
            return Err(Self::broken("N4", "two records have the same position", facts()));
        }
        // An edge may deliver a vanished record once more.
        let before = self.timelines.insert(record, timeline).filter(|_| !self.vanished.contains(&record));
        if before.is_some_and(|before| before != timeline) {
            return Err(Self::broken("N4", "a record is sent in two timelines", facts()));
        }
        Ok(())
    }

    fn on_sent(&mut self, record: u64) -> Result<(), Violation> {
        self.sent.insert(record);
        let Some((&lsn, _)) = self.unsent.iter().find(|(_, id)| **id == record) else { return Ok(()) };
        self.unsent.remove(&lsn);
        match self.unsent.range(..lsn).next() {
            Some((skipped, id)) if !self.vanished.contains(&record) => {
                let facts = format!("the intake sent LSN {lsn}, but not record {id:x} at LSN {skipped}");
                Err(Self::broken("N3", "a record of the ledger is skipped", facts))
            }
            _ => Ok(()),
        }
    }
}

impl Oracle for Cursors {
    type Fact = Fact;
    const NAME: &'static str = "cursors";
    const ABOUT: &'static str = "an intake notices a new or restored ledger, and skips none of its records (N3, N4)";
    const INVARIANTS: &'static [&'static str] = &["N3", "N4", Violation::MARKS];

    fn see(&mut self, fact: Fact, _: &Observed) -> Result<(), Violation> {
        match fact {
            Fact::Began {} | Fact::Returned {} => self.is_reading = true,
            Fact::Applied { id, lsn } => {
                self.ledger.insert(id);
                self.applied.insert(lsn, id);
                if !self.sent.contains(&id) {
                    self.unsent.insert(lsn, id);
                }
            }
            Fact::Found { place, ids, unread } if place.ends_with("/ledger") => {
                let older = self.applied.range(..=unread.unwrap_or(0)).map(|(_, id)| *id);
                let found = BTreeSet::from_iter(older.chain(ids));
                self.vanished.extend(self.ledger.difference(&found));
                self.unsent.retain(|_, id| found.contains(id));
                self.ledger = found;
            }
            Fact::Found { .. } => {}
            Fact::Sent { record } => return self.on_sent(record),
            Fact::Fed { record, timeline, lsn } => return self.on_fed(record, timeline, lsn),
            Fact::Paused {} if self.vanished.is_disjoint(&self.sent) => {
                let facts = "the ledger has kept every record that the intake sent".to_owned();
                return Err(Self::broken("N3", "an intake pauses without a reason", facts));
            }
            Fact::Paused {} => self.is_reading = false,
        }
        Ok(())
    }

    fn counts(&self, fact: &Fact) -> bool {
        matches!(fact, Fact::Sent { .. } | Fact::Paused {})
    }

    fn waits_for(&self) -> Option<String> {
        let (lsn, _) = self.unsent.first_key_value()?;
        self.is_reading.then(|| format!("the intake has neither sent LSN {lsn} nor paused"))
    }

    fn promises(&self) -> Option<Promises> {
        let records = &self.ledger | &self.vanished;
        Some(Promises::new(records.len(), "in the ledger", records.intersection(&self.sent).count(), "sent"))
    }
}
