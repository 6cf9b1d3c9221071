//! Log lines on the standard error, as text or JSON. `RUST_LOG` selects them.

use clap::ValueEnum;
use std::io::IsTerminal;
use tracing_subscriber::EnvFilter;

/// The filter unless `RUST_LOG` is set.
const USUAL: &str = "info";

/// The form of log lines.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum LogFormat {
    /// For people.
    #[default]
    Text,
    /// One object a line.
    Json,
}

/// Starts to log.
///
/// # Errors
/// If `RUST_LOG` is not valid, or the program logs already.
pub fn start(format: LogFormat) -> Result<(), String> {
    let said = std::env::var("RUST_LOG").ok().filter(|said| !said.is_empty());
    let filter = EnvFilter::try_new(said.as_deref().unwrap_or(USUAL)).map_err(|error| {
        format!("RUST_LOG: {error}; write a level such as debug, or filters such as info,mark=debug")
    })?;
    let stderr = std::io::stderr();
    // A failed write would be reported with `eprintln!`, which panics if the log is on a full disk.
    let log = tracing_subscriber::fmt().with_env_filter(filter).with_writer(std::io::stderr).log_internal_errors(false);
    let started = match format {
        LogFormat::Text => log.with_ansi(stderr.is_terminal()).try_init(),
        LogFormat::Json => log.json().flatten_event(true).try_init(),
    };
    started.map_err(|error| error.to_string())
}
