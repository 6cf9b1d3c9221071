//! Snapshots (S1 to S4).
//!
//! - **S1** A committed snapshot was uploaded and verified, and whoever reads it gets what was uploaded. Only damage that
//!   the object store itself reports excuses a reader that does not. Whether the state is right is checked by `fold`. The
//!   run waits until every territory is covered as far as uploads have promised.
//! - **S2** Once a territory has had a committed snapshot, every revision has exactly one.
//! - **S3** The run waits until every abandoned upload, every retired snapshot, and every object without a record is gone.
//! - **S4** Neither the committed snapshot nor the one before it is ever dropped. While a reader's lease runs, nothing
//!   that it reads is deleted, and the log is not trimmed behind its snapshot or behind the fallback.
//!
//! What the records say is known from the log, which watches them and may lag behind. What the object store holds is known
//! from the store, and after each of its starts anew. When a lease ended is known from the replicas. Each fact takes time
//! linear in the number of records, which the collection keeps small.

use super::records::{Record, Records};
use crate::fact::Fact;
use component::Oracle;
use component::oracle::{Promises, Violation, name_of};
use consensus::rcs::schema::snapshot::State;
use contract::{Observed, ProcessId};
use std::collections::{BTreeMap, BTreeSet};

/// Checks S1 to S4; see the module.
#[derive(Clone, Debug, Default)]
pub struct Snapshots {
    territories: BTreeMap<String, Records>,
    /// The log is stating all records anew, in any state.
    listing: bool,
    objects: BTreeSet<String>,
    /// By lease.
    readers: BTreeMap<u64, Reader>,
    ended_leases: BTreeSet<u64>,
    /// Whether each snapshot that was ever committed has had a reader, by territory and id.
    committed: BTreeMap<(String, String), bool>,
}

/// A registered reader and what it reads.
#[derive(Clone, Debug)]
struct Reader {
    process: ProcessId,
    territory: String,
    snapshot: String,
    lsn: u64,
    event: u64,
}

/// The key `{territory}/{snapshot}.{generation}/{part}`. With the controller's parser, the oracle would overlook the same objects.
struct PartKey<'k> {
    territory: &'k str,
    snapshot: &'k str,
    generation: u64,
}

impl<'k> PartKey<'k> {
    fn parse(key: &'k str) -> Option<Self> {
        let number = |text: &str| text.parse::<u64>().ok().filter(|number| number.to_string() == text);
        let [territory, upload, part] = key.split('/').collect::<Vec<_>>()[..] else { return None };
        let (snapshot, generation) = upload.rsplit_once('.')?;
        number(part).and(number(generation)).map(|generation| PartKey { territory, snapshot, generation })
    }
}

impl Snapshots {
    fn recorded(&mut self, territory: String, snapshot: String, new: Record) -> Result<(), Violation> {
        let records = self.territories.entry(territory).or_default();
        let before = records.all.get(&snapshot).map(|record| (record.state, record.event));
        let legal = match (before, new.state) {
            (None, State::Uploading) => true,
            (Some((before, _)), now) => before == now || before as u8 + 1 == now as u8,
            _ => false,
        };
        if !legal && !self.listing {
            let was = before.map_or("was not there".to_owned(), |(state, _)| format!("was {state:?}"));
            let facts = format!("snapshot {snapshot} {was} and became {:?}", new.state);
            return Err(
                broken("S1", "snapshot skipped a state", facts).seen_in(&[before.map_or(0, |(_, event)| event)])
            );
        }
        let committed = records.all.iter().filter(|(_, record)| record.state >= State::Committed);
        let newest = committed.max_by_key(|(_, record)| record.lsn);
        if let Some((older, record)) = newest.filter(|_| new.state == State::Committed && !self.listing)
            && record.lsn >= new.lsn
        {
            let facts = format!("{snapshot} at log entry {} was committed after {older} at {}", new.lsn, record.lsn);
            return Err(broken("S1", "committed snapshots went back", facts).seen_in(&[record.event]));
        }
        records.had_committed |= new.state == State::Committed;
        records.all.insert(snapshot, new);
        Ok(())
    }

