//! The project of `stormproof new`, with the oracle that the guide adds to it.

#![allow(warnings, unused, missing_docs, clippy::all, clippy::pedantic, clippy::restriction)]

extern crate self as starter;

pub use lib::*;

#[path = "counter/lib.rs"]
mod lib;
#[path = "counter/main.rs"]
mod main;
#[path = "counter/replies.rs"]
mod replies;
#[path = "counter/storm.rs"]
mod storm;
