//! The command line as a library: scenario files, run, sweep, replay, reports.
//!
//! A program registers its roles, oracles and planted defects in a [`Registry`] and passes it to [`main`] together with
//! its arguments. The runner itself depends on no component and no host.

mod checkout;
pub mod cli;
mod compare;
mod console;
mod crash_points;
pub mod debug;
mod determinism;
mod diagnostic;
pub mod draw;
pub mod engine;
pub mod exhaust;
mod exit;
pub mod explain;
pub mod explore;
mod judge;
mod legible;
pub mod liveness;
mod operator;
pub mod outputs;
mod panics;
mod parallel;
mod program;
mod real;
pub mod recording;
mod registry;
pub mod run;
pub mod scenario;
mod schema;
mod show;
pub mod shrink;
mod stalls;
pub mod sweep;
pub mod test;
mod token;
pub mod units;
pub mod verdict;

pub use console::Console;
pub use exit::Exit;
pub use judge::Judge;
pub use real::{Engine, Inputs, RealJob, RealReport, RealWorld};
pub use registry::{DefectInfo, Extra, Registry};
pub use scenario::Scenario;

use std::ffi::OsString;
use std::io::IsTerminal;
use std::process::ExitCode;

/// Runs the `stormproof` command with the contents of `registry`, on the process's standard streams.
pub fn main(registry: &Registry, real: Option<&dyn RealWorld>, args: impl IntoIterator<Item = OsString>) -> ExitCode {
    let args: Vec<OsString> = args.into_iter().collect();
    let named = |extra: &&Extra| args.get(1).is_some_and(|name| name == extra.name);
    if let Some(extra) = registry.extras.iter().find(named) {
        return (extra.main)(&args);
    }
    let _ = std::env::current_exe().map(|file| program::FILE.set(file));
    let (stdout, stderr) = (std::io::stdout(), std::io::stderr());
    let live = stderr.is_terminal();
    // https://no-color.org: any non-empty value turns colours off.
    let colour = stdout.is_terminal() && std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty());
    let (mut out, mut err) = (stdout.lock(), stderr);
    let mut console = Console { out: &mut out, err: &mut err, colour, live };
    cli::execute(registry, real, args, &mut console).into()
}
