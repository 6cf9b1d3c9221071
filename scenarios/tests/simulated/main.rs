//! Tests of the shipped scenarios, and of the commands that simulate them.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    clippy::unwrap_used,
    reason = "the tests start programs and write files, and a helper that fails should fail its test"
)]

mod commits;
#[cfg(all(feature = "executables", target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
mod commits_of_programs;
mod crash_points;
mod debugger;
mod defects;
mod files;
mod folder;
#[cfg(all(feature = "real", feature = "executables", target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
mod histories;
mod journal;
#[path = "../program/mod.rs"]
mod program;
mod published_histories;
mod quick_start;
mod reference;
#[cfg(feature = "executables")]
mod simulator_alone;
mod slips;
mod starter;

/// As in the program: simulated runs allocate a lot.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
