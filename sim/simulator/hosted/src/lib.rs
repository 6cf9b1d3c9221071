//! Runs unchanged tokio programs and executables as processes of the simulator. For tests only.
//!
//! Users see this crate as `stormproof::hosted`, which adds `Sim` and has the overview.
//! It needs Linux 5.11 with glibc on x86-64; elsewhere the crate is empty.

// A `backend` runs the program, `abi` decodes its system calls, and `linux` answers them. `application` observes and
// drives that Linux, `outside` connects it to the simulator, and `cell` makes it a process of a plan.
#![cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]

#[allow(unsafe_code, reason = "it reads and writes a program's memory")]
mod abi;
mod addresses;
#[forbid(unsafe_code)]
mod application;
mod backend;
mod bytecode;
mod cell;
mod furnishing;
mod layout;
mod leftovers;
#[allow(unsafe_code, reason = "it erases the lifetime of a reference")]
mod lent;
#[forbid(unsafe_code)]
mod linux;
mod mounts;
mod outside;
mod packet;
mod role;
mod root;
mod setup;
mod shortage;
pub mod store;
mod volume;
mod zone;

pub use backend::function::runtime::handle::{choose, mark, node, nodes, report};
pub use backend::function::runtime::steps::{Step, Steps, steps};
pub use role::{Main, Outcome, client, executable, system};

// Users see this crate whole as `stormproof::hosted`. These items serve our own programs, tests and fuzz targets.
#[doc(hidden)]
pub use {
    abi::support::{Support, system_calls},
    application::shell::fuzz_shell,
    backend::executable::fuzz_executable,
    backend::x86::fuzz_instructions,
    linux::busy_wait::limit_slices,
    linux::net::fuzz::fuzz_packets,
    linux::overlay::fuzz_record,
    role::with_executables,
};

/// What the functions of a `Sim` return.
pub type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error>>;
