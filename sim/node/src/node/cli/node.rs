//! `stormproof node`: runs one node of a cluster until it is asked to stop.

use super::{USAGE, failed, parse};
use crate::node::embedded::run_together;
use crate::node::log::{self, LogFormat};
use crate::node::{Catalog, Cluster, ExitStatus, Monitor, identity};
use clap::Parser;
use std::ffi::OsString;
use std::io::Write;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::watch;

/// The command's description in the help.
pub const ABOUT: &str = "Runs one node of a cluster on this machine until SIGTERM or Ctrl-C.";

const CANNOT_START: u8 = 22;

const AFTER: &str = "Examples:
  stormproof node --config cluster.toml --node rcs-0
  stormproof node --all
  RUST_LOG=info,mark=debug stormproof node --node rcs-0 --log-format json

Exit codes:
  0 stopped as asked · 2 usage or a bad cluster file · 20 an actor halted repeatedly
  21 an actor panicked repeatedly · 22 could not start: an address or a data folder cannot be used
  24 did not stop in time, because its disk hangs · 25 another version wrote its log";

#[derive(Parser)]
#[command(name = "stormproof node", bin_name = "stormproof node", about = ABOUT, max_term_width = 110, after_help = AFTER)]
struct Arguments {
    /// The cluster file.
    #[arg(long, value_name = "FILE", default_value = "cluster.toml")]
    config: PathBuf,
    /// The node, as in the file.
    #[arg(long, required_unless_present = "all", env = "STORMPROOF_NODE")]
    node: Option<String>,
    /// Runs all nodes of the file in this process, for small installations and tests.
    #[arg(long, conflicts_with = "node")]
    all: bool,
    /// Only creates the folder of a new node. Its first start needs that if the cluster file's folder is read-only.
    #[arg(long)]
    init: bool,
    /// The form of the log lines on standard error.
    #[arg(long, value_enum, default_value = "text", env = "STORMPROOF_LOG_FORMAT")]
    log_format: LogFormat,
    /// Keeps all inputs and facts in the node's folder, for `replay` and `judge`: at most 4 GiB.
    #[arg(long, env = "STORMPROOF_RECORD")]
    record: bool,
    /// Leaves the terminal's session, to outlive it.
    #[arg(long, hide = true)]
    detach: bool,
}

/// Runs the command. `args` are those of the program.
pub fn main(catalog: &Catalog, args: &[OsString]) -> ExitCode {
    let arguments: Arguments = match parse(args) {
        Ok(arguments) => arguments,
        Err(code) => return code,
    };
    if let Err(error) = log::start(arguments.log_format) {
        return failed(USAGE, error);
    }
    if arguments.detach
        && let Err(error) = rustix::process::setsid()
    {
        tracing::warn!(%error, "cannot leave the terminal's session");
    }
    let mut cluster = match Cluster::load(&arguments.config, catalog) {
        Ok(cluster) => cluster,
        Err(error) => return failed(USAGE, error),
    };
    cluster.record = arguments.record;
    let nodes: Vec<usize> = match &arguments.node {
        None => (0..cluster.nodes.len()).collect(),
        Some(name) => match cluster.index_of(name) {
            Ok(node) => vec![node],
            Err(why) => return failed(USAGE, why),
        },
    };
    if arguments.init {
        let made = nodes.iter().try_for_each(|node| identity::init(&cluster, *node));
        return made.map_or_else(|why| failed(CANNOT_START, why), |()| ExitCode::SUCCESS);
    }
    let nodes = nodes.into_iter().map(|node| (node, Monitor::for_node(&cluster, node, catalog))).collect();
    let status = actix::System::new().block_on(async {
        let stop = watch::Sender::new(false);
        match stop_on_signals(&stop) {
            Ok(()) => run_together(Arc::new(cluster), nodes, stop).await.unwrap_or_else(ExitStatus::from),
            Err(error) => ExitStatus::CouldNotStart(format!("cannot install signal handlers: {error}")),
        }
    });
    if status != ExitStatus::Stopped {
        // The exit code must be right even if the log is on a full disk.
        let _ = writeln!(std::io::stderr(), "error: {status}");
    }
    // Do not return from `main`: a thread may still be blocked on the disk.
    std::process::exit(i32::from(status.code()))
}

/// Asks the nodes to stop at SIGTERM and SIGINT.
fn stop_on_signals(stop: &watch::Sender<bool>) -> std::io::Result<()> {
    for kind in [SignalKind::terminate(), SignalKind::interrupt()] {
        let mut signal = signal(kind)?;
        let stop = stop.clone();
        tokio::spawn(async move {
            signal.recv().await;
            tracing::info!("asked to stop");
            stop.send_replace(true);
        });
    }
    Ok(())
}
