//! Tests of the log on a disk with every kind of failure.

#![allow(clippy::unwrap_used, reason = "a test may stop at the first surprise")]

mod model;
mod repair;
mod segment;
mod start;
mod versions;
