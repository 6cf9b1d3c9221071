//! Searches the runs of a scenario for failures, and for the smallest run that shows one.
//!
//! [`sweep`] tries many seeds, and [`shrink`] reduces a failure to a small scenario file.

pub mod bisect;
pub mod checkout;
pub mod compare;
pub mod crash_points;
pub mod detection;
/// For our own crates. Nothing here is part of the supported interface.
#[doc(hidden)]
pub mod internal {
    pub use crate::crash_points::base::{BaseRun, CrashTarget};
    pub use crate::run_limit::RunLimit;
    pub use crate::sweep::digest::{Detail, Digest};
    pub use crate::sweep::nodes::INPUTS;
}
pub mod prove;
mod run_limit;
pub mod shrink;
pub mod sweep;
mod watchdog;
