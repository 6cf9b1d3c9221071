//! `stormproof log append`: appends arguments or lines, many at a time, in their order.

use super::AppendArgs;
use super::retry::{Earlier, is_foreign, new_producer, series_of};
use crate::rls::real::appender::Appender;
use crate::rls::real::{Error, Log, Owner};
use client::cli::{Failure, Input, RetryToken, UNAVAILABLE, UNKNOWN};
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
    let opened = Appender::open(&log, (!args.force).then_some(Kind::Command)).await.map_err(not_opened);
    let (appender, end) = opened.map_err(|failure| match args.retry {
        Some(token) if failure.code == UNAVAILABLE => {
            Failure { code: UNKNOWN, remedy: format!("repeat the command, again with --retry {token}"), ..failure }
        }
        _ => failure,
    })?;
    let mut input = Input::read(&args.records, WINDOW, LINE_MAX, args.which.common.is_json());
    let first = input.next(true).await;
    let (series, next) = match (args.retry, &first) {
        (Some(token), Some((_, record))) => token.open(record)?,
        (Some(token), None) => return Ok(input.finish(Some(token))),
        (None, _) => (series_of(log.asks.random()), end),
    };
    if next > end {
        return Err(
            Error::Invalid(format!("the log ends before LSN {next}: a backup was restored since the failure")).into()
        );
    }
    let owner = Owner::start(appender.without_gaps(new_producer(&log, series)), end);
    let mut attempt = Attempt { args, log, input, series, next, appended: Appended::new() };
    let result = attempt.append(&owner, first).await;
    Ok(attempt.finish(result).await)
}

/// A record of the input, and its line.
type Numbered = (u64, Vec<u8>);

/// One run of the command.
struct Attempt<'a> {
    args: &'a AppendArgs,
    log: Log,
    input: Input,
    series: u64,
    /// The lowest LSN that the first unacknowledged record can have.
    next: u64,
    appended: Appended,
}

impl Attempt<'_> {
    /// Appends `first` and the rest of the input. An error comes with the record that has failed.
    async fn append(&mut self, owner: &Owner, mut first: Option<Numbered>) -> Result<(), (Numbered, Error)> {
        let mut earlier = Earlier::new(self.series, self.next..owner.next());
        while let Some((line, record)) = &first {
            let found = earlier.find(&self.log, record).await.map_err(|error| ((*line, record.clone()), error))?;
            let Some(lsn) = found else { break };
            self.acknowledge(*line, lsn);
            first = self.input.next(true).await;
        }
        let Some(first) = first else { return Ok(()) };
        self.next = owner.next();
        let mut in_flight = VecDeque::from([(owner.submit(&first.1).await, first)]);
        loop {
            if in_flight.len() < WINDOW
                && let Some(record) = self.input.next(in_flight.is_empty()).await
            {
                in_flight.push_back((owner.submit(&record.1).await, record));
                continue;
            }
            let Some((submitted, record)) = in_flight.pop_front() else { return Ok(()) };
            match submitted.await {
                Ok(lsn) => self.acknowledge(record.0, lsn),
                Err(error) => return Err((record, error)),
            }
        }
    }

    fn acknowledge(&mut self, line: u64, lsn: u64) {
        self.next = lsn + 1;
        self.input.stored(line);
        self.appended.one(lsn);
        if self.args.which.common.is_json() {
            // Records are appended even if nobody reads their LSNs.
            let _ = self.args.which.common.print(b"", &json!({ "lsn": lsn }));
        }
    }

    /// Says what was appended, and how to go on after a failure.
    async fn finish(self, result: Result<(), (Numbered, Error)>) -> ExitCode {
        let Attempt { args, log, input, series, next, appended } = self;
        appended.end();
        if !args.which.common.is_json() && (result.is_ok() || appended.count > 0) {
            let _ = args.which.common.print(appended.text().as_bytes(), &json!(null));
        }
        // An earlier attempt may have come further than this one.
        let carried = args.retry.map(|_| RetryToken::unchecked(series, next));
        let Err(((line, record), error)) = result else { return input.finish(carried) };
        let is_unknown = match error {
            Error::Unknown(_) => true,
            Error::Replaced => !is_foreign(&log, series, next).await,
            Error::Unavailable(_) => args.retry.is_some(),
            Error::TooLong(_) | Error::Trimmed(_) | Error::Invalid(_) => false,
        };
        match is_unknown {
            true => input.fail(
                line,
                Failure { code: UNKNOWN, ..error.into() },
                Some(RetryToken::new(series, next, &record)),
            ),
            false => input.fail(line, error.into(), carried),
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
}
