//! The oracles for queues and streams whose messages have identities.

mod at_least_once;
pub mod order;

pub use at_least_once::AtLeastOnce;

use component::Judge;
use component::oracle::Violation;
use contract::{Observed, Value};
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
    }
}

/// The oracle `delivery`: no consumer gets a message twice (E1) or one that nobody sent (E2), and each gets all that
/// were acknowledged before it began to drain the queue (E3).
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Delivery {
    sent: BTreeSet<Value>,
    /// The acknowledged messages in order, each with its event.
    acked: Vec<(Value, u64)>,
    consumers: BTreeMap<Value, Consumer>,
}

#[derive(Clone, Debug, Default)]
struct Consumer {
    /// The event of each message.
    received: BTreeMap<Value, u64>,
    /// How many messages had been acknowledged when it began to drain the queue.
    due: Option<usize>,
}

impl Judge for Delivery {
    type Fact = Fact;
    const NAME: &'static str = "delivery";
    const ABOUT: &'static str = "each consumer gets every acknowledged message exactly once";
    const INVARIANTS: &'static [&'static str] = &["E1", "E2", "E3", Violation::MARKS];

    fn see(&mut self, fact: Fact, seen: &Observed) -> Result<(), Violation> {
        match fact {
            Fact::Sent { message } => _ = self.sent.insert(message),
            Fact::Acked { message } => self.acked.push((message, seen.event)),
            Fact::Received { consumer, message } => {
                if !self.sent.contains(&message) {
                    return Err(never_sent(Self::NAME, &consumer, &message));
                }
                let received = &mut self.consumers.entry(consumer.clone()).or_default().received;
                if let Some(first) = received.insert(message.clone(), seen.event) {
                    let facts = format!("consumer {consumer} got message {message} twice");
                    return Err(Self::broken("E1", "message delivered twice", facts).seen_in(&[first]));
                }
            }
            Fact::Draining { consumer } => self.consumers.entry(consumer).or_default().due = Some(self.acked.len()),
            Fact::Drained { consumer } => {
                let Some(Consumer { received, due: Some(due) }) = self.consumers.get(&consumer) else {
                    return Err(Self::invalid_mark(seen, "`delivery.draining` must come first"));
                };
                if let Some((message, event)) = self.acked[..*due].iter().find(|(it, _)| !received.contains_key(it)) {
                    let facts = format!("message {message} was acknowledged, and consumer {consumer} never got it");
                    return Err(Self::broken("E3", "acknowledged message lost", facts).of_loss().seen_in(&[*event]));
                }
            }
        }
        Ok(())
    }

    fn counts(&self, fact: &Fact) -> bool {
        matches!(fact, Fact::Received { .. } | Fact::Drained { .. })
    }
}

fn never_sent(oracle: &'static str, consumer: &Value, message: &Value) -> Violation {
    Violation::new(oracle, "E2", "message that nobody sent")
        .because(format!("consumer {consumer} got message {message}, which nobody sent"))
}
