//! Histories that each oracle must reject, accept or wait on.

// Mutations may add or remove facts, so all of them take the vector.
#![allow(clippy::ptr_arg)]

mod leases;
mod membership;
mod revisions;
mod watch;
