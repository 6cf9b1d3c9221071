//! The command line as a library: scenario files, run, sweep, replay, reports.
//!
//! A program registers its roles, oracles and planted defects in a [`Registry`] and passes it to [`main`] together with
//! its arguments. The runner itself depends on no component and no host.
//!
//! The work is done by the crates `scenario`, `explain` and `search`, whose modules are re-exported here.

pub mod cli;
mod console;
mod examples;
#[doc(hidden)]
pub mod internal;
mod judge;
pub mod outputs;
mod real;
mod show;
pub mod test;

/// Explains why a run failed, by its causes and by comparison with the nearest run that passes.
pub mod explain {
    pub use ::explain::{Near, Passing, Report, Run, Site, Slice, Spot, Story, Tracee, Twin};
    pub use ::explain::{causes, changes, deciding, difference, faults, model, nearest, page, perfetto};
    pub use ::explain::{locate, record, report, sites, story};
    #[doc(hidden)]
    pub use ::explain::{spectrum, spots, suspects, twin};
    pub use ::scenario::places;
}

pub use ::explain::{debug, recording};
pub use ::scenario::{DefectInfo, Exit, Extra, Judge, Registry, Scenario};
pub use ::scenario::{draw, engine, exhaust, explore, file as scenario, liveness, run, units, verdict};
pub use console::Console;
pub use real::{Engine, Inputs, RealJob, RealReport, RealWorld};
pub use search::{shrink, sweep};

use std::ffi::OsString;
use std::process::ExitCode;

/// Runs the `stormproof` command with the contents of `registry`, on the process's standard streams.
pub fn main(registry: &Registry, real: Option<&dyn RealWorld>, args: impl IntoIterator<Item = OsString>) -> ExitCode {
    let args: Vec<OsString> = args.into_iter().collect();
    let named = |extra: &&Extra| args.get(1).is_some_and(|name| name == extra.name);
    if let Some(extra) = registry.extras.iter().find(named) {
        return (extra.main)(&args);
    }
    internal::on_standard_streams(|console| cli::execute(registry, real, args, console))
}
