//! The oracles for queues and streams whose messages have identities.

mod at_least_once;
mod lists;
pub mod order;

pub use at_least_once::AtLeastOnce;
#[doc(hidden)]
pub use component::delivery::ENTITIES;
pub use component::delivery::Fact;

use component::Oracle;
use component::oracle::{Promises, Violation};
use contract::{Observed, ProcessId, Value};
use lists::Lists;
use std::collections::{BTreeMap, BTreeSet};

/// The oracle `delivery`: no consumer gets a message twice (E1) or one that nobody sent (E2), and each gets all that
/// were acknowledged before it began to drain the queue (E3). If a consumer takes messages outside a drain, a healed
/// run does not converge until each acknowledged message has reached some consumer. If a producer reads lists, it does
/// not converge until one after the faults is complete.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Delivery {
    sent: BTreeSet<Value>,
    /// The acknowledged messages in order, each with its event.
    acked: Vec<(Value, u64)>,
    consumers: BTreeMap<Value, Consumer>,
    /// The acknowledged messages that no consumer has received, and no list has shown.
    undelivered: BTreeSet<Value>,
    /// The messages that only [`ENTITIES`] must get.
    of_entities: BTreeSet<Value>,
    /// The messages that a consumer had received, and did not recover.
    forgotten: BTreeSet<Value>,
    lists: Lists,
    /// The processes that have ended at least once.
    restarted: BTreeSet<ProcessId>,
    allows_repeats: bool,
    is_healed: bool,
    /// A process that stays broken may be the consumer, or hold the only copy of a message.
    is_excused: bool,
}

#[derive(Clone, Debug, Default)]
struct Consumer {
    received: BTreeMap<Value, Receipt>,
    /// How many messages had been acknowledged when it began to drain the queue.
    due: Option<usize>,
    is_draining: bool,
    /// Whether it takes messages as they come: it has received one since its last drain ended, or without any drain.
    is_listening: bool,
    reports_recovery: bool,
}

#[derive(Clone, Copy, Debug)]
struct Receipt {
    event: u64,
    process: ProcessId,
    incarnation: u32,
}

impl Receipt {
    fn of(seen: &Observed) -> Receipt {
        Receipt { event: seen.event, process: seen.process, incarnation: seen.incarnation }
    }
}

fn is_entities(consumer: &Value) -> bool {
    matches!(consumer, Value::Text(name) if name == ENTITIES)
}

