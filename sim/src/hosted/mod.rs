//! Runs unchanged tokio programs as processes of the simulator. For tests only.
//!
//! ```no_run
//! use stormproof::hosted::Sim;
//! use tokio::io::{AsyncReadExt, AsyncWriteExt};
//! use tokio::net::{TcpListener, TcpStream};
//!
//! Sim::new()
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
//! library and its system calls go to a simulated Linux. This needs Linux 5.11 with glibc on x86-64.

#![cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]

// It needs `runner`. In the crate `hosted`, each change to a tool would recompile the simulated Linux.
mod sim;

#[doc(inline)]
pub use ::hosted::*;
pub use sim::Sim;
