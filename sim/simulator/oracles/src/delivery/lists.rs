//! The final reads of producers.
//!
//! Two workloads may feed different consumers, so a list need not have every message. It must have those of its reader,
//! and those of each producer that has no read of its own and appears in the list.

use contract::{ProcessId, Value};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone, Debug, Default)]
pub(super) struct Lists {
    /// The positions of each producer's messages among the acknowledged ones.
    acked: BTreeMap<ProcessId, Vec<usize>>,
    readers: BTreeMap<ProcessId, Reader>,
    shown: BTreeSet<Value>,
}

#[derive(Clone, Debug, Default)]
struct Reader {
    began_after_faults: bool,
    /// The producers whose messages its lists must have.
    covers: BTreeSet<ProcessId>,
    /// The messages that its last list lacked; `None` before a list from after the faults.
    missing: Option<Vec<Value>>,
}

impl Lists {
    pub fn acknowledge(&mut self, producer: ProcessId, position: usize, message: &Value) {
        self.acked.entry(producer).or_default().push(position);
        // It takes another list to show that this one has arrived too.
        for reader in self.readers.values_mut().filter(|reader| reader.covers.contains(&producer)) {
            reader.missing.iter_mut().for_each(|missing| missing.push(message.clone()));
        }
    }

    pub fn begin(&mut self, producer: ProcessId, is_healed: bool) {
        self.readers.entry(producer).or_default().began_after_faults = is_healed;
    }

    /// `None` if that read has not begun.
    pub fn end(&mut self, producer: ProcessId, mut listed: BTreeSet<Value>, acked: &[(Value, u64)]) -> Option<()> {
        let messages_of = |producer| self.acked.get(&producer).into_iter().flatten().map(|at| &acked[*at].0);
        let is_covered = |other: &&ProcessId| {
            !self.readers.contains_key(other) && messages_of(**other).any(|message| listed.contains(message))
        };
        let covers = BTreeSet::from_iter(self.acked.keys().filter(is_covered).copied().chain([producer]));
        let due = covers.iter().copied().flat_map(messages_of);
        let missing = Vec::from_iter(due.filter(|message| !listed.contains(message)).cloned());
        let reader = self.readers.get_mut(&producer)?;
        (reader.missing, reader.covers) = (reader.began_after_faults.then_some(missing), covers);
        self.shown.append(&mut listed);
        Some(())
    }

    /// Takes back what earlier lists have shown of these messages.
    pub fn forget(&mut self, messages: &BTreeSet<Value>) {
        self.shown.retain(|message| !messages.contains(message));
    }

    pub fn is_empty(&self) -> bool {
        self.readers.is_empty()
    }

    pub fn has_shown(&self, message: &Value) -> bool {
        self.shown.contains(message)
    }

    pub fn first_missing(&self) -> Option<&Value> {
        self.missing().next()
    }

    /// What a healed run still waits for.
    pub fn pending(&self) -> Option<super::Wait> {
        if let Some(first) = self.first_missing() {
            let missing = super::missing(first, BTreeSet::from_iter(self.missing()).len());
            return Some(super::Wait { what: "the final read lacks an acknowledged message", details: vec![missing] });
        }
        self.readers
            .values()
            .any(|reader| reader.missing.is_none())
            .then(|| super::Wait { what: "the final read gets no reply", details: Vec::new() })
    }

    fn missing(&self) -> impl Iterator<Item = &Value> {
        self.readers.values().flat_map(|reader| reader.missing.iter().flatten())
    }
}
