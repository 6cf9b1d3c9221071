//! Messages between processes on different machines, over TCP.
//!
//! | to | read |
//! |---|---|
//! | connect the processes of a node with all others | [`Network`] |
//! | ask a process from a program outside the cluster | [`Caller`] |
//! | reach a node by its host name | [`Address`] |
//! | let only the owner of a cluster on this machine connect | [`owner`] |
//! | let only those connect who have a certificate | [`tls`] |
//! | refuse peers that run on the wrong disk | [`gate`] |
//! | know what went wrong, and how often | [`stats`] |
//! | change a bound or an interval | [`Limits`] |
//! | cut, delay or break links in a test | [`LinkFault`], [`Router::begin_fault`] |
//!
//! Messages may be lost, but never damaged or misdirected: a frame that is torn, too long, corrupted or from the wrong
//! sender closes its connection, is counted, and reaches nobody. Every queue is bounded.

// This crate works with real sockets and clocks.
#![allow(clippy::disallowed_types, clippy::disallowed_methods)]

mod address;
mod caller;
mod clients;
mod context;
mod dial;
mod faults;
pub mod gate;
mod inbound;
mod layouts;
pub mod limits;
mod link;
mod names;
mod network;
pub mod owner;
#[cfg(madsim)]
pub mod planted;
#[cfg(not(madsim))]
mod planted;
mod problems;
mod queue;
pub mod router;
mod security;
pub mod stats;
#[cfg(test)]
mod tests;
pub mod tls;
mod wire;

pub use address::{Address, InvalidAddress};
pub use caller::{Caller, Outbox};
pub use faults::LinkFault;
pub use layouts::{PeerLayouts, Refusal};
pub use limits::Limits;
pub use names::Names;
pub use network::Network;
pub use problems::Problem;
pub use router::{Content, Delivery, Mailbox, Router, Trace, Unsendable};
pub use security::{Expected, Folders, Security};
pub use wire::{NamedAnswer, NamedGreeting};
