//! From a scenario file to a verdict.
//!
//! [`file`](mod@file) reads a [`Scenario`] against a [`Registry`], [`draw`] makes a seed's decisions and builds the plan,
//! [`engine`] runs it under a [`Judge`], and [`verdict`] says how it ended. [`run`] does all of that in one call.
//!
//! Two ways of searching stand here, not in `search`, because types of this crate name them: a scenario's strategy
//! ([`explore`]) and the registry's file protocols ([`exhaust`]).

mod blame;
mod causes;
mod child_time;
#[doc(hidden)]
pub mod diagnostic;
mod disk_diagnosis;
mod disk_needs;
pub mod draw;
pub mod engine;
pub mod exhaust;
#[doc(hidden)]
pub mod exit;
pub mod explore;
pub mod file;
mod final_checks;
#[doc(hidden)]
pub mod foreign;
#[doc(hidden)]
pub mod host_files;
mod host_inputs;
mod installation;
#[doc(hidden)]
pub mod internal;
#[doc(hidden)]
pub mod judge;
#[doc(hidden)]
pub mod legible;
pub mod liveness;
mod node_logs;
mod operator;
#[doc(hidden)]
pub mod panics;
#[doc(hidden)]
pub mod parallel;
pub mod places;
mod preparation;
mod prepared;
#[doc(hidden)]
pub mod program;
#[doc(hidden)]
pub mod registry;
mod rehearsal;
pub mod run;
mod running;
#[doc(hidden)]
pub mod schema;
mod setup_warnings;
#[doc(hidden)]
pub mod stalls;
pub mod stamp;
pub mod stored_run;
mod surroundings;
mod system_calls;
#[doc(hidden)]
pub mod template;
mod tested;
#[doc(hidden)]
pub mod token;
mod transcripts;
mod undecided;
pub mod units;
pub mod verdict;
#[doc(hidden)]
pub mod work;

pub use draw::setup::Drawn;
pub use exit::Exit;
pub use file::Scenario;
pub use judge::Judge;
pub use registry::{DefectInfo, Extra, Registry};
pub use run::Finished;
pub use verdict::Verdict;
