//! Tests of the host on real processes, files and sockets.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    clippy::unwrap_used,
    reason = "the tests start programs and write files, and a helper that fails should fail its test"
)]

mod cluster;
mod common;
mod network;
mod process;
mod storage;
