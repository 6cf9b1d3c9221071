//! A spawned OS process reads its assignment, runs one process of the plan, and exits with a status.

use crate::facts::{FactSink, JsonLines};
use crate::handle::ProcessHandle;
use crate::node::{LocalProcess, Node, NodeConfig, NodeError};
use crate::orders::{self, Inherited, Injector, Order};
use crate::process::Exit;
use actix::System;
use contract::cell::Blueprint;
use contract::{Halt, Observed, ProcessId};
use net::Limits;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use tokio::sync::mpsc;

/// No assignment is longer, in bytes.
const ASSIGNMENT_MAX: u64 = 1 << 20;

/// The configuration that a parent gives a spawned OS process: one JSON line on its standard input.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Assignment {
    /// Which cluster; processes of others are refused.
    pub cluster: u64,
    /// Which process of the plan.
    pub process: ProcessId,
    /// Which start of it, from 1.
    pub incarnation: u32,
    /// Where it listens.
    pub listen: SocketAddr,
    /// Where everyone listens; may include this process.
    pub peers: BTreeMap<ProcessId, SocketAddr>,
    /// The node's disk, shared by the processes of one node.
    pub data_dir: PathBuf,
    /// The faults that are in effect.
    #[serde(default)]
    pub inherited: Inherited,
}

impl Assignment {
    /// Reads the line that [`Cluster`](crate::Cluster) writes; blocks until it is there.
    pub fn receive() -> io::Result<Assignment> {
        use io::{BufRead, Read};
        let mut line = String::new();
        io::stdin().lock().take(ASSIGNMENT_MAX).read_line(&mut line)?;
        Ok(serde_json::from_str(&line)?)
    }
}

/// One process for [`run_process`].
pub struct ProcessConfig {
    /// The process's id, address, peers and disk.
    pub assignment: Assignment,
    /// The actor to run.
    pub blueprint: Arc<dyn Blueprint>,
    /// Bounds and intervals.
    pub limits: Limits,
    /// A fixed seed of [`contract::Context::random`] for tests; `None` asks the operating system.
    pub seed: Option<u64>,
    /// Whether the end of the standard input, that is of the parent, ends the process. On Linux the death
    /// of the parent's *thread* that spawned it does, too, even while the process is stopped.
    pub stop_at_stdin_end: bool,
    /// As in [`LocalProcess::door`].
    pub door: Option<ProcessHandle>,
}

/// How [`run_process`] ended.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ExitStatus {
    /// The process was asked to stop.
    #[error("the node stopped as asked")]
    Stopped,
    /// The actor could not go on; its supervisor may start it again after a pause.
    #[error("the node halted: {0}")]
    Halted(Halt),
    /// An assertion failed.
    #[error("the node panicked: {0}")]
    Panicked(String),
    /// The process was asked to stop, but did not finish its current event. Most likely its disk hangs.
    #[error("the node did not stop in time: its disk may hang")]
    Stuck,
    /// The address, the data directory or the process table could not be used.
    #[error("{0}")]
    CouldNotStart(String),
}

impl ExitStatus {
    /// The exit status of the OS process: 0 stopped, 20 halted, 21 panicked, 22 could not start, 24 stuck, 25 halted
    /// for good. One more is given elsewhere: [`FACTS_LOST`](crate::facts::FACTS_LOST).
    pub fn code(&self) -> u8 {
        match self {
            ExitStatus::Stopped => 0,
            ExitStatus::Halted(halt) if halt.is_permanent() => 25,
            ExitStatus::Halted(_) => 20,
            ExitStatus::Panicked(_) => 21,
            ExitStatus::CouldNotStart(_) => 22,
            ExitStatus::Stuck => 24,
        }
    }

    /// Whether a full disk or an exhausted quota is the cause. Halts and panics carry only text, so this looks for the
    /// operating system's words for `ENOSPC` and `EDQUOT`. [`contract::DiskError::NoSpace`] uses them too.
    pub fn is_out_of_space(&self) -> bool {
        let text = self.to_string().to_lowercase();
        text.contains("no space left") || text.contains("quota exceeded")
    }
}

impl From<Exit> for ExitStatus {
    fn from(exit: Exit) -> Self {
        match exit {
            Exit::Stopped => ExitStatus::Stopped,
            Exit::Halted(halt) => ExitStatus::Halted(halt),
            Exit::Panicked(text) => ExitStatus::Panicked(text),
        }
    }
}

