//! The harnesses' oracles. They know none of the crates under test, so their tests build quickly.

pub mod delivery;
pub mod gossip;
pub mod quorum;
