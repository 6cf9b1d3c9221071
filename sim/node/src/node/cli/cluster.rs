//! `stormproof cluster`: starts, shows and stops the nodes of a cluster file on this machine.

use super::backup::{self, RestoreArgs};
use super::check::{self, CheckArgs, Guard, Intent, RemovalCheck};
use super::cordon::{self, Uncordon};
use super::machine::{self, State};
use super::replace::{self, ReplaceArgs};
use super::{USAGE, failed, parse};
use crate::node::cluster::{Cluster, Node};
use crate::node::damage::Damage;
use crate::node::edges::is_edge;
use crate::node::identity::{self, last_run, permit};
use crate::node::obstacles::Obstacles;
use crate::node::{Catalog, expiry, folder};
use anyhow::{Context, Result, anyhow, bail, ensure};
use clap::{Args, Parser, Subcommand, ValueEnum};
use jiff::fmt::friendly::{Spacing, SpanPrinter};
use rustix::process::Signal;
use std::collections::{BTreeSet, VecDeque};
use std::ffi::OsString;
use std::fs::File;
use std::io::{BufRead, BufReader, ErrorKind, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::{Duration, SystemTime};
use textio::output;

/// The command's description in the help.
pub const ABOUT: &str = "Starts, shows and stops the nodes of a cluster on this machine.";

const AFTER: &str = "A word that ends with .toml is the cluster file, by default cluster.toml; other words are nodes.

Exit codes:
  0 done, and all nodes are ready · 1 a node does not run, is not ready, or did not stop;
  `check` says no; a backup, restore or replacement failed
  2 usage or a bad cluster file";

/// The cluster file unless one is named.
const FILE: &str = "cluster.toml";
/// The exit code if a node is not as it should be.
const NOT_READY: u8 = 1;
/// The length of `2026-12-22T19:56:21.551014Z`.
const TIME_LEN: usize = 27;
/// How often `logs --follow` looks for new lines.
const FOLLOW_EVERY: Duration = Duration::from_millis(200);

#[derive(Parser)]
#[command(name = "stormproof cluster", bin_name = "stormproof cluster", about = ABOUT, max_term_width = 110, after_help = AFTER)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
    /// With `up` or `restart`: makes the nodes record their inputs and facts, for `replay` and `judge`.
    #[arg(long, global = true, env = "STORMPROOF_RECORD")]
    record: bool,
}

#[derive(Subcommand)]
enum Command {
    /// Starts all nodes, or some, in the background, and waits until they are ready.
    #[command(after_help = "Examples:\n  stormproof cluster up\n  stormproof cluster up demo.toml rcs-0")]
    Up(Words),
    /// Shows each node's state, uptime, address and main metrics.
    Status(Words),
    /// Prints the end of the nodes' logs, in the order of time.
    #[command(after_help = "Examples:
  stormproof cluster logs
  stormproof cluster logs rcs-0 -f
  stormproof cluster logs --grep 351ec8854470dc7a     a request that was sent with --trace")]
    Logs {
        #[command(flatten)]
        words: Words,
        /// Prints new lines as they are written, until Ctrl-C.
        #[arg(long, short)]
        follow: bool,
        /// How many lines of each log to print first.
        #[arg(long, short = 'n', default_value_t = 50)]
        lines: usize,
        /// Prints only lines that contain TEXT.
        #[arg(long, value_name = "TEXT", default_value = "", conflicts_with = "follow", hide_default_value = true)]
        grep: String,
    },
    /// Kills nodes without a clean shutdown, to test failover. `up` starts them again.
    #[command(after_help = "Examples:
  stormproof cluster kill rcs-0
  stormproof cluster kill rcs-0 --signal stop
  stormproof cluster kill rcs-0 --signal cont")]
    Kill {
        #[command(flatten)]
        words: Words,
        /// The signal; `stop` pauses a node, and `cont` resumes it.
        #[arg(long, value_enum, ignore_case = true, default_value = "kill")]
        signal: SignalName,
    },
    /// Restarts the nodes one at a time, each when all others are ready. Use it after an upgrade of the program.
    Restart(Stopping),
    /// Stops all nodes, or some.
    Down(Stopping),
    /// Says whether a node and its disk can be taken away now, and why. It also works across machines.
    #[command(after_help = "Examples:
  stormproof cluster check
  stormproof cluster check bookie-1 --wait && stormproof cluster kill bookie-1
  stormproof cluster check territory-0 --keep-disk")]
    Check {
        #[command(flatten)]
        words: Words,
        #[command(flatten)]
        args: CheckArgs,
    },
    /// Lets a stopped node start with an empty disk. Run it on the node's machine. Any present data is moved aside.
    #[command(after_help = "Example:
  stormproof cluster replace bookie-1 && stormproof cluster up bookie-1")]
    Replace {
        #[command(flatten)]
        words: Words,
        #[command(flatten)]
        args: ReplaceArgs,
    },
    /// Verifies the data of the stopped cluster, and copies it with checksums.
    #[command(after_help = "Examples:
  stormproof cluster backup monday
  stormproof cluster backup monday rcs-0 bookie-0     on each of several machines, with its nodes")]
    Backup {
        /// A new or empty folder.
        folder: PathBuf,
        #[command(flatten)]
        words: Words,
    },
    /// Restores the stopped cluster from a backup. The current data is moved aside.
    #[command(after_help = "Examples:
  stormproof cluster restore monday
  stormproof cluster restore monday rcs-0 bookie-0 --at 1798362000     on each of several machines")]
    Restore {
        #[command(flatten)]
        args: RestoreArgs,
        #[command(flatten)]
        words: Words,
    },
}

