//! Workloads that drive the Routing Coordination Service and report the facts by which oracles check it.
//!
//! | process | does | checked by |
//! |---|---|---|
//! | `client-i` | reads, writes and swaps registers | `linearizability`, `linearization_points` |
//! | `holder-i` | campaigns for a lock, writes to the resource behind it | `mutual_exclusion`, `leases` |
//! | `watcher-i` | lists keys and follows their changes | `watch` |
//! | `operator` | removes and re-adds members, transfers leadership, compacts | `agreement`, `convergence` |
//! | `writer`, `reader` | write values of all sizes, read them back | `revisions` |
//! | `bulk` | writes and reads what fits into no message | `revisions` |
//!
//! Each may be killed. It then starts over, and ignores replies to its previous incarnation.

pub(crate) mod bulk;
pub mod client;
pub mod holder;
pub mod operator;
pub mod watcher;
pub(crate) mod writer;
