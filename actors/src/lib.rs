//! The systems that ship with Stormproof. Each module has the name of its folder in `actors/`, and a feature of that name.
//!
//! | path | has | feature |
//! |---|---|---|
//! | `NAME` | the actors, their messages and `roles()` | `NAME` |
//! | `NAME::testing` | oracles, workloads and simulated peers | `NAME` |
//! | `NAME::real` | the library for ordinary programs | `NAME-real` |

/// The archive of AT Protocol events.
#[cfg(feature = "archive")]
pub mod archive {
    #[doc(inline)]
    pub use ::archive::*;
    #[cfg(feature = "archive-real")]
    #[doc(inline)]
    pub use ::archives as real;
}

/// The AT Protocol engine: verification, relay and audit.
#[cfg(feature = "atproto")]
pub mod atproto {
    #[doc(inline)]
    pub use ::atproto::*;
    #[cfg(feature = "atproto-real")]
    #[doc(inline)]
    pub use ::firehose as real;
}

/// Raft, and the routing service on it: a key-value store with leases and watches.
#[cfg(feature = "consensus")]
pub mod consensus {
    #[doc(inline)]
    pub use ::consensus::*;
    #[cfg(feature = "consensus-real")]
    #[doc(inline)]
    pub use ::rcs as real;
}

/// The snapshot store.
#[cfg(feature = "dss")]
pub mod dss {
    #[doc(inline)]
    pub use ::dss::*;
    #[cfg(feature = "dss-real")]
    #[doc(inline)]
    pub use ::snapshots as real;
}

/// Edge custody: records reach the primary ledger exactly once.
#[cfg(feature = "edge")]
pub mod edge {
    #[cfg(feature = "edge-real")]
    #[doc(inline)]
    pub use ::custody as real;
    #[doc(inline)]
    pub use ::edge::*;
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
    #[doc(inline)]
    pub use ::outbound_gateway as real;
}

/// The replicated log.
#[cfg(feature = "rls")]
pub mod rls {
    #[cfg(feature = "rls-real")]
    #[doc(inline)]
    pub use ::logbook as real;
    #[doc(inline)]
    pub use ::rls::*;
}

/// Territories: a sharded graph.
#[cfg(feature = "territory")]
pub mod territory {
    #[cfg(feature = "territory-real")]
    #[doc(inline)]
    pub use ::territories as real;
    #[doc(inline)]
    pub use ::territory::*;
}

/// The crash-safe workspace.
#[cfg(feature = "workspace")]
pub mod workspace {
    #[cfg(feature = "workspace-real")]
    #[doc(inline)]
    pub use ::local as real;
    #[doc(inline)]
    pub use ::workspace::*;
}
