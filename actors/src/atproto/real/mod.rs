//! The AT Protocol over real sockets: follows many servers at once, verifies what they send, and serves a relay.
//!
//! The relay, the mesh and the audit are the same processes as in the simulator. In a cluster, [`servers`] and [`accounts`] take the
//! places of the simulated world, and [`front`] shows the relay to the real one:
//!
//! ```text
//!  server --WebSocket--+                                       +--WebSocket--> consumer
//!  server --WebSocket--+--> servers --> relay, mesh --> front --+
//!  server --WebSocket--+                  |                    +--HTTP--> listHosts, getRepoStatus ...
//!                     directory <-- accounts
//! ```
//!
//! | to | read |
//! |---|---|
//! | connect to strangers safely | [`dial`] |
//! | follow servers, each from where the last connection ended | [`upstream`] |
//! | look up the keys of accounts | [`directory`] |
//! | have each event verified, in the order of its account, without a cluster | [`follow`] |

pub mod accounts;
mod admission;
mod batches;
mod body;
#[cfg(feature = "cli")]
pub mod cli;
pub mod dial;
pub mod directory;
mod downloads;
pub mod engine;
pub mod follow;
pub mod front;
mod handshake;
mod hosts;
mod http;
mod listing;
pub mod relays;
pub mod servers;
pub(crate) mod service;
pub mod upstream;
