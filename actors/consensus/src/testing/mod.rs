//! Test equipment. Scenarios run the clients of [`workload`] or the script of [`conformance`], and [`oracles`] check the
//! run. [`crash_points`] drives the write-ahead log alone.

pub mod conformance;
pub mod crash_points;
pub mod oracles;
pub mod workload;
