//! The example `book/tickets`.

#![allow(warnings, unused, missing_docs, clippy::all, clippy::pedantic, clippy::restriction)]

extern crate self as tickets;

pub use lib::*;

#[path = "tickets/lib.rs"]
mod lib;
#[path = "tickets/main.rs"]
mod main;
#[path = "tickets/storm.rs"]
mod storm;
