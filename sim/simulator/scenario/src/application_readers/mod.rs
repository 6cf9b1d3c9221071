//! Reads what applications say: replies, tracebacks, shell commands and the ids of steps.
//!
//! This part of the layer for applications knows nothing of runs, so the parser, `hosted` and `explain` use it too.

pub(crate) mod handovers;
pub mod shell;
pub mod traceback;
pub mod wire;

pub use handovers::step_ids;
