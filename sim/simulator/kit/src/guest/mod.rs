//! Runs other people's protocols in the simulator, without a change to their code.
//!
//! A *guest* is a sans-I/O crate that delivers one sequence of values to several nodes: a replicated log, or a reliable
//! transport. You write one [`Guest`] that translates inputs and outputs. This crate adds the rest:
//!
//! | part | does |
//! |---|---|
//! | [`Replica`] | carries out the guest's outputs on the host's network and disk |
//! | [`Proposer`] | proposes values, and tries the other nodes if one does not answer |
//! | [`judges`] | check that only proposed values are decided, and that all nodes catch up; the oracle `agreement` does the rest |
//! | [`Rebuilt`] | makes a guest `Clone`, which the simulator needs, by replaying its inputs |

mod judges;
mod rebuilt;
mod replica;

pub use judges::{Fact, judges};
pub use rebuilt::Rebuilt;
pub use replica::{Propose, Proposer, Replica};

use contract::{Blob, Duration, Message, message};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::fmt::Debug;

/// One node of a protocol. The same start and the same inputs must give the same outputs.
pub trait Guest: Send + Sized + 'static {
    /// What its nodes send to each other: [`Datagram`] if the crate encodes its messages itself.
    type Message: Message;
    /// What it keeps on its disk.
    type Record: Clone + Debug + Serialize + DeserializeOwned + Send + 'static;

    /// Starts the node, for the first time or after a crash.
    fn start(start: &Start<Self::Record>) -> Self;

    /// Handles an input, `now` after the start.
    fn step(&mut self, now: Duration, input: Input<Self::Message>, outputs: &mut Vec<Output<Self>>);

    /// What reports and the debugger show of it.
    fn state(&self) -> impl Debug;
}

/// What a node knows when it starts.
#[derive(Clone, Debug)]
pub struct Start<R> {
    /// Its number, from 0.
    pub me: usize,
    /// How many nodes there are.
    pub nodes: usize,
    /// For its random choices; a new one for each start.
    pub seed: u64,
    /// Everything that it has stored, oldest first.
    pub records: Vec<R>,
}

/// What happens to a node.
#[derive(Clone, Debug)]
pub enum Input<M> {
    /// Time has passed: as much as the knob `tick` says.
    Tick,
    /// A message from the node with that number.
    Message(usize, M),
    /// A client wants this value decided. A node that cannot help ignores it.
    Propose(u64),
}

/// What a node does. Outputs are carried out in order, and a crash can fall between any two.
pub enum Output<G: Guest> {
    /// Makes a record durable before the next output is carried out.
    Store(G::Record),
    /// Sends a message to the node with that number.
    Send(usize, G::Message),
    /// The next value of the sequence. After a restart, the sequence begins again with its first value.
    Decided(u64),
}

/// A message that the guest has encoded.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Datagram(pub Blob);
message!(Datagram = "guest.datagram/1");
