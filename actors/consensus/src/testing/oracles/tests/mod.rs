//! What each oracle must reject, what it must accept, and what it waits for.

// Mutations may add or remove facts, so all of them take the vector.
#![allow(clippy::ptr_arg)]

mod leases;
mod membership;
mod revisions;
mod watch;
