//! Exactly once (E2) across restores: a restore takes back what the ledger has applied since the backup, and nothing
//! else. In stored runs whose restores roll the edges back too, it takes back all that was confirmed since the backup.
//!
//! It reads the operator's commands, which never overlap with each other, a backup or a restore. Other clients do overlap with them,
//! so their records count from the moment when an edge accepts them.

use component::Oracle;
use component::oracle::{Promises, Violation};
use contract::{Observed, ProcessId};
use std::collections::BTreeSet;

component::facts! {
    /// Facts from the operator, its commands and the ledger.
    pub enum Fact {
        /// An edge has confirmed the record to `edge_put`.
        Confirmed { id: u64 } = "put.confirmed",
        /// An edge is about to confirm the record to any client.
        Accepted { id: u64, by: String } = "custody.accepted",
        /// A command begins to wait until the edges are empty.
        Reading {} = "put.reading",
        /// All edges were empty, and then the ledger returned these records intact.
        ReadBack { ids: Vec<u64> } = "put.read_back",
        /// The reader begins to read to the end of the ledger.
        Following {} = "reader.following",
        /// The reader is at the end, and has read these records intact since its start.
        Followed { ids: Vec<u64> } = "reader.followed",
        /// The record is durable in the ledger.
        Applied { id: u64, lsn: u64 } = "edge.ledger_applied",
        /// At boot the place had these records, and `unread` older ones.
        Found { place: String, ids: Vec<u64>, unread: Option<u64> } = "custody.found",
        /// The process's files were copied.
        BackedUp {} = "operator.backed_up",
        /// The restore that follows leaves an edge its undelivered records.
        Kept {} = "operator.kept_records",
        /// Its files were replaced by the latest copy.
        Restored {} = "operator.restored",
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Confirmed {
    owed: BTreeSet<u64>,
    owed_at_backup: BTreeSet<u64>,
    /// Accepted after the latest reading began, which may therefore miss them.
    too_new: BTreeSet<u64>,
    ledger: BTreeSet<u64>,
    ledger_at_backup: BTreeSet<u64>,
    /// A restore removed these from the ledger. An edge may still confirm a retry of one, and count it as delivered.
    taken_back: BTreeSet<u64>,
    /// The ledger had these when the reader began its latest round.
    readable: BTreeSet<u64>,
    edges_keep_records: bool,
    /// Whether the next start of the ledger is on a restored disk.
    is_restored: bool,
    buffers: BTreeSet<ProcessId>,
    backed_up: BTreeSet<ProcessId>,
}

impl Confirmed {
    fn restored(&mut self) {
        let leaves_edges_out = !self.buffers.is_empty() && self.buffers.is_disjoint(&self.backed_up);
        if leaves_edges_out {
            self.taken_back.extend(self.ledger.difference(&self.ledger_at_backup));
            self.owed.retain(|id| !self.taken_back.contains(id));
        } else if self.edges_keep_records {
            self.owed.retain(|id| !self.ledger.contains(id));
            self.owed.extend(&self.owed_at_backup);
        } else {
            self.owed.clone_from(&self.owed_at_backup);
        }
        self.is_restored = true;
    }

    fn found(&mut self, ids: Vec<u64>, unread: Option<u64>) -> Result<(), Violation> {
        if std::mem::take(&mut self.is_restored) {
            self.ledger.clone_from(&self.ledger_at_backup);
        }
        let Some(unread) = unread else {
            self.ledger = ids.into_iter().collect();
            return Ok(());
        };
        let found = unread + ids.len() as u64;
        self.ledger.extend(ids);
        if found < self.ledger.len() as u64 {
            let facts = format!("the ledger had {} records, and its recovery found {found}", self.ledger.len());
            return Err(Self::broken("E2", "applied record lost", facts).of_loss());
        }
        Ok(())
    }

    fn followed(&self, ids: &[u64]) -> Result<(), Violation> {
        let read = Self::distinct(ids)?;
        let Some(id) = self.readable.difference(&read).next() else { return Ok(()) };
        let facts = format!("record {id} is in the ledger, and a reader reached the end without getting it intact");
        Err(Self::broken("E2", "reader misses a record", facts).of_loss())
    }

    fn distinct(ids: &[u64]) -> Result<BTreeSet<u64>, Violation> {
        let mut read = BTreeSet::new();
        if let Some(id) = ids.iter().find(|id| !read.insert(**id)) {
            return Err(Self::broken("E2", "record read back twice", format!("the ledger returned record {id} twice")));
        }
        Ok(read)
    }

    fn read_back(&self, ids: &[u64]) -> Result<(), Violation> {
        let mut read = Self::distinct(ids)?;
        read.extend(&self.too_new);
        self.is_complete(&read)
    }

    fn is_complete(&self, ledger: &BTreeSet<u64>) -> Result<(), Violation> {
        let Some(id) = self.owed.difference(ledger).next() else { return Ok(()) };
        let facts = format!("record {id} was confirmed, and is missing from the ledger or altered");
        Err(Self::broken("E2", "confirmed record lost", facts).of_loss())
    }
}

impl Oracle for Confirmed {
    type Fact = Fact;
    const NAME: &'static str = "confirmed";
    const ABOUT: &'static str = "each confirmed record reaches the ledger once, unless a restore takes it back";
    const INVARIANTS: &'static [&'static str] = &["E2", Violation::MARKS];

    fn see(&mut self, fact: Fact, seen: &Observed) -> Result<(), Violation> {
        match fact {
            Fact::Confirmed { id } | Fact::Accepted { id, .. } if self.taken_back.contains(&id) => {}
            Fact::Confirmed { id } => _ = self.owed.insert(id),
            Fact::Accepted { id, .. } => {
                if self.owed.insert(id) {
                    self.too_new.insert(id);
                }
            }
            Fact::Reading {} => self.too_new.clear(),
            Fact::ReadBack { ids } => return self.read_back(&ids),
            Fact::Applied { id, .. } => _ = self.ledger.insert(id),
            Fact::Following {} => self.readable.clone_from(&self.ledger),
            Fact::Followed { ids } => return self.followed(&ids),
            Fact::Kept {} => self.edges_keep_records = true,
            Fact::Found { place, ids, unread } if place.ends_with("/ledger") => return self.found(ids, unread),
            Fact::Found { .. } => _ = self.buffers.insert(seen.process),
            Fact::BackedUp {} => {
                self.backed_up.insert(seen.process);
                self.owed_at_backup.clone_from(&self.owed);
                self.ledger_at_backup.clone_from(&self.ledger);
            }
            Fact::Restored {} => self.restored(),
        }
        Ok(())
    }

    fn counts(&self, fact: &Fact) -> bool {
        matches!(fact, Fact::Confirmed { .. } | Fact::Accepted { .. } | Fact::ReadBack { .. })
    }

    fn at_rest(&mut self) -> Result<(), Violation> {
        self.is_complete(&self.ledger)
    }

    fn waits_for(&self) -> Option<String> {
        self.owed.difference(&self.ledger).next().map(|id| format!("record {id} waits to be applied by the ledger"))
    }

    fn promises(&self) -> Option<Promises> {
        Some(Promises::new(
            self.owed.len(),
            "confirmed",
            self.owed.intersection(&self.ledger).count(),
            "found in the ledger",
        ))
    }
}
