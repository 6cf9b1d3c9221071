//! What the fingerprint leaves out, for checks that compare two runs.
//!
//! Tokens store the fingerprint, so it cannot change. It drops the flags of a fact and the lowest bit of its numbers,
//! the kernel's own facts, some arguments of disk calls, and the contents of lost messages. A world keeps these only on
//! request, so other runs pay one branch for each.

use crate::event::Message;
use crate::world::World;
use contract::{Fact, ProcessId, Value, mark};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

/// Bounds the memory of a long run. Later details only enter the digest.
const LISTED_MAX: usize = 1 << 15;

/// The details of a run, or of a part of it. They are never stored, so they may cover more in a later version.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Details {
    /// A hash of all details.
    pub digest: u64,
    /// The first ones, to name a difference.
    pub listed: Vec<Detail>,
}

/// One fact, disk call or lost message.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Detail {
    /// The latest event.
    pub event: u64,
    /// The fingerprint before that event's handler. If it differs between two runs, they diverged earlier.
    pub fingerprint: u64,
    /// The process that it came from.
    pub process: ProcessId,
    /// `mark`, `disk call` or `lost message`.
    pub what: &'static str,
    /// Its name and values.
    pub values: Fact,
}

impl Details {
    fn add(&mut self, detail: Detail) {
        self.mix(b'k', detail.values.kind.as_bytes());
        for (name, value) in &detail.values.fields {
            self.mix(b'=', name.as_bytes());
            self.mix_value(value);
        }
        if self.listed.len() < LISTED_MAX {
            self.listed.push(detail);
        }
    }

    fn mix_value(&mut self, value: &Value) {
        match value {
            Value::Flag(flag) => self.mix(b'f', &[u8::from(*flag)]),
            Value::Negative(number) => self.mix(b'-', &number.to_le_bytes()),
            Value::Number(number) => self.mix(b'n', &number.to_le_bytes()),
            Value::Text(text) => self.mix(b't', text.as_bytes()),
            Value::List(values) => {
                self.mix(b'l', &(values.len() as u64).to_le_bytes());
                for value in values {
                    self.mix_value(value);
                }
            }
        }
    }

    /// The tag tells equal bytes of different types apart.
    fn mix(&mut self, tag: u8, bytes: &[u8]) {
        self.digest = xxh3_64_with_seed(bytes, xxh3_64_with_seed(&[tag], self.digest));
    }
}

impl World {
    /// Starts keeping what the fingerprint leaves out. Clones of the world do the same. It never changes the run.
    pub fn keep_details(&mut self) {
        self.details.get_or_insert_default();
    }

    /// Takes the details since the last call. They are empty without [`World::keep_details`].
    pub fn take_details(&mut self) -> Details {
        self.details.as_mut().map_or_default(std::mem::take)
    }

    /// Calls `values` only if details are kept.
    #[inline]
    pub(crate) fn detail(&mut self, process: ProcessId, what: &'static str, values: impl FnOnce() -> Fact) {
        if self.details.is_some() {
            self.add_detail(process, what, values());
        }
    }

    #[cold]
    fn add_detail(&mut self, process: ProcessId, what: &'static str, values: Fact) {
        let Some(details) = &mut self.details else { return };
        let fingerprint = self.trace.latest().map_or(0, |record| record.fingerprint);
        details.add(Detail { event: self.trace.events(), fingerprint, process, what, values });
    }
}

/// The values of a lost message.
pub(crate) fn of_message(message: &Message) -> Fact {
    let mut bytes = Vec::new();
    // An error must not panic here: a run that keeps no details never encodes this message.
    let hash = message.payload.encode(&mut bytes).map_or(0, |()| xxh3_64(&bytes));
    mark!("message", protocol = message.payload.name(), hash = hash)
}
