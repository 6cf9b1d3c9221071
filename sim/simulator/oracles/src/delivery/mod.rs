//! The oracles for queues and streams whose messages have identities.

mod at_least_once;
pub mod order;

pub use at_least_once::AtLeastOnce;

use component::Oracle;
use component::oracle::{Promises, Violation};
use contract::{Observed, ProcessId, Value};
use std::collections::{BTreeMap, BTreeSet};

component::facts! {
    /// What producers and consumers report. A message is any value that no other message has.
    #[non_exhaustive]
    pub enum Fact {
        /// A producer is about to send it, for the first time or again.
        Sent { message: Value } = "delivery.sent",
        /// The system has promised to deliver it.
        Acked { message: Value } = "delivery.acked",
        /// A consumer has processed it. Consumers that share the work use one name.
        Received { consumer: Value, message: Value } = "delivery.received",
        /// A consumer is about to ask for all messages that are left.
        Draining { consumer: Value } = "delivery.draining",
        /// It has been told that there are no more.
        Drained { consumer: Value } = "delivery.drained",
        /// The simulator reports that all faults have ended.
        Healed {} = "system.healed",
    }
}

/// The oracle `delivery`: no consumer gets a message twice (E1) or one that nobody sent (E2), and each gets all that
/// were acknowledged before it began to drain the queue (E3). If a consumer takes messages outside a drain, a healed
/// run does not converge until each acknowledged message has reached some consumer.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Delivery {
    sent: BTreeSet<Value>,
    /// The acknowledged messages in order, each with its event.
    acked: Vec<(Value, u64)>,
    consumers: BTreeMap<Value, Consumer>,
    /// The acknowledged messages that no consumer has received.
    undelivered: BTreeSet<Value>,
    is_healed: bool,
    /// A process that stays broken may be the consumer, or hold the only copy of a message.
    is_excused: bool,
}

#[derive(Clone, Debug, Default)]
struct Consumer {
    /// The event of each message.
    received: BTreeMap<Value, u64>,
    /// How many messages had been acknowledged when it began to drain the queue.
    due: Option<usize>,
    is_draining: bool,
    /// Whether it takes messages as they come: it has received one since its last drain ended, or without any drain.
    is_listening: bool,
}

impl Oracle for Delivery {
    type Fact = Fact;
    const NAME: &'static str = "delivery";
    const ABOUT: &'static str = "each consumer gets every acknowledged message exactly once";
    const INVARIANTS: &'static [&'static str] = &["E1", "E2", "E3", Violation::MARKS];

    fn see(&mut self, fact: Fact, seen: &Observed) -> Result<(), Violation> {
        match fact {
            Fact::Sent { message } => _ = self.sent.insert(message),
            Fact::Acked { message } => {
                if !self.consumers.values().any(|consumer| consumer.received.contains_key(&message)) {
                    self.undelivered.insert(message.clone());
                }
                self.acked.push((message, seen.event));
            }
            Fact::Healed {} => self.is_healed = true,
            Fact::Received { consumer, message } => {
                if !self.sent.contains(&message) {
                    return Err(never_sent(Self::NAME, &consumer, &message));
                }
                self.undelivered.remove(&message);
                let known = self.consumers.entry(consumer.clone()).or_default();
                known.is_listening = !known.is_draining;
                if let Some(first) = known.received.insert(message.clone(), seen.event) {
                    let facts = format!("consumer {consumer} got message {message} twice");
                    let twice = Self::broken("E1", "message delivered twice", facts);
                    return Err(twice.about("message", message).seen_in(&[first]));
                }
            }
            Fact::Draining { consumer } => {
                let known = self.consumers.entry(consumer).or_default();
                known.due = Some(self.acked.len());
                known.is_draining = true;
                known.is_listening = false;
            }
            Fact::Drained { consumer } => {
                let Some(Consumer { received, due: Some(due), is_draining, .. }) = self.consumers.get_mut(&consumer)
                else {
                    return Err(Self::invalid_mark(seen, "`delivery.draining` must come first"));
                };
                *is_draining = false;
                if let Some((message, event)) = self.acked[..*due].iter().find(|(it, _)| !received.contains_key(it)) {
                    let facts = format!("message {message} was acknowledged, and consumer {consumer} never got it");
                    let lost = Self::broken("E3", "acknowledged message lost", facts).of_loss();
                    return Err(lost.about("message", message.clone()).seen_in(&[*event]));
                }
            }
        }
        Ok(())
    }

    fn counts(&self, fact: &Fact) -> bool {
        matches!(fact, Fact::Received { .. } | Fact::Drained { .. })
    }

    fn waits_for(&self) -> Option<String> {
        // A consumer that drains the queue says itself which messages are due.
        let is_due =
            self.is_healed && !self.is_excused && self.consumers.values().any(|consumer| consumer.is_listening);
        let first = self.undelivered.first().filter(|_| is_due)?;
        Some(format!(
            "an acknowledged message has reached no consumer; {first} is missing, {} in all",
            self.undelivered.len()
        ))
    }

    fn awaited(&self) -> Option<(&'static str, Value)> {
        Some(("message", self.undelivered.first()?.clone()))
    }

    fn promises(&self) -> Option<Promises> {
        let acked = BTreeSet::from_iter(self.acked.iter().map(|(message, _)| message)).len();
        let promises = Promises::new(acked, "acknowledged", acked - self.undelivered.len(), "received").expecting_all();
        Some(promises.with_advice("report `delivery.acked` at once, and let a consumer drain the queue at the end"))
    }

    fn outstanding(&self) -> Option<String> {
        if let Some(message) = self.undelivered.first() {
            return Some(format!("nobody received message {message}; drain the queue after the last acknowledgement"));
        }
        self.consumers.iter().filter(|(_, consumer)| consumer.is_listening).find_map(|(name, consumer)| {
            let (message, _) = self.acked.iter().find(|(message, _)| !consumer.received.contains_key(message))?;
            let advice = "let it drain the queue, or give one name to consumers that share the work";
            Some(format!("consumer {name} never got message {message}; {advice}"))
        })
    }

    fn excuse(&mut self, _: ProcessId) {
        self.is_excused = true;
    }
}

fn never_sent(oracle: &'static str, consumer: &Value, message: &Value) -> Violation {
    Violation::new(oracle, "E2", "message that nobody sent")
        .because(format!("consumer {consumer} got message {message}, which nobody sent"))
        .about("message", message.clone())
}