impl Delivery {
    /// Nobody reports the sending of these.
    fn note_of_entities<'m>(&mut self, consumer: &Value, messages: impl IntoIterator<Item = &'m Value>) {
        for message in messages.into_iter().filter(|_| is_entities(consumer)) {
            self.sent.insert(message.clone());
            self.of_entities.insert(message.clone());
        }
    }

    fn receive(&mut self, consumer: &Value, message: Value, seen: &Observed) -> Result<(), Violation> {
        self.note_of_entities(consumer, [&message]);
        if !self.sent.contains(&message) {
            return Err(never_sent(Self::NAME, consumer, &message));
        }
        self.undelivered.remove(&message);
        let known = self.consumers.entry(consumer.clone()).or_default();
        known.is_listening = !known.is_draining;
        let Some(first) = known.received.insert(message.clone(), Receipt::of(seen)).filter(|_| !self.allows_repeats)
        else {
            return Ok(());
        };
        let mut facts = format!("consumer {consumer} got message {message} twice");
        if first.process == seen.process && first.incarnation < seen.incarnation && !known.reports_recovery {
            facts += "; if it has only read it back from its disk, report that with `delivery.recovered`";
        }
        Err(twice(facts, message).seen_in(&[first.event]))
    }

    /// A list must have only messages that were sent, and each once.
    fn check_list(&self, holder: &str, messages: Vec<Value>) -> Result<BTreeSet<Value>, Violation> {
        let mut distinct = BTreeSet::new();
        for message in messages {
            if !self.sent.contains(&message) {
                let facts = format!("{holder} has message {message}, which nobody sent");
                return Err(Self::broken("E2", NEVER_SENT, facts).about("message", message));
            }
            if let Some(message) = distinct.replace(message).filter(|_| !self.allows_repeats) {
                let receipts = self.consumers.values().filter_map(|consumer| consumer.received.get(&message));
                let events = Vec::from_iter(receipts.map(|receipt| receipt.event));
                return Err(twice(format!("{holder} has message {message} twice"), message).seen_in(&events));
            }
        }
        Ok(distinct)
    }

    fn recover(&mut self, consumer: Value, messages: Vec<Value>, seen: &Observed) -> Result<(), Violation> {
        self.note_of_entities(&consumer, &messages);
        let held = self.check_list(&format!("the recovered state of consumer {consumer}"), messages)?;
        let known = self.consumers.entry(consumer).or_default();
        (known.is_listening, known.reports_recovery) = (!known.is_draining, true);
        let is_gone =
            |message: &Value, receipt: &mut Receipt| receipt.process == seen.process && !held.contains(message);
        let gone = BTreeSet::from_iter(known.received.extract_if(.., is_gone).map(|(message, _)| message));
        for message in held {
            self.undelivered.remove(&message);
            known.received.entry(message).or_insert(Receipt::of(seen));
        }
        if !gone.is_empty() {
            // The system may deliver them again, so they are lost only if that never happens.
            self.lists.forget(&gone);
            let due =
                self.acked.iter().map(|(message, _)| message).filter(|it| gone.contains(it) && !self.has_arrived(it));
            let due = Vec::from_iter(due.cloned());
            self.undelivered.extend(due);
            self.forgotten.extend(gone);
        }
        Ok(())
    }

    fn end_drain(&mut self, consumer: &Value, seen: &Observed) -> Result<(), Violation> {
        let Some(Consumer { received, due: Some(due), is_draining, .. }) = self.consumers.get_mut(consumer) else {
            return Err(Self::invalid_fact(seen, "`delivery.draining` must come first"));
        };
        *is_draining = false;
        let is_missing = |message| !received.contains_key(message) && !self.of_entities.contains(message);
        let Some((message, event)) = self.acked[..*due].iter().find(|(it, _)| is_missing(it)) else {
            return Ok(());
        };
        let facts = format!("message {message} was acknowledged, and consumer {consumer} never got it");
        let lost = Self::broken("E3", "acknowledged message lost", facts).of_loss();
        Err(lost.about("message", message.clone()).seen_in(&[*event]))
    }

    fn has_arrived(&self, message: &Value) -> bool {
        self.lists.has_shown(message) || self.consumers.values().any(|consumer| consumer.received.contains_key(message))
    }

    /// The first message that a healed run waits for. A consumer that drains the queue says itself which are due.
    fn first_undelivered(&self) -> Option<&Value> {
        let listens = self.consumers.iter().any(|(name, consumer)| consumer.is_listening && !is_entities(name));
        if !listens && self.of_entities.is_empty() {
            return None;
        }
        self.undelivered.iter().find(|message| listens || self.of_entities.contains(message))
    }

    /// Whether a consumer may have stored a message and crashed before its fact, with no way for the oracle to know.
    fn may_lack_facts(&self) -> bool {
        let mut receipts =
            self.consumers.values().filter(|it| !it.reports_recovery).flat_map(|it| it.received.values());
        self.lists.is_empty() && receipts.any(|receipt| self.restarted.contains(&receipt.process))
    }
}

/// What a healed run still waits for.
struct Wait {
    what: &'static str,
    details: Vec<String>,
}

impl Delivery {
    fn wait(&self) -> Option<Wait> {
        if !self.is_healed || self.is_excused {
            return None;
        }
        let Some(first) = self.first_undelivered() else { return self.lists.pending() };
        let mut details = vec![missing(first, self.undelivered.len())];
        if self.forgotten.contains(first) {
            return Some(Wait { what: "a consumer has lost an acknowledged message in a restart", details });
        }
        let advice = "a crash can fall between a write and its fact, so report `delivery.recovered` at each start";
        details.extend(self.may_lack_facts().then(|| advice.to_owned()));
        Some(Wait { what: "an acknowledged message has reached no consumer", details })
    }
}

