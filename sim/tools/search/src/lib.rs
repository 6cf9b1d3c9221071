//! Searches the runs of a scenario for failures, and for the smallest run that shows one.
//!
//! [`sweep`] tries many seeds, and [`shrink`] reduces a failure to a small scenario file.

pub mod bisect;
pub mod checkout;
pub mod compare;
pub mod crash_points;
pub mod detection;
mod effort;
pub mod prove;
mod retry;
mod run_limit;
pub mod shrink;
pub mod sweep;
mod watchdog;

pub use crash_points::base::{BaseRun, CrashTarget};
pub use effort::Effort;
pub use retry::Retry;
pub use run_limit::RunLimit;
pub use sweep::digest::{Detail, Digest};
pub use sweep::nodes::INPUTS;
