//! The command line as a library: scenario files, run, sweep, replay, reports.
//!
//! A program registers its roles, oracles and planted defects in a [`Registry`] and passes it to [`main`] together with
//! its arguments. The runner itself depends on no component and no host.
//!
//! The work is done by the crates `scenario`, `explain` and `search`. The types of theirs that this crate's
//! interface names are re-exported here.

pub mod cli;
mod console;
#[cfg(feature = "cover")]
pub mod cover;
mod examples;
mod judge;
pub mod outputs;
mod real;
mod show;
pub mod test;

pub use cli::omitted::Omitted;
pub use console::Console;
pub use examples::write_examples;
pub use judge::{JUDGE_ABOUT, is_history, judge_command, judge_history, oracles_named};
pub use real::{Engine, Inputs, RealJob, RealReport, RealWorld};
pub use scenario::file::LoadError;
pub use scenario::token::quoted_for_shell;
pub use scenario::{DefectInfo, Drawn, Exit, Extra, Judge, Registry, Scenario, Tested};
pub use search::sweep::queue;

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
    on_standard_streams(|console| cli::execute(registry, real, args, console))
}

/// Runs a command as the `main` of this process.
pub fn on_standard_streams(command: impl FnOnce(&mut Console<'_>) -> Exit) -> ExitCode {
    let _ = std::env::current_exe().map(|file| scenario::program::FILE.set(file));
    let stdout = std::io::stdout();
    let stderr = std::io::stderr();
    let live = stderr.is_terminal();
    // https://no-color.org: any non-empty value turns colours off.
    let colour = stdout.is_terminal() && std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty());
    let mut out = stdout.lock();
    let mut err = stderr;
    let mut console = Console { out: &mut out, err: &mut err, colour, live };
    command(&mut console).into()
}
