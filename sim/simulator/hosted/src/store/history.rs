//! The batches of one store, what was promised for each, and what has happened since.

use component::oracle::Violation;
use std::collections::{BTreeMap, BTreeSet};

pub const ORACLE: &str = "commits";

#[derive(Clone, Debug, Default)]
pub struct History {
    batches: Vec<Begun>,
    /// Only a run with a mix has these, and detailed signatures.
    buffered: Option<Buffered>,
    incarnation: u32,
    /// The gravest since all keys were last read.
    since_read: Upset,
    /// How many batches had begun when the store was last opened.
    opened_at: usize,
    /// The last batch may still be acknowledged.
    is_committing: bool,
    pub is_closed: bool,
    pub has_disk_failed: bool,
    /// A disk call has failed since the store was last opened.
    pub is_disk_suspect: bool,
    pub tags: BTreeSet<String>,
    pub last_error: Option<String>,
    pub is_done: bool,
    pub acknowledged: usize,
    /// The number of batches that were acknowledged before all keys were last read.
    pub read_back: usize,
}

/// What batches survive that are not durable.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Buffered {
    pub survives_close: bool,
    pub survives_crash: bool,
}

/// What may have cost a store its data, the gravest last.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Upset {
    #[default]
    Nothing,
    Maintenance,
    Check,
    Reopening,
    Crash,
    PowerLoss,
}

#[derive(Clone, Debug)]
struct Begun {
    number: u64,
    puts: Vec<u64>,
    deletes: Vec<u64>,
    promise: Promise,
    met_disk_error: bool,
    /// Its acknowledgement, or its beginning until then.
    event: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Promise {
    Nothing,
    Buffered,
    Synced,
    Durable,
}

impl History {
    pub fn start(&mut self, incarnation: u32, buffered: Buffered) {
        // One that died before its first fact could not report a power loss.
        if incarnation > self.incarnation + 1 {
            self.release_buffered();
        }
        self.incarnation = incarnation;
        self.buffered = Some(buffered);
    }

    pub fn upset(&mut self, upset: Upset) {
        self.since_read = self.since_read.max(upset);
    }

    pub fn open(&mut self) {
        self.upset(Upset::Reopening);
        let Buffered { survives_close, survives_crash } = self.buffered.unwrap_or_default();
        let survives = if self.is_closed { survives_close } else { survives_crash };
        if !survives || self.is_disk_suspect || self.since_read == Upset::PowerLoss {
            self.release_buffered();
        }
        self.opened_at = self.batches.len();
        self.is_committing = false;
        self.is_closed = false;
        self.is_disk_suspect = false;
    }

    fn release_buffered(&mut self) {
        for batch in self.batches.iter_mut().filter(|it| it.promise == Promise::Buffered) {
            batch.promise = Promise::Nothing;
        }
    }

    pub fn begin(&mut self, number: u64, puts: Vec<u64>, deletes: Vec<u64>, event: u64) {
        self.batches.push(Begun { number, puts, deletes, promise: Promise::Nothing, met_disk_error: false, event });
        self.is_committing = true;
    }

    /// Returns whether this batch is the one in progress.
    pub fn acknowledge(&mut self, number: u64, is_durable: bool, event: u64) -> bool {
        let Some(last) = self.batches.last_mut().filter(|last| last.number == number) else { return false };
        last.promise = if is_durable { Promise::Durable } else { Promise::Buffered };
        last.event = event;
        self.acknowledged += 1;
        self.last_error = None;
        self.is_committing = false;
        true
    }

    pub fn sync(&mut self) {
        for batch in self.batches[self.opened_at..].iter_mut().filter(|it| it.promise == Promise::Buffered) {
            batch.promise = Promise::Synced;
        }
    }

    pub fn note_disk_error(&mut self) {
        self.has_disk_failed = true;
        self.is_disk_suspect = true;
        if let Some(last) = self.batches.last_mut() {
            last.met_disk_error |= self.is_committing;
        }
    }

    /// `found` has the number of a batch for each key with a value.
    pub fn check(&mut self, found: &BTreeMap<u64, u64>) -> Result<(), Violation> {
        self.read_back = self.acknowledged;
        // For each key, the position of the latest batch that explains what was found.
        let mut source = BTreeMap::new();
        for (at, batch) in self.batches.iter().enumerate() {
            let puts = batch.puts.iter().filter(|key| found.get(key) == Some(&batch.number));
            let deletes = batch.deletes.iter().filter(|key| !found.contains_key(key));
            source.extend(puts.chain(deletes).map(|key| (*key, at)));
        }
        if let Some(key) = found.keys().find(|key| !source.contains_key(key)) {
            return Err(self.never_committed(*key));
        }
        for (at, batch) in self.batches.iter().enumerate().rev() {
            let is_missing = |key: &&u64| source.get(key).is_none_or(|source| *source < at);
            let Some(key) = batch.puts.iter().chain(&batch.deletes).find(is_missing) else { continue };
            let has = if found.contains_key(key) { "an older value" } else { "no value" };
            let facts = format!("batch {} changed key {key}, which has {has}", batch.number);
            let violation = if batch.promise != Promise::Nothing {
                self.broken("C1", self.loss_of(batch), Some(batch))
            } else if batch.puts.iter().any(|key| found.get(key) == Some(&batch.number)) {
                self.broken("C3", "only a part of a batch is there", Some(batch))
            } else {
                continue;
            };
            return Err(violation.because(facts).seen_in(&[batch.event]));
        }
        self.since_read = Upset::Nothing;
        Ok(())
    }

    pub fn never_committed(&self, key: u64) -> Violation {
        self.broken("C2", "a key has a value that was never committed", None).because(format!("key {key}"))
    }

    pub fn tagged(&self, shape: &str) -> String {
        let mut shape = shape.to_owned();
        for tag in &self.tags {
            shape.extend([" (", tag, ")"]);
        }
        shape
    }

    fn loss_of(&self, batch: &Begun) -> &'static str {
        match batch.promise {
            _ if self.buffered.is_none() => "an acknowledged batch is lost",
            Promise::Durable => "a durable batch is lost",
            Promise::Synced => "a synced batch is lost",
            Promise::Buffered | Promise::Nothing => "a buffered batch is lost",
        }
    }

    /// Puts the circumstances into the signature, so that a frequent bug does not hide a rare one.
    fn broken(&self, invariant: &'static str, what: &str, batch: Option<&Begun>) -> Violation {
        if self.buffered.is_none() {
            return Violation::new(ORACLE, invariant, what);
        }
        let when = match self.since_read {
            Upset::Nothing => "while the store is open",
            Upset::Maintenance => "after maintenance",
            Upset::Check => "after the store's own check",
            Upset::Reopening => "after reopening",
            Upset::Crash => "after a crash",
            Upset::PowerLoss => "after a power loss",
        };
        let errors = match batch {
            Some(batch) if batch.met_disk_error => ", with a disk error in its commit",
            _ if self.has_disk_failed => ", with an earlier disk error",
            _ => "",
        };
        let shape = self.tagged(&format!("{what} {when}{errors}"));
        Violation::new(ORACLE, invariant, shape.as_str())
    }
}
