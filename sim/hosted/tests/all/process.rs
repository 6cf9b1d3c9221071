//! One process: its statics, threads, clocks and random numbers, and how it fails.

use crate::harness::{alone, said, say};

#[test]
fn a_program_runs() {
    assert_eq!(said(&alone(|| say(std::thread::spawn(|| 7).join().unwrap())), 0), ["7"]);
}
