//! The commands `status` and `log`.

use super::{Common, Outcome};
use crate::workspace::real::admin::Overview;
use crate::workspace::real::open::Workspace;
use ::workspace::Error;
use ::workspace::format::{CURRENT, Status};
use ::workspace::ledger::{Cursor, Event};
use clap::Args;
use serde_json::{Value, json};
use std::io::Write;
use std::time::Duration;
use textio::output;

/// How many bytes of the ledger to read at once.
const PAGE: usize = 1 << 20;
/// How often `log --follow` looks for new events.
const LOOK_EVERY: Duration = Duration::from_millis(200);

#[derive(Args)]
pub struct LogArgs {
    #[command(flatten)]
    pub(super) common: Common,
    /// Number of the first event to print.
    #[arg(long, default_value_t = 1)]
    from: u64,
    /// Maximum number of events to print.
    #[arg(long)]
    limit: Option<u64>,
    /// Prints only the events of this domain.
    #[arg(long)]
    domain: Option<String>,
    /// Keeps printing new events until interrupted.
    #[arg(long)]
    follow: bool,
}

pub(super) fn status(common: &Common) -> Result<Outcome, Error> {
    let workspace = match Workspace::open_with(&common.dir, common.options()) {
        Err(Error::Format(status @ Status::NeedsMigration { from })) => {
            let text = format!("format {from}, needs a migration to {CURRENT}");
            let json = json!({ "format": from, "needs_migration": true });
            return Ok(Outcome { text, json, damaged: vec![Error::Format(status)] });
        }
        opened => opened?,
    };
    let overview = workspace.overview()?;
    let mut json = json!(overview);
    json["path"] = json!(workspace.path().display().to_string());
    json["format"] = json!(CURRENT);
    json["needs_migration"] = json!(false);
    Outcome::of(text(&workspace, &overview), json)
}

fn text(workspace: &Workspace, overview: &Overview) -> String {
    let list = |names: &[String]| if names.is_empty() { "none".to_owned() } else { names.join(", ") };
    let mut text = format!(
        "workspace    {}\nformat       {CURRENT}, up to date\nledger       {} events, {} bytes\nsaved files  {}\nsnapshots    {}\n",
        workspace.path().display(),
        overview.events,
        overview.bytes,
        list(&overview.files),
        list(&overview.snapshots),
    );
    for lock in &overview.locks {
        let holder = match (lock.pid, lock.alive) {
            (Some(pid), true) => format!("held by process {pid}, which runs"),
            (Some(pid), false) => {
                format!("left by process {pid}, which is dead; the next process that needs the lock takes it over")
            }
            (None, _) => "its file names no holder".to_owned(),
        };
        text += &format!("lock         {}: {holder}\n", lock.domain);
    }
    text
}

/// Prints events as they are read, so the outcome has nothing left to print.
pub(super) fn log(args: &LogArgs) -> Result<Outcome, Error> {
    let workspace = args.common.open()?;
    let mut cursor = Cursor::START;
    let mut left = args.limit.unwrap_or(u64::MAX);
    let mut out = output::Stdout;
    loop {
        let page = workspace.read(cursor, PAGE)?;
        cursor = page.cursor;
        let wanted = |event: &&Event| event.id >= args.from && args.domain.as_ref().is_none_or(|d| *d == event.domain);
        for event in page.events.iter().filter(wanted) {
            if left == 0 {
                break;
            }
            left -= 1;
            let line = if args.common.how.json { as_json(event) } else { as_text(event) };
            // `finish` reports the error, unless the reader has only closed the pipe.
            if writeln!(out, "{line}").is_err() {
                left = 0;
            }
        }
        if left == 0 || (!page.more && !args.follow) {
            return Outcome::of("", Value::Null);
        }
        if !page.more {
            std::thread::sleep(LOOK_EVERY);
        }
    }
}

fn as_text(event: &Event) -> String {
    let at = ::workspace::date::iso(contract::Wall(event.at.saturating_mul(1_000_000)));
    format!("{:>8}  {at}  {:<12} {:<16} {}", event.id, event.domain, event.key, event.payload)
}

/// The payload is copied, since parsing it would round numbers and reorder or drop members.
fn as_json(Event { id, domain, at, key, payload, .. }: &Event) -> String {
    format!(r#"{{"at":{at},"domain":{},"eventId":{id},"key":{},"payload":{payload}}}"#, json!(domain), json!(key))
}
