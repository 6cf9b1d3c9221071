//! The tests of the edge. They are one program, which builds faster than several.
#![allow(clippy::unwrap_used, reason = "a test may stop at the first surprise")]

mod backlog;
mod backpressure;
mod buffer;
mod cluster;
mod damage;
mod delivery;
mod full_disk;
mod ledger;
mod support;
