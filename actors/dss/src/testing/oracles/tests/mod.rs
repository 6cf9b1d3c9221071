//! Histories that each oracle must reject, accept or wait on.

mod renewals;
mod snapshots;
