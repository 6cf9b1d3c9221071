//! The example `book/bank`.

#![allow(warnings, unused, missing_docs, clippy::all, clippy::pedantic, clippy::restriction)]

extern crate self as bank;

pub use lib::*;

#[path = "bank/bank-node.rs"]
mod bank_node;
#[path = "bank/lib.rs"]
mod lib;
#[path = "bank/main.rs"]
mod main;
#[path = "bank/stepper.rs"]
mod stepper;
#[path = "bank/storm.rs"]
mod storm;
