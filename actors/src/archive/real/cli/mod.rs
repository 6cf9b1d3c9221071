//! `stormproof archive`: an archive in a folder of this machine, its commands, flags and help.

mod ingest;
mod keys;
mod lookups;
mod show;

use super::folder::{Error, Folder};
use archive::message::Proven;
use clap::{Args, Subcommand};
use client::cli::{Failure, USAGE, finish, parse};
use serde_json::{Value, json};
use std::ffi::OsString;
use std::path::PathBuf;
use std::process::ExitCode;
use textio::output;

/// The name of the subcommand of `stormproof`.
pub const NAME: &str = "archive";
/// Its description in the help.
pub const ABOUT: &str = "An archive of an AT Protocol stream on this machine's disk: lookups, proofs, deletions.";

const EXIT_CODES: &str = "Exit codes:
  0 done · 1 not found · 2 usage, or the input is no stream or out of order
  3 another program uses the archive, or the directory does not answer: ask again
  4 damaged: restore the named file from a copy · 7 the disk refused";

#[derive(Subcommand)]
enum Command {
    /// Verifies and adds messages of com.atproto.sync.subscribeRepos. Deletions apply at once.
    #[command(after_help = "Examples:
  stormproof archive ingest --directory https://plc.directory stream-*.bin
  websocat --binary 'wss://relay.example/xrpc/com.atproto.sync.subscribeRepos' |
    stormproof archive ingest --directory https://plc.directory
The input has the messages as they come over the WebSocket, one after the other. Files are put in order. Messages
that the archive has are left out, so an interrupted call can be repeated.")]
    Ingest(ingest::Args),
    /// Prints the current version of a record.
    #[command(after_help = "Examples:
  stormproof archive get did:plc:ewvi7nxzyoun6zhxrhs64oiz app.bsky.actor.profile/self
Deleted records are not found, nor are those of inactive accounts.")]
    Get(Get),
    /// Prints messages, one per line, without what is deleted.
    #[command(after_help = "Examples:
  stormproof archive scan --from 1000 --limit 20
  stormproof archive scan --did did:plc:ewvi7nxzyoun6zhxrhs64oiz --json")]
    Scan(Scan),
    /// Reads every file and compares it with its checksum; repairs nothing.
    #[command(after_help = "Examples:\n  stormproof archive verify --dir /srv/archive")]
    Verify(Common),
    /// Writes a proof that a message is part of its segment.
    #[command(after_help = "Examples:
  stormproof archive prove 1042 message.proof
The command prints the segment's root. Whoever knows the root can verify the proof without the archive:
the example verify-proof in actors/archive needs nothing but BLAKE3.")]
    Prove(Prove),
    /// Shows the archive's size, its compression, and how many records are deleted.
    #[command(after_help = "Examples:\n  stormproof archive stats\n  stormproof archive stats --json")]
    Stats(Common),
    /// Erases deleted records from the disk.
    #[command(after_help = "Examples:
  stormproof archive compact
  stormproof archive compact --share 10
Proofs for what remains stay valid.")]
    Compact(Compact),
    /// Fills the key cache of a stopped relay or mesh from the directory's export.
    #[command(after_help = "Examples:
  stormproof archive import-keys data/relay-0 export.jsonl
The export must reach the last 24 hours. Its signatures are not checked. Skips operations that cannot be read,
and accounts that the node has looked up lately.")]
    ImportKeys(keys::ImportKeys),
}

#[derive(Args, Clone)]
struct Common {
    /// The archive's folder.
    #[arg(long, default_value = "archive", env = "STORMPROOF_ARCHIVE")]
    dir: PathBuf,
    /// Prints JSON only; failures are JSON objects on standard error.
    #[arg(long)]
    json: bool,
}

#[derive(Args)]
struct Get {
    /// The account.
    did: String,
    /// The record's path, such as `app.bsky.actor.profile/self`.
    path: String,
    #[command(flatten)]
    common: Common,
}

#[derive(Args)]
struct Scan {
    /// Number of the first message.
    #[arg(long, default_value_t = 1)]
    from: u64,
    /// Maximum number of messages to print.
    #[arg(long)]
    limit: Option<usize>,
    /// Prints only the messages of this account.
    #[arg(long)]
    did: Option<String>,
    #[command(flatten)]
    common: Common,
}

#[derive(Args)]
struct Prove {
    /// The message's number, as `scan` prints it.
    seq: u64,
    /// The file to write.
    out: PathBuf,
    #[command(flatten)]
    common: Common,
}

#[derive(Args)]
struct Compact {
    /// Only segments in which at least this percentage of the records is deleted. Above 0, deleted records may remain.
    #[arg(long, default_value_t = 0, value_parser = clap::value_parser!(u64).range(0..=100))]
    share: u64,
    #[command(flatten)]
    common: Common,
}

/// A command's result for people and for machines, and whether it found anything.
struct Outcome {
    text: String,
    json: Value,
    found: bool,
}

impl Outcome {
    fn of(text: impl Into<String>, json: Value) -> Result<Outcome, Error> {
        Ok(Outcome { text: text.into(), json, found: true })
    }
}

