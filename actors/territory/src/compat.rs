//! Paths and functions that only programs written for earlier releases use.

pub use crate::testing::workload;
#[allow(deprecated)]
pub use judges::judges;

/// The released path of [`crate::testing::oracles`].
pub mod judges {
    pub use crate::testing::oracles::{fold, growths, hubs, managers, policies, shadows, territories, topology};

    /// The oracles that scenario files can name.
    #[deprecated(since = "0.1.1", note = "use `territory::oracles`")]
    pub fn judges() -> Vec<component::oracle::OracleKind> {
        crate::oracles()
    }
}
