//! What the oracle must reject and accept, and what it waits for.

mod renewals;
mod snapshots;
