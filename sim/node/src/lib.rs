//! Stormproof for production: write actors and run them as nodes, without building the simulator.
//!
//! The crate `stormproof` has the same modules, and adds the simulator. Use it as a dev-dependency to test these actors.
//!
//! | to | implement or call | in |
//! |---|---|---|
//! | write an entity | the attribute [`entity`](macro@entity::entity) | [`entity`] |
//! | write an actor | [`Service`](actor::Service) | [`actor`] |
//! | keep its state | [`Log`](storage::Log) | [`storage`] |
//! | check its guarantees | [`Oracle`](oracle::Oracle) | [`oracle`] |
//! | run it from a cluster file | `node::main` | `node`, with the default feature `real` |

/// Actors: implement [`Service`](actor::Service), and list it in [`roles!`](actor::roles).
pub mod actor {
    #[doc(inline)]
    pub use crate::without_modules::{defects, facts, limit, message, roles};
    #[doc(inline)]
    pub use component::memo::memoized;
    #[doc(inline)]
    pub use component::requests::{Call, Question, Reply, Request, To, once};
    #[doc(inline)]
    pub use component::{Backoff, Ctx, Facts, Service, Settings, config, hears, request};
    #[doc(inline)]
    pub use contract::calls::Retry;
    #[doc(inline)]
    pub use contract::host::{Identity, Liveness};
    #[doc(inline)]
    pub use contract::plan::{Core, Role};
    #[doc(inline)]
    pub use contract::{Addr, Blob, Context, Halt, Message, Pid, ProcessId, Time, Wall};
    pub use std::time::Duration;
}

/// One durable actor for each key: write [`entity`](macro@entity::entity) above an `impl` block, and list
/// [`Entities`](entity::Entities) in [`roles!`](actor::roles).
pub mod entity {
    #[doc(inline)]
    pub use component::effect;
    #[doc(inline)]
    pub use component::entity::{Effect, Entities, Entity, Outside, This, entity};
}

/// Child actors, and what their parent does when they fail.
pub mod supervision {
    #[doc(inline)]
    pub use component::{Beyond, Ended, Handle, Restart, SpawnError, Stopping, Supervision, Why};
}

/// Durable state: a [`Log`](storage::Log) that survives crashes and disk faults, and the [`Disk`](storage::Disk) beneath it.
pub mod storage {
    #[doc(inline)]
    pub use component::operator::restored_at;
    #[doc(inline)]
    pub use contract::disk::{Disk, DiskError, File, Open, Space, Stat, Storage};
    #[doc(inline)]
    pub use log::{Failure, Log};
}

/// Oracles: implement [`Oracle`](oracle::Oracle), register it with [`oracle`](oracle::oracle), and test it with
/// [`check`](oracle::check).
pub mod oracle {
    #[doc(inline)]
    pub use crate::without_modules::{mark, oracle};
    #[doc(inline)]
    pub use component::Oracle;
    #[doc(inline)]
    pub use component::oracle::{OracleKind, Promise, Promises, Violation, name_of};
    #[doc(inline)]
    pub use component::trial::check;
    #[doc(inline)]
    pub use contract::{Fact, Observed, Value, fact::Meaning};
}

/// Load for scenarios: a [`Client`](workload::Client) chooses requests, and a [`Driver`](workload::Driver) sends them.
pub mod workload {
    #[doc(inline)]
    pub use component::{Client, Driver, FinalRead, WithFinalRead};
    #[doc(inline)]
    pub use contract::history;
}

/// The facts of the exactly-once check. The crate `stormproof` has those of all general oracles.
pub mod general {
    #[doc(inline)]
    pub use component::delivery;
}

/// Metrics, which a node computes from the facts of its actors.
pub mod metrics {
    #[doc(inline)]
    pub use component::metrics::{Level, Metric, Role, count, last, level, spread, switch};
}

#[cfg(feature = "real")]
pub mod node;

/// The layer beneath [`Service`](actor::Service): a plain [`Actor`](contract::Actor) handles reply addresses and retries
/// itself, and a [`FileProtocol`](contract::FileProtocol) describes storage code for exhaustive crash tests.
pub mod contract {
    #[doc(inline)]
    pub use crate::without_modules::{inbox, message};
    #[doc(inline)]
    pub use contract::{Actor, Addr, Context, Duration, FileProtocol, Host, Inbox, calls, file_protocol};
}

/// Macros and functions that share their name with a module of an inner crate. `use` would export both, so a private module
/// shadows each of those.
#[allow(hidden_glob_reexports, ambiguous_glob_reexports)]
mod without_modules {
    pub use component::*;
    pub use contract::*;

    mod defects {}
    mod facts {}
    mod oracle {}
    mod message {}
    mod roles {}
}
