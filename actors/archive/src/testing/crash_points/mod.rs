//! File protocols for `stormproof crash-points`, which tries every crash of every short sequence of operations.

pub mod segments;
pub mod tombstones;
