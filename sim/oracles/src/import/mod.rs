//! Reads facts that other programs wrote.

pub(crate) mod json;
