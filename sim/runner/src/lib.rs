//! The command line as a library: scenario files, run, sweep, replay, reports.
//!
//! A program registers its roles, oracles and planted defects in a [`Registry`] and passes it to [`main`] together with
//! its arguments. The runner itself depends on no component and no host.
//!
//! The work is done by the crates `scenario`, `explain` and `search`. The types of theirs that this crate's
//! interface names are re-exported here.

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

pub use console::Console;
pub use real::{Engine, Inputs, RealJob, RealReport, RealWorld};
pub use scenario::file::LoadError;
pub use scenario::{DefectInfo, Drawn, Exit, Extra, Judge, Registry, Scenario};
pub use search::sweep::queue;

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
