//! The paths of earlier releases.

pub use crate::testing::oracles::oracles as judges;
pub use crate::testing::{crash_points as files, workload};

/// See [`crate::testing::oracles`].
pub mod judges {
    pub use crate::testing::oracles::{files, ledger, locks, oracles as judges};
}
