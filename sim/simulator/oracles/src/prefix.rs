//! Prefix (Q3): each consumer of a stream gets a gap-free prefix, in order, each entry once, and nothing else.
//!
//! All digests of one LSN must be equal. A consumer that never subscribed begins at LSN 0. One that subscribes
//! again may go back and handle entries again, but may not skip entries that it has not handled. If the source
//! of a stream reports what it publishes, any other entry is a phantom; if not, only the order is checked.
//!
//! So no consumer sees reordering, a gap, a duplicate or a phantom. Checking a fact takes
//! time logarithmic in the number of entries.

use component::Oracle;
use component::oracle::{Promises, Violation};
use contract::{Observed, Value};
use std::collections::{BTreeMap, BTreeSet};

component::facts! {
    /// Facts about a stream.
    pub enum Fact {
        /// By the source: the entry may be delivered from now on.
        Published { stream: String, lsn: u64, digest: Option<Value> } = "stream.published",
        /// A consumer asks for everything from `from` on.
        Subscribed { stream: String, consumer: String, from: u64 } = "stream.subscribed",
        /// A consumer handles the entry.
        Delivered { stream: String, consumer: String, lsn: u64, digest: Option<Value> } = "stream.delivered",
    }
}

/// The oracle; see the module documentation.
#[derive(Clone, Debug, Default)]
pub struct Prefix {
    streams: BTreeMap<String, Stream>,
}

#[derive(Clone, Debug, Default)]
struct Stream {
    consumers: BTreeMap<String, Cursor>,
    /// The event that first reported each LSN.
    published: BTreeMap<u64, u64>,
    digests: BTreeMap<u64, (Value, u64)>,
    delivered: BTreeSet<u64>,
}

/// The next entry that a consumer has to get.
#[derive(Clone, Copy, Debug, Default)]
struct Cursor {
    next: u64,
    /// The event that set it.
    event: u64,
}

impl Stream {
    fn subscribed(&mut self, name: &str, consumer: &str, from: u64, seen: &Observed) -> Result<(), Violation> {
        match self.consumers.insert(consumer.to_owned(), Cursor { next: from, event: seen.event }) {
            Some(known) if from > known.next => {
                let next = known.next;
                let facts =
                    format!("{consumer} asked for {name} from LSN {from}, and LSN {next} was not delivered to it");
                Err(broken("subscribed past what was not delivered", facts).about("lsn", next).seen_in(&[known.event]))
            }
            _ => Ok(()),
        }
    }

    fn delivered(&mut self, name: &str, consumer: &str, lsn: u64, seen: &Observed) -> Result<(), Violation> {
        if !self.published.is_empty() && !self.published.contains_key(&lsn) {
            let facts = format!("LSN {lsn} of {name} was delivered to {consumer}, and nobody published it");
            return Err(broken("delivered before it was published", facts).about("lsn", lsn));
        }
        self.delivered.insert(lsn);
        let next = Cursor { next: lsn.saturating_add(1), event: seen.event };
        let expected = self.consumers.insert(consumer.to_owned(), next).unwrap_or_default();
        if lsn == expected.next {
            return Ok(());
        }
        let shape = if lsn < expected.next { "delivered again" } else { "entry left out" };
        let facts = format!("{consumer} got LSN {lsn} of {name}, and the next is LSN {}", expected.next);
        Err(broken(shape, facts).about("lsn", lsn.min(expected.next)).seen_in(&[expected.event]))
    }

    /// Checks that all reports of an LSN have the same digest.
    fn agree(&mut self, name: &str, lsn: u64, digest: Option<Value>, seen: &Observed) -> Result<(), Violation> {
        let Some(digest) = digest else { return Ok(()) };
        let (first, event) = self.digests.entry(lsn).or_insert_with(|| (digest.clone(), seen.event));
        if *first == digest {
            return Ok(());
        }
        let facts = format!("LSN {lsn} of {name} was first {first}, and was {digest} at {}", seen.at);
        Err(broken("two entries at one place", facts).about("lsn", lsn).seen_in(&[*event]))
    }
}

fn broken(shape: &str, facts: String) -> Violation {
    Prefix::broken("Q3", shape, facts)
}

impl Oracle for Prefix {
    type Fact = Fact;
    const NAME: &'static str = "prefix";
    const ABOUT: &'static str = "each consumer of a stream gets a gap-free prefix, in order, and nothing else";
    const INVARIANTS: &'static [&'static str] = &["Q3", Violation::MARKS];

    fn see(&mut self, fact: Fact, seen: &Observed) -> Result<(), Violation> {
        let (Fact::Published { stream: name, .. }
        | Fact::Subscribed { stream: name, .. }
        | Fact::Delivered { stream: name, .. }) = &fact;
        let name = name.clone();
        let stream = self.streams.entry(name.clone()).or_default();
        match fact {
            Fact::Published { lsn, digest, .. } => {
                stream.published.entry(lsn).or_insert(seen.event);
                stream.agree(&name, lsn, digest, seen)
            }
            Fact::Subscribed { consumer, from, .. } => stream.subscribed(&name, &consumer, from, seen),
            Fact::Delivered { consumer, lsn, digest, .. } => {
                stream.delivered(&name, &consumer, lsn, seen)?;
                stream.agree(&name, lsn, digest, seen)
            }
        }
    }

    fn counts(&self, fact: &Fact) -> bool {
        !matches!(fact, Fact::Published { .. })
    }

    fn promises(&self) -> Option<Promises> {
        // If no source reports what it publishes, only deliveries show the entries.
        let has_source = self.streams.values().any(|stream| !stream.published.is_empty());
        let streams = || self.streams.values().filter(|stream| !has_source || !stream.published.is_empty());
        let published = streams().map(|stream| stream.published.len().max(stream.delivered.len())).sum();
        let delivered = streams().map(|stream| stream.delivered.len()).sum();
        let promises = Promises::new(published, "published", delivered, "delivered").expecting_some();
        Some(promises.with_advice("let consumers report `stream.delivered`, under the name that the source uses"))
    }
}
