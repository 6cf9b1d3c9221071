//! `stormproof workspace`: the commands, their flags and their help.
//!
//! Results go to standard output, everything else to standard error. Each failure says what went wrong and
//! which command resolves it (`remedy`).

mod append;
mod lock;
mod remedy;
mod show;

use super::admin::Checked;
use super::open::{Options, Workspace};
use super::session::{is_denied, is_unwritable};
use ::workspace::Error;
use ::workspace::ledger::LOST_DOMAIN;
use clap::{Args, Parser, Subcommand};
use serde_json::{Value, json};
use std::ffi::OsString;
use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;
use textio::output;

/// The name of the subcommand of `stormproof`.
pub const NAME: &str = "workspace";
/// Its description in the help.
pub const ABOUT: &str = "A workspace on this machine's disk: event ledger, locks, saved files, snapshots.";

const EXIT_CODES: &str = "Exit codes:
  0 done · 1 damaged · 2 usage, or no such workspace or snapshot · 3 held by another process: ask again
  4 this program may not use it: migrate it, or use the program that wrote it
  6 `lock` lost its lock while the command ran
  7 the disk failed; `append` says whether the events may be stored
  `lock` ends with the code of the command that it ran.";

#[derive(Parser)]
#[command(name = "stormproof workspace", bin_name = "stormproof workspace", about = ABOUT, max_term_width = 110, after_help = EXIT_CODES)]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Creates a workspace in a directory.
    #[command(after_help = "Examples:\n  stormproof workspace init\n  stormproof workspace init accounts")]
    Init(Common),
    /// Shows what a workspace contains and which locks are taken.
    #[command(after_help = "Examples:\n  stormproof workspace status\n  stormproof workspace status accounts --json")]
    Status(Common),
    /// Appends events and prints their numbers once they are on the disk.
    #[command(after_help = "Examples:
  stormproof workspace append accounts --domain tx --key order-7 --payload '{\"sum\":3}'
  generate-events | stormproof workspace append accounts
  stormproof workspace log accounts --json | stormproof workspace append copy --batches
Without --payload, each line of the standard input is an event: {\"domain\":\"tx\",\"key\":\"order-7\",\"payload\":{}}.
Without --batches, the lines of one call are appended together, all or none.")]
    Append(append::AppendArgs),
    /// Prints events, one per line; waits for no lock.
    #[command(after_help = "Examples:
  stormproof workspace log accounts --from 100 --limit 20
  stormproof workspace log accounts --domain tx --follow
  stormproof workspace log accounts --json > events.jsonl")]
    Log(show::LogArgs),
    /// Runs a command while holding a lock.
    #[command(after_help = "Examples:
  stormproof workspace lock report accounts -- ./make-report.sh
  stormproof workspace lock events accounts --timeout 300 -- cp accounts/events.jsonl backup/
The lock is held until the command and all processes that it started have ended. If this program is killed, so are they.")]
    Lock(lock::LockArgs),
    /// Checks every event, saved file and snapshot against its checksum; repairs nothing.
    #[command(after_help = "Examples:\n  stormproof workspace verify accounts")]
    Verify(Common),
    /// Finishes what crashes interrupted and removes what they left behind. Acknowledged data is never touched.
    #[command(
        after_help = "Examples:\n  stormproof workspace repair accounts\n  stormproof workspace repair accounts --salvage"
    )]
    Repair(RepairArgs),
    /// Takes a snapshot of the ledger and the saved files; lists or removes snapshots.
    #[command(after_help = "Examples:
  stormproof workspace snapshot accounts
  stormproof workspace snapshot accounts --name before-upgrade
  stormproof workspace snapshot accounts --list
  stormproof workspace snapshot accounts --remove before-upgrade")]
    Snapshot(SnapshotArgs),
    /// Restores the ledger and the saved files from a snapshot. What it replaces is kept as the snapshot `replaced-N`.
    #[command(after_help = "Examples:\n  stormproof workspace restore before-upgrade accounts")]
    Restore(RestoreArgs),
    /// Migrates a workspace from an older format, after taking a snapshot.
    #[command(after_help = "Examples:\n  stormproof workspace migrate accounts")]
    Migrate(Common),
    /// Updates the SQLite projection of the ledger and prints its path.
    #[command(after_help = "Examples:
  stormproof workspace project accounts
  sqlite3 accounts/projection.sqlite 'SELECT domain, count(*) FROM events GROUP BY domain'")]
    Project(Common),
}

