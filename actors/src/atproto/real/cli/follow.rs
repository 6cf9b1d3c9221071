//! `stormproof atproto follow`.

use super::failure;
use crate::atproto::real::dial::{Dialer, Reach};
use crate::atproto::real::directory::Directory;
use crate::atproto::real::follow::{Progress, Report, Told, Verdict, verify};
use crate::atproto::real::upstream::{Server, follow, stream};
use clap::Args;
use client::cli::{Failure, USAGE, finish};
use serde_json::{Map, Value, json};
use std::io::{IsTerminal, Write, stderr};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::{Duration, Instant};
use textio::{input, output};
use tokio::sync::mpsc::channel;

/// Messages that wait to be verified. Beyond that, servers wait.
const ROOM: usize = 1_000;
/// Time between two looks at the progress, after which cursors are saved, too.
const LOOK: Duration = Duration::from_secs(1);

#[derive(Args)]
pub(super) struct FollowArgs {
    /// The servers, as wss://HOST or ws://HOST:PORT.
    #[arg(required = true, value_name = "SERVER", value_parser = super::server)]
    servers: Vec<String>,
    /// The directory that knows the keys of accounts.
    #[arg(long, value_name = "ADDRESS", default_value = "https://plc.directory")]
    directory: String,
    /// Starts after this sequence number if --cursors has none; 0 for all that a server still has. By default, only new events are read.
    #[arg(long, value_name = "EVENT")]
    from: Option<u64>,
    /// The file that remembers how far each server was read.
    #[arg(long, value_name = "FILE")]
    cursors: Option<PathBuf>,
    /// Stops after this many seconds.
    #[arg(long, value_name = "SECONDS")]
    seconds: Option<u64>,
    /// Prints each event as a line of JSON.
    #[arg(long)]
    json: bool,
}

/// Counts of a server's events.
#[derive(Clone, Debug, Default)]
struct Tally {
    is_open: bool,
    was_open: bool,
    events: u64,
    refused: u64,
    undecided: u64,
    gaps: u64,
    progress: Progress,
}

pub(super) async fn run(args: &FollowArgs) -> Result<ExitCode, Failure> {
    // Whoever gives an address here may reach it.
    let dialer = Dialer::new(Reach::Everywhere).map_err(|why| failure(USAGE, why, "see --help"))?;
    let directory = Directory::new(&args.directory, dialer.clone()).map_err(|why| failure(USAGE, why, "see --help"))?;
    args.servers
        .iter()
        .try_for_each(|it| stream(it, None).map(drop))
        .map_err(|why| failure(USAGE, why, "see --help"))?;
    let known = args.cursors.as_deref().map(read).transpose()?.unwrap_or_default();
    let cursor = |address: &String| known.get(address).and_then(Value::as_u64).or(args.from);
    let servers: Vec<Server> =
        args.servers.iter().map(|address| Server { address: address.clone(), cursor: cursor(address) }).collect();
    let mut tallies = vec![Tally::default(); servers.len()];
    for (server, tally) in servers.iter().zip(&mut tallies) {
        tally.progress.cursor = server.cursor;
    }
    // Fails before any server is contacted if the cursors cannot be written.
    save(args, &tallies)?;
    let (news, waiting) = channel(ROOM);
    let (reports, mut told) = channel(ROOM);
    follow(servers, &dialer, &news);
    drop(news);
    tokio::spawn(verify(waiting, directory, reports));
    let began = Instant::now();
    let mut look = tokio::time::interval(LOOK);
    let is_over = || args.seconds.is_some_and(|seconds| began.elapsed() >= Duration::from_secs(seconds));
    let mut before = 0;
    while !is_over() {
        tokio::select! {
            report = told.recv() => match report {
                Some(report) => if take(report, args, &mut tallies).is_err() { break },
                None => break,
            },
            _ = tokio::signal::ctrl_c() => break,
            _ = look.tick() => {
                save(args, &tallies)?;
                let events = tallies.iter().map(|it| it.events).sum();
                if stderr().is_terminal() {
                    let open = tallies.iter().filter(|it| it.is_open).count();
                    let refused: u64 = tallies.iter().map(|it| it.refused).sum();
                    let rate = events - before;
                    let _ = write!(stderr(), "\r{open} of {} servers, {events} events, {rate} a second, {refused} refused \x1b[K", tallies.len());
                }
                before = events;
            }
        }
    }
    save(args, &tallies)?;
    Ok(finish(summary(args, &tallies), args.json))
}

