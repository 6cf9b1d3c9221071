//! The example `book/bank`.

#![allow(warnings, unused, missing_docs, clippy::all, clippy::pedantic, clippy::restriction)]

extern crate self as bank;

pub use lib::*;

#[rustfmt::skip]
#[path = "bank/bank-node.rs"]
mod bank_node;
#[rustfmt::skip]
#[path = "bank/lib.rs"]
mod lib;
#[rustfmt::skip]
#[path = "bank/main.rs"]
mod main;
#[rustfmt::skip]
#[path = "bank/stepper.rs"]
mod stepper;
#[rustfmt::skip]
#[path = "bank/storm.rs"]
mod storm;
