//! Runs unchanged tokio programs as processes of the simulator. For tests only.
//!
//! ```no_run
//! use tokio::io::{AsyncReadExt, AsyncWriteExt};
//! use tokio::net::{TcpListener, TcpStream};
//!
//! hosted::Sim::new()
//!     .server("server", || async {
//!         let listener = TcpListener::bind("0.0.0.0:80").await?;
//!         loop {
//!             listener.accept().await?.0.write_u8(7).await?;
//!         }
//!     })
//!     .client("client", || async {
//!         assert_eq!(TcpStream::connect("server:80").await?.read_u8().await?, 7);
//!         Ok(())
//!     })
//!     .run();
//! ```
//!
//! | to | call |
//! |---|---|
//! | write a test in Rust alone | [`Sim`] |
//! | name a function in scenario files | [`system`], [`client`] |
//! | run other executables beside them | [`Sim::executable`], [`executable`] |
//! | test a storage engine for crash safety | [`store`] |
//! | vary an option with the seed | [`choose`] |
//! | let `shrink` remove single operations | [`steps`] |
//! | report to oracles | [`report`], [`mark`], or a `tracing` event with the field `fact` |
//! | find the other nodes | [`node`], [`nodes`] |
//!
//! Each process runs in its own copy of the test program, with its own statics, heap and threads. Its calls to the C
//! library and its system calls go to a simulated Linux. This needs Linux 5.11 with glibc on x86-64; elsewhere the
//! crate is empty.

// A `backend` runs the program, `abi` decodes its system calls, and `linux` answers them. `outside` connects that
// Linux to the simulator, and `cell` makes it a process of a plan.
#![cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]

#[allow(unsafe_code, reason = "it reads and writes a program's memory")]
mod abi;
mod addresses;
mod backend;
mod bytecode;
mod cell;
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
mod shell;
mod shortage;
mod sim;
pub mod store;
mod volume;
mod zone;

pub use backend::function::runtime::handle::{choose, mark, node, nodes, report};
pub use backend::function::runtime::steps::{Step, Steps, steps};
pub use role::{Main, Outcome, client, executable, system};
pub use sim::Sim;

// Users see this crate whole as `stormproof::hosted`. These items serve our own programs, tests and fuzz targets.
#[doc(hidden)]
pub use {
    abi::support::{Support, system_calls},
    backend::executable::fuzz_executable,
    backend::x86::fuzz_instructions,
    linux::busy_wait::limit_slices,
    linux::net::fuzz::fuzz_packets,
    linux::overlay::fuzz_record,
    role::with_executables,
    shell::fuzz_shell,
};

/// What the functions of a [`Sim`] return.
pub type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error>>;
