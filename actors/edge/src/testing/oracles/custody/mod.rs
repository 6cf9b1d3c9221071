//! Custody (E1, E3): tracks which place holds each record, and checks that no accepted record is lost.
//!
//! - **E1** An accepted record is always in at least one place.
//! - **E3** A staging place is removed only when every record in it is durable elsewhere.
//!
//! Facts report what is durable where, but they can be lost. A process that crashes between an effect and its fact
//! leaves the disk ahead of the facts, and a power loss may undo a rename or an unlink that was not synced. So from a
//! process's end until its `custody.recovered`, a record that drops out of its places is only *doubted*. Recovery
//! reports the real content, place by place; a doubted record that is then in no place was lost. Until then the last
//! known content of such a place still counts for other owners, since it is durable.
//!
//! Copies are fine: a record is lost only with its last copy. For each id that it names or drops, a fact costs time
//! logarithmic in the number of records.

mod places;

use component::Oracle;
use component::oracle::{Promises, Violation};
use contract::{Observed, ProcessId};
use places::{Dropped, Inventory, Phase, PlaceKind};
use std::collections::{BTreeMap, BTreeSet};

component::facts! {
    /// Facts about records. A *place* is a name that is unique in the cluster, such as `edge-0/staging`.
    pub enum Fact {
        /// The records are now durable in the place, in addition to what it held.
        Stored { place: String, ids: Vec<u64> } = "custody.stored",
        /// A rename: `to` now holds what `from` held, and the old content of `to` is gone.
        Moved { from: String, to: String } = "custody.moved",
        /// The place is about to be unlinked; its content no longer counts.
        Removed { place: String } = "custody.removed",
        /// At boot exactly these were read back and made durable again. If the fact has the field `unread`, the place
        /// also has that many older records.
        Found { place: String, ids: Vec<u64> } = "custody.found",
        /// Every place whose name starts with `node` has been reported by `custody.found`.
        Recovered { node: String } = "custody.recovered",
        /// The ack for the record is about to be sent.
        Accepted { id: u64, by: String } = "custody.accepted",
        /// This process made the record durable in its ledger.
        Applied { id: u64, lsn: u64 } = "edge.ledger_applied",
    }
}

/// The custody oracle.
#[derive(Clone, Debug, Default)]
pub struct Custody {
    places: Inventory,
    promises: BTreeMap<u64, Promise>,
    /// Accepted records that are in no ledger.
    undelivered: BTreeSet<u64>,
    /// Records that dropped out of a recovering process's places, by process and record.
    doubts: BTreeMap<ProcessId, BTreeMap<u64, Doubt>>,
}

/// An accepted record.
#[derive(Clone, Debug)]
struct Promise {
    by: String,
    event: u64,
}

/// Why a record that a recovering process no longer has may be lost.
#[derive(Clone, Copy, Debug)]
struct Doubt {
    /// It was in a staging place whose exact content was known.
    from_staging: bool,
    event: u64,
}

impl Custody {
    /// The records are now in that place, too.
    fn stored(&mut self, place: usize, ids: &[u64], seen: &Observed) {
        for &id in ids {
            self.places.add(place, id, seen.event);
            self.note_delivery(id);
        }
    }

    fn moved(&mut self, from: &str, to: &str, seen: &Observed) -> Result<(), Violation> {
        let from = self.places.touch(from, seen.process);
        let to = self.places.touch(to, seen.process);
        let dropped = self.places.rename(from, to);
        if [from, to].iter().any(|&place| self.places.kind(place) == PlaceKind::Ledger) {
            for id in self.places.ids(to) {
                self.note_delivery(id);
            }
        }
        self.check_dropped(&dropped, "a rename over", seen)
    }

    fn removed(&mut self, place: &str, seen: &Observed) -> Result<(), Violation> {
        let place = self.places.touch(place, seen.process);
        let dropped = self.places.clear(place);
        self.check_dropped(&dropped, "removal of", seen)
    }

