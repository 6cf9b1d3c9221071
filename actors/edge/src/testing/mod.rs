//! Test equipment: the [`oracles`], the simulated clients of the [`workload`], the simulated operator's `commands`, and
//! the file protocols in [`crash_points`], for `stormproof exhaust`.

pub(crate) mod commands;
pub mod crash_points;
pub mod oracles;
pub mod workload;
