//! The harnesses' oracles, and what their workloads share. This crate knows none of those under test, so its tests build quickly.

pub mod delivery;
pub mod gossip;
pub mod quorum;
pub mod work;