#[derive(Args, Clone)]
struct Common {
    /// The workspace's directory.
    #[arg(default_value = ".workspace", env = "STORMPROOF_WORKSPACE")]
    dir: PathBuf,
    #[command(flatten)]
    how: How,
}

#[derive(Args, Clone)]
struct How {
    /// Prints JSON only; failures are JSON objects on standard error.
    #[arg(long)]
    json: bool,
    /// Seconds to wait for a lock that a running process holds.
    #[arg(long, visible_alias = "timeout", value_name = "SECONDS", default_value_t = 30)]
    patience: u64,
}

#[derive(Args)]
struct RepairArgs {
    #[command(flatten)]
    common: Common,
    /// Also rebuilds a damaged ledger. Damaged events are taken from snapshots, or else replaced by placeholders.
    #[arg(long)]
    salvage: bool,
}

#[derive(Args)]
struct SnapshotArgs {
    #[command(flatten)]
    common: Common,
    /// Name of the snapshot; by default the current date.
    #[arg(long)]
    name: Option<String>,
    /// Lists the snapshots instead.
    #[arg(long, conflicts_with = "name")]
    list: bool,
    /// Removes this snapshot instead.
    #[arg(long, value_name = "NAME", conflicts_with_all = ["name", "list"])]
    remove: Option<String>,
}

#[derive(Args)]
struct RestoreArgs {
    /// Name of the snapshot; `snapshot --list` prints them all.
    snapshot: String,
    #[command(flatten)]
    common: Common,
}

/// A command's result: the output for people and for machines, and any damage found.
struct Outcome {
    text: String,
    json: Value,
    /// Damage that the command found although it succeeded; printed after the result.
    damaged: Vec<Error>,
}

impl Outcome {
    fn of(text: impl Into<String>, json: Value) -> Result<Outcome, Error> {
        Ok(Outcome { text: text.into(), json, damaged: Vec::new() })
    }
}

/// Runs `stormproof workspace ...`; `args` begins with the program's name and `workspace`.
pub fn main(args: &[OsString]) -> ExitCode {
    let cli = match Cli::try_parse_from(args.iter().skip(1)) {
        Ok(cli) => cli,
        Err(error) => {
            output::track(error.print());
            return output::finish(ExitCode::from(if error.use_stderr() { 2 } else { 0 }));
        }
    };
    let again: Vec<String> = args.iter().map(|arg| arg.to_string_lossy().into_owned()).collect();
    let (common, result) = match cli.command {
        Command::Append(args) => match append::run(&args) {
            Ok(()) => (args.common, Outcome::of("", Value::Null)),
            Err(stopped) => return stopped.report(&args.common, &again),
        },
        Command::Log(args) => (args.common.clone(), show::log(&args)),
        Command::Lock(args) => {
            let common = args.common.clone();
            match lock::run(&args) {
                Ok(code) => return code,
                Err(error) => (common, Err(error)),
            }
        }
        Command::Init(common) => (common.clone(), init(&common)),
        Command::Status(common) => (common.clone(), show::status(&common)),
        Command::Verify(common) => (common.clone(), verify(&common)),
        Command::Repair(args) => (args.common.clone(), repair(&args)),
        Command::Snapshot(args) => (args.common.clone(), snapshot(&args)),
        Command::Restore(args) => (args.common.clone(), restore(&args)),
        Command::Migrate(common) => (common.clone(), migrate(&common)),
        Command::Project(common) => (common.clone(), project(&common)),
    };
    finish(&common, &again, result)
}

