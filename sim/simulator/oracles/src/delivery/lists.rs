//! The final reads of producers. Each must find its own messages, so that two workloads can feed different consumers.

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
    /// The messages that its last list lacked; `None` before a list from after the faults.
    missing: Option<Vec<Value>>,
}

impl Lists {
    pub fn acknowledge(&mut self, producer: ProcessId, position: usize) {
        self.acked.entry(producer).or_default().push(position);
    }

    pub fn begin(&mut self, producer: ProcessId, is_healed: bool) {
        self.readers.entry(producer).or_default().began_after_faults = is_healed;
    }

    /// `None` if that read has not begun.
    pub fn end(&mut self, producer: ProcessId, mut listed: BTreeSet<Value>, acked: &[(Value, u64)]) -> Option<()> {
        let reader = self.readers.get_mut(&producer)?;
        if reader.began_after_faults {
            let own = self.acked.get(&producer).into_iter().flatten().map(|position| &acked[*position].0);
            reader.missing = Some(own.filter(|message| !listed.contains(message)).cloned().collect());
        }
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
    pub fn pending(&self) -> Option<String> {
        if let Some(first) = self.first_missing() {
            let count = self.missing().count();
            return Some(format!("the final read lacks an acknowledged message; {first} is missing, {count} in all"));
        }
        self.readers.values().any(|reader| reader.missing.is_none()).then(|| "the final read gets no reply".to_owned())
    }

    fn missing(&self) -> impl Iterator<Item = &Value> {
        self.readers.values().flat_map(|reader| reader.missing.iter().flatten())
    }
}
