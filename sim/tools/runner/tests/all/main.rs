//! Tests of the runner with small systems of their own.

// A helper that panics fails its test.
#![allow(clippy::unwrap_used)]

mod amounts;
mod browser;
mod cargo_test;
mod changed;
mod commands;
mod compare;
mod crash_points;
mod debug;
mod destinations;
mod determinism;
mod diagnostics;
mod draws;
mod exhaust;
mod explain;
mod explain_liveness;
mod explore;
mod extremes;
mod findings;
mod fixture;
mod history;
mod kept;
mod like;
mod listing;
mod liveness;
mod night;
mod queue;
mod quorum;
mod recording;
mod regressions;
mod reproductions;
mod resume;
mod saved;
mod shrink;
mod stored;
mod stuck;
mod sweeps;
mod upgrades;

/// As in the program: simulated runs allocate a lot.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
