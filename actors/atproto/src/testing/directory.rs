//! The directory of accounts, for worlds that cannot reach the public one. It answers as the public one does.
//!
//! Its clock may be set back, but the operations' times always grow. The public directory also limits how many
//! operations an account may submit a day; this one does not.

use crate::fact::Fact;
use crate::identity::directory::{DirectoryError, History, Operation};
use crate::identity::syntax::{Datetime, Did};
use crate::message::{Export, Exported, Operations, Resolve, Submit};
use crate::stream::parts::fitting;
use crate::testing::workload::mishaps::{Mishap, UNRESOLVABLE};
use crate::wire::Cid;
use component::{Call, Ctx, Request, Service};
use contract::time::nanos;
use contract::{Blob, Duration, Halt, ProcessId, Time, mark};
use log::Log;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Lines in one reply, at most, as in the public directory.
const LINES_MAX: usize = 1_000;
/// A reply ends with the line that exceeds this. A message holds twice as much.
const REPLY_BYTES: usize = 512 * 1024;
/// Longer texts are refused before they are read. Valid operations are much shorter.
const SUBMITTED_BYTES_MAX: usize = 64 * 1024;
/// Requests are counted in windows of this length.
const WINDOW: Duration = Duration::from_secs(1);
/// Error pages that a proxy may send in place of a document.
const ERROR_PAGES: [&str; 4] =
    ["", "<html>Back soon</html>", r#"{"message":"busy"}"#, r#"{"id":"did:web:other.test"}"#];

component::config! {
    /// Configuration of a directory.
    pub struct Config {
        limit: Duration = rate(100, 1..=10_000, "requests a second that each reader of the export may send"),
        limit_after: Duration = millis(3_600_000, 0..=86_400_000, "time from the start until `limit_later` applies"),
        limit_later: Duration = rate(100, 1..=10_000, "replaces `limit` after `limit_after`"),
    }
}

component::hears! {
    /// Messages that a directory receives.
    pub enum Heard {
        /// A new operation.
        Submit(Request<Submit>),
        /// From those who need an account's key or server.
        Resolve(Request<Resolve>),
        /// From those who must know whether an account has moved.
        Operations(Request<Operations>),
        /// From those who read all operations.
        Export(Request<Export>),
        /// From the workload `mishaps`.
        Mishap(Request<Mishap>),
    }
}

/// An operation in the log. Its number in the log is its `seq`.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Accepted {
    did: String,
    operation: Blob,
    /// In microseconds since 1970.
    created_at: i64,
}

/// A directory.
#[derive(Clone, Debug)]
pub struct Directory {
    config: Arc<Config>,
    log: Log<Accepted>,
    accounts: BTreeMap<Did, Account>,
    /// The export: one line for each operation.
    lines: Vec<Blob>,
    /// The time of the last operation, in microseconds since 1970.
    last: i64,
    started: Time,
    readers: BTreeMap<ProcessId, Usage>,
    faults: Faults,
}

/// A reader's requests in the last window in which it sent any.
#[derive(Clone, Debug, Default)]
struct Usage {
    window: u64,
    requests: u64,
}

/// The active faults of the workload `mishaps`.
#[derive(Clone, Debug, Default)]
struct Faults {
    /// Until then, replies to lookups are kept back.
    slow_until: Time,
    late: Vec<(Call<Resolve>, Option<Blob>)>,
    /// Until then, lookups of half of the accounts get no reply, and the export is refused.
    refusing_until: Time,
    /// Until then, lookups get an error page.
    failing_until: Time,
}

#[derive(Clone, Debug)]
struct Account {
    history: History,
    /// All operations in JSON.
    operations: Vec<(Cid, Blob)>,
    changed_at: Datetime,
}

impl Account {
    /// The account's key and server.
    fn home(&self) -> Option<(String, String)> {
        self.history.document()?.home()
    }

    /// The last operation.
    fn last(&self) -> &Blob {
        let (_, last) = self.operations.last().expect("an account begins with an operation");
        last
    }

