//! Compiles and lints the project that `stormproof new --async` writes.

extern crate self as service;

#[path = "../../../sim/runner/src/cli/new/async/service/src/lib.rs"]
pub mod shop;
#[path = "../../../sim/runner/src/cli/new/async/src/lib.rs"]
pub mod simulation;

pub use shop::*;
