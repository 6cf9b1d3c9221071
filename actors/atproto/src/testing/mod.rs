//! Test equipment. The relay, the mesh and the audit use none of it.
//!
//! [`server`] and [`directory`] simulate the network, [`workload`] writes to it and injects faults, and [`oracles`] check the result.

pub mod directory;
pub mod oracles;
pub mod server;
pub mod workload;
