//! Shared parts of the services' commands: which cluster to ask, how to print results, and how to fail.

mod records;
mod resume;
mod retry;
pub mod stop;

use crate::{Cluster, ClusterError};
use clap::{Args, Subcommand};
use contract::Duration;
use serde_json::{Value, json};
use std::ffi::OsString;
use std::future::Future;
use std::hash::{BuildHasher, RandomState};
use std::io::{self, IsTerminal, Write};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use textio::{input, output};

pub use records::Records;
pub use resume::{Input, report};
pub use retry::RetryToken;

/// The exit code for wrong usage, and for a cluster file that cannot be used.
pub const USAGE: u8 = 2;
/// The exit code of a request that has changed nothing, and can simply be repeated.
pub const UNAVAILABLE: u8 = 3;
/// The exit code of a request that may or may not take effect.
pub const UNKNOWN: u8 = 4;

/// The default of `territories` under `[settings.manager]`.
const DEFAULT_TERRITORIES: u32 = 2;

/// The time between two pictures.
const REDRAWN: Duration = Duration::from_secs(1);

/// The flags of every command.
#[derive(Args, Clone, Debug)]
pub struct Common {
    /// The cluster file: the name of the cluster and the addresses of its nodes.
    #[arg(long, value_name = "FILE", env = "STORMPROOF_CLUSTER", default_value = "cluster.toml")]
    cluster: PathBuf,
    /// Prints JSON only, one value per line; failures are JSON objects on standard error.
    #[arg(long)]
    json: bool,
    /// The timeout of a request, in seconds.
    #[arg(long, value_name = "SECONDS", default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..=86_400))]
    deadline: u64,
    /// Makes the nodes log each step of the request, and prints how to find these lines.
    #[arg(long)]
    trace: bool,
}

/// A failed command: its exit code, what went wrong, and what to do about it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    /// The exit code.
    pub code: u8,
    /// What went wrong.
    pub error: String,
    /// What to do about it; may be empty.
    pub remedy: String,
}

impl Failure {
    /// Prints it on the standard error, for people or as JSON, and returns its exit code.
    pub fn report(self, as_json: bool) -> ExitCode {
        let Failure { code, error, remedy } = self;
        if as_json {
            eprintln!("{}", json!({ "error": error, "remedy": remedy }));
        } else {
            eprintln!("error: {error}");
            if !remedy.is_empty() {
                eprintln!("  {remedy}");
            }
        }
        ExitCode::from(code)
    }
}

impl From<ClusterError> for Failure {
    fn from(ClusterError(error): ClusterError) -> Failure {
        let remedy = "name another file with --cluster FILE or STORMPROOF_CLUSTER".to_owned();
        Failure { code: USAGE, error, remedy }
    }
}

impl Common {
    /// Reads the cluster file.
    ///
    /// # Errors
    /// If it cannot be used.
    pub fn read_cluster(&self) -> Result<Cluster, ClusterError> {
        let cluster = Cluster::read(&self.cluster)?;
        if !self.trace {
            return Ok(cluster);
        }
        // The hasher's key comes from the operating system.
        let trace = RandomState::new().hash_one("trace");
        eprintln!("the nodes log this request as {trace:016x}: stormproof cluster logs --grep {trace:016x}");
        Ok(cluster.traced(trace))
    }

    /// The path of the cluster file.
    pub fn cluster_file(&self) -> &Path {
        &self.cluster
    }

    /// How many territories the graph in the cluster file has; 0 without a graph. Territory N owns log N and the
    /// snapshots of `territory-N`, which other commands must not write.
    ///
    /// # Errors
    /// If the file cannot be used.
    pub fn territories(&self) -> Result<u32, ClusterError> {
        let cluster = Cluster::read(&self.cluster)?;
        if cluster.role("manager").is_err() && cluster.role("territory").is_err() {
            return Ok(0);
        }
        Ok(self.count_setting("manager", "territories").unwrap_or(DEFAULT_TERRITORIES))
    }

    /// A role's setting, if the cluster file gives a number for it.
    pub fn count_setting(&self, role: &str, name: &str) -> Option<u32> {
        let file: toml::Table = input::read(&self.cluster).ok()?.parse().ok()?;
        u32::try_from(file.get("settings")?.get(role)?.get(name)?.as_integer()?).ok()
    }

    /// What the cluster file names as a role's engine.
    pub fn engine(&self, role: &str) -> Option<String> {
        let file: toml::Table = input::read(&self.cluster).ok()?.parse().ok()?;
        Some(file.get("engines")?.get(role)?.as_str()?.to_owned())
    }

    /// How long a request is tried.
    pub fn deadline(&self) -> Duration {
        Duration::from_secs(self.deadline)
    }

    /// Whether results are printed for machines.
    pub fn is_json(&self) -> bool {
        self.json
    }