/// Runs `stormproof archive ...`; `args` begins with the program's name and `archive`.
pub fn main(args: &[OsString]) -> ExitCode {
    let command = match parse(args, "stormproof archive", ABOUT, EXIT_CODES) {
        Ok(command) => command,
        Err(code) => return code,
    };
    let (common, result) = match command {
        Command::Ingest(args) => return args.main(),
        Command::Get(args) => (args.common.clone(), show::get(&args)),
        Command::Scan(args) => (args.common.clone(), show::scan(&args)),
        Command::Verify(common) => (common.clone(), verify(&common)),
        Command::Prove(args) => match check_output(&args) {
            Ok(()) => (args.common.clone(), prove(&args)),
            Err(failure) => return failure.report(args.common.json),
        },
        Command::Stats(common) => (common.clone(), show::stats(&common)),
        Command::ImportKeys(args) => return args.main(),
        Command::Compact(args) => (args.common.clone(), compact(&args)),
    };
    report(result, &common)
}

fn report(result: Result<Outcome, Error>, common: &Common) -> ExitCode {
    match result {
        Ok(Outcome { text, json, found }) => {
            let line = if common.json { json.to_string() } else { text };
            if !line.is_empty() && !json.is_null() {
                output::say(line.trim_end());
            }
            finish(ExitCode::from(if found { 0 } else { 1 }), common.json)
        }
        Err(error) => Failure { code: error.code(), error: error.to_string(), remedy: error.remedy().to_owned() }
            .report(common.json),
    }
}

impl Common {
    fn open(&self) -> Result<Folder, Error> {
        Folder::read_only(&self.dir)
    }
}

fn verify(common: &Common) -> Result<Outcome, Error> {
    let mut folder = common.open()?;
    let count = folder.segments().len();
    let mut progress = Progress::new(!common.json);
    for index in 0..count {
        progress.show(&format!("segment {} of {count}", index + 1));
        folder.verify(index)?;
    }
    progress.show("deletions");
    folder.verify_deletions()?;
    drop(progress);
    Outcome::of(format!("{count} segments are intact"), json!({ "segments": count }))
}

/// Refuses a file for the proof that cannot be written, or that may be part of the archive.
fn check_output(Prove { out, common, .. }: &Prove) -> Result<(), Failure> {
    let is_inside = out.canonicalize().is_ok_and(|out| common.dir.canonicalize().is_ok_and(|dir| out.starts_with(dir)));
    let is_proof = || std::fs::read(out).is_ok_and(|bytes| show::is_proof(&bytes));
    let why = match output::check(out) {
        Err(error) => error.to_string(),
        Ok(()) if is_inside && !is_proof() => "it is a file of the archive's folder".to_owned(),
        Ok(()) => return Ok(()),
    };
    let error = format!("cannot write {}: {why}", out.display());
    Err(Failure { code: USAGE, error, remedy: "Name another file.".to_owned() })
}

fn prove(args: &Prove) -> Result<Outcome, Error> {
    let mut folder = args.common.open()?;
    let Some(proven) = folder.prove(args.seq)? else {
        let why = if folder.store().doubts(args.seq).is_unverified {
            "its signature was not checked.\nIngest the stream into a new folder with --directory https://plc.directory"
        } else {
            "it is deleted, or not part of a segment yet"
        };
        let text = format!("there is no proof for message {}: {why}", args.seq);
        return Ok(Outcome { text, json: json!({ "root": null, "why": why }), found: false });
    };
    let Proven { root, proof } = proven;
    let root = data_encoding::HEXLOWER.encode(&root);
    output::replace(&args.out, &proof.to_bytes())
        .map_err(|error| Error::Input(args.out.display().to_string(), error.to_string()))?;
    Outcome::of(
        format!("{}: proves message {} under the root\n{root}", args.out.display(), args.seq),
        json!({ "root": root }),
    )
}

fn compact(args: &Compact) -> Result<Outcome, Error> {
    let mut folder = Folder::open(&args.common.dir)?;
    let before = folder.disk_bytes();
    let written = folder.compact(args.share)?;
    let freed = before.saturating_sub(folder.disk_bytes());
    let mut text = format!("compacted {written} segments, which freed {freed} bytes");
    let damaged = folder.damage().map(ToString::to_string);
    if let Some(why) = &damaged {
        text.push_str(&format!("\nwarning: {why}, so its segment keeps deleted records. Restore the file and repeat."));
    }
    Outcome::of(text, json!({ "segments": written, "freed": freed, "damaged": damaged }))
}

/// A line that is replaced while a long command works, if somebody looks at it.
struct Progress {
    is_on: bool,
    shown: std::time::Instant,
}

impl Progress {
    fn new(wanted: bool) -> Progress {
        let is_on = wanted && std::io::IsTerminal::is_terminal(&std::io::stderr());
        Progress { is_on, shown: std::time::Instant::now() }
    }

    fn show(&mut self, text: &str) {
        if self.is_on && self.shown.elapsed().as_millis() > 100 {
            eprint!("\r\x1b[K{text}");
            self.shown = std::time::Instant::now();
        }
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        if self.is_on {
            eprint!("\r\x1b[K");
        }
    }
}
