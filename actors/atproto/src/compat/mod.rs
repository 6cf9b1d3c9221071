//! Paths and types that exist only for programs written against a release.

#[deprecated(since = "0.1.1", note = "use `testing::directory`")]
pub mod directory;
pub(crate) mod rounds;
#[deprecated(since = "0.1.1", note = "use `testing::server`")]
pub mod server;

pub use crate::testing::oracles::oracles as judges;
pub use crate::testing::workload;

/// The released path of [`testing::oracles`](crate::testing::oracles).
pub mod judges {
    pub use crate::testing::oracles::{audits, oracles as judges, streams};
}
