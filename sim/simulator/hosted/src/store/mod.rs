//! Tests a storage engine for crash safety. Implement [`Store`] for it, and pass that to `Sim::store`.
//!
//! One thread commits random batches, abandons some, and reopens the store now and then. After each start it reads every
//! key, and [`Commits`] checks that against what was acknowledged. Unless `mix` is 0, it also syncs, scans, checks, copies
//! and takes snapshots, and each run has its own weights and [settings](setting).

mod batch;
mod fact;
mod history;
mod interface;
mod mix;
mod oracle;
mod session;
mod workload;

use contract::plan::Role;

pub use interface::{Batch, Change, Pair, Store, Survives};
pub use mix::{setting, tag};
pub use oracle::Commits;

/// The system role `store`. Its scenarios need the oracle [`Commits`], and no workload.
pub fn role<S: Store>() -> Role {
    crate::system("store", "commits batches to a store, reopens it, and reads it back", workload::run::<S>)
}
