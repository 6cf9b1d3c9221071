//! The nodes of a cluster as OS processes on this machine: starts them, finds them, and sends them signals.

use crate::node::cluster::{Cluster, Node};
use crate::node::folder::{self, Status};
use crate::node::monitor::AWAITS;
use anyhow::{Context, Result, bail};
use rustix::process::{Pid, Signal, kill_process};
use std::fs::OpenOptions;
use std::io::{self, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

/// How long a node may take to become ready, and how long to stop.
const TIMEOUT: Duration = Duration::from_secs(30);
const POLL_EVERY: Duration = Duration::from_millis(20);
/// A running node writes its status more often than that.
const SILENCE: Duration = Duration::from_secs(5);
/// A longer log is moved away when its node starts, in bytes.
const LOG_MAX: u64 = 64 << 20;
/// How much of its log is shown when a node does not start, in bytes.
const LOG_TAIL_BYTES: u64 = 2_000;

/// Whether a node runs, and what it says.
pub(super) enum State {
    /// There is no process.
    Down,
    /// It was stopped with SIGSTOP.
    Paused(u32, Status),
    /// It runs, but has said nothing for a while.
    Silent(u32, Duration),
    /// It runs.
    Up(u32, Status),
}

impl State {
    pub(super) fn is_ready(&self) -> bool {
        matches!(self, State::Up(_, status) if status.ready)
    }

    /// Whether a gauge with `under_replicated` in its name is above 0.
    pub(super) fn is_under_replicated(&self) -> bool {
        let (State::Up(_, status) | State::Paused(_, status)) = self else { return false };
        status.says.split(' ').any(|gauge| gauge.contains("under_replicated") && !gauge.ends_with("=0"))
    }
}

/// The log of a node that was started here.
pub(super) fn log_file(cluster: &Cluster, node: &Node) -> PathBuf {
    cluster.folder(node).join("node.log")
}

/// Reads a node's state from its lock and its status file.
pub(super) fn state_of(cluster: &Cluster, node: &Node) -> State {
    let folder = cluster.folder(node);
    let Some(pid) = folder::holder(&folder) else { return State::Down };
    match folder::status(&folder).filter(|(status, _)| status.pid == pid) {
        Some((status, _)) if is_paused(pid) => State::Paused(pid, status),
        Some((status, age)) if age < SILENCE => State::Up(pid, status),
        Some((_, age)) => State::Silent(pid, age),
        None => State::Up(pid, Status { pid, ..Status::default() }),
    }
}

fn is_paused(pid: u32) -> bool {
    // The state follows the program's name, which stands in parentheses.
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
    stat.rsplit_once(')').is_some_and(|(_, rest)| rest.trim_start().starts_with(['T', 't']))
}

/// A node that was just started.
pub(super) struct Started {
    pub(super) child: Child,
    at: Instant,
    /// Where its part of the log begins.
    log_start: u64,
}

/// Starts a node that outlives this program and its terminal.
pub(super) fn start(cluster: &Cluster, node: &Node) -> io::Result<Started> {
    let log = log_file(cluster, node);
    folder::make(&cluster.folder(node))?;
    if log.metadata().is_ok_and(|found| found.len() > LOG_MAX) {
        std::fs::rename(&log, log.with_extension("log.old"))?;
    }
    let out = OpenOptions::new().create(true).append(true).open(&log)?;
    let log_start = out.metadata()?.len();
    let child = Command::new(std::env::current_exe()?)
        .args(["node", "--detach", "--node", &node.name, "--config"])
        .arg(&cluster.path)
        .args(cluster.record.then_some("--record"))
        .stdin(Stdio::null())
        .stdout(out.try_clone()?)
        .stderr(out)
        .spawn()?;
    Ok(Started { child, at: Instant::now(), log_start })
}

/// Waits until a running node is ready, as it may have just lost its leader. Returns whether it is.
pub(super) fn becomes_ready(cluster: &Cluster, node: &Node) -> bool {
    let began = Instant::now();
    loop {
        match state_of(cluster, node) {
            state if state.is_ready() => return true,
            State::Up(..) if began.elapsed() < TIMEOUT => std::thread::sleep(POLL_EVERY),
            _ => return false,
        }
    }
}

/// How far a started node has come.
pub(super) enum Progress {
    Ready,
    /// These nodes have yet to confirm a restore.
    Awaits(String),
}

/// Waits until a started node is ready, or awaits other machines, which the operator may only start afterwards.
pub(super) fn wait_ready(
    cluster: &Cluster,
    node: &Node,
    Started { child, at, log_start }: &mut Started,
) -> Result<Progress> {
    let name = &node.name;
    loop {
        if let Some(status) = child.try_wait()? {
            let log = log_file(cluster, node);
            bail!("{name} ended ({status}). The end of {}:\n{}", log.display(), log_tail(&log, *log_start));
        }
        let state = state_of(cluster, node);
        if state.is_ready() && matches!(state, State::Up(pid, _) if pid == child.id()) {
            return Ok(Progress::Ready);
        }
        if let State::Up(_, status) = &state
            && let Some(awaited) = status.says.strip_prefix(AWAITS)
            && awaited.split(',').any(|name| folder::holder(&cluster.data.join(name)).is_none())
        {
            return Ok(Progress::Awaits(awaited.replace(',', ", ")));
        }
        if at.elapsed() > TIMEOUT {
            let says = if let State::Up(_, status) = state { status.says } else { String::new() };
            bail!("{name} runs, but is not ready after {} s ({says}); see `cluster logs {name}`", TIMEOUT.as_secs());
        }
        std::thread::sleep(POLL_EVERY);
    }
}

/// Asks a node to stop, and waits until it has.
pub(super) fn stop(cluster: &Cluster, node: &Node) -> Result<()> {
    ask_to_stop(cluster, node)?;
    wait_down(cluster, node)
}

/// Asks a node to stop, even if it is paused.
pub(super) fn ask_to_stop(cluster: &Cluster, node: &Node) -> Result<()> {
    let Some(pid) = folder::holder(&cluster.folder(node)) else { return Ok(()) };
    signal(pid, Signal::TERM)?;
    signal(pid, Signal::CONT)
}

/// Waits until a node's process has ended.
pub(super) fn wait_down(cluster: &Cluster, node: &Node) -> Result<()> {
    let started = Instant::now();
    while folder::holder(&cluster.folder(node)).is_some() {
        if started.elapsed() > TIMEOUT {
            let name = &node.name;
            bail!("{name} has not stopped after {} s; `cluster kill {name}` ends it", TIMEOUT.as_secs());
        }
        std::thread::sleep(POLL_EVERY);
    }
    Ok(())
}

/// Sends a signal to a process that holds a node's folder.
pub(super) fn signal(pid: u32, signal: Signal) -> Result<()> {
    let target = i32::try_from(pid).ok().and_then(Pid::from_raw).context("no such process")?;
    match kill_process(target, signal) {
        // It ended by itself in the meantime.
        Ok(()) | Err(rustix::io::Errno::SRCH) => Ok(()),
        Err(error) => bail!("cannot signal process {pid}: {error}"),
    }
}

fn log_tail(log: &Path, start: u64) -> String {
    let read = || -> io::Result<String> {
        let mut file = std::fs::File::open(log)?;
        let len = file.metadata()?.len();
        file.seek(SeekFrom::Start(len.saturating_sub(LOG_TAIL_BYTES).max(start)))?;
        let mut bytes = Vec::new();
        file.take(LOG_TAIL_BYTES).read_to_end(&mut bytes)?;
        Ok(String::from_utf8_lossy(&bytes).trim().to_owned())
    };
    read().unwrap_or_else(|error| format!("(cannot be read: {error})"))
}