/// Counts and prints a report. The cursor never passes an event that could not be printed.
fn take(report: Report, args: &FollowArgs, tallies: &mut [Tally]) -> std::io::Result<()> {
    match report {
        Report::Open(server) => (tallies[server].is_open, tallies[server].was_open) = (true, true),
        Report::Closed(server, why) => {
            tallies[server].is_open = false;
            eprintln!("{}: {why}", args.servers[server]);
        }
        Report::Event(Told { server, place, seq, kind, did, verdict, took }) => {
            let tally = &mut tallies[server];
            tally.events += 1;
            let (word, why) = match &verdict {
                Verdict::Right { follows: true } => ("right", None),
                Verdict::Right { follows: false } => {
                    tally.gaps += 1;
                    ("right, after a gap", None)
                }
                Verdict::Unsigned => ("unsigned", None),
                Verdict::Refused(why) => {
                    tally.refused += 1;
                    ("refused", Some(why))
                }
                Verdict::Undecided(why) => {
                    tally.undecided += 1;
                    ("undecided", Some(why))
                }
            };
            if args.json {
                let micros = u64::try_from(took.as_micros()).unwrap_or(u64::MAX);
                let line = json!({
                    "server": args.servers[server], "seq": seq, "kind": kind, "did": did, "verdict": word, "why": why, "took_us": micros,
                });
                writeln!(output::Stdout, "{line}")?;
            } else if let Some(why) = why {
                eprintln!("{} event {}: {word}: {why}", args.servers[server], seq.unwrap_or(0));
            }
            tally.progress.end(place, seq);
        }
    }
    Ok(())
}

fn summary(args: &FollowArgs, tallies: &[Tally]) -> ExitCode {
    if !args.json {
        output::say(format_args!(
            "\n{:<32} {:>10} {:>9} {:>10} {:>6} {:>12}",
            "server", "events", "refused", "undecided", "gaps", "cursor"
        ));
        for (server, it) in args.servers.iter().zip(tallies) {
            let cursor = it.progress.cursor.map_or("-".to_owned(), |cursor| cursor.to_string());
            output::say(format_args!(
                "{server:<32} {:>10} {:>9} {:>10} {:>6} {cursor:>12}",
                it.events, it.refused, it.undecided, it.gaps
            ));
        }
    }
    if tallies.iter().all(|it| !it.was_open) {
        return ExitCode::from(3);
    }
    ExitCode::from(u8::from(tallies.iter().any(|it| it.refused > 0)))
}

/// Reads how far each server was read.
fn read(path: &Path) -> Result<Map<String, Value>, Failure> {
    match input::read(path) {
        Ok(text) => serde_json::from_str(&text).map_err(|why| {
            failure(
                USAGE,
                format!("{}: {why}", path.display()),
                "correct the file, or remove it to start without saved cursors",
            )
        }),
        Err(why) if why.is_missing() => Ok(Map::new()),
        Err(why) => Err(failure(USAGE, why, "name a file that can be read")),
    }
}

/// Replaces the file as a whole, so that a crash leaves the old one or the new one.
fn save(args: &FollowArgs, tallies: &[Tally]) -> Result<(), Failure> {
    let Some(path) = &args.cursors else { return Ok(()) };
    let mut known = read(path)?;
    known.extend(
        args.servers.iter().zip(tallies).filter_map(|(server, it)| Some((server.clone(), json!(it.progress.cursor?)))),
    );
    output::replace(path, Value::Object(known).to_string().as_bytes())
        .map_err(|why| failure(USAGE, format!("{}: {why}", path.display()), "free disk space, or name another file"))
}
