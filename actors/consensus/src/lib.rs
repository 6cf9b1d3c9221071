//! Raft, its append process, and the Routing Coordination Service built on them.

mod fact;
pub mod member;
pub mod metrics;
pub mod planted;
pub mod raft;
pub mod rcs;
pub mod resource;
pub mod roles;
pub mod testing;
pub mod wal;

pub use metrics::METRICS;
pub use roles::roles;
pub use testing::oracles::oracles;
