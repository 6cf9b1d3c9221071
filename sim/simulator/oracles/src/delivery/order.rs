//! Order by key (E4): a consumer gets the messages of one key in the order in which the queue accepted them.
//!
//! One message precedes another if it was acknowledged before the other was first sent. Messages that were in flight
//! together may arrive in either order. Only a message's first delivery to each consumer counts, and gaps are left to
//! [`Delivery`](super::Delivery) or [`AtLeastOnce`](super::AtLeastOnce).

use component::Oracle;
use component::oracle::{Promises, Violation};
use contract::{Observed, Value};
use std::collections::{BTreeMap, BTreeSet};

component::facts! {
    /// The same facts as [`super::Fact`], with a key. The other oracles for queues read them too.
    #[non_exhaustive]
    pub enum Fact {
        /// A producer is about to send the message. All messages without a key share one order.
        Sent { message: Value, key: Option<Value> } = "delivery.sent",
        /// The system has promised to deliver the message.
        Acked { message: Value } = "delivery.acked",
        /// A consumer has processed the message.
        Received { consumer: Value, message: Value } = "delivery.received",
    }
}

/// The oracle `delivery_order`; see the module documentation.
#[derive(Clone, Debug, Default)]
pub struct DeliveryOrder {
    messages: BTreeMap<Value, Message>,
    /// What each consumer has received of each key.
    streams: BTreeMap<(Value, Option<Value>), Stream>,
    has_acknowledgement: bool,
}

#[derive(Clone, Debug)]
struct Message {
    key: Option<Value>,
    /// Messages are numbered in the order in which they were first sent.
    number: usize,
    /// The number of the first message that was sent after this one's acknowledgement.
    precedes: Option<usize>,
}

#[derive(Clone, Debug, Default)]
struct Stream {
    received: BTreeSet<usize>,
    /// The received message with the highest number, and the event of its delivery.
    newest: Option<(Value, u64)>,
}

impl DeliveryOrder {
    fn receive(&mut self, consumer: &Value, message: Value, event: u64) -> Result<(), Violation> {
        let Some(sent) = self.messages.get(&message) else {
            return Err(super::never_sent(Self::NAME, consumer, &message));
        };
        let stream = self.streams.entry((consumer.clone(), sent.key.clone())).or_default();
        if !stream.received.insert(sent.number) {
            return Ok(());
        }
        if stream.received.last() == Some(&sent.number) {
            stream.newest = Some((message, event));
        } else if let Some((newest, delivered)) = &stream.newest
            && sent.precedes.is_some_and(|first| first <= self.messages[newest].number)
        {
            let facts = format!(
                "consumer {consumer} got message {message} after {newest}, \
                 although it was acknowledged before {newest} was sent"
            );
            let overtaken = Self::broken("E4", "messages delivered out of order", facts);
            return Err(overtaken.about("message", message).seen_in(&[*delivered]));
        }
        Ok(())
    }
}

impl Oracle for DeliveryOrder {
    type Fact = Fact;
    const NAME: &'static str = "delivery_order";
    const ABOUT: &'static str = "each consumer gets the messages of a key in order; only if named";
    const INVARIANTS: &'static [&'static str] = &["E2", "E4", Violation::MARKS];

    fn see(&mut self, fact: Fact, seen: &Observed) -> Result<(), Violation> {
        let number = self.messages.len();
        match fact {
            Fact::Sent { message, key } => {
                let first = Message { key: key.clone(), number, precedes: None };
                if self.messages.entry(message).or_insert(first).key != key {
                    return Err(Self::invalid_fact(seen, "this message was sent with another key before"));
                }
            }
            Fact::Acked { message } => {
                let Some(sent) = self.messages.get_mut(&message) else {
                    return Err(Self::invalid_fact(seen, "`delivery.sent` must come first"));
                };
                sent.precedes.get_or_insert(number);
                self.has_acknowledgement = true;
            }
            Fact::Received { consumer, message } => self.receive(&consumer, message, seen.event)?,
        }
        Ok(())
    }

    fn counts(&self, fact: &Fact) -> bool {
        // Without acknowledgements no order is known, so a delivery tests nothing.
        matches!(fact, Fact::Received { .. }) && self.has_acknowledgement
    }

    fn promises(&self) -> Option<Promises> {
        let acked: BTreeMap<_, _> =
            self.messages.values().filter_map(|sent| Some((sent.number, sent.precedes?))).collect();
        let mut compared = BTreeSet::<usize>::new();
        for Stream { received, .. } in self.streams.values() {
            let has_successor = |number: &&usize| acked.get(number).is_some_and(|first| Some(first) <= received.last());
            compared.extend(received.iter().filter(has_successor));
        }
        let promises =
            Promises::new(acked.len(), "acknowledged", compared.len(), "received before a later one").expecting_some();
        Some(promises.with_advice("send several messages with one `key`, each after the last was acknowledged"))
    }
}
