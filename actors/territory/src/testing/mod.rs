//! Test equipment for scenarios. The product does not use it.
//!
//! - [`oracles`] check the invariants that the [crate] lists.
//! - [`workload`] has simulated clients, which change, read and migrate the graph.

pub mod oracles;
pub mod workload;
