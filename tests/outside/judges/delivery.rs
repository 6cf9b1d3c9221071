//! MQTT's qualities of service 1 and 2.

use std::collections::BTreeMap;
use stormproof::actor::facts;
use stormproof::oracle::{Observed, Oracle, Violation};

facts! {
    pub enum Fact {
        /// The client library has taken the message, or the broker has one for the subscriber.
        Accepted { message: u64, once: bool, inbound: bool } = "mqtt.accepted",
        /// It has arrived.
        Received { message: u64, once: bool } = "mqtt.received",
        /// The client holds a message back, because its packet id is still in use.
        Collided {} = "mqtt.collided",
    }
}

#[derive(Clone, Default)]
pub struct Delivery {
    /// What each message has yet to do, in words.
    missing: BTreeMap<u64, &'static str>,
    has_collided: bool,
    /// The event in which each message arrived.
    received: BTreeMap<u64, u64>,
}

impl Oracle for Delivery {
    type Fact = Fact;
    const NAME: &'static str = "delivery";
    const ABOUT: &'static str = "every accepted message arrives, and with QoS 2 only once";
    const INVARIANTS: &'static [&'static str] = &["D1", Violation::MARKS];

    fn see(&mut self, fact: Fact, seen: &Observed) -> Result<(), Violation> {
        match fact {
            Fact::Accepted { message, .. } if self.received.contains_key(&message) => {}
            Fact::Accepted { message, once, inbound } => {
                let goal = match (inbound, once) {
                    (true, _) => "the subscriber",
                    (false, true) => "the broker exactly once",
                    (false, false) => "the broker at least once",
                };
                self.missing.insert(message, goal);
            }
            Fact::Collided {} => self.has_collided = true,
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
        let (message, goal) = self.missing.first_key_value()?;
        let after = if self.has_collided { ", after packet ids collided" } else { "" };
        Some(format!("message {message} has not reached {goal}{after}"))
    }
}

#[test]
fn bad_histories_are_rejected() {
    stormproof::oracle::check(
        stormproof::oracle::oracle::<Delivery>(),
        "publisher mqtt.accepted message=1
         pending has not reached the broker at least once
         publisher mqtt.collided
         pending after packet ids collided
         broker mqtt.received message=1
         broker mqtt.received message=1
         pending nothing
         broker mqtt.received message=1 once=true <- D1",
    );
}
