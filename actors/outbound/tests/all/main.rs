//! The tests of the outbound boundary. They are one program, which builds faster than several.
#![allow(clippy::unwrap_used, reason = "a test may stop at the first surprise")]

mod budgets;
mod charges;
mod content;
mod detection;
mod fees;
mod jobs;
mod nested;
mod policy;
mod queue;
mod restore;
