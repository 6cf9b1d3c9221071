//! How a run or a command fails: its exit code, whose fault that is, and the place in the code.

pub(crate) mod blame;
pub mod exit;
pub mod foreign;
pub mod panics;
pub mod places;
pub(crate) mod undecided;
