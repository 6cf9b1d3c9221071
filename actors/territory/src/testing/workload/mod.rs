//! Workloads: clients that change subgraphs, and operators who move them.

pub mod appraiser;
pub(crate) mod check;
pub mod client;
pub mod gardener;
pub mod operator;
pub mod reader;
