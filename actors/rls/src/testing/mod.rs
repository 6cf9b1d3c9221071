//! Test equipment for scenarios. The product does not use it.
//!
//! - [`oracles`] check the invariants that the [crate] lists.
//! - [`workload`] has simulated clients, which append, read and act as the operator.

pub mod oracles;
pub mod workload;
