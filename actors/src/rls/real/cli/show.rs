//! The commands that read: `read`, `tail` and `status`.

use super::{ReadArgs, TailArgs};
use crate::rls::real::{Entry, Error, Log, Node, Status, is_ambiguous};
use client::cli::{Common, Failure, bytes};
use rls::history::is_restored;
use serde_json::{Value, json};
use std::process::ExitCode;

/// Records that are asked for at a time.
const PAGE: u64 = 1_000;

pub(super) async fn read(args: &ReadArgs) -> Result<ExitCode, Failure> {
    let log = args.which.connect()?;
    let status = log.status().await?;
    let from = args.from.unwrap_or(status.start).max(1);
    if args.epoch.is_none() {
        require_unambiguous(from, &status)?;
    }
    let until = from.saturating_add(args.limit.unwrap_or(u64::MAX)).min(status.next);
    let mut tail = log.tail(from).since(args.epoch.unwrap_or(status.epoch));
    if args.epoch.is_some_and(|seen| is_restored(seen, status.epoch)) {
        return Err(failure(Error::Replaced));
    }
    while tail.position() < until {
        let entries = tail.page(PAGE.min(until - tail.position()), Some(log.deadline)).await.map_err(failure)?;
        if !print(&entries, &args.which.common) {
            break;
        }
    }
    Ok(ExitCode::SUCCESS)
}

pub(super) async fn tail(args: &TailArgs) -> Result<ExitCode, Failure> {
    let log = args.which.connect()?;
    let mut tail = match args.from {
        Some(from) => log.tail(from),
        None => log.status().await.map(|status| log.tail(status.next).since(status.epoch))?,
    };
    if let Some(epoch) = args.epoch {
        tail = tail.since(epoch);
    } else if let Some(from) = args.from {
        // Unlike `status`, this waits until the log is open.
        let epoch = log.epoch_since(None, None).await?;
        if is_restored(0, epoch) {
            require_unambiguous(from, &log.status().await?)?;
        }
        tail = tail.since(epoch);
    }
    while print(&tail.next().await.map_err(failure)?, &args.which.common) {}
    Ok(ExitCode::SUCCESS)
}

/// Refuses to skip records of a restored log for a reader that does not say which history it has seen.
fn require_unambiguous(from: u64, status: &Status) -> Result<(), Failure> {
    if !is_ambiguous(from, status) {
        return Ok(());
    }
    Err(Failure {
        code: 5,
        error: format!("the log was restored from a backup, so LSN {from} may have stood for another record before"),
        remedy: format!(
            "if you got that LSN after the restore, add --epoch {}; otherwise read from the start",
            status.epoch
        ),
    })
}

/// Explains an error to a reader.
fn failure(error: Error) -> Failure {
    if error != Error::Replaced {
        return error.into();
    }
    Failure {
        code: 5,
        error: "the log was restored from a backup, so records that were read before may be gone".to_owned(),
        remedy: "read it again from its start: the LSNs after the backup now stand for other records".to_owned(),
    }
}

/// Prints records; `false` if nobody reads them any more.
fn print(entries: &[Entry], common: &Common) -> bool {
    entries.iter().all(|Entry { lsn, payload }| {
        let mut json = json!({ "lsn": lsn });
        bytes(&mut json, "record", payload);
        common.print(&[format!("{lsn}\t").as_bytes(), payload].concat(), &json).is_ok()
    })
}

pub(super) async fn status(common: &Common) -> Result<ExitCode, Failure> {
    let cluster = common.read_cluster()?;
    let mut territory = 0;
    let mut logs = 1;
    let mut answered = false;
    let mut objects = Vec::new();
    let mut text = format!(
        "{:>5} {:<8} {:>6} {:>10} {:>10} {:>8}  {}",
        "log", "node", "epoch", "first", "next", "ledgers", "bookies"
    );
    while territory < logs {
        let nodes = Log::new(&cluster, territory)?.nodes().await;
        let known = nodes.iter().filter_map(|(node, status)| Some((node, status.as_ref().ok()?)));
        // A process that was replaced may not know it yet.
        let best = known.max_by_key(|(_, status)| (status.open, status.epoch));
        logs = best.map_or(1, |(_, status)| status.logs);
        answered |= best.is_some();
        text += &format!("\n{territory:>5} {}", line(best, &nodes));
        objects.push(object(territory, best));
        territory += 1;
    }
    let _ = common.print(text.as_bytes(), &json!({ "logs": objects }));
    Ok(ExitCode::from(if answered { 0 } else { 3 }))
}

fn line(best: Option<(&Node, &Status)>, nodes: &[(Node, Result<Status, String>)]) -> String {
    match best {
        Some((node, Status { open: true, epoch, start, next, ledgers, bookies, silent, .. })) => {
            let bookies = bookies.iter().map(u32::to_string).collect::<Vec<_>>().join(" ");
            let silent = if *silent > 0 { format!(" ({silent} silent)") } else { String::new() };
            format!("{:<8} {epoch:>6} {start:>10} {next:>10} {ledgers:>8}  {bookies}{silent}", node.name)
        }
        Some(_) => "no node has it open: it is opened when a program appends or reads".to_owned(),
        None => {
            let why = nodes.iter().filter_map(|(node, status)| Some((node, status.as_ref().err()?)));
            why.map(|(node, why)| format!("{}: {why}", node.name)).collect::<Vec<_>>().join("; ")
        }
    }
}

fn object(territory: u32, best: Option<(&Node, &Status)>) -> Value {
    let Some((node, status)) = best else { return json!({ "log": territory, "error": "no node answers" }) };
    if !status.open {
        return json!({ "log": territory, "open": false });
    }
    let released = status.released.iter().map(|(holder, below)| (format!("{holder:?}").to_lowercase(), json!(below)));
    json!({
        "log": territory, "open": true, "node": node.name, "epoch": status.epoch, "first": status.start,
        "next": status.next, "ledgers": status.ledgers, "bookies": status.bookies, "silent": status.silent,
        "released": Value::Object(released.collect()),
    })
}
