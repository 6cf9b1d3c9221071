//! Tests of the `stormproof` program on real processes, files and sockets.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    clippy::unwrap_used,
    reason = "the tests start programs and write files, and a helper that fails should fail its test"
)]

mod answers;
mod archive;
mod atproto;
mod chapters;
mod damage;
mod deployed;
mod guards;
mod identity;
mod inputs;
mod ledger;
mod log;
mod membership;
mod operating;
mod outbound;
mod outcomes;
mod owner;
mod permissions;
#[path = "../reader/mod.rs"]
mod reader;
#[path = "../running/mod.rs"]
mod running;
mod service;
mod snapshot;
mod territory;
mod trusted;
mod undelivered;
mod unprivileged;
mod workspace;

use running::program;

/// As in the program: simulated runs allocate a lot.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
