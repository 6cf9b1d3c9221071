//! The project of `stormproof new`, with the oracle that the guide adds to it.

#![allow(warnings, unused, missing_docs, clippy::all, clippy::pedantic, clippy::restriction)]

extern crate self as starter;

pub use lib::*;

#[rustfmt::skip]
#[path = "counter/lib.rs"]
mod lib;
#[rustfmt::skip]
#[path = "counter/main.rs"]
mod main;
#[rustfmt::skip]
#[path = "counter/replies.rs"]
mod replies;
#[rustfmt::skip]
#[path = "counter/storm.rs"]
mod storm;
