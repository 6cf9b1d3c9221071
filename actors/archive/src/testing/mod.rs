//! Test equipment. The archive uses none of it.
//!
//! [`workload`] reads the archive, [`oracles`] check the replies, and [`crash_points`] has models of its files.

pub mod crash_points;
pub mod oracles;
pub mod workload;
