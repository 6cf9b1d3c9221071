//! Runs the folders in `cases` with a built `stormproof` program. `README.md` describes their format.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "runs a real program on real files")]

mod agreement;
mod case;
mod driver;
pub mod generated;
mod sandbox;
mod shared;

pub use driver::Driver;
