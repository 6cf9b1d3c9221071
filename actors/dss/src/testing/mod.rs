//! Test equipment. Scenarios run the simulated hosts and clients of [`workload`], and [`oracles`] check the run.
//! [`crash_points`] drives the object store alone.

pub mod crash_points;
pub mod oracles;
pub mod workload;
