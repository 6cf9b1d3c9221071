//! Test equipment: the [`oracles`]. The workload is that of the crate `edge`.

pub mod oracles;