    fn found(&mut self, place: &str, ids: &[u64], seen: &Observed) -> Result<(), Violation> {
        let place = self.places.touch(place, seen.process);
        // Only a booting process reads places back, even if the end of its predecessor was never reported.
        self.places.set_phase(place, Phase::Recovering { found: false });
        // A later fact reports the unread records of a backlog, and `exactly_once` counts those of a ledger.
        let unread = if seen.mark.number("unread").is_some() { self.places.ids(place) } else { Vec::new() };
        let dropped = self.places.replace(place, ids.iter().copied().chain(unread), seen.event);
        self.places.set_phase(place, Phase::Recovering { found: true });
        for &id in ids {
            self.note_delivery(id);
        }
        self.check_dropped(&dropped, "recovery of", seen)
    }

    /// All places of this owner are known again: looks for the doubted records.
    fn recovered(&mut self, node: &str, seen: &Observed) -> Result<(), Violation> {
        for place in self.places.recovering(seen.process, node) {
            if self.places.phase(place) == (Phase::Recovering { found: false }) {
                let dropped = self.places.clear(place);
                self.check_dropped(&dropped, "recovery of", seen)?;
            }
            self.places.set_phase(place, Phase::Settled);
        }
        if self.places.is_recovering(seen.process) {
            return Ok(());
        }
        let doubts = self.doubts.remove(&seen.process).unwrap_or_default();
        let lost = |(id, doubt): &(&u64, &Doubt)| {
            !self.places.holds(**id) && (doubt.from_staging || self.promises.contains_key(id))
        };
        let lost: Vec<(u64, Doubt)> = doubts.iter().filter(lost).map(|(&id, &doubt)| (id, doubt)).collect();
        let accepted = lost.iter().find(|(id, _)| self.promises.contains_key(id));
        match accepted.or(lost.first()) {
            Some(&(id, doubt)) => {
                let after = format!("recovery of {node}");
                Err(self.loss(id, lost.len(), "recovery", &after).of_loss().seen_in(&[doubt.event]))
            }
            None => Ok(()),
        }
    }

    fn accepted(&mut self, id: u64, by: &str, seen: &Observed) -> Result<(), Violation> {
        self.promises.entry(id).or_insert_with(|| Promise { by: by.to_owned(), event: seen.event });
        self.note_delivery(id);
        if self.places.holds(id) {
            return Ok(());
        }
        if self.places.is_recovering(seen.process) {
            self.doubt(seen.process, id, Doubt { from_staging: false, event: seen.event });
            return Ok(());
        }
        let facts = format!("record {id} was accepted by {by} at {} while it was durable in no place", seen.at);
        Err(Self::broken("E1", "record accepted while in no place", facts))
    }

    /// Handles records that left a place: each must be elsewhere, or is doubted while the place's owner recovers.
    fn check_dropped(&mut self, dropped: &Dropped, how: &str, seen: &Observed) -> Result<(), Violation> {
        for &id in &dropped.ids {
            self.note_delivery(id);
        }
        let staging = dropped.kind == PlaceKind::Staging;
        let nowhere = dropped.ids.iter().copied().filter(|&id| !self.places.holds(id));
        if let Phase::Recovering { found } = dropped.phase {
            let from_staging = staging && found;
            for id in nowhere.collect::<Vec<_>>() {
                self.doubt(seen.process, id, Doubt { from_staging, event: seen.event });
            }
            return Ok(());
        }
        let lost: Vec<u64> = nowhere.filter(|id| staging || self.promises.contains_key(id)).collect();
        let accepted = lost.iter().find(|id| self.promises.contains_key(id));
        match accepted.or(lost.first()) {
            Some(&id) => {
                let after = format!("{how} {}", dropped.kind.word());
                Err(self.loss(id, lost.len(), &after, &format!("{how} {}", dropped.name)))
            }
            None => Ok(()),
        }
    }

    fn doubt(&mut self, process: ProcessId, id: u64, doubt: Doubt) {
        let of_process = self.doubts.entry(process).or_default();
        let known = of_process.entry(id).or_insert(doubt);
        known.from_staging |= doubt.from_staging;
    }

