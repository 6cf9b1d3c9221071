//! What each oracle must reject and accept, and what it waits for.

// Mutations may add or remove facts, so all of them take the vector.
#![allow(clippy::ptr_arg)]

mod confirmed;
mod custody;
mod exactly_once;
