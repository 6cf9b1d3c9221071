//! For our own crates. Nothing here is part of the supported interface.

pub use crate::import::json::{fuzz_fact, parse_fact};
