//! Compiles and lints the project that `stormproof new --async` writes, follows the guide, and tries the Antithesis SDKs.

extern crate self as service;

mod antithesis;
mod guide;

#[path = "../../../sim/tools/runner/src/cli/new/async/service/src/lib.rs"]
pub mod shop;
#[path = "../../../sim/tools/runner/src/cli/new/async/src/lib.rs"]
pub mod simulation;

pub use shop::*;