#[derive(Args)]
struct Stopping {
    #[command(flatten)]
    words: Words,
    /// Also stops a node whose memory is the only copy of some data.
    #[arg(long)]
    force: bool,
}

#[derive(Args)]
struct Words {
    /// The cluster file and names of nodes.
    #[arg(value_name = "FILE|NODE")]
    words: Vec<String>,
}

#[derive(Clone, Copy, ValueEnum)]
enum SignalName {
    Kill,
    Stop,
    Cont,
    Term,
}

impl Command {
    fn words(&self) -> &[String] {
        match self {
            Command::Up(words)
            | Command::Status(words)
            | Command::Restart(Stopping { words, .. })
            | Command::Down(Stopping { words, .. })
            | Command::Check { words, .. }
            | Command::Replace { words, .. }
            | Command::Backup { words, .. }
            | Command::Restore { words, .. }
            | Command::Logs { words, .. }
            | Command::Kill { words, .. } => &words.words,
        }
    }
}

/// Runs the command. `args` are those of the program.
pub fn main(catalog: &Catalog, args: &[OsString]) -> ExitCode {
    main_with(catalog, check::unknown, args)
}

/// Runs the command for a program that can tell whether a node may be taken away.
pub fn main_with(catalog: &Catalog, check: RemovalCheck, args: &[OsString]) -> ExitCode {
    run(catalog, &|_| check, None, args)
}

/// Runs the command for a program whose check cordons nodes.
pub fn main_with_cordons(
    catalog: &Catalog,
    check_for: fn(Intent) -> RemovalCheck,
    uncordon: Uncordon,
    args: &[OsString],
) -> ExitCode {
    run(catalog, &check_for, Some(uncordon), args)
}

fn run(
    catalog: &Catalog,
    check_for: &dyn Fn(Intent) -> RemovalCheck,
    uncordon: Option<Uncordon>,
    args: &[OsString],
) -> ExitCode {
    let Arguments { command, record } = match parse(args) {
        Ok(arguments) => arguments,
        Err(code) => return code,
    };
    let (files, names): (Vec<&String>, Vec<&String>) =
        command.words().iter().partition(|word| word.to_ascii_lowercase().ends_with(".toml"));
    let file = match files[..] {
        [] => FILE,
        [file] => file,
        _ => return failed(USAGE, "name one cluster file"),
    };
    let mut cluster = match Cluster::load(Path::new(file), catalog) {
        Ok(cluster) => cluster,
        Err(error) => return failed(USAGE, error),
    };
    cluster.record = record;
    let nodes: Result<Vec<usize>, _> = names.iter().map(|name| cluster.index_of(name)).collect();
    let nodes: Vec<&Node> = match nodes {
        Err(why) => return failed(USAGE, why),
        Ok(nodes) if nodes.is_empty() => cluster.nodes.iter().collect(),
        Ok(nodes) => distinct(nodes).map(|node| &cluster.nodes[node]).collect(),
    };
    // A check asks the nodes over the network, so it needs no access to their folders.
    if !matches!(command, Command::Check { .. })
        && let Err(why) = nodes.iter().try_for_each(|node| check_access(&cluster, node))
    {
        return failed(NOT_READY, why);
    }
    let check = match &command {
        Command::Check { args, .. } => check_for(args.intent(!names.is_empty())),
        _ => check_for(Intent::Look),
    };
    let guard = |force| Guard { cluster: &cluster, check: if force { check::unknown } else { check } };
    let done = match command {
        Command::Up(_) => {
            let lifted = nodes.iter().try_for_each(|node| cordon::lift(&cluster, node, !names.is_empty(), uncordon));
            up(&cluster, &nodes).and(lifted)
        }
        Command::Status(_) => status(&cluster, &nodes),
        Command::Logs { follow, lines, grep, .. } => logs(&cluster, &nodes, lines, &grep, follow),
        Command::Kill { .. } if names.is_empty() => return failed(USAGE, "name the nodes to kill"),
        Command::Kill { signal, .. } => kill(&cluster, &nodes, signal),
        Command::Restart(Stopping { force, .. }) => restart(&guard(force), &nodes),
        Command::Down(Stopping { force, .. }) => down(&guard(force), &nodes),
        Command::Check { ref args, .. } => guard(false).report(&nodes, args, uncordon.filter(|_| !names.is_empty())),
        Command::Replace { .. } if names.is_empty() => return failed(USAGE, "name the nodes to replace"),
        Command::Replace { args, .. } => replace::replace(&guard(false), &nodes, &args),
        Command::Backup { folder, .. } => backup::back_up(&cluster, &nodes, &folder),
        Command::Restore { args, .. } => backup::restore(&cluster, &nodes, &args),
    };
    output::finish(match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(why) => failed(NOT_READY, why),
    })
}

