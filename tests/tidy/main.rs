//! Lints for the whole source tree, run as an ordinary test: `cargo test -p stormproof-tidy`.
//!
//! Each rule is a function from files to complaints, so that a test can show it a made-up file that it must reject.
//! Each message says how to fix the problem.
#![allow(clippy::disallowed_methods, reason = "tidy reads the source tree")]

mod book;
mod cycles;
mod deployment;
mod file_cycles;
mod hosted;
mod house;
mod layering;
mod layout;
mod manifests;
mod oracles;
mod packages;
mod planted;
mod scenarios;
mod sizes;
mod skips;
mod source;
mod tree;
mod unoptimised;
mod words;

/// Fails with all complaints, one per line.
#[track_caller]
fn demand(advice: &str, complaints: &[String]) {
    assert!(complaints.is_empty(), "{advice}\n  {}\n", complaints.join("\n  "));
}
