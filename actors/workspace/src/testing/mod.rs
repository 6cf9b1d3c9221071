//! Test equipment: the [`oracles`], the simulated editors of the [`workload`], and the file protocols in
//! [`crash_points`], for `stormproof exhaust`.

mod administration;
pub(crate) mod author;
pub mod crash_points;
pub mod oracles;
pub mod workload;

pub use administration::roles as administration_roles;