    fn dropped(&mut self, territory: &str, snapshot: &str, seen: &Observed) -> Result<(), Violation> {
        let records = self.territories.entry(territory.to_owned()).or_default();
        let is_fallback = records.fallback().is_some_and(|(fallback, _)| fallback == snapshot);
        let Some(record) = records.all.remove(snapshot) else {
            return Err(Self::invalid_fact(seen, "there was no such record"));
        };
        if record.state != State::Committed && !is_fallback {
            return Ok(());
        }
        let facts = format!("snapshot {snapshot} of {territory} was dropped as {:?}, and is usable", record.state);
        Err(broken("S4", "usable snapshot dropped", facts).seen_in(&[record.event]))
    }

    /// A revision is complete.
    fn told(&mut self) -> Result<(), Violation> {
        self.listing = false;
        for (territory, records) in self.territories.iter().filter(|(_, records)| records.had_committed) {
            let committed = records.in_state(State::Committed);
            if committed.len() != 1 {
                let names: Vec<&str> = committed.iter().map(|(name, _)| name.as_str()).collect();
                let events: Vec<u64> = committed.iter().map(|(_, record)| record.event).collect();
                let shape = if committed.is_empty() { "no committed snapshot" } else { "several committed snapshots" };
                let facts = format!("{territory} has {} committed snapshots: {}", committed.len(), names.join(", "));
                return Err(broken("S2", shape, facts).seen_in(&events));
            }
        }
        Ok(())
    }

    fn deleted(&mut self, keys: &[String]) -> Result<(), Violation> {
        for key in keys {
            self.objects.remove(key);
            let Some(PartKey { territory, snapshot, .. }) = PartKey::parse(key) else { continue };
            let reads = |reader: &&Reader| reader.territory == territory && reader.snapshot == snapshot;
            if let Some(reader) = self.readers.values().find(reads) {
                let facts = format!("{key} was deleted while {} reads that snapshot", name_of(reader.process));
                return Err(broken("S4", "snapshot deleted under a reader", facts).seen_in(&[reader.event]));
            }
        }
        Ok(())
    }

    fn trimmed(&self, territory: &str, first: u64) -> Result<(), Violation> {
        let readers = self.readers.values().filter(|reader| reader.territory == territory);
        let reader = readers.map(|reader| (reader.lsn, reader.event)).min();
        let fallback = self.territories.get(territory).and_then(Records::fallback);
        let fallback = fallback.map_or((0, 0), |(_, record)| (record.lsn, record.event));
        let (lsn, event) = reader.map_or(fallback, |reader| reader.min(fallback));
        if first <= lsn + 1 {
            return Ok(());
        }
        let facts = format!("the log of {territory} was trimmed to {first}, and is needed from {} on", lsn + 1);
        Err(broken("S4", "log trimmed too far", facts).seen_in(&[event]))
    }

    fn unusable(&self, snapshot: &str, lease: u64, why: &str) -> Result<(), Violation> {
        let reader = self.readers.get(&lease);
        if why == "damaged" || (why == "absent" && reader.is_none()) {
            return Ok(());
        }
        let facts = format!("a recovery found that a part of snapshot {snapshot} is {why}");
        let event = reader.map_or(0, |reader| reader.event);
        let unusable = broken("S1", "committed snapshot unusable", facts).seen_in(&[event]);
        Err(if why == "absent" { unusable.of_loss() } else { unusable })
    }

    /// Whether the object belongs to the upload that created this record.
    fn has_record(&self, key: &str) -> bool {
        // Objects that are not parts of snapshots are not collected.
        let Some(PartKey { territory, snapshot, generation }) = PartKey::parse(key) else { return true };
        let record = self.territories.get(territory).and_then(|records| records.all.get(snapshot));
        record.is_some_and(|record| record.generation == generation)
    }
}

