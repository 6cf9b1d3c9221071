//! Paths that only released programs use.

pub use crate::testing::oracles::oracles as judges;
pub use crate::testing::{crash_points as files, workload as model};

/// See [`crate::testing::oracles`].
pub mod judges {
    pub use crate::testing::oracles::{oracles as judges, snapshots};
}