/// Prints a result or a failure; returns the exit code.
fn finish(common: &Common, again: &[String], result: Result<Outcome, Error>) -> ExitCode {
    let (shown, failures) = match result {
        Ok(outcome) => (Some((outcome.text, outcome.json)), outcome.damaged),
        Err(error) => (None, vec![error]),
    };
    if let Some((text, json)) = shown {
        let line = if common.how.json { json.to_string() } else { text };
        if !line.is_empty() && !json.is_null() {
            output::say(line.trim_end());
        }
    }
    for error in &failures {
        report(common, error, &remedy::remedies(error, &common.dir, again), json!({}));
    }
    let code = ExitCode::from(failures.first().map_or(0, remedy::code));
    match common.how.json {
        true => output::finish_with(code, |error, remedy| json!({ "error": error, "remedies": [remedy] }).to_string()),
        false => output::finish(code),
    }
}

/// Prints a failure. In JSON, it also has the members of `object`.
fn report(common: &Common, error: &dyn Display, remedies: &[String], mut object: Value) {
    if common.how.json {
        object["error"] = json!(error.to_string());
        object["remedies"] = json!(remedies);
        eprintln!("{object}");
    } else {
        eprintln!("error: {error}");
        for remedy in remedies {
            eprintln!("  {remedy}");
        }
    }
}

impl Common {
    fn open(&self) -> Result<Workspace, Error> {
        Workspace::open_with(&self.dir, self.options())
    }

    fn options(&self) -> Options {
        let mut options = Options::default();
        options.limits.patience = Duration::from_secs(self.how.patience);
        options
    }
}

fn init(common: &Common) -> Result<Outcome, Error> {
    let workspace = Workspace::init(&common.dir)?;
    let path = workspace.path().display();
    Outcome::of(format!("made a workspace in {path}"), json!({ "path": path.to_string() }))
}

fn verify(common: &Common) -> Result<Outcome, Error> {
    let checked = common.open()?.verify()?;
    let line = |Checked { what, found }: &Checked| match found {
        Ok(found) => format!("{what:<24} sound    {found}"),
        Err(error) if is_denied(error) => format!("{what:<24} not checked"),
        Err(_) => format!("{what:<24} damaged"),
    };
    let object = |Checked { what, found }: &Checked| {
        let text = found.as_ref().map_or_else(Error::to_string, Clone::clone);
        json!({ "what": what, "sound": found.is_ok(), "found": text })
    };
    let text = checked.iter().map(line).collect::<Vec<_>>().join("\n");
    let json = json!({ "checked": checked.iter().map(object).collect::<Vec<_>>() });
    Ok(Outcome { text, json, damaged: checked.into_iter().filter_map(|checked| checked.found.err()).collect() })
}

fn repair(RepairArgs { common, salvage }: &RepairArgs) -> Result<Outcome, Error> {
    let salvaged = if *salvage { common.open()?.salvage()? } else { None };
    let workspace = Workspace::open_to_repair(&common.dir, common.options())?;
    let repaired = workspace.repair()?;
    let restored = repaired.restored.as_ref().map_or_default(|id| format!("finished the restore of {id}\n"));
    let kept = if repaired.cut > 0 { "; they are kept in a file events.cut-*" } else { "" };
    let mut text = format!(
        "{restored}cut {} bytes that were never acknowledged{kept}\nremoved {} files of unfinished snapshots\n{}",
        repaired.cut,
        repaired.unfinished_snapshots,
        match repaired.residue_left {
            0 => "removed what dead processes left".to_owned(),
            left => format!("{left} files of dead processes could not be removed"),
        }
    );
    let mut json = json!(repaired);
    if let Some(salvaged) = salvaged {
        text += &format!("\nrebuilt the ledger; the damaged file is {}", common.dir.join(&salvaged.copy).display());
        text += &format!("\ntook {} events from snapshots", salvaged.recovered);
        for lost in &salvaged.lost {
            text += &format!(
                "\nlost events {} to {}; their placeholders have the domain {LOST_DOMAIN}",
                lost.start(),
                lost.end()
            );
        }
        json["salvaged"] = json!(salvaged);
    }
    let snapshots = workspace.snapshots()?;
    let mut others = entries(&common.dir.join("snapshots"));
    others.retain(|path| !snapshots.iter().any(|id| path.ends_with(id)) && !is_emptied(path));
    with_kept(text, json, &others, "is not a snapshot")
}