    /// The operations that were not nullified.
    fn log(&self) -> Vec<Blob> {
        let counts = |(cid, _): &&(Cid, Blob)| !self.history.is_nullified(*cid);
        self.operations.iter().filter(counts).map(|(_, operation)| operation.clone()).collect()
    }

    /// The last operation as a line of the export.
    fn line(&self, seq: u64) -> Blob {
        let Account { history, changed_at, .. } = self;
        let did = history.did();
        let cid = history.last();
        let last = String::from_utf8_lossy(self.last());
        // None of these texts can contain a character that JSON would escape.
        let start = format!(r#"{{"type":"sequenced_op","did":"{did}","operation":{last},"#);
        format!(r#"{start}"cid":"{cid}","createdAt":"{changed_at}","seq":{seq}}}"#).into_bytes().into()
    }
}

impl Service for Directory {
    type Config = Config;
    type Heard = Heard;
    /// Time for the late replies.
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let mut entries = Vec::new();
        let log = Log::open("directory.log", ctx, |entry| entries.push(entry))?;
        let mut directory = Directory {
            config: Arc::clone(config),
            log,
            accounts: BTreeMap::new(),
            lines: Vec::new(),
            last: 0,
            started: ctx.now(),
            readers: BTreeMap::new(),
            faults: Faults::default(),
        };
        let mut last = None;
        for Accepted { did, operation, created_at } in entries {
            let account = match directory.check(&did, &operation, created_at) {
                Ok(Some(account)) => account,
                Ok(None) => return Err(Halt::new("the directory's log has an operation twice")),
                Err(error) => return Err(Halt::new(format!("the directory's log has a wrong operation: {error}"))),
            };
            last = directory.apply(account).or(last);
        }
        if let Some(fact) = last {
            ctx.emit(fact);
        }
        Ok(directory)
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match heard {
            Heard::Submit(Request { call, question }) => {
                let submitted = self.submit(&question, ctx)?;
                if let Err(error) = submitted {
                    ctx.mark(mark!("directory.refused", did = question.did, why = error.to_string()));
                }
                call.reply(submitted.map_err(|error| error.to_string()), ctx);
            }
            Heard::Resolve(Request { call, question }) => self.resolve(call, &question.did, ctx),
            Heard::Operations(Request { call, question }) => {
                let log = self.accounts.get(&*question.did).map_or_default(Account::log);
                call.reply(question.reply(log, ctx.message_bytes_max()), ctx);
            }
            Heard::Mishap(Request { call, question }) => {
                match question {
                    Mishap::Slow(lasts) if self.faults.late.is_empty() => {
                        self.faults.slow_until = ctx.now() + lasts;
                        ctx.set_timer((), lasts);
                    }
                    Mishap::Refusing(lasts) => self.faults.refusing_until = ctx.now() + lasts,
                    Mishap::ErrorPage(lasts) => self.faults.failing_until = ctx.now() + lasts,
                    _ => {}
                }
                call.reply(None, ctx);
            }
            Heard::Export(Request { call, question }) => {
                let exported = if self.allows(call.from, ctx.now()) && ctx.now() >= self.faults.refusing_until {
                    Exported::Lines(fitting(self.export(question), ctx.message_bytes_max()))
                } else {
                    ctx.mark(mark!("directory.too_many"));
                    Exported::TooMany
                };
                call.reply(exported, ctx);
            }
        }
        Ok(())
    }

    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        for (call, operation) in self.faults.late.drain(..) {
            call.reply(operation, ctx);
        }
        Ok(())
    }
}

impl Directory {
    fn resolve(&mut self, call: Call<Resolve>, did: &str, ctx: &mut Ctx<'_, Self>) {
        let is_refused = ctx.now() < self.faults.refusing_until && did.bytes().last().is_some_and(|it| it % 2 == 0);
        let operation = self.accounts.get(did).map(|account| account.last().clone());
        if is_refused || did.ends_with(UNRESOLVABLE) {
            ctx.mark(mark!("directory.ignored"));
        } else if ctx.now() < self.faults.failing_until {
            let page = ERROR_PAGES[ctx.random_below(ERROR_PAGES.len() as u64) as usize];
            call.reply(Some(page.as_bytes().into()), ctx);
        } else if ctx.now() < self.faults.slow_until {
            self.faults.late.push((call, operation));
        } else {
            call.reply(operation, ctx);
        }
    }

