//! The facts by which the oracle `delivery` checks that each message takes effect exactly once.

use contract::Value;

/// The consumer that all entities share. It gets only what entities acknowledge, and no other consumer has to.
#[doc(hidden)]
pub const ENTITIES: &str = "stormproof.entities";

crate::facts! {
    /// What producers and consumers report. A message is any value that no other message has.
    #[non_exhaustive]
    pub enum Fact {
        /// A producer is about to send it, for the first time or again.
        Sent { message: Value } = "delivery.sent",
        /// The system has promised to deliver it.
        Acked { message: Value } = "delivery.acked",
        /// A consumer has processed it. Consumers that share the work use one name.
        Received { consumer: Value, message: Value } = "delivery.received",
        /// A consumer has started, and its disk holds the effects of exactly these messages. This replaces what this
        /// actor has received before, because a crash can fall between a write and its fact.
        Recovered { consumer: Value, messages: Vec<Value> } = "delivery.recovered",
        /// A consumer is about to ask for all messages that are left.
        Draining { consumer: Value } = "delivery.draining",
        /// It has been told that there are no more.
        Drained { consumer: Value } = "delivery.drained",
        /// A producer is about to ask which messages have taken effect. It must go on doing so until the run ends.
        Listing {} = "delivery.listing",
        /// It has been given this list.
        Listed { messages: Vec<Value> } = "delivery.listed",
        /// The simulator reports that all faults have ended.
        Healed {} = "system.healed",
    }
}
