//! For our own crates. Nothing here is part of the supported interface.

pub use crate::promises::Report;
