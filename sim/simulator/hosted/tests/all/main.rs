//! Programs on the simulated Linux.

#![cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "hosted programs use the standard library")]
#![allow(clippy::unwrap_used, reason = "these are tests")]

mod book;
mod busy_waits;
mod conformance;
mod corners;
mod datagrams;
mod disk;
mod executables;
mod failures;
mod file_systems;
mod files;
mod harness;
mod launch;
mod library;
mod limits;
mod links;
mod machine;
mod mapped;
mod names;
mod network;
mod orphans;
mod process;
mod provided;
mod races;
mod raw;
mod repeats;
mod rough_edges;
mod scripted;
mod servers;
mod signals;
mod sim;
mod sockets;
mod steps;
mod store;
mod unix;
