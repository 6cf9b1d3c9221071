//! Test equipment: the [`oracles`], the simulated senders of the [`workload`], and the outside services of the role
//! [`world`]. `exchange` has the requests and streams that they exchange in the vendors' formats.

mod exchange;
pub mod oracles;
pub mod workload;
pub mod world;