fn broken(invariant: &'static str, shape: &str, facts: String) -> Violation {
    Snapshots::broken(invariant, shape, facts)
}

impl Oracle for Snapshots {
    type Fact = Fact;
    const NAME: &'static str = "snapshots";
    const ABOUT: &'static str = "a territory has one committed snapshot, which can be read; garbage collection deletes exactly the unneeded ones";
    const INVARIANTS: &'static [&'static str] = &["S1", "S2", "S4", Violation::MARKS];

    fn see(&mut self, fact: Fact, seen: &Observed) -> Result<(), Violation> {
        match fact {
            Fact::Listed {} => {
                for records in self.territories.values_mut() {
                    records.all.clear();
                }
                self.listing = true;
            }
            Fact::Recorded { territory, snapshot, generation, state, lsn } => {
                if state == State::Committed {
                    self.committed.entry((territory.clone(), snapshot.clone())).or_default();
                }
                return self.recorded(territory, snapshot, Record { generation, state, lsn, event: seen.event });
            }
            Fact::Dropped { territory, snapshot } => return self.dropped(&territory, &snapshot, seen),
            Fact::Told { .. } => return self.told(),
            Fact::Stored { key } => {
                self.objects.insert(key);
            }
            Fact::Deleted { keys } => return self.deleted(&keys),
            Fact::Began {} => self.objects.clear(),
            Fact::Covered { territory, lsn } => {
                let records = self.territories.entry(territory).or_default();
                records.promised = records.promised.max(lsn);
            }
            Fact::Reading { territory, snapshot, lsn, lease } => {
                self.committed.insert((territory.clone(), snapshot.clone()), true);
                // The lease may have ended before its holder noticed.
                if !self.ended_leases.contains(&lease) {
                    let reader = Reader { process: seen.process, territory, snapshot, lsn, event: seen.event };
                    self.readers.insert(lease, reader);
                }
            }
            Fact::Unusable { snapshot, lease, why, .. } => return self.unusable(&snapshot, lease, &why),
            Fact::Released { lease } | Fact::LeaseEnded { lease } => {
                self.ended_leases.insert(lease);
                self.readers.remove(&lease);
            }
            Fact::Trimmed { territory, first } => return self.trimmed(&territory, first),
        }
        Ok(())
    }

    fn counts(&self, fact: &Fact) -> bool {
        matches!(fact, Fact::Recorded { .. } | Fact::Deleted { .. } | Fact::Trimmed { .. } | Fact::Unusable { .. })
    }

    fn ended(&mut self, process: ProcessId) {
        self.readers.retain(|_, reader| reader.process != process);
    }

    fn waits_for(&self) -> Option<String> {
        for (territory, records) in &self.territories {
            let open = records.all.iter().find(|(_, record)| record.state < State::Committed);
            if let Some((snapshot, record)) = open {
                return Some(format!("{:?} snapshot {snapshot} of {territory} to be collected (S3)", record.state));
            }
            if let [(snapshot, _), _, ..] = records.in_state(State::Superseded)[..] {
                return Some(format!("retired snapshot {snapshot} of {territory} to be collected (S3)"));
            }
            if records.in_state(State::Committed).iter().all(|(_, record)| record.lsn < records.promised) {
                return Some(format!("{territory} to have a snapshot at entry {} or later (S1)", records.promised));
            }
        }
        let orphan = self.objects.iter().find(|key| !self.has_record(key))?;
        Some(format!("object {orphan}, which has no record, to be deleted (S3)"))
    }

    fn promises(&self) -> Option<Promises> {
        let read = self.committed.values().filter(|is_read| **is_read).count();
        Some(Promises::new(self.committed.len(), "committed", read, "opened by a reader"))
    }
}
