//! Shows what sweeps do not reach or notice, by instrumenting a copy of a project.
//!
//! [`project`] copies and builds it. [`probes`] inserts a counter at each branch, which gives the [`coverage`] of a sweep.
//! [`mutants`] inserts mistakes instead. Both only insert text and never a line break, so the copy has the project's line numbers.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "it copies files, runs cargo and measures time"
)]

pub mod coverage;
pub mod mutants;
pub mod probes;
pub mod project;
mod source;

/// An error with all its causes, for the public functions that return text.
#[allow(clippy::needless_pass_by_value, reason = "it is passed to `map_err`")]
fn describe(error: anyhow::Error) -> String {
    format!("{error:#}")
}
