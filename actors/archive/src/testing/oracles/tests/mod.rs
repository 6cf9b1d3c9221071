//! Histories that each oracle must accept or reject.

mod archives;
mod erasure;
