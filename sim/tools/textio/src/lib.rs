//! What command-line programs share: [`input`] reads text within limits, and [`output`] writes without silent loss.

#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "it handles the files of real programs")]

pub mod input;
pub mod output;