impl From<ExitStatus> for std::process::ExitCode {
    fn from(status: ExitStatus) -> Self {
        std::process::ExitCode::from(status.code())
    }
}

/// Runs one process of a plan in this OS process, its facts as JSON lines on the standard output, until
/// it ends or SIGTERM, SIGINT or (if asked for) the end of the standard input stops it. On a stop it
/// finishes the event it is in and states its network counters as `system.stats`. A process that could
/// not go on says why on the standard error; its last fact is then `system.exit`.
///
/// The caller should leave `main` with the returned status: a thread may still be blocked in the disk.
pub fn run_process(config: ProcessConfig) -> ExitStatus {
    let process = config.assignment.process.0;
    let status = System::new().block_on(supervise(config)).unwrap_or_else(|error| ExitStatus::CouldNotStart(error.0));
    match &status {
        // A panic has been reported by its hook already.
        ExitStatus::Stopped | ExitStatus::Panicked(_) => {}
        ExitStatus::Halted(halt) => eprintln!("process {process} halted: {halt}"),
        ExitStatus::Stuck => eprintln!("process {process} did not stop in time: its disk may hang"),
        ExitStatus::CouldNotStart(why) => eprintln!("process {process} could not start: {why}"),
    }
    status
}

async fn supervise(config: ProcessConfig) -> Result<ExitStatus, NodeError> {
    let ProcessConfig { assignment, blueprint, limits, seed, stop_at_stdin_end, door: handle } = config;
    if stop_at_stdin_end {
        die_with_parent().map_err(|error| NodeError(format!("cannot set the parent-death signal: {error}")))?;
    }
    let stop = stop_signal().map_err(|error| NodeError(format!("cannot install signal handlers: {error}")))?;
    tokio::pin!(stop);
    let stdout = || JsonLines::stdout().map_err(|error| NodeError(format!("cannot use standard output: {error}")));
    let Assignment { cluster, process, incarnation, listen, peers, data_dir, inherited } = assignment;
    inherited.apply();
    let facts = Box::new(stdout()?);
    let mut stdout = stdout()?;
    let local = LocalProcess { id: process, incarnation, blueprint, data_dir, seed, facts, door: handle };
    let mut node = Node::start(NodeConfig { cluster, listen, peers, limits, processes: vec![local] })?;
    let mut injector = Injector::new(node.router(), inherited);
    let mut orders =
        if stop_at_stdin_end { Some(orders::receive().map_err(|error| NodeError(error.to_string()))?) } else { None };
    let mut emit = |fact| {
        let at = crate::clock::monotonic();
        stdout.state(&Observed { at, process, incarnation, event: 0, mark: fact });
    };
    let status = loop {
        tokio::select! {
            (_, status) = node.ended() => break status,
            () = &mut stop => {
                // A process that waits for a hung disk cannot stop.
                for fact in injector.end() {
                    emit(fact);
                }
                break node.stop().await;
            }
            order = next(&mut orders) => match order {
                Some(order) => if let Some(fact) = injector.execute(order) {
                    emit(fact);
                },
                None => break node.stop().await,
            }
        }
    };
    for fact in injector.end() {
        emit(fact);
    }
    if status == ExitStatus::Stopped {
        emit(node.stats().fact());
    }
    Ok(status)
}

/// The next order; `None` if the parent is gone. Without a parent there are no orders.
async fn next(orders: &mut Option<mpsc::Receiver<Order>>) -> Option<Order> {
    match orders {
        Some(orders) => orders.recv().await,
        None => std::future::pending().await,
    }
}

/// The end of the standard input reaches a process only while it runs; one that is stopped (SIGSTOP) when
/// its parent dies must be killed by the kernel, or it would stay for ever.
#[cfg(target_os = "linux")]
fn die_with_parent() -> io::Result<()> {
    Ok(rustix::process::set_parent_process_death_signal(Some(rustix::process::Signal::KILL))?)
}

#[cfg(not(target_os = "linux"))]
fn die_with_parent() -> io::Result<()> {
    Ok(())
}

/// Completes when this OS process is asked to stop.
fn stop_signal() -> io::Result<impl Future<Output = ()>> {
    use tokio::signal::unix::{SignalKind, signal};
    let mut term = signal(SignalKind::terminate())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    Ok(async move {
        tokio::select! {
            _ = term.recv() => {}
            _ = interrupt.recv() => {}
        }
    })
}
