//! `stormproof judge`: the simulator's oracles read the facts of a real cluster, while it runs or afterwards.
//!
//! Oracles need a whole history in order. So every start of every process must have been recorded, and facts are judged only
//! when they are old enough for all earlier ones to have arrived. A violation is checked again from the start before it is told.

use anyhow::{Result, anyhow, bail, ensure};
use clap::Parser;
use contract::history::INVOKE;
use contract::{Duration, Observed, ProcessId, Time};
use oracles::{OracleKind, Panel, Violation};
use runner::{Exit, Registry, Tested, is_history, judge_history, oracles_named};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use stormproof_node::node::{Catalog, Cluster, recordings};
use textio::output;

/// The command's description in the help.
pub const ABOUT: &str = "Checks a history in a file, or a real cluster whose nodes run with --record.";

const AFTER: &str = "Examples:
  stormproof judge history.edn --oracles snapshot_isolation
  stormproof judge --oracles leadership,agreement
  stormproof judge secure.toml --oracles custody --follow
For a cluster, choose oracles that need no facts of clients; the book's chapter \"Test on real processes\" names them.

Exit codes:
  0 no violation · 1 an invariant was broken · 2 usage, or facts are missing · 6 inconclusive";

/// How old a fact is when it is judged, and the time between two looks.
const LAG: Duration = Duration::from_secs(1);

#[derive(Parser)]
#[command(bin_name = "stormproof judge", about = ABOUT, max_term_width = 110, after_help = AFTER)]
struct Arguments {
    /// The cluster file, facts (.jsonl) or a Jepsen history (.edn).
    #[arg(default_value = "cluster.toml")]
    file: PathBuf,
    /// The oracles; `stormproof list` shows all.
    #[arg(long, required = true, value_delimiter = ',', value_name = "NAME,NAME")]
    oracles: Vec<String>,
    /// Keeps checking new facts until an invariant is broken, or Ctrl-C.
    #[arg(long, short)]
    follow: bool,
    /// Prints a JSON object whenever new facts were checked.
    #[arg(long)]
    json: bool,
}

/// Runs the command. `args` are those of the program.
pub fn main(registry: &Registry, catalog: &Catalog, args: &[OsString]) -> ExitCode {
    let exit = match Arguments::try_parse_from(args.iter().skip(1)) {
        Ok(arguments) => {
            judge(registry, catalog, &arguments).inspect_err(|why| eprintln!("error: {why:#}")).unwrap_or(Exit::Usage)
        }
        Err(error) => {
            output::track(error.print());
            if error.use_stderr() { Exit::Usage } else { Exit::Passed }
        }
    };
    output::finish(exit.into())
}

fn judge(registry: &Registry, catalog: &Catalog, arguments: &Arguments) -> Result<Exit> {
    if is_history(&arguments.file) {
        ensure!(!arguments.follow, "--follow needs a cluster file: leave it out to judge a history");
        return Ok(judge_history(registry, &arguments.file, &arguments.oracles, arguments.json));
    }
    let cluster = Cluster::load(&arguments.file, catalog)?;
    let kinds = oracles_named(registry, &arguments.oracles).map_err(anyhow::Error::msg)?;
    let mut reading = Reading::new(&kinds);
    let mut told = None;
    loop {
        let horizon = recordings::now();
        std::thread::sleep(LAG);
        let mut violation = reading.advance(&cluster, horizon)?;
        if violation.is_some() {
            // A late fact can cause a false alarm, so all facts are read again in order.
            reading = Reading::new(&kinds);
            violation = reading.advance(&cluster, horizon)?;
        }
        if let Some(kind) = kinds.iter().find(|kind| violation.as_ref().is_some_and(|it| it.oracle == kind.name))
            && !reading.has_operations
            && !Panel::new(&[*kind]).declared_readers(INVOKE).is_empty()
        {
            eprintln!(
                "inconclusive: `{}` needs the operations of clients, and none were recorded: leave it out of --oracles",
                kind.name
            );
            return Ok(Exit::Vacuous);
        }
        let judged = BTreeMap::from_iter(reading.panel.judged());
        let has_news = told.replace(reading.facts) != Some(reading.facts) || violation.is_some();
        let can_print = !has_news || tell(reading.facts, &judged, violation.as_ref(), arguments.json).is_ok();
        match violation {
            Some(_) => return Ok(Exit::Violated),
            None if arguments.follow && can_print => {}
            None if !has_tested(&reading.panel) || judged.values().any(|count| *count == 0) => {
                return Ok(Exit::Vacuous);
            }
            None if reading.panel.undecided().is_empty() => return Ok(Exit::Passed),
            None => {
                eprintln!("inconclusive: some operations are undecided; spread the clients over more keys");
                return Ok(Exit::Vacuous);
            }
        }
    }
}