/// The paths in a directory, sorted; none if it cannot be read.
fn entries(directory: &Path) -> Vec<PathBuf> {
    let mut paths: Vec<PathBuf> = directory.read_dir().into_iter().flatten().flatten().map(|it| it.path()).collect();
    paths.sort();
    paths
}

/// Whether `path` has only the empty directories that remain of an unfinished snapshot.
fn is_emptied(path: &Path) -> bool {
    path.read_dir().is_ok() && entries(path).iter().all(|below| below.ends_with("state") && is_emptied(below))
}

/// Adds the files that a command has left alone to its result.
fn with_kept(mut text: String, mut json: Value, kept: &[PathBuf], why: &str) -> Result<Outcome, Error> {
    for path in kept {
        text += &format!("\nkept {}, which {why}", path.display());
    }
    json["kept"] = kept.iter().map(|path| path.display().to_string()).collect();
    Outcome::of(text, json)
}

fn snapshot(args: &SnapshotArgs) -> Result<Outcome, Error> {
    let workspace = match args.common.open() {
        // An interrupted restore may need the space that a removal frees.
        Err(error) if is_unwritable(&error) && (args.list || args.remove.is_some()) => {
            Workspace::open_to_restore(&args.common.dir, args.common.options())?
        }
        opened => opened?,
    };
    if args.list {
        let snapshots = workspace.snapshots()?;
        return Outcome::of(snapshots.join("\n"), json!({ "snapshots": snapshots }));
    }
    if let Some(id) = &args.remove {
        workspace.remove_snapshot(id)?;
        let kept = entries(&args.common.dir.join("snapshots").join(id));
        return with_kept(format!("removed snapshot {id}"), json!({ "removed": id }), &kept, "was not part of it");
    }
    let (id, manifest) = workspace.snapshot(args.name.as_deref())?;
    let bytes: u64 = manifest.files.iter().map(|file| file.size).sum();
    let text = format!("took snapshot {id}: {} files, {bytes} bytes", manifest.files.len());
    Outcome::of(text, json!({ "snapshot": id, "manifest": manifest }))
}

fn restore(args: &RestoreArgs) -> Result<Outcome, Error> {
    let workspace = Workspace::open_to_restore(&args.common.dir, args.common.options())?;
    let (manifest, kept) = workspace.restore_and_keep(&args.snapshot).inspect_err(|_| {
        if workspace.sessions.look(::workspace::snapshot::restore::is_unfinished) == Ok(true) {
            client::cli::warn("a restore has begun, and the next command will finish it", args.common.how.json);
        }
    })?;
    let text = format!("restored {}, of {}: {} files", args.snapshot, manifest.created_at, manifest.files.len());
    let undo = kept.as_ref().map_or_default(|kept| format!("\nwhat it replaced is in the snapshot {kept}"));
    Outcome::of(text + &undo, json!({ "restored": args.snapshot, "manifest": manifest, "kept": kept }))
}

fn migrate(common: &Common) -> Result<Outcome, Error> {
    let migrated = Workspace::migrate(&common.dir, common.options())?;
    let current = ::workspace::format::CURRENT;
    let text = format!("migrated from format {} to {current}: {} events", migrated.from, migrated.events);
    let cut = match migrated.cut {
        0 => String::new(),
        cut => format!("\nleft behind {cut} bytes that were never acknowledged"),
    };
    let json = json!({ "from": migrated.from, "to": current, "events": migrated.events, "cut": migrated.cut });
    Outcome::of(text + &cut, json)
}

fn project(common: &Common) -> Result<Outcome, Error> {
    let projected = common.open()?.project()?;
    let path = projected.path.display();
    let events = projected.events;
    let added = projected.added;
    let json = json!({ "path": path.to_string(), "events": events, "added": added, "rebuilt": projected.rebuilt });
    let rebuilt = if projected.rebuilt { ", rebuilt" } else { "" };
    Outcome::of(format!("{path}: {events} events, {added} of them new{rebuilt}"), json)
}

/// Turns a path of the workspace into one below `dir`, as the user wrote it.
fn shown(dir: &Path, path: &str) -> String {
    let below = path.split_once('/').map_or("", |(_, below)| below);
    dir.join(below).display().to_string()
}
