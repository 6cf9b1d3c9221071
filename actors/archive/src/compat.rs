//! Paths that exist only for programs written against a release.

pub use crate::testing::crash_points::{segments as segment_files, tombstones as tombstone_files};
pub use crate::testing::oracles::{archives as judge, oracles as judges};
pub use crate::testing::workload;