/// Prints the counts of promises, and returns whether they allow a pass. No share is due from a running cluster.
fn has_tested(panel: &Panel) -> bool {
    let (tested, _) = Tested::of_history(panel);
    let gaps = tested.run_gaps();
    for line in tested.lines().iter().chain(&gaps) {
        eprintln!("{line}");
    }
    gaps.is_empty()
}

fn tell(count: u64, judged: &BTreeMap<&str, u64>, violation: Option<&Violation>, json: bool) -> io::Result<()> {
    let mut out = output::Escaped::new(output::Stdout, output::is_github_job());
    let counts: Vec<String> = judged.iter().map(|(name, count)| format!("{name} {count}")).collect();
    let (signature, description) = violation.map(|it| (it.signature(), &it.description)).unzip();
    match violation {
        _ if json => {
            writeln!(
                out,
                "{}",
                json!({ "marks": count, "judged": judged, "signature": signature, "facts": description })
            )
        }
        Some(it) => writeln!(out, "VIOLATED  {}\n  {}", it.signature(), it.description),
        None => writeln!(out, "no violation in {count} facts; facts judged: {}", counts.join(", ")),
    }
}

/// The oracles, and how far they have read.
struct Reading {
    panel: Panel,
    files: BTreeMap<PathBuf, Position>,
    /// The last fact of each process.
    last: BTreeMap<u32, Observed>,
    facts: u64,
    /// Whether a client has reported an operation.
    has_operations: bool,
}

/// How much of a file has been read.
#[derive(Default)]
struct Position {
    bytes: u64,
    lines: u64,
}

impl Reading {
    fn new(kinds: &[OracleKind]) -> Reading {
        Reading {
            panel: Panel::new(kinds),
            files: BTreeMap::new(),
            last: BTreeMap::new(),
            facts: 0,
            has_operations: false,
        }
    }

    /// Judges the facts until `horizon`.
    fn advance(&mut self, cluster: &Cluster, horizon: Time) -> Result<Option<Violation>> {
        let mut facts = Vec::new();
        for node in &cluster.nodes {
            let folder = recordings::folder(cluster, node);
            let missing =
                |error| anyhow!("cannot read {} ({error}): start {} with --record", folder.display(), node.name);
            let files: BTreeSet<PathBuf> =
                folder.read_dir().map_err(missing)?.flatten().map(|entry| entry.path()).collect();
            for file in files.iter().filter(|file| file.extension().is_some_and(|it| it == "marks")) {
                let place = self.files.entry(file.clone()).or_default();
                let read = read(file, process_of(cluster, &node.name, file), place, horizon, &mut facts);
                read.map_err(|error| {
                    anyhow!("{}:{}: cannot read a fact ({error}): restore the file", file.display(), place.lines + 1)
                })?;
            }
        }
        facts.sort_by_key(|seen| seen.at);
        self.has_operations |= facts.iter().any(|seen| seen.mark.kind == INVOKE);
        for seen in facts {
            let last = self.last.insert(seen.process.0, seen.clone());
            let expected = last.as_ref().map_or(1, |last| last.incarnation + 1);
            if seen.incarnation > expected || seen.mark.kind == recordings::ENDED {
                let name = cluster.plan.processes.get(seen.process.0 as usize).map_or("a process", |it| &it.name);
                bail!(
                    "after {} facts without a violation, facts of {name} are missing: \
                     restore its recordings, or start a new cluster with --record",
                    self.facts
                );
            }
            // A process that was killed could not say so.
            let killed = last.filter(|last| last.incarnation < seen.incarnation && last.mark.kind != "system.exit");
            let exit = killed.map(|last| Observed {
                at: seen.at,
                mark: contract::mark!("system.exit", reason = "crash"),
                ..last
            });
            self.facts += 1;
            if let Err(violation) = exit.iter().chain([&seen]).try_for_each(|seen| self.panel.observe(seen)) {
                return Ok(Some(violation));
            }
        }
        Ok(None)
    }
}

/// Finds the process of a file `PROCESS-START.marks`. The numbers in the file are stale once a node was added or removed.
fn process_of(cluster: &Cluster, node: &str, file: &Path) -> Option<ProcessId> {
    let (process, _) = file.file_stem()?.to_str()?.rsplit_once('-')?;
    cluster.plan.process(&format!("{node}/{process}"))
}

/// Reads on from `place`. A line without its end is still being written, or was cut off by a kill.
fn read(
    file: &Path,
    process: Option<ProcessId>,
    place: &mut Position,
    horizon: Time,
    facts: &mut Vec<Observed>,
) -> std::io::Result<()> {
    let mut file = BufReader::new(File::open(file)?);
    let mut line = Vec::new();
    file.seek(SeekFrom::Start(place.bytes))?;
    while file.read_until(b'\n', &mut line)? > 0 && line.ends_with(b"\n") {
        let seen: Observed = serde_json::from_slice(&line)?;
        if seen.at > horizon {
            break;
        }
        facts.push(Observed { process: process.unwrap_or(seen.process), ..seen });
        place.bytes += line.len() as u64;
        place.lines += 1;
        line.clear();
    }
    Ok(())
}
