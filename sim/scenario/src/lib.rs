//! From a scenario file to a verdict.
//!
//! [`Scenario::load`] reads a file against a [`Registry`], and [`Scenario::run`] runs one seed of it. These are the stages:
//!
//! | folder | subject |
//! |---|---|
//! | [`file`](mod@file) | the [`Scenario`], with its parser, writer and schema |
//! | [`draw`] | the decisions of one seed, [`Drawn`]: plan, knobs, faults and liveness checks |
//! | `preparation` | the set-up commands that fill disks before a run |
//! | [`engine`] | steps the world through the phases of a run |
//! | `operator` | carries out the scenario's actions |
//! | [`judge`] | passes facts to the oracles, and counts what they have tested |
//! | [`verdict`] | how a run ended, as a [`Verdict`], as JSON and as a replay token |
//! | [`run`] | all of that in one call, and the further runs that explain a result |
//!
//! All stages use `failure` (exit codes, blame, panics and places in the code) and `programs` (what a run shares with hosted
//! programs and executables). Their modules that other crates need are re-exported here.
//!
//! Two ways of searching stand here, not in `search`, because types of this crate name them: a scenario's strategy
//! ([`explore`]) and the registry's file protocols ([`exhaust`]).

pub mod draw;
pub mod engine;
pub mod exhaust;
pub mod explore;
mod failure;
pub mod file;
#[doc(hidden)]
pub mod internal;
pub mod judge;
pub mod legible;
mod operator;
pub mod parallel;
mod preparation;
pub mod program;
mod programs;
pub mod registry;
pub mod run;
pub mod units;
pub mod verdict;

pub use draw::liveness;
pub use draw::setup::Drawn;
pub use engine::stalls;
pub use failure::exit::Exit;
pub use failure::{exit, foreign, panics, places};
pub use file::Scenario;
pub use file::{diagnostic, schema, stamp};
pub use judge::Judge;
pub use judge::work;
pub use programs::{host_files, template};
pub use registry::{DefectInfo, Extra, Registry};
pub use run::Finished;
pub use verdict::Verdict;
pub use verdict::{stored_run, token};