    /// `shape` and `after` describe what preceded the loss, without and with names.
    fn loss(&self, id: u64, count: usize, shape: &str, after: &str) -> Violation {
        let others = if count > 1 { format!(" (and {} more)", count - 1) } else { String::new() };
        let violation = match self.promises.get(&id) {
            Some(Promise { by, event }) => {
                let facts = format!("record {id}{others}, accepted by {by}, is in no place after {after}");
                Self::broken("E1", &format!("accepted record in no place after {shape}"), facts).seen_in(&[*event])
            }
            None => {
                let facts = format!("record {id}{others}, not accepted yet, is in no place after {after}");
                Self::broken("E3", &format!("staged record nowhere else after {shape}"), facts)
            }
        };
        violation.seen_in(&[self.places.stored_event(id)])
    }

    /// Updates `undelivered` after the record was accepted, or entered or left a ledger.
    fn note_delivery(&mut self, id: u64) {
        if self.promises.contains_key(&id) && !self.places.in_ledger(id) {
            self.undelivered.insert(id);
        } else {
            self.undelivered.remove(&id);
        }
    }
}

impl Oracle for Custody {
    type Fact = Fact;
    const NAME: &'static str = "custody";
    const ABOUT: &'static str =
        "an accepted record is always in some durable place; staging goes only when all of it is durable elsewhere";
    const INVARIANTS: &'static [&'static str] = &["E1", "E3", Violation::MARKS];

    fn see(&mut self, fact: Fact, seen: &Observed) -> Result<(), Violation> {
        match fact {
            Fact::Stored { place, ids } => {
                let place = self.places.touch(&place, seen.process);
                self.stored(place, &ids, seen);
                Ok(())
            }
            Fact::Applied { id, .. } => {
                let ledger = self.places.ledger_of(seen.process);
                self.stored(ledger, &[id], seen);
                Ok(())
            }
            Fact::Moved { from, to } if from == to => Err(Self::invalid_fact(seen, "a move to where it is")),
            Fact::Moved { from, to } => self.moved(&from, &to, seen),
            Fact::Removed { place } => self.removed(&place, seen),
            Fact::Found { place, ids } => self.found(&place, &ids, seen),
            Fact::Recovered { node } => self.recovered(&node, seen),
            Fact::Accepted { id, by } => self.accepted(id, &by, seen),
        }
    }

    fn counts(&self, fact: &Fact) -> bool {
        matches!(fact, Fact::Accepted { .. })
    }

    fn ended(&mut self, process: ProcessId) {
        self.places.unsettle(process);
    }

    /// E1 is checked with each fact; this audits the oracle's own bookkeeping.
    fn at_rest(&mut self) -> Result<(), Violation> {
        self.places.audit();
        for id in self.promises.keys() {
            let doubted = self.doubts.values().any(|doubts| doubts.contains_key(id));
            assert!(self.places.holds(*id) || doubted, "record {id} was lost and neither reported nor doubted");
            assert!(self.places.in_ledger(*id) != self.undelivered.contains(id), "record {id}: delivered or not");
        }
        Ok(())
    }

    fn waits_for(&self) -> Option<String> {
        let mut waits = Vec::new();
        if let Some(place) = self.places.first_recovering() {
            waits.push(format!("the owner of {place} has not finished its recovery"));
        }
        if let Some(&id) = self.undelivered.first() {
            let promise = &self.promises[&id];
            let place = self.places.where_is(id).unwrap_or("no known place");
            let more = self.undelivered.len() - 1;
            let more = if more > 0 { format!(", and {more} more accepted records") } else { String::new() };
            waits.push(format!(
                "record {id}{more}, accepted by {}, is still in {place} and waits for the ledger",
                promise.by
            ));
        }
        for (place, ids) in self.places.transit() {
            let Some(first) = ids.first() else { continue };
            waits.push(format!("{} records, the first {first}, wait in {place} to be drained", ids.len()));
        }
        (!waits.is_empty()).then(|| waits.join("; "))
    }

    /// Stops waiting for the process to recover and to empty its places. Records that it accepted must still be
    /// delivered, so a process that holds their only copy cannot be excused.
    fn excuse(&mut self, process: ProcessId) {
        self.places.excuse(process);
    }

    fn promises(&self) -> Option<Promises> {
        let accepted = self.promises.len();
        Some(Promises::new(accepted, "accepted", accepted - self.undelivered.len(), "followed to a ledger"))
    }
}
