//! Stormproof: an actor framework with a deterministic simulator. The same actors run on a real network, or in a seeded
//! simulation that crashes them, fills their disks, tears their writes, cuts their links and checks their guarantees.
//!
//! `stormproof new NAME` makes a project with an actor, an oracle and a test; with `--async`, a tokio service.
//! The book explains each part.
//!
//! These pages show the supported interface.
//!
//! | to | implement or call | in |
//! |---|---|---|
//! | write an entity | the attribute [`entity`](macro@entity::entity) | [`entity`] |
//! | write an actor | [`Service`](actor::Service) | [`actor`] |
//! | keep its state | [`Log`](storage::Log) | [`storage`] |
//! | check its guarantees | [`Oracle`](oracle::Oracle) | [`oracle`] |
//! | use a ready-made oracle | its facts, such as [`durability::Fact`](general::durability::Fact) | [`general`] |
//! | put it under load | [`Client`](workload::Client) | [`workload`] |
//! | sweep a scenario in `cargo test` | [`Test`](testing::Test) | [`testing`] |
//! | get the simulator's commands | [`main`] | |
//! | run it from a cluster file | `node::main` | `node`, with the feature `real` |
//!
//! A production program can depend on `stormproof-node` instead, which has the same modules without the simulator.
//!
//! | feature | adds |
//! |---|---|
//! | `cli` | the program `stormproof` without the shipped systems, for `cargo install` |
//! | `cover` | the commands `cover` and `mutants`: what sweeps miss |
//! | `files` | `shared`: operations on files that several processes share |
//! | `hosted` | `hosted`: unchanged tokio programs as simulated processes |
//! | `lines` | the condition to look at first, in the explanation of a failure |
//! | `terminal` | colours, wrapped help, progress bars, completions, and the full-screen view of `debug` |
//! | `real` | `node`, and `run --real` |
//! | `queue` | sweeps over many machines |

#[cfg(feature = "files")]
#[doc(inline)]
pub use component::shared;
#[doc(inline)]
pub use kit::guest;
#[cfg(feature = "real")]
#[doc(inline)]
pub use stormproof_node::node;
#[doc(inline)]
pub use stormproof_node::{actor, contract, entity, metrics, oracle, storage, supervision, workload};

#[cfg(feature = "hosted")]
pub mod hosted;
// Only for the program with the shipped systems, which adds its engines to real runs.
#[cfg(feature = "real")]
#[doc(hidden)]
pub mod real;

use std::process::ExitCode;

// Clippy runs with all features on every platform.
#[cfg(all(feature = "hosted", not(clippy), not(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))))]
compile_error!(
    "the feature `hosted` needs Linux with glibc on x86-64: run these tests in a container or virtual machine of that \
     kind, or leave the feature out. Actors are simulated on every platform."
);

/// The command line for everything in `registry`: run, sweep, shrink, explain, debug and more.
pub fn main(registry: &testing::Registry) -> ExitCode {
    #[cfg(feature = "real")]
    let real = Some(&real::Host::default() as &dyn runner::RealWorld);
    #[cfg(not(feature = "real"))]
    let real = None;
    runner::main(registry, real, std::env::args_os())
}

/// The facts that the general oracles check. An actor emits them, and a scenario names the oracle.
///
/// ```
/// use stormproof::actor::{Ctx, Service};
/// use stormproof::general::durability::Fact;
///
/// /// Call this once the entry is durable, and before the reply.
/// fn acknowledge<S: Service>(index: u64, amount: u64, ctx: &mut Ctx<'_, S>) {
///     ctx.emit(Fact::Acked { log: "ledger".into(), index, digest: amount.into() });
/// }
///
/// /// Call this in `boot`, with all entries that were recovered.
/// fn recovered<S: Service>(amounts: &[u64], ctx: &mut Ctx<'_, S>) {
///     let digests = amounts.iter().map(|amount| (*amount).into()).collect();
///     ctx.emit(Fact::Read { log: "ledger".into(), from: 1, until: None, since: None, digests });
/// }
/// ```
pub mod general {
    #[doc(inline)]
    pub use contract::history;
    #[doc(inline)]
    pub use oracles::{
        agreement, bounded_growth, causal, counter, cycles, delivery, durability, fold, leadership, linearizability,
        mutual_exclusion, prefix, sessions, set,
    };
}

/// Tests in the simulator: [`Test`](testing::Test) sweeps a scenario, and [`Stepper`](testing::Stepper) runs one interleaving.
pub mod testing {
    #[doc(inline)]
    pub use component::alone::Alone;
    #[doc(inline)]
    pub use component::requests::{ReplyMessage, RequestMessage};
    #[doc(inline)]
    pub use contract::plan::{Plan, PlanError, Population};
    #[doc(inline)]
    pub use kernel::FaultKind;
    #[doc(inline)]
    pub use kit::explorer::{Bounds, Explored, Found};
    #[doc(inline)]
    pub use kit::stepper::Held;
    #[doc(inline)]
    pub use kit::{Explorer, FakeDisk, FakeHost, Stepper, population};
    #[doc(inline)]
    pub use oracles::all as general_oracles;
    #[doc(inline)]
    pub use oracles::optional as optional_oracles;
    #[doc(inline)]
    pub use runner::LoadError;
    #[doc(inline)]
    pub use runner::test::Test;
    #[doc(inline)]
    pub use runner::{DefectInfo, Registry, Scenario};
}
