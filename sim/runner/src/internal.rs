//! For our own programs. Nothing here is part of the supported interface.

pub use crate::cli::omitted::Omitted;
pub use crate::examples::write_examples;
pub use crate::judge::{JUDGE_ABOUT, is_history, judge_command, judge_history, oracles_named};
pub use scenario::internal::Tested;
pub use scenario::token::quoted_for_shell;

use crate::{Console, Exit, Registry, cli};
use scenario::program;
use std::ffi::OsString;
use std::io::IsTerminal;
use std::process::ExitCode;

/// Like [`cli::execute`], for a program that leaves out parts of a larger one.
pub fn execute(registry: &Registry, omitted: Omitted, args: Vec<OsString>, console: &mut Console<'_>) -> Exit {
    cli::execute_in(registry, None, Some(omitted), args, console)
}

/// Runs a command as the `main` of this process.
pub fn on_standard_streams(command: impl FnOnce(&mut Console<'_>) -> Exit) -> ExitCode {
    let _ = std::env::current_exe().map(|file| program::FILE.set(file));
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