impl Oracle for Delivery {
    type Fact = Fact;
    const NAME: &'static str = "delivery";
    const ABOUT: &'static str = "each consumer gets every acknowledged message exactly once";
    const INVARIANTS: &'static [&'static str] = &["E1", "E2", "E3", Violation::MARKS];
    const BY_ACTOR: bool = true;

    fn see(&mut self, fact: Fact, seen: &Observed) -> Result<(), Violation> {
        match fact {
            Fact::Sent { message } => _ = self.sent.insert(message),
            Fact::Acked { message } => {
                if let Some(consumer) = seen.mark.get("consumer") {
                    self.note_of_entities(consumer, [&message]);
                }
                if !self.has_arrived(&message) {
                    self.undelivered.insert(message.clone());
                }
                self.lists.acknowledge(seen.process, self.acked.len(), &message);
                self.acked.push((message, seen.event));
            }
            Fact::Healed {} => self.is_healed = true,
            Fact::Received { consumer, message } => self.receive(&consumer, message, seen)?,
            Fact::Recovered { consumer, messages } => self.recover(consumer, messages, seen)?,
            Fact::Draining { consumer } => {
                let known = self.consumers.entry(consumer).or_default();
                known.due = Some(self.acked.len());
                known.is_draining = true;
                known.is_listening = false;
            }
            Fact::Drained { consumer } => self.end_drain(&consumer, seen)?,
            Fact::Listing {} => self.lists.begin(seen.process, self.is_healed),
            Fact::Listed { messages } => {
                let listed = self.check_list("the final read", messages)?;
                self.undelivered.retain(|message| !listed.contains(message));
                let ended = self.lists.end(seen.process, listed, &self.acked);
                ended.ok_or_else(|| Self::invalid_fact(seen, "`delivery.listing` must come first"))?;
            }
            _ => unreachable!("the oracle knows all of its facts"),
        }
        Ok(())
    }

    fn counts(&self, fact: &Fact) -> bool {
        match fact {
            Fact::Recovered { messages, .. } => !messages.is_empty(),
            _ => matches!(fact, Fact::Received { .. } | Fact::Drained { .. } | Fact::Listed { .. }),
        }
    }

    fn ended(&mut self, process: ProcessId) {
        self.restarted.insert(process);
    }

    fn waits_for(&self) -> Option<String> {
        self.wait().map(|Wait { what, details }| [vec![what.to_owned()], details].concat().join("; "))
    }

    fn first_wait(&self) -> Option<String> {
        self.wait().map(|wait| wait.what.to_owned())
    }

    fn is_waiting(&self) -> bool {
        self.is_healed && !self.is_excused && (self.first_undelivered().is_some() || self.lists.pending().is_some())
    }

    fn awaited(&self) -> Option<(&'static str, Value)> {
        let message = self.first_undelivered().or(self.lists.first_missing()).or(self.undelivered.first());
        Some(("message", message?.clone()))
    }

    fn promises(&self) -> Option<Promises> {
        let acked = BTreeSet::from_iter(self.acked.iter().map(|(message, _)| message)).len();
        let tested = if self.lists.is_empty() { "received" } else { "received or read back" };
        let promises = Promises::new(acked, "acknowledged", acked - self.undelivered.len(), tested).expecting_all();
        Some(promises.with_advice("report `delivery.acked` at once, and let a consumer drain the queue at the end"))
    }

    fn outstanding(&self) -> Option<String> {
        if let Some(message) = self.undelivered.first() {
            return Some(format!("nobody received message {message}; drain the queue after the last acknowledgement"));
        }
        self.consumers.iter().filter(|(_, consumer)| consumer.is_listening).find_map(|(name, consumer)| {
            let is_due = |message| self.of_entities.contains(message) == is_entities(name);
            let lacks = |it| is_due(it) && !consumer.received.contains_key(it) && !self.lists.has_shown(it);
            let (message, _) = self.acked.iter().find(|(message, _)| lacks(message))?;
            let advice = "let it drain the queue, or give one name to consumers that share the work";
            Some(format!("consumer {name} never got message {message}; {advice}"))
        })
    }

    fn excuse(&mut self, _: ProcessId) {
        self.is_excused = true;
    }
}

const NEVER_SENT: &str = "message that nobody sent";

fn missing(first: &Value, count: usize) -> String {
    match count {
        1 => format!("message {first} is missing"),
        _ => format!("message {first} is missing, and {} more", count - 1),
    }
}

fn twice(facts: String, message: Value) -> Violation {
    Delivery::broken("E1", "message delivered twice", facts).about("message", message)
}

fn never_sent(oracle: &'static str, consumer: &Value, message: &Value) -> Violation {
    Violation::new(oracle, "E2", NEVER_SENT)
        .because(format!("consumer {consumer} got message {message}, which nobody sent"))
        .about("message", message.clone())
}
