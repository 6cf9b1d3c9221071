//! Test equipment: [`workload`] has a named actor and its clients, and [`oracles`] checks their runs.

pub mod oracles;
pub mod workload;
