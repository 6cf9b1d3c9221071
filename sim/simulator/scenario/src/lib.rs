//! From a scenario file to a verdict.
//!
//! [`Scenario::load`] reads a file against a [`Registry`], and [`Scenario::run`] runs one seed of it. These are the stages:
//!
//! | folder | subject |
//! |---|---|
//! | [`file`](mod@file) | the [`Scenario`], with its parser, writer and schema |
//! | [`image`] | unpacks the container images that the file names |
//! | [`draw`] | the decisions of one seed, [`Drawn`]: plan, knobs, faults and liveness checks |
//! | `preparation` | the set-up commands that fill disks before a run |
//! | [`engine`] | steps the world through the phases of one run |
//! | `application`, `application_checks`, [`application_readers`] | end those phases for executables, and check what their commands print |
//! | `operator` | carries out the scenario's actions |
//! | [`judge`] | passes facts to the oracles, and counts what they have tested |
//! | [`verdict`] | the [`Verdict`] of a run, also as JSON and as a replay token |
//! | [`run`] | all of that in one call, and the further runs that decide or explain a result |
//!
//! All stages use `finding` (what was found, and the rule that makes a result of it), `failure` (exit codes, blame, panics and places in the code)
//! and `programs` (what a run shares with hosted programs and executables). Their modules that other crates need are re-exported here.
//!
//! Two ways of searching stand here, not in `search`, because types of this crate name them: a scenario's strategy
//! ([`explore`]) and the registry's file protocols ([`exhaust`]).

mod application;
mod application_checks;
pub mod application_readers;
pub mod draw;
pub mod engine;
pub mod exhaust;
pub mod explore;
mod failure;
pub mod file;
mod finding;
pub mod image;
pub mod isolation;
pub mod judge;
mod mask;
mod operator;
pub mod parallel;
mod preparation;
pub mod program;
mod programs;
pub mod registry;
pub mod run;
pub mod units;
pub mod verdict;

pub use application_checks::final_checks::CHECKED;
pub use application_readers::handovers::{DiskUse, Handover, step_ids};
pub use draw::liveness;
pub use draw::setup::Drawn;
pub use engine::stalls;
pub use failure::blame::Blame;
pub use failure::exit::Exit;
pub use failure::panics::{Interruption, Unwound};
pub use failure::undecided::how_to_decide;
pub use failure::{exit, foreign, panics, places};
pub use file::model::{FaultEntry, NodeGroup, check_checkpoint_setting, checkpoint_store};
pub use file::{Scenario, ScenarioKind, diagnostic, schema, stamp};
pub use finding::{Effect, Finding, FindingKind, Outcome};
pub use judge::tested::Tested;
pub use judge::{Judge, work};
pub use mask::Mask;
pub use preparation::cache::fuzz_setup_cache;
pub use programs::child_time::ChildTime;
pub use programs::contacts::Contact;
pub use programs::developer_files::is_tracked;
pub use programs::error_exits::ErrorExit;
pub use programs::excerpts::{Head, Tail};
pub use programs::host_inputs::{Aspect, HostInput, hash_file, note_unrecorded_input};
pub use programs::installation::SHELL;
pub use programs::monitor::{Monitor, Report};
pub use programs::node_logs::{Failure, is_output_shown};
pub use programs::root::resolve_in;
pub use programs::surroundings::{PROJECT, Surroundings};
pub use programs::system_calls::{Unsimulated, trace};
pub use programs::{host_files, template};
pub use registry::{DefectInfo, Extra, Registry};
pub use run::Finished;
pub use run::rehearsal::{Proof, Rehearsal};
pub use verdict::disk_needs::DiskNeeds;
pub use verdict::{Points, Verdict, stored_run, token};
