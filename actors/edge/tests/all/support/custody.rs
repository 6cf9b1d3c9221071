//! The sequential model: where each record may be according to the facts, in a run without crashes.
//!
//! Tests feed it every fact, and it reports at once which invariant a fact breaks. The oracles check the same
//! invariants under crashes and lost facts; this model is the specification in one page.

use anyhow::{Result, bail};
use contract::Fact;
use std::collections::{BTreeMap, BTreeSet};

/// The state that the facts so far describe.
#[derive(Clone, Debug, Default)]
pub struct Custody {
    places: BTreeMap<String, BTreeSet<u64>>,
    accepted: BTreeSet<u64>,
    applied: BTreeMap<u64, u64>,
}

impl Custody {
    /// Applies the next fact.
    ///
    /// # Errors
    /// The id of the invariant that the fact breaks, and how.
    pub fn observe(&mut self, fact: &Fact) -> Result<()> {
        let place = || fact.text("place").unwrap_or_default().to_owned();
        match &*fact.kind {
            "custody.stored" => self.places.entry(place()).or_default().extend(fact.numbers("ids")),
            // A later fact reports the content of an unread file.
            "custody.found" if fact.number("unread").is_some() => {}
            "custody.found" => {
                self.places.insert(place(), fact.numbers("ids").into_iter().collect());
            }
            "custody.moved" => {
                self.moved(fact.text("from").unwrap_or_default(), fact.text("to").unwrap_or_default())?;
            }
            "custody.removed" => self.removed(&place())?,
            "custody.recovered" => self.everything_somewhere("after a recovery")?,
            "custody.accepted" => {
                self.accepted.extend(fact.number("id"));
                self.everything_somewhere("when it was accepted")?;
            }
            "edge.ledger_applied" => self.applied(fact.number("id").unwrap_or(0), fact.number("lsn").unwrap_or(0))?,
            _ => {}
        }
        Ok(())
    }

    /// The records in a place.
    pub fn at(&self, place: &str) -> Vec<u64> {
        self.places.get(place).into_iter().flatten().copied().collect()
    }

    /// The accepted records.
    pub fn accepted(&self) -> &BTreeSet<u64> {
        &self.accepted
    }

    /// Checks what must hold at quiescence: each accepted record is in the ledger once, and nowhere else.
    ///
    /// # Errors
    /// The id of the invariant that is broken, and how.
    pub fn at_rest(&self) -> Result<()> {
        for id in &self.accepted {
            if !self.applied.contains_key(id) && !self.in_ledger(*id) {
                bail!("E2: record {id} was accepted and is not in the ledger");
            }
        }
        match self.places.iter().find(|(place, ids)| !place.ends_with("/ledger") && !ids.is_empty()) {
            Some((place, ids)) => bail!("E2: {ids:?} still in {place}"),
            None => Ok(()),
        }
    }

    fn in_ledger(&self, id: u64) -> bool {
        self.places.iter().any(|(place, ids)| place.ends_with("/ledger") && ids.contains(&id))
    }

    fn is_somewhere(&self, id: u64) -> bool {
        self.places.values().any(|ids| ids.contains(&id))
    }

    fn everything_somewhere(&self, when: &str) -> Result<()> {
        match self.accepted.iter().find(|id| !self.is_somewhere(**id)) {
            Some(id) => bail!("E1: record {id} is in no place {when}"),
            None => Ok(()),
        }
    }

    fn moved(&mut self, from: &str, to: &str) -> Result<()> {
        let content = self.places.remove(from).unwrap_or_default();
        self.places.insert(to.to_owned(), content);
        self.everything_somewhere(&format!("after {from} was renamed over {to}"))
    }

    fn removed(&mut self, place: &str) -> Result<()> {
        let gone = self.places.remove(place).unwrap_or_default();
        match gone.iter().find(|id| !self.is_somewhere(**id)) {
            Some(id) => bail!("E3: record {id} was only in {place} when that was removed"),
            None => Ok(()),
        }
    }

    fn applied(&mut self, id: u64, lsn: u64) -> Result<()> {
        match self.applied.insert(id, lsn) {
            None => Ok(()),
            Some(before) => bail!("E2: record {id} was applied at lsn {before} and {lsn}"),
        }
    }
}
