//! Raft, its append process, and the Routing Coordination Service built on them.

pub mod exam;
pub mod files;
pub mod judges;
pub mod member;
pub mod metrics;
pub mod planted;
pub mod raft;
pub mod rcs;
pub mod resource;
mod restore;
pub mod roles;
pub mod wal;
pub mod workload;

pub use judges::judges;
pub use metrics::METRICS;
pub use roles::roles;
