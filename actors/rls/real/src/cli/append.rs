//! `stormproof log append`: appends arguments or lines, many at a time, in their order.

use super::AppendArgs;
use crate::{Error, Owner, Submitted};
use client::cli::Failure;
use rls::owners::Kind;
use serde_json::json;
use std::collections::VecDeque;
use std::io::{IsTerminal, Write, stderr};
use std::process::ExitCode;
use std::time::{Duration, Instant};

/// Records that are on their way at the same time.
const WINDOW: usize = 1_024;
/// The longest line: no log can be set to accept longer records.
const LINE_MAX: usize = 262_144;
/// The time between two looks at the progress.
const PROGRESS_EVERY: Duration = Duration::from_millis(200);

pub(super) async fn run(args: &AppendArgs) -> Result<ExitCode, Failure> {
    let log = args.which.connect_if(|guard| if args.force { Ok(()) } else { guard.append(args.which.log) })?;
    let owner = Owner::open(&log, (!args.force).then_some(Kind::Command)).await.map_err(not_opened)?;
    let mut records = args.records.read(WINDOW, LINE_MAX, args.which.common.is_json());
    let mut on_their_way: VecDeque<Submitted> = VecDeque::new();
    let mut appended = Appended::new();
    let mut unread = None;
    loop {
        // Only if nothing is on its way, or there is room for more, the next record is waited for.
        let next = if on_their_way.is_empty() {
            records.recv().await
        } else if on_their_way.len() < WINDOW {
            records.try_recv().ok()
        } else {
            None
        };
        match next {
            Some(Ok(record)) => {
                on_their_way.push_back(owner.submit(record).await);
                continue;
            }
            Some(Err(error)) => unread = Some(error),
            None => {}
        }
        let Some(first) = on_their_way.pop_front() else { break };
        let lsn = first.await.map_err(|error| appended.failed(error))?;
        appended.one(lsn);
        if args.which.common.is_json() {
            // Records are appended even if nobody reads their LSNs.
            let _ = args.which.common.print(b"", &json!({ "lsn": lsn }));
        }
    }
    appended.end();
    if !args.which.common.is_json() {
        let _ = args.which.common.print(appended.text().as_bytes(), &json!(null));
    }
    match unread {
        None => Ok(ExitCode::SUCCESS),
        Some(error) => {
            Err(Failure { code: 2, error: error.to_string(), remedy: "the lines before are appended".into() })
        }
    }
}

fn not_opened(error: Error) -> Failure {
    if error != Error::Replaced {
        return error.into();
    }
    Failure {
        code: 5,
        error: "the log belongs to a service, which may be unable to replay a foreign record".to_owned(),
        remedy: "nothing was changed: use another --log, or --force to take this one over".to_owned(),
    }
}

/// Counts the appended records, and shows the progress on a terminal.
struct Appended {
    count: u64,
    last: u64,
    began: Instant,
    shown: Option<Instant>,
    live: bool,
}

impl Appended {
    fn new() -> Appended {
        Appended { count: 0, last: 0, began: Instant::now(), shown: None, live: stderr().is_terminal() }
    }

    fn one(&mut self, lsn: u64) {
        self.count += 1;
        self.last = lsn;
        if self.live && self.shown.unwrap_or(self.began).elapsed() >= PROGRESS_EVERY {
            let rate = self.count as f64 / self.began.elapsed().as_secs_f64();
            let _ = write!(stderr(), "\r{} records, {rate:.0} a second ", self.count);
            self.shown = Some(Instant::now());
        }
    }

    /// Removes the line with the progress.
    fn end(&self) {
        if self.shown.is_some() {
            let _ = write!(stderr(), "\r\x1b[K");
        }
    }

    fn text(&self) -> String {
        match self.count {
            0 => "no records".to_owned(),
            1 => format!("1 record, at LSN {}", self.last),
            count => format!("{count} records, the last at LSN {}", self.last),
        }
    }

    fn failed(&self, error: Error) -> Failure {
        self.end();
        let failure = Failure::from(error);
        Failure { error: format!("record {}: {}", self.count + 1, failure.error), ..failure }
    }
}
