//! Compiles and lints the project that `stormproof new --async` writes, and follows the guide.

extern crate self as service;

mod guide;

#[path = "../../../sim/runner/src/cli/new/async/service/src/lib.rs"]
pub mod shop;
#[path = "../../../sim/runner/src/cli/new/async/src/lib.rs"]
pub mod simulation;

pub use shop::*;
