//! Test equipment: the [`oracles`], and an intake that is upgraded during a run. The workload is that of the crate `edge`.

pub mod oracles;
pub(crate) mod upgrade;
