//! Stand-ins for the neighbours of the snapshot store, which drive it in tests.
//!
//! | process | stands in for | does |
//! |---|---|---|
//! | [`host`] | the host of a territory | recovers from a snapshot and the log; takes snapshots when asked |
//! | [`log`] | the log of all territories | grows, is trimmed as far as the snapshots allow, and states what it sees of their records |
//! | [`migrant`] | a host that takes a territory over | reads its snapshot while others are committed |
//! | [`client`] | | asks hosts for snapshots |
//!
//! The log's entries are a simple sequence that everybody can compute ([`territory`]), so every state can be checked.

pub mod client;
pub mod host;
pub mod log;
pub mod migrant;
pub(crate) mod no_delays;
pub mod territory;
pub(crate) mod verify;
