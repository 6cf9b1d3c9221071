//! Compares what hosts release of their logs with what the snapshot store reports to hold.
//!
//! - **R4** A log is released only up to a snapshot that the store still held when it received a newer one. The run waits until
//!   the store holds two snapshots from which each released log can be replayed.
//!
//! A disk can be lost just after an audit, so the snapshots need not exist at the very moment of the release.

use component::Oracle;
use component::oracle::{Promises, Violation};
use contract::Observed;
use std::collections::BTreeMap;

component::facts! {
    /// The facts that this oracle reads.
    pub enum Fact {
        /// The store has started, and reports its objects again.
        Began {} = "objects.began",
        /// The store holds an object.
        Stored { key: String } = "objects.stored",
        /// The store has deleted objects.
        Deleted { keys: Vec<String> } = "objects.deleted",
        /// A snapshot was read back whole. Recordings of 0.1.0 lack the fields.
        Checked { snapshot: Option<String>, lsn: Option<u64> } = "dss.checked",
        /// A host has released its log up to this entry.
        Released { territory: String, lsn: u64 } = "territory.log_released",
    }
}

/// The oracle.
#[derive(Clone, Debug, Default)]
pub struct Recoverable {
    /// How often the store has started.
    boot: u64,
    /// By id.
    snapshots: BTreeMap<String, Snapshot>,
    /// The ids of the complete ones, by territory and LSN.
    complete: BTreeMap<String, BTreeMap<u64, Vec<String>>>,
    /// The last released entry of each territory.
    released: BTreeMap<String, u64>,
}

#[derive(Clone, Debug, Default)]
struct Snapshot {
    territory: String,
    /// `None` until it is complete.
    lsn: Option<u64>,
    /// The first and the last boot in which the store held it.
    first_boot: u64,
    last_boot: u64,
    is_deleted: bool,
}

impl Recoverable {
    /// The snapshot whose first part has this key.
    fn snapshot(&mut self, key: &str) -> Option<&mut Snapshot> {
        let (territory, name) = key.strip_suffix("/0")?.split_once('/')?;
        let (id, _) = name.rsplit_once('.')?;
        let new = Snapshot { territory: territory.to_owned(), first_boot: self.boot, ..Snapshot::default() };
        Some(self.snapshots.entry(id.to_owned()).or_insert(new))
    }

    /// The complete snapshots that contain this entry.
    fn covering(&self, territory: &str, lsn: u64) -> impl Iterator<Item = &Snapshot> {
        let from_there = self.complete.get(territory).into_iter().flat_map(move |by_lsn| by_lsn.range(lsn..));
        from_there.flat_map(|(_, ids)| ids).map(|id| &self.snapshots[id])
    }

    fn release(&mut self, territory: String, lsn: u64) -> Result<(), Violation> {
        let was_fallback = |older: &Snapshot| {
            self.covering(&territory, lsn).any(|newer| newer.lsn > older.lsn && newer.first_boot <= older.last_boot)
        };
        if !self.covering(&territory, lsn).any(was_fallback) {
            let facts = format!("the store never held two snapshots of {territory} that contain entry {lsn}");
            return Err(Self::broken("R4", "a log is released behind a lost snapshot", facts));
        }
        let released = self.released.entry(territory).or_default();
        *released = lsn.max(*released);
        Ok(())
    }
}

impl Oracle for Recoverable {
    type Fact = Fact;
    const NAME: &'static str = "recoverable";
    const ABOUT: &'static str = "a territory's lost snapshots are replaced, before more of its log is released (R4)";
    const INVARIANTS: &'static [&'static str] = &["R4", Violation::MARKS];

    fn counts(&self, fact: &Fact) -> bool {
        matches!(fact, Fact::Released { .. })
    }

    fn see(&mut self, fact: Fact, _: &Observed) -> Result<(), Violation> {
        match fact {
            Fact::Began {} => self.boot += 1,
            Fact::Stored { key } => {
                let boot = self.boot;
                if let Some(snapshot) = self.snapshot(&key) {
                    snapshot.last_boot = boot;
                }
            }
            Fact::Deleted { keys } => {
                for key in keys {
                    if let Some(snapshot) = self.snapshot(&key) {
                        snapshot.is_deleted = true;
                    }
                }
            }
            Fact::Checked { snapshot: Some(id), lsn: Some(lsn) } => {
                if let Some(snapshot) = self.snapshots.get_mut(&id) {
                    snapshot.lsn = Some(lsn);
                    self.complete.entry(snapshot.territory.clone()).or_default().entry(lsn).or_default().push(id);
                }
            }
            Fact::Checked { .. } | Fact::Released { lsn: 0, .. } => {}
            Fact::Released { territory, lsn } => return self.release(territory, lsn),
        }
        Ok(())
    }

    fn waits_for(&self) -> Option<String> {
        self.released.iter().find_map(|(territory, &lsn)| {
            let held = self.covering(territory, lsn).filter(|it| it.last_boot == self.boot && !it.is_deleted).count();
            (held < 2).then(|| format!("{territory} has {held} of 2 snapshots that contain entry {lsn} (R4)"))
        })
    }

    fn promises(&self) -> Option<Promises> {
        let complete = || self.snapshots.values().filter(|snapshot| snapshot.lsn.is_some());
        let released = complete().filter(|it| it.lsn <= self.released.get(&it.territory).copied()).count();
        Some(Promises::new(complete().count(), "saved", released, "followed by a release"))
    }
}
