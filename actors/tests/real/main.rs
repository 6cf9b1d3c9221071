//! The libraries for ordinary programs, against real nodes and a real disk.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    clippy::unwrap_used,
    reason = "a test of the real world uses it, and fails by panicking"
)]

mod archive {
    mod ingest;
    mod threads;
}
mod consensus {
    #[cfg(feature = "grpc")]
    mod port;
    mod service;
}
#[cfg(feature = "objects")]
mod dss;
mod edge;
mod rls {
    mod log;
    #[cfg(feature = "s2-stand-in")]
    mod s2;
}
mod workspace {
    mod common;
    mod foreign;
    mod library;
}