    /// Makes an operation durable if it is valid.
    fn submit(&mut self, submit: &Submit, ctx: &mut Ctx<'_, Self>) -> Result<Result<(), DirectoryError>, Halt> {
        let wall = ctx.wall().0 / 1_000;
        if wall <= self.last {
            ctx.mark(mark!("directory.clock_set_back"));
        }
        let created_at = wall.max(self.last + 1);
        let account = match self.check(&submit.did, &submit.operation, created_at) {
            Ok(Some(account)) => account,
            Ok(None) => {
                ctx.mark(mark!("directory.repeated"));
                return Ok(Ok(()));
            }
            Err(error) => return Ok(Err(error)),
        };
        let Submit { did, operation } = submit.clone();
        self.log.append(&Accepted { did, operation, created_at }, ctx)?;
        if let Some(fact) = self.apply(account) {
            ctx.emit(fact);
        }
        Ok(Ok(()))
    }

    /// The account as it will be after this operation; `None` if the operation was accepted before.
    fn check(&self, did: &str, json: &[u8], created_at: i64) -> Result<Option<Account>, DirectoryError> {
        if json.len() > SUBMITTED_BYTES_MAX {
            return Err(DirectoryError::TooLong);
        }
        let operation = Operation::parse(json)?;
        let json = serde_json::to_vec(&operation).map_err(|_| DirectoryError::Malformed)?;
        let changed_at = Datetime::new(created_at).ok_or(DirectoryError::OutOfOrder)?;
        let (history, mut operations) = match self.accounts.get(did) {
            Some(account) if account.history.contains(operation.cid()) => return Ok(None),
            Some(account) => {
                let mut history = account.history.clone();
                history.append(&operation, changed_at)?;
                (history, account.operations.clone())
            }
            None => {
                let did = Did::parse(did).map_err(|_| DirectoryError::WrongDid)?;
                (History::new(did, &operation, changed_at)?, Vec::new())
            }
        };
        operations.push((operation.cid(), json.into()));
        Ok(Some(Account { history, operations, changed_at }))
    }

    /// Replaces an account by what it is after its next operation. Returns the fact that it has another key or server.
    fn apply(&mut self, account: Account) -> Option<Fact> {
        let changed_at = account.changed_at.microseconds();
        assert!(changed_at > self.last, "the times of operations grow");
        self.last = changed_at;
        let did = account.history.did().clone();
        let seq = self.lines.len() as u64 + 1;
        self.lines.push(account.line(seq));
        let home = account.home();
        let before = self.accounts.insert(did.clone(), account).and_then(|before| before.home());
        let did = did.to_string();
        (home != before).then_some(match home {
            Some((key, server)) => Fact::Key { did, key, server, seq },
            None => Fact::Gone { did, seq },
        })
    }

    fn export(&self, Export { after, count }: Export) -> Vec<Blob> {
        let start = usize::try_from(after).map_or(self.lines.len(), |after| after.min(self.lines.len()));
        let lines = self.lines[start..].iter().take((count as usize).min(LINES_MAX));
        let mut bytes = 0;
        let fits = |line: &&Blob| {
            let has_room = bytes < REPLY_BYTES;
            bytes += line.len();
            has_room
        };
        lines.take_while(fits).cloned().collect()
    }

    /// Counts a reader's request, and says whether it is within the limit.
    fn allows(&mut self, reader: ProcessId, now: Time) -> bool {
        let is_early = now.since(self.started) < self.config.limit_after;
        let interval = if is_early { self.config.limit } else { self.config.limit_later };
        let window = now.0 / nanos(WINDOW);
        let usage = self.readers.entry(reader).or_default();
        if usage.window != window {
            *usage = Usage { window, requests: 0 };
        }
        usage.requests += 1;
        usage.requests <= nanos(WINDOW) / nanos(interval)
    }
}