/// To a user who cannot open its lock file, a running node would seem to be down.
fn check_access(cluster: &Cluster, node: &Node) -> Result<()> {
    let path = cluster.folder(node);
    let is_denied = File::open(path.join("lock")).is_err_and(|error| error.kind() == ErrorKind::PermissionDenied);
    ensure!(!is_denied, "permission denied for {}: run this as the owner of that folder, or as root", path.display());
    Ok(())
}

fn distinct(nodes: Vec<usize>) -> impl Iterator<Item = usize> {
    let mut seen = BTreeSet::new();
    nodes.into_iter().filter(move |node| seen.insert(*node))
}

/// Starts those that do not run, all at once: one alone may never become ready.
fn up(cluster: &Cluster, nodes: &[&Node]) -> Result<()> {
    last_run::forget_removed(cluster);
    let mut started = Vec::new();
    for node in nodes {
        if let Some(pid) = folder::holder(&cluster.folder(node)) {
            output::say(format_args!("{} is already running, as process {pid}", node.name));
            continue;
        }
        if permit::take(cluster, node) {
            identity::replace(cluster, cluster.index_of(&node.name)?, false)?;
            output::say(format_args!("{} gets an empty disk, as `cluster check` allowed", node.name));
        }
        let process = machine::start(cluster, node).with_context(|| format!("cannot start {}", node.name))?;
        started.push((node, process));
    }
    let mut failures = Vec::new();
    let mut is_waiting = false;
    for (node, mut process) in started {
        match machine::wait_ready(cluster, node, &mut process) {
            Ok(machine::Progress::Awaits(peers)) => {
                output::say(format_args!("{} waits for {peers} to confirm the restore", node.name));
                is_waiting = true;
            }
            Ok(machine::Progress::Ready) => {
                let refusals = Obstacles::read(&cluster.folder(node)).explain_links(&node.name);
                let state = if refusals.is_empty() { "is ready" } else { "runs" };
                let address = cluster.address_of(node);
                output::say(format_args!("{} {state} at {address}, process {}", node.name, process.child.id()));
                for refusal in refusals {
                    eprintln!("warning: {}: {refusal}", node.name);
                }
            }
            Err(why) => failures.push(format!("{why:#}")),
        }
    }
    if is_waiting {
        eprintln!("help: {}", identity::AWAIT_HELP);
    }
    last_run::record(cluster);
    ensure!(failures.is_empty(), failures.join("\n"));
    Ok(())
}

#[derive(Default)]
struct StatusRow {
    state: &'static str,
    pid: String,
    uptime: String,
    ready: &'static str,
    details: String,
}