    /// Prints a result, for people or for machines.
    ///
    /// # Errors
    /// If nothing more can be printed. Callers may ignore it: [`Common::run`] fails the command at its end, unless the
    /// reader has only closed the pipe, as `head` does.
    pub fn print(&self, text: &[u8], json: &Value) -> std::io::Result<()> {
        // The lock keeps the lines of different threads apart.
        let _lock = io::stdout().lock();
        let mut out = output::Stdout;
        if self.json {
            writeln!(out, "{json}")?;
        } else {
            out.write_all(text)?;
            if !text.ends_with(b"\n") {
                out.write_all(b"\n")?;
            }
        }
        out.flush()
    }

    /// Runs a command and reports its failure.
    pub fn run(&self, command: impl Future<Output = Result<ExitCode, Failure>>) -> ExitCode {
        let result = match tokio::runtime::Builder::new_current_thread().enable_all().build() {
            Ok(runtime) => runtime.block_on(command),
            Err(error) => Err(Failure { code: 1, error: error.to_string(), remedy: String::new() }),
        };
        finish(result.unwrap_or_else(|failure| failure.report(self.json)), self.json)
    }

    /// Checks an output file before the work that fills it.
    ///
    /// # Errors
    /// If it cannot be written, or is the cluster file.
    pub fn check_output(&self, path: &Path) -> Result<(), Failure> {
        let why = match output::check(path) {
            Err(error) => error.to_string(),
            Ok(()) if output::overwrites(path, &self.cluster) => "it is the cluster file".to_owned(),
            Ok(()) => return Ok(()),
        };
        let error = format!("cannot write {}: {why}", path.display());
        Err(Failure { code: USAGE, error, remedy: "name another file".to_owned() })
    }
}

/// The exit code of a command that ended with `code`: a failure if its standard output could not be written.
pub fn finish(code: ExitCode, as_json: bool) -> ExitCode {
    match as_json {
        true => output::finish_with(code, |error, remedy| json!({ "error": error, "remedy": remedy }).to_string()),
        false => output::finish(code),
    }
}

/// Draws a picture every second until Ctrl-C. If the output is no terminal, prints one with `common`, or fails.
///
/// # Errors
/// See above.
pub async fn redraw(
    common: &Common,
    mut picture: impl AsyncFnMut() -> Result<(String, Value), Failure>,
) -> Result<ExitCode, Failure> {
    if common.json || !io::stdout().is_terminal() {
        let (text, json) = picture().await?;
        let _ = common.print(text.as_bytes(), &json);
        return Ok(ExitCode::SUCCESS);
    }
    loop {
        let text = picture().await.map_or_else(|failure| format!("{}\n", failure.error), |(text, _)| text);
        // Draws over the last picture, and clears what is left of it.
        let lines = text.replace('\n', "\x1b[K\n");
        let drawn = write!(io::stdout(), "\x1b[H{lines}\n(every second; Ctrl-C ends)\x1b[J");
        if drawn.and_then(|()| io::stdout().flush()).is_err() {
            return Ok(ExitCode::SUCCESS);
        }
        tokio::time::sleep(REDRAWN).await;
    }
}

/// Parses a command line that begins with `stormproof SERVICE`; `title` is that, and the last argument is what the help ends
/// with. For help and for wrong usage, prints a text and returns the exit code.
///
/// # Errors
/// See above.
pub fn parse<C: Subcommand>(
    args: &[OsString],
    title: &'static str,
    about: &'static str,
    exit_codes: &'static str,
) -> Result<C, ExitCode> {
    let command = clap::Command::new(title).bin_name(title).about(about).after_help(exit_codes).max_term_width(110);
    let mut command = C::augment_subcommands(command).subcommand_required(true).arg_required_else_help(true);
    let matches = command.try_get_matches_from_mut(args.iter().skip(1));
    let parsed = matches.and_then(|matches| C::from_arg_matches(&matches).map_err(|error| error.format(&mut command)));
    parsed.map_err(|error| {
        output::track(error.print());
        output::finish(ExitCode::from(if error.use_stderr() { USAGE } else { 0 }))
    })
}

/// Prints a warning on standard error; with `json`, as `{ "warning": "..." }`.
pub fn warn(warning: impl std::fmt::Display, json: bool) {
    let line = if json { json!({ "warning": warning.to_string() }).to_string() } else { format!("warning: {warning}") };
    let _ = writeln!(io::stderr(), "{line}");
}

/// Bytes in JSON: `{ "name": "text" }`, or `{ "name_hex": "ff00" }` if they are not UTF-8.
pub fn bytes(object: &mut Value, name: &str, bytes: &[u8]) {
    match std::str::from_utf8(bytes) {
        Ok(text) => object[name] = json!(text),
        Err(_) => {
            let hex: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
            object[format!("{name}_hex")] = json!(hex);
        }
    }
}
