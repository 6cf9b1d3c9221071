//! What each oracle must reject and accept, and what it waits for.

// Mutations may add or remove facts, so all of them take the vector.
#![allow(clippy::ptr_arg)]

mod administration;
mod damage;
mod files;
mod ledger;
mod locks;
mod repairs;