fn status(cluster: &Cluster, nodes: &[&Node]) -> Result<()> {
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).map_or(0, |now| now.as_secs());
    let up_for = |since: u64| if since == 0 { String::new() } else { duration(now.saturating_sub(since)) };
    let mut lines = "NODE\tSTATE\tPID\tUP FOR\tADDRESS\tREADY\tDETAILS".to_owned();
    let mut bad = Vec::new();
    let mut explanations = Vec::new();
    for node in nodes {
        let state = machine::state_of(cluster, node);
        let path = cluster.folder(node);
        let is_up = matches!(&state, State::Up(_, status) if status.since > 0);
        let obstacles = if is_up { Obstacles::read(&path) } else { Obstacles::default() };
        let mut reasons = Damage::of(&path, cluster.store_of(&node.name)).explain(&obstacles.unsaved_damage);
        reasons.extend(obstacles.explain(&path, &node.name));
        let is_ready = state.is_ready() && reasons.is_empty();
        explanations.extend(reasons.iter().map(|reason| format!("\n  {}: {reason}", node.name)));
        if !is_ready {
            bad.push(&*node.name);
        }
        let mut row = StatusRow { ready: if is_ready { "yes" } else { "no" }, ..StatusRow::default() };
        row = match state {
            State::Down => StatusRow { state: "down", ..row },
            State::Paused(pid, status) => {
                StatusRow { state: "paused", pid: pid.to_string(), uptime: up_for(status.since), ..row }
            }
            State::Silent(pid, age) => {
                let details = format!("no status update for {}", duration(age.as_secs()));
                StatusRow { state: "silent", pid: pid.to_string(), details, ..row }
            }
            State::Up(pid, status) => StatusRow {
                state: "up",
                pid: pid.to_string(),
                uptime: up_for(status.since),
                details: status.says,
                ..row
            },
        };
        let StatusRow { state, pid, uptime, ready, details } = row;
        let name = &node.name;
        let address = cluster.address_of(node);
        lines += &format!("\n{name}\t{state}\t{pid}\t{uptime}\t{address}\t{ready}\t{details}");
    }
    output::say(output::table(&lines));
    let reporting: Vec<&str> = under_replicated(cluster, nodes).map(|node| &*node.name).collect();
    if !reporting.is_empty() {
        eprintln!("warning: under-replicated data, reported by {}: see `cluster check`", reporting.join(", "));
    }
    for warning in expiry::warnings(cluster, nodes) {
        eprintln!("warning: {warning}");
    }
    ensure!(bad.is_empty(), "not ready: {}{}", bad.join(", "), explanations.concat());
    Ok(())
}

fn under_replicated<'a>(cluster: &Cluster, nodes: &[&'a Node]) -> impl Iterator<Item = &'a Node> {
    nodes.iter().copied().filter(|node| machine::state_of(cluster, node).is_under_replicated())
}

/// Such as `26h5m3s`: without spaces, so that it stays one column.
fn duration(seconds: u64) -> String {
    SpanPrinter::new().spacing(Spacing::None).unsigned_duration_to_string(&Duration::from_secs(seconds))
}

fn logs(cluster: &Cluster, nodes: &[&Node], lines: usize, grep: &str, follow: bool) -> Result<()> {
    let mut open: Vec<(String, BufReader<File>)> = Vec::new();
    let mut found = Vec::new();
    for node in nodes {
        let path = machine::log_file(cluster, node);
        let file = File::open(&path);
        let file = file.map_err(|error| {
            anyhow!(
                "cannot read {} ({error}): only nodes that `cluster up` has started write a log file",
                path.display()
            )
        })?;
        // A single log needs no names.
        let prefix = if nodes.len() > 1 { format!("{} | ", node.name) } else { String::new() };
        let mut reader = BufReader::new(file);
        let last = last_lines(&mut reader, lines, grep)?;
        found.extend(last.into_iter().map(|(time, line)| (time, format!("{prefix}{line}"))));
        open.push((prefix, reader));
    }
    found.sort_by(|(a, _), (b, _)| a.cmp(b));
    let mut out = output::Stdout;
    let printed = found.iter().try_for_each(|(_, line)| out.write_all(line.as_bytes()));
    // `main` reports the error, unless the reader has only closed the pipe.
    if !follow || printed.is_err() {
        return Ok(());
    }
    loop {
        std::thread::sleep(FOLLOW_EVERY);
        for (prefix, reader) in &mut open {
            follow_one(prefix, reader, &mut out)?;
        }
    }
}

