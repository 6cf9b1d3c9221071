//! The panics with which the kernel rejects what an actor has done.
//!
//! Verdicts blame the program for a panic in this file, and the simulator for one in most other files of the kernel.

use contract::Payload;
use std::fmt::Display;

/// Rejects a message that could not be sent over a real network.
#[cold]
pub(crate) fn unencodable(payload: &dyn Payload, error: &dyn Display) -> ! {
    panic!("a message of {} cannot be encoded ({error}): {payload:?}", payload.name())
}

/// Rejects a handler that has tried to open a socket of this machine.
#[cold]
pub(crate) fn real_call(process: &str) -> ! {
    panic!("{process} tried to use the real network, which is blocked: call outside services through an outbox")
}
