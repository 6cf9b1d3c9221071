//! Test equipment: the [`oracles`], the simulated editors of the [`workload`], and the file protocols that
//! [`crash_points`] interrupts at every disk call.

pub mod crash_points;
pub mod oracles;
pub mod workload;
