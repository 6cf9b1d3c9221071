//! Paths that only released programs use.

pub use crate::testing::oracles::oracles as judges;
pub use crate::testing::workload as team;

/// See [`crate::testing::oracles`] and [`crate::fact`].
pub mod judge {
    pub use crate::fact::Fact;
    pub use crate::testing::oracles::Names;
}
