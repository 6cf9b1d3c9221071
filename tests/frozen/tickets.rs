//! The example `book/tickets`.

#![allow(warnings, unused, missing_docs, clippy::all, clippy::pedantic, clippy::restriction)]

extern crate self as tickets;

pub use lib::*;

#[rustfmt::skip]
#[path = "tickets/lib.rs"]
mod lib;
#[rustfmt::skip]
#[path = "tickets/main.rs"]
mod main;
#[rustfmt::skip]
#[path = "tickets/storm.rs"]
mod storm;
