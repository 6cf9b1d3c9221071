//! Shared ledgers (G1, G2, G3): acknowledged events stay readable, a number means one event, and a repair
//! removes only what was never acknowledged.
//!
//! A service may store its events correctly and still tell its clients other numbers. So what clients were told is
//! checked separately: their digests cover what they handed in, and are compared only with one another.
//!
//! A ledger's name is unique in the cluster. A reader that returns an event promises as much as a writer that
//! acknowledges it: later readers find the same event under the same number. A read must return what was
//! acknowledged before it began; later events may be missing. For each event that it names, a fact costs time
//! logarithmic in the number of events.
//!
//! After "Torturing Databases for Fun and Profit" (OSDI 2014): only reads count as evidence. A workload reads
//! everything once its last append is acknowledged; what a repeated request appends after that is not checked.

use component::Oracle;
use component::oracle::{Promises, Violation};
use contract::{Observed, ProcessId, Time};
use std::collections::BTreeMap;

component::facts! {
    /// Facts about a ledger.
    pub enum Fact {
        /// A writer is about to acknowledge these events, numbered from `first` on.
        Acked { ledger: String, first: u64, digests: Vec<u64> } = "ledger.acked",
        /// A reader begins to look for settled events.
        Reading { ledger: String } = "ledger.reading",
        /// It found these from `from` on, without gaps; `more` if it did not ask for all.
        Read { ledger: String, from: u64, digests: Vec<u64>, more: bool } = "ledger.read",
        /// A repair is about to cut off everything after event `last`.
        Cut { ledger: String, last: u64 } = "ledger.cut",
        /// Durable bytes have changed or cannot be read.
        Damaged { ledger: String, at: u64 } = "ledger.damaged",
        /// A client was told that its events are numbered from `first` on.
        Promised { ledger: String, first: u64, digests: Vec<u64> } = "ledger.promised",
        /// A client asked at `since` for the events from `from` on, and was told these.
        Shown { ledger: String, since: Time, from: u64, digests: Vec<u64>, more: bool } = "ledger.shown",
    }
}

/// The ledger oracle.
#[derive(Clone, Debug, Default)]
pub struct Ledger {
    ledgers: BTreeMap<String, Events>,
    /// The same ledgers, as told to clients.
    told: BTreeMap<String, Events>,
    /// When each process began its current read.
    reading: BTreeMap<(String, ProcessId), Time>,
}

/// The promised events, by number.
#[derive(Clone, Debug, Default)]
struct Events(BTreeMap<u64, Promise>);

#[derive(Clone, Copy, Debug)]
struct Promise {
    digest: u64,
    at: Time,
    event: u64,
    is_read: bool,
}

impl Events {
    /// Promises these events, numbered from `first` on; returns the first number that was promised for another event.
    fn promise(&mut self, first: u64, digests: &[u64], seen: &Observed) -> Option<(u64, Promise)> {
        // Most events were promised before: one walk over the known ones is cheaper than a lookup for each.
        let mut known = self.0.range(first..).peekable();
        let mut new = Vec::new();
        for (number, &digest) in (first..).zip(digests) {
            match known.next_if(|(at, _)| **at == number) {
                Some((_, known)) if known.digest != digest => return Some((number, *known)),
                Some(_) => {}
                None => new.push((number, Promise { digest, at: seen.at, event: seen.event, is_read: false })),
            }
        }
        self.0.extend(new);
        None
    }

    fn acked(&mut self, name: &str, first: u64, digests: &[u64], seen: &Observed) -> Result<(), Violation> {
        let Some((number, known)) = self.promise(first, digests, seen) else { return Ok(()) };
        let facts = format!("{name}: {number} is the number of two events, the second acknowledged at {}", seen.at);
        Err(Ledger::broken("G2", "one number acknowledged for two events", facts).seen_in(&[known.event]))
    }

    /// A reader that began at `since` found these from `from` on; `more` if it did not ask for all.
    fn read(&mut self, name: &str, since: Time, found: (u64, &[u64], bool), seen: &Observed) -> Result<(), Violation> {
        let (from, digests, more) = found;
        if let Some((number, known)) = self.promise(from, digests, seen) {
            let facts = format!("{name}: event {number} was another one at {}, and was read at {}", known.at, seen.at);
            return Err(Ledger::broken("G1", "an event is not what it was", facts).seen_in(&[known.event]));
        }
        let next = from.saturating_add(digests.len() as u64);
        for (_, promise) in self.0.range_mut(from..next) {
            promise.is_read = true;
        }
        let owed = self.0.range(next..).find(|(_, promise)| promise.at < since);
        let Some((number, promise)) = owed.filter(|_| !more) else { return Ok(()) };
        let facts = format!(
            "{name}: event {number} was promised at {}, and a reader at {} found nothing behind {}",
            promise.at,
            seen.at,
            next - 1
        );
        Err(Ledger::broken("G1", "an event cannot be read any more", facts).of_loss().seen_in(&[promise.event]))
    }

    fn cut(&self, name: &str, last: u64, seen: &Observed) -> Result<(), Violation> {
        let Some((number, promise)) = self.0.range(last.saturating_add(1)..).next() else { return Ok(()) };
        let facts = format!(
            "{name}: event {number} was promised at {}, and at {} everything behind {last} was cut off",
            promise.at, seen.at
        );
        Err(Ledger::broken("G3", "a repair cuts off what was promised", facts).seen_in(&[promise.event]))
    }
}

impl Oracle for Ledger {
    type Fact = Fact;
    const NAME: &'static str = "ledger";
    const ABOUT: &'static str = "in a shared ledger acknowledged events stay readable, numbers mean one event, repairs cut only the unacknowledged";
    const INVARIANTS: &'static [&'static str] = &["G1", "G2", "G3", Violation::MARKS];

    fn see(&mut self, fact: Fact, seen: &Observed) -> Result<(), Violation> {
        match fact {
            Fact::Acked { ledger: name, first, digests } => {
                self.ledgers.entry(name.clone()).or_default().acked(&name, first, &digests, seen)
            }
            Fact::Reading { ledger } => {
                self.reading.insert((ledger, seen.process), seen.at);
                Ok(())
            }
            Fact::Read { ledger: name, from, digests, more } => {
                let since = self.reading.remove(&(name.clone(), seen.process));
                let since = since.ok_or_else(|| Self::invalid_fact(seen, "a reader says when it begins"))?;
                self.ledgers.entry(name.clone()).or_default().read(&name, since, (from, &digests, more), seen)
            }
            Fact::Cut { ledger: name, last } => self.ledgers.entry(name.clone()).or_default().cut(&name, last, seen),
            Fact::Promised { ledger: name, first, digests } => {
                self.told.entry(name.clone()).or_default().acked(&name, first, &digests, seen)
            }
            Fact::Shown { ledger: name, since, from, digests, more } => {
                self.told.entry(name.clone()).or_default().read(&name, since, (from, &digests, more), seen)
            }
            Fact::Damaged { ledger, at } => {
                let facts = format!("{ledger} is damaged at byte {at}, as was found at {}", seen.at);
                Err(Self::broken("G1", "durable bytes cannot be read as they were written", facts).of_loss())
            }
        }
    }

    fn counts(&self, fact: &Fact) -> bool {
        !matches!(fact, Fact::Reading { .. })
    }

    fn promises(&self) -> Option<Promises> {
        let events = || self.ledgers.values().flat_map(|events| events.0.values());
        Some(Promises::new(events().count(), "settled", events().filter(|event| event.is_read).count(), "read back"))
    }
}