/// The last lines that contain `grep`, each with its time.
fn last_lines(log: &mut impl BufRead, lines: usize, grep: &str) -> std::io::Result<VecDeque<(String, String)>> {
    let mut last = VecDeque::new();
    let mut time = String::new();
    let mut line = Vec::new();
    while log.read_until(b'\n', &mut line)? > 0 {
        let text = String::from_utf8_lossy(&line).into_owned();
        line.clear();
        // A panic has more lines, which belong to the time of the last one.
        let written = text.trim_prefix("{\"timestamp\":\"");
        if written.starts_with(|first: char| first.is_ascii_digit()) {
            time = written.chars().take(TIME_LEN).collect();
        }
        if text.contains(grep) {
            last.push_back((time.clone(), text));
            if last.len() > lines {
                last.pop_front();
            }
        }
    }
    Ok(last)
}

/// Prints the whole lines that were added. The beginning of a line waits for its end.
fn follow_one(prefix: &str, reader: &mut BufReader<File>, out: &mut impl Write) -> std::io::Result<()> {
    let mut line = Vec::new();
    loop {
        line.clear();
        let read = reader.read_until(b'\n', &mut line)?;
        if !line.ends_with(b"\n") {
            reader.seek(SeekFrom::Current(-(read as i64)))?;
            return out.flush();
        }
        out.write_all(prefix.as_bytes())?;
        out.write_all(&line)?;
    }
}

fn kill(cluster: &Cluster, nodes: &[&Node], sent: SignalName) -> Result<()> {
    let signal = match sent {
        SignalName::Kill => Signal::KILL,
        SignalName::Stop => Signal::STOP,
        SignalName::Cont => Signal::CONT,
        SignalName::Term => Signal::TERM,
    };
    let mut down = Vec::new();
    for node in nodes {
        let Some(pid) = folder::holder(&cluster.folder(node)) else {
            down.push(&*node.name);
            continue;
        };
        machine::signal(pid, signal)?;
        if let SignalName::Kill | SignalName::Term = sent {
            machine::wait_down(cluster, node)?;
        }
    }
    ensure!(down.is_empty(), "cannot signal nodes that are not running: {}", down.join(", "));
    Ok(())
}

fn restart(guard: &Guard<'_>, nodes: &[&Node]) -> Result<()> {
    let cluster = guard.cluster;
    // A node is not stopped if its file or its certificate would keep it from starting again.
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build()?;
    for node in nodes {
        let checked =
            runtime.block_on(cluster.check_addresses(node)).and(cluster.security(cluster.index_of(&node.name)?));
        checked.with_context(|| format!("{} could not start again, so no node was stopped", node.name))?;
    }
    for node in nodes {
        // Only another edge can stand in for an edge, so one that is remote or down holds up no other role.
        let matters = |other: &Node| is_edge(cluster, &node.name) || !is_edge(cluster, &other.name);
        for other in cluster.nodes.iter().filter(|other| other.name != node.name && matters(other)) {
            if !machine::becomes_ready(cluster, other) {
                let broken = &other.name;
                let name = &node.name;
                bail!(
                    "not ready: {broken}. Restarting {name} now could cause an outage: start or repair {broken} first"
                );
            }
        }
        guard.may_stop(node)?;
        machine::stop(cluster, node)?;
        up(cluster, &[node])?;
    }
    Ok(())
}

fn down(guard: &Guard<'_>, nodes: &[&Node]) -> Result<()> {
    let cluster = guard.cluster;
    if nodes.len() > 1 {
        // The check assumed that the other nodes stay.
        permit::set(cluster, None);
    }
    // Other nodes are not checked: a broken cluster cannot answer, and must still be able to stop.
    for node in under_replicated(cluster, nodes) {
        guard.may_stop(node)?;
    }
    // All are signalled before any is awaited, so that they stop in parallel.
    for node in nodes {
        machine::ask_to_stop(cluster, node)?;
    }
    for node in nodes {
        machine::wait_down(cluster, node)?;
    }
    last_run::record(cluster);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::last_lines;

    #[test]
    fn lines_have_the_time_of_the_entry_to_which_they_belong() {
        let log = "2026-12-22T19:56:21.551014Z  INFO one\nthread panicked\n\
                   {\"timestamp\":\"2026-12-22T19:56:22.000001Z\",\"level\":\"INFO\"}\n";
        let times = |lines, grep| -> Vec<String> {
            last_lines(&mut log.as_bytes(), lines, grep).unwrap().into_iter().map(|(time, _)| time).collect()
        };
        let (first, second) = ("2026-12-22T19:56:21.551014Z", "2026-12-22T19:56:22.000001Z");
        assert_eq!(times(9, ""), [first, first, second]);
        assert_eq!(times(1, ""), [second]);
        assert_eq!(times(9, "panicked"), [first]);
    }
}
