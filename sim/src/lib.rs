//! Stormproof: an actor framework with a deterministic simulator. The same actors run on a real network, or in a seeded
//! simulation that crashes them, fills their disks, tears their writes, cuts their links and checks their guarantees.
//!
//! `stormproof new NAME` makes a project with an actor, a judge and a test. The book explains each part.
//!
//! An application needs this crate alone. [`prelude`] has what most source files use; the rest is in these modules:
//!
//! | module | for |
//! |---|---|
//! | [`component`] | writing components: requests and replies, configuration, facts, judges, defects |
//! | [`contract`] | writing actors: `Actor`, `Context`, `Disk`, messages, timers, marks |
//! | [`guest`] | running a sans-I/O crate of somebody else as an actor |
//! | [`journal`] | storing records in a log that survives crashes and disk faults |
//! | [`kernel`] | simulating actors: `World`, `Settings`, faults |
//! | [`kit`] | testing: a disk that fails as told, and storms over whole clusters |
//! | [`oracles`] | checking runs from the marks and histories that they leave |
//! | [`runner`] | scenario files, sweeps, replay: the command line as a library |
//!
//! | feature | adds |
//! |---|---|
//! | `files` | `shared`: operations on files that several processes share |
//! | `lines` | the condition to look at first, in the explanation of a failure |
//! | `terminal` | colours, progress bars, and the full-screen view of `debug` |
//! | `real` | `host` (TCP, files, clocks), `service` (nodes that stay up), `real` (`run --real`) |
//! | `queue` | sweeps over many machines |

pub use component;
pub use contract;
pub use guest;
#[cfg(feature = "real")]
pub use host;
pub use journal;
pub use kernel;
pub use kit;
pub use oracles;
#[cfg(feature = "real")]
pub mod real;
pub use runner;
#[cfg(feature = "real")]
pub use service;
#[cfg(feature = "files")]
pub use shared;

use std::process::ExitCode;

/// The command line for everything in `registry`: run, sweep, shrink, explain, debug and more.
pub fn main(registry: &runner::Registry) -> ExitCode {
    #[cfg(feature = "real")]
    let real = Some(&real::Host::default() as &dyn runner::RealWorld);
    #[cfg(not(feature = "real"))]
    let real = None;
    runner::main(registry, real, std::env::args_os())
}

/// What most components use: `use stormproof::prelude::*;`.
pub mod prelude {
    pub use component::oracle::Violation;
    pub use component::{Answer, Ask, Call, Client, Ctx, Driver, Judge, Service, To};
    pub use component::{Beyond, Ended, Handle, Restart, Stopping, Supervision};
    pub use component::{config, defects, facts, hears, judge, question, roles};
    pub use contract::calls::Retry;
    pub use contract::{Duration, Halt, Observed, ProcessId, Time};
    pub use journal::Log;
    pub use runner::test::Test;
    pub use runner::{DefectInfo, Registry};
    pub use std::sync::Arc;
}
