//! MQTT's qualities of service 1 and 2.

use std::collections::{BTreeMap, BTreeSet};
use stormproof::prelude::{Judge, Observed, Violation, facts};

facts! {
    pub enum Fact {
        /// The client library has taken the message.
        Accepted { message: u64 } = "mqtt.accepted",
        /// The broker passes it on.
        Received { message: u64, once: bool } = "mqtt.received",
    }
}

#[derive(Clone, Default)]
pub struct Delivery {
    missing: BTreeSet<u64>,
    /// The event in which each message arrived.
    received: BTreeMap<u64, u64>,
}

impl Judge for Delivery {
    type Fact = Fact;
    const NAME: &'static str = "delivery";
    const ABOUT: &'static str = "every accepted message reaches the broker, and with QoS 2 only once";
    const INVARIANTS: &'static [&'static str] = &["D1", Violation::MARKS];

    fn see(&mut self, fact: Fact, seen: &Observed) -> Result<(), Violation> {
        match fact {
            Fact::Accepted { message } if self.received.contains_key(&message) => {}
            Fact::Accepted { message } => drop(self.missing.insert(message)),
            Fact::Received { message, once } => {
                self.missing.remove(&message);
                if let (Some(earlier), true) = (self.received.insert(message, seen.event), once) {
                    let twice = Self::broken(
                        "D1",
                        "a message to be delivered once arrived twice",
                        format!("message {message}"),
                    );
                    return Err(twice.seen_in(&[earlier]));
                }
            }
        }
        Ok(())
    }

    fn waits_for(&self) -> Option<String> {
        self.missing.first().map(|message| format!("message {message} has not reached the broker"))
    }
}

#[test]
fn bad_histories_are_rejected() {
    stormproof::oracle::check(
        stormproof::oracle::judge::<Delivery>(),
        "publisher mqtt.accepted message=1
         pending has not reached
         broker mqtt.received message=1
         broker mqtt.received message=1
         pending nothing
         broker mqtt.received message=1 once=true <- D1",
    );
}
