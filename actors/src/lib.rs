//! The systems that ship with Stormproof. Each module has the name of its folder in `actors/`, and a feature of that name.
//!
//! | path | has | feature |
//! |---|---|---|
//! | `NAME` | the actors, their messages and `roles()` | `NAME` |
//! | `NAME::testing` | oracles, workloads and simulated peers | `NAME` |
//! | `NAME::real` | the library for ordinary programs | `NAME-real` |

#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "all code here is for the real world")]

/// The archive of AT Protocol events.
#[cfg(feature = "archive")]
pub mod archive {
    #[doc(inline)]
    pub use ::archive::*;
    #[cfg(feature = "archive-real")]
    pub mod real;
}

/// The AT Protocol engine: verification, relay and audit.
#[cfg(feature = "atproto")]
pub mod atproto {
    #[doc(inline)]
    pub use ::atproto::*;
    #[cfg(feature = "atproto-real")]
    pub mod real;
}

/// Raft, and the routing service on it: a key-value store with leases and watches.
#[cfg(feature = "consensus")]
pub mod consensus {
    #[doc(inline)]
    pub use ::consensus::*;
    #[cfg(feature = "consensus-real")]
    pub mod real;
}

/// The snapshot store.
#[cfg(feature = "dss")]
pub mod dss {
    #[doc(inline)]
    pub use ::dss::*;
    #[cfg(feature = "dss-real")]
    pub mod real;
}

/// Edge custody: records reach the primary ledger exactly once.
#[cfg(feature = "edge")]
pub mod edge {
    #[doc(inline)]
    pub use ::edge::*;
    #[cfg(feature = "edge-real")]
    pub mod real;
}

/// Feeds the primary's ledger into the graph.
#[cfg(feature = "intake")]
pub mod intake {
    #[doc(inline)]
    pub use ::intake::*;
}

/// A registry of names on the routing service.
#[cfg(feature = "names")]
pub mod names {
    #[doc(inline)]
    pub use ::names::*;
}

/// The outbound gateway.
#[cfg(feature = "outbound")]
pub mod outbound {
    #[doc(inline)]
    pub use ::outbound::*;
    #[cfg(feature = "outbound-real")]
    pub mod real;
}

/// The replicated log.
#[cfg(feature = "rls")]
pub mod rls {
    #[doc(inline)]
    pub use ::rls::*;
    #[cfg(feature = "rls-real")]
    pub mod real;
}

/// Territories: a sharded graph.
#[cfg(feature = "territory")]
pub mod territory {
    #[doc(inline)]
    pub use ::territory::*;
    #[cfg(feature = "territory-real")]
    pub mod real;
}

/// The crash-safe workspace.
#[cfg(feature = "workspace")]
pub mod workspace {
    #[doc(inline)]
    pub use ::workspace::*;
    #[cfg(feature = "workspace-real")]
    pub mod real;
}

#[cfg(feature = "cli")]
mod stores;
#[cfg(feature = "cli")]
pub use stores::STORES;
