//! A personal data server (PDS): accounts with real repositories, and a stream of everything that happens to them.
//!
//! The log comes first. What the server is follows from it, and consumers see an event only when it is durable. A change
//! that concerns the directory is a plan until the directory has accepted it. After a restart the server goes on with its
//! plans.
//!
//! An account moves in three steps, which may be repeated: the new server takes it in, the directory names the new server,
//! and the new server begins to serve it.

pub mod account;
mod faults;
mod past;
mod plans;
pub mod repository;
mod xrpc;

pub use past::Steady;

use crate::fact::{Fact, id};
use crate::identity::syntax::{Datetime, Tid};
use crate::message::{self, Activate, Adopt, Crawl, Submit, Subscribe, Write};
use crate::stream::outlet::{self, Outlet};
use crate::stream::status::StatusRequest;
use crate::testing::oracles::repositories;
use crate::testing::workload::mishaps::Mishap;
use crate::wire::Frame;
use crate::wire::frame::AccountEvent;
use crate::wire::mst::MstError;
use account::{Account, Change, Secret, Status};
use component::{Backoff, Ctx, Reply, Request, Service, To};
use contract::calls::Retry;
use contract::{Blob, Halt, codec};
use log::Log;
use repository::{Envelope, Writes};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The address of a server, as accounts state it.
pub fn address(server: u32) -> String {
    format!("https://pds-{server}.test")
}

/// The latest clock reading that revisions use. They have 53 bits, which end in 2255, and each must exceed the one before.
const LATEST_MICROSECONDS: u64 = (1 << 53) - (1 << 40);
/// Larger events take several entries of the log.
const PART_BYTES: usize = 256 * 1024;
/// The log limits the size of one append.
const ACCOUNTS_PER_WRITE: usize = 100;

component::config! {
    /// Configuration of a server.
    pub struct Config {
        index: u32 = index(),
        directory: To<Submit> = at("directory", "directory"),
        servers: Vec<To<Adopt>> = at("pds", "server"),
        homes: Vec<To<Activate>> = at("pds", "server"),
        outlet: Arc<outlet::Config> = part(),
        relay: To<Crawl> = at("relay", "relay"),
        again: Retry = part(),
        accounts: u32 = count(2, 1..=10_000, "accounts that the server creates at its first start"),
        forged: u64 = count(0, 0..=1_000, "commits out of a thousand that are followed by a forged one"),
        repeated: u64 = count(0, 0..=1_000, "events out of a thousand that are sent once more under a new number"),
        old_accounts: Steady<u32> = count(0, 0..=10_000, "further accounts, whose events left the server's window before the run"),
        old_records: Steady<usize> = count(3, 0..=1_000, "records of each old account"),
    }
}

component::hears! {
    /// Messages that a server receives.
    pub enum Heard {
        /// From consumers.
        Subscribe(Request<Subscribe>),
        /// From authors.
        Write(Request<Write>),
        /// From the directory.
        Submitted(Reply<Submit>),
        /// From another server: an account is about to come.
        Adopt(Request<Adopt>),
        /// It has taken our account in.
        Adopted(Reply<Adopt>),
        /// From another server: the account is here now.
        Activate(Request<Activate>),
        /// It serves our account.
        Activated(Reply<Activate>),
        /// The relay knows this server.
        Noted(Reply<Crawl>),
        /// From the workload `mishaps`.
        Mishap(Request<Mishap>),
    }
}

/// An entry of the log.
#[derive(Clone, Debug, Serialize, Deserialize)]
enum Entry {
    /// An account is created, or taken in.
    Account(Box<Account>),
    /// The directory has to accept a change.
    Planned(String, account::Plan),
    /// The directory has accepted the planned change.
    Settled(String),
    /// The account that is taken in is here now.
    Activated(String),
    /// An event of the stream. It may change its account.
    Sent(Blob),
    /// An event that says nothing new, or nothing true.
    Noise(Blob),
    /// A part of a large event.
    Part { offset: usize, bytes: Blob },
    /// The parts are complete, and stand for `Sent` or `Noise`.
    Joined { is_true: bool },
    /// The commits of a deleted account leave the stream.
    Purged(String),
    /// These connections have ended in a rollback.
    Closed(BTreeSet<u64>),
    /// So many of the next events expire before any consumer reads them.
    Expiring(u64),
    /// The next event is left out of the stream without a notice.
    Omitting,
    /// The stream begins after this number, because the earlier events expired before the run.
    Expired(u64),
    /// An account has existed since before the run.
    OldAccount(Box<Account>),
}

/// A server.
#[derive(Clone, Debug)]
pub struct Server {
    config: Arc<Config>,
    log: Log<Entry>,
    accounts: BTreeMap<String, Account>,
    outlet: Outlet,
    backoff: Backoff,
    parts: Vec<u8>,
    /// The stream to which the server is about to go back.
    backup: Option<Outlet>,
    /// Accounts that were reactivated without an event. They stay active, so that a consumer can find that out at any time.
    revived: BTreeSet<String>,
    faults: faults::Faults,
    past: past::Past,
}

impl Service for Server {
    type Config = Config;
    type Heard = Heard;
    /// Time to give consumers a sign of life.
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let mut entries = Vec::new();
        let log = Log::open("server.log", ctx, |entry| entries.push(entry))?;
        let mut server = Server {
            config: Arc::clone(config),
            log,
            accounts: BTreeMap::new(),
            outlet: Outlet::default(),
            backoff: Backoff::default(),
            parts: Vec::new(),
            backup: None,
            revived: BTreeSet::new(),
            faults: faults::Faults::default(),
            past: past::Past::default(),
        };
        let last = entries.iter().rfind(|entry| !matches!(entry, Entry::Part { .. })).cloned();
        for entry in entries {
            server.apply(entry, ctx);
        }
        // Only the commit after a silent reactivation shows it to consumers, so a crash must not leave that commit out.
        if let Some(Entry::Activated(did)) = last
            && server.revived.contains(&did)
        {
            let text = format!("{:016x}", ctx.random());
            server.records(&did, vec![("app.bsky.feed.post/0".to_owned(), Some(text))], ctx)?;
        }
        if server.accounts.is_empty() {
            let mut new = Vec::from_iter((config.old_accounts.0 > 0).then_some(Entry::Expired(past::EXPIRED_EVENTS)));
            new.extend((0..server.config.accounts).map(|number| server.create(number, ctx)));
            for some in new.chunks(ACCOUNTS_PER_WRITE) {
                server.write(some.to_vec(), ctx)?;
            }
            for number in 0..config.old_accounts.0 {
                server.write(vec![server.create_old(number, config.old_records.0, ctx)], ctx)?;
            }
        }
        for did in server.accounts.keys() {
            server.resume_plan(did, ctx);
        }
        server.announce_itself(ctx);
        ctx.set_timer((), server.config.outlet.keep_alive);
        Ok(server)
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        if heard.is_timeout() {
            self.backoff.timed_out(ctx.now());
        }
        if !matches!(heard, Heard::Subscribe(_)) {
            self.go_back(ctx);
        }
        match heard {
            Heard::Subscribe(ask) => match StatusRequest::of(&ask.question) {
                Some(request) => ask.call.reply(self.status(request, ctx), ctx),
                None => self.serve(&ask, ctx),
            },
            Heard::Mishap(Request { call, question }) => call.reply(self.inject(question, ctx)?, ctx),
            Heard::Write(Request { call, question }) => {
                let done = self.change(question, ctx)?;
                call.reply(done, ctx);
            }
            Heard::Submitted(Reply { question, answer, .. }) => match answer {
                Some(Ok(())) => self.settle(&question, ctx)?,
                Some(Err(why)) => return Err(Halt::new(format!("the directory refuses a sound operation: {why}"))),
                None => self.resume_plan(&question.did, ctx),
            },
            Heard::Adopt(Request { call, question }) => {
                self.adopt(&question.account, ctx)?;
                call.reply((), ctx);
            }
            Heard::Adopted(Reply { question, answer, .. }) => {
                let account = codec::decode::<Account>(&question.account);
                let account = account.unwrap_or_else(|error| unreachable!("it was encoded here: {error}"));
                match answer {
                    Some(()) => self.submit(&account.did, ctx),
                    None => self.resume_plan(&account.did, ctx),
                }
            }
            Heard::Activate(Request { call, question: Activate { did, moves } }) => {
                let is_new = |account: &Account| account.moves == moves && account.status == Status::Arriving;
                if self.accounts.get(&did).is_some_and(is_new) {
                    self.arrive(&did, Entry::Activated, ctx)?;
                }
                call.reply((), ctx);
            }
            Heard::Activated(Reply { question, answer, .. }) => {
                if answer.is_none() {
                    self.hand_over(&question.did, ctx);
                }
            }
            Heard::Noted(answer) => {
                if answer.answer.is_none() {
                    self.announce_itself(ctx);
                }
            }
        }
        Ok(())
    }

    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        self.go_back(ctx);
        self.outlet.keep_alive(ctx);
        ctx.set_timer((), self.config.outlet.keep_alive);
        Ok(())
    }
}

impl Heard {
    fn is_timeout(&self) -> bool {
        matches!(
            self,
            Heard::Submitted(Reply { answer: None, .. })
                | Heard::Adopted(Reply { answer: None, .. })
                | Heard::Activated(Reply { answer: None, .. })
                | Heard::Noted(Reply { answer: None, .. })
        )
    }
}

impl Server {
    /// Recovers the server. Its first start creates the accounts, and a [past] if some of them are old.
    fn retry(&self, ctx: &Ctx<'_, Self>) -> Retry {
        self.backoff.retry(self.config.again, ctx.now())
    }

    /// Asks the relay to follow this server.
    fn announce_itself(&self, ctx: &mut Ctx<'_, Self>) {
        ctx.request(self.config.relay, Crawl { servers: vec![address(self.config.index)] }, self.retry(ctx));
    }

    fn create(&self, number: u32, ctx: &mut Ctx<'_, Self>) -> Entry {
        let handle = format!("user-{number}.pds-{}.test", self.config.index);
        let secrets = [secret(ctx), secret(ctx)];
        Entry::Account(Box::new(Account::new(secrets, handle, self.config.index, self.rev(None, ctx))))
    }

    /// A revision after the last one, even if the clock was set back.
    fn rev(&self, last: Option<Tid>, ctx: &Ctx<'_, Self>) -> Tid {
        let now = u64::try_from(ctx.wall().0 / 1_000).unwrap_or(0).min(LATEST_MICROSECONDS);
        let after = last.map_or(0, |last| last.microseconds() + 1);
        let rev = Tid::new(now.max(after), self.config.index as u16 % 1_024);
        rev.unwrap_or_else(|| unreachable!("there is room for 2^40 more revisions"))
    }

    /// Makes entries durable, applies them, and tells consumers.
    fn write(&mut self, entries: Vec<Entry>, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let before = self.outlet.seq();
        let entries: Vec<Entry> = entries.into_iter().flat_map(split).collect();
        for some in entries.split_inclusive(|entry| matches!(entry, Entry::Part { .. })) {
            self.log.append_all(some, &mut ctx.disk())?;
        }
        for entry in entries {
            self.apply(entry, ctx);
        }
        if self.outlet.seq() > before {
            self.outlet.tell(before, ctx);
        }
        Ok(())
    }

    fn apply(&mut self, entry: Entry, ctx: &mut Ctx<'_, Self>) {
        match entry {
            Entry::Account(account) => _ = self.accounts.insert(account.did.clone(), *account),
            Entry::OldAccount(account) => self.add_old(*account, ctx),
            Entry::Expired(events) => self.expire(events),
            Entry::Planned(did, plan) => self.account(&did).plan = Some(plan),
            Entry::Settled(did) => self.account(&did).settle(),
            Entry::Activated(did) => {
                if std::mem::replace(&mut self.account(&did).status, Status::Active) == Status::Deactivated {
                    self.revived.insert(did.clone());
                }
                self.report_status(&did, ctx);
            }
            Entry::Part { offset, bytes } => {
                self.parts.truncate(offset);
                self.parts.extend_from_slice(&bytes);
            }
            Entry::Joined { is_true } => {
                let message = std::mem::take(&mut self.parts);
                self.sent(message.into(), is_true, ctx);
            }
            Entry::Closed(connections) => self.faults.closed.extend(connections),
            Entry::Expiring(events) => self.faults.expiring = events,
            Entry::Omitting => self.faults.is_omitting = true,
            Entry::Purged(did) => self.purge(&did, ctx),
            Entry::Sent(message) => self.sent(message, true, ctx),
            Entry::Noise(message) => self.sent(message, false, ctx),
        }
    }

    fn account(&mut self, did: &str) -> &mut Account {
        self.accounts.get_mut(did).unwrap_or_else(|| unreachable!("the log names only accounts that it has"))
    }

    fn sent(&mut self, message: Blob, is_true: bool, ctx: &mut Ctx<'_, Self>) {
        let server = self.config.index;
        let frame = Frame::decode(&message).unwrap_or_else(|error| unreachable!("it was encoded here: {error}"));
        let Some(seq) = frame.seq() else { unreachable!("events have numbers") };
        self.report(&frame, seq, ctx);
        match &frame {
            Frame::Commit(event) if is_true => {
                let did = event.repo.to_owned();
                let rev = event.rev.to_owned();
                let commit = id(&event.commit);
                let account = self.account(event.repo);
                if event.since.is_some() {
                    account.repository.take(event);
                }
                ctx.emit(repositories::wrote(event, &account.repository.data()));
                let (_, key) = account.signer();
                ctx.emit(Fact::Sent { server, seq, did, rev, commit, key });
            }
            Frame::Commit(event) => {
                let did = event.repo.to_owned();
                let commit = id(&event.commit);
                let is_known = self.account(event.repo).repository.commit() == event.commit;
                if !is_known {
                    if self.account(event.repo).status == Status::Deactivated {
                        self.faults.careless.insert(commit);
                        self.faults.careless_accounts.insert(did.clone());
                    }
                    ctx.emit(Fact::Forged { server, seq, did, commit });
                }
            }
            Frame::Account(event) if is_true => {
                self.account(event.did).status = match (event.active, event.status) {
                    (true, _) => Status::Active,
                    (false, Some("deleted")) => Status::Deleted,
                    (false, _) => Status::Deactivated,
                };
                self.report_status(event.did, ctx);
            }
            _ => {}
        }
        self.publish(seq, message, ctx);
        self.expire_careless_commits();
    }

    fn report_status(&self, did: &str, ctx: &mut Ctx<'_, Self>) {
        let Account { moves, status, .. } = self.accounts[did];
        ctx.emit(repositories::Fact::Status { did: did.to_owned(), moves, is_active: status == Status::Active });
    }
}

/// Changes that authors want.
impl Server {
    fn change(&mut self, Write { account, change }: Write, ctx: &mut Ctx<'_, Self>) -> Result<bool, Halt> {
        let count = self.accounts.len();
        let Some(account) = self.accounts.values().nth(account as usize % count) else { return Ok(false) };
        let did = account.did.clone();
        if let (Status::Deactivated, message::Change::Records(writes)) = (account.status, &change) {
            return self.write_anyway(&did, writes.clone(), ctx);
        }
        let is_off = account.status == Status::Deactivated && change == message::Change::Active(true);
        if account.plan.is_some() || !(account.status == Status::Active || is_off) {
            return Ok(false);
        }
        // An account moves in one message.
        let can_move = || codec::encode(account).is_ok_and(|bytes| bytes.len() + 512 < ctx.message_bytes_max());
        let change = match change {
            message::Change::Active(false) | message::Change::Delete | message::Change::Move(_)
                if self.revived.contains(&did) =>
            {
                return Ok(false);
            }
            message::Change::Move(_) if !can_move() => return Ok(false),
            message::Change::Records(writes) => return self.records(&did, writes, ctx),
            message::Change::Active(is_active) => {
                return self.announce(&did, is_active, (!is_active).then_some("deactivated"), ctx);
            }
            message::Change::Delete => return self.announce(&did, false, Some("deleted"), ctx),
            message::Change::Handle(handle) => Change::Handle(handle),
            message::Change::Key => Change::Key(secret(ctx)),
            message::Change::Move(to) if to == self.config.index || to as usize >= self.config.servers.len() => {
                return Ok(false);
            }
            message::Change::Move(to) => Change::Server(to),
        };
        let plan = self.accounts[&did].plan(change, self.config.index);
        self.write(vec![Entry::Planned(did.clone(), plan)], ctx)?;
        self.resume_plan(&did, ctx);
        Ok(true)
    }

    fn records(
        &mut self,
        did: &str,
        writes: Vec<(String, Option<String>)>,
        ctx: &mut Ctx<'_, Self>,
    ) -> Result<bool, Halt> {
        let writes = encode(writes);
        let time = date(ctx);
        let seq = self.outlet.seq() + 1;
        let (key, _) = self.account(did).signer();
        let account = &self.accounts[did];
        let rev = self.rev(Some(account.repository.rev()), ctx);
        let envelope = Envelope { seq, did, time: &time };
        let message = match account.repository.prepare(&writes, rev, &key, envelope) {
            Ok((_, 0)) | Err(MstError::Key | MstError::Entries) => return Ok(false),
            Ok((message, _)) => message,
            // An author cannot cause these. Answering "no change" would hide a tree that takes no record at all.
            Err(error) => unreachable!("a server can read its own tree: {error}"),
        };
        let message = self.pad(message);
        let mut entries = vec![Entry::Sent(message.clone())];
        if ctx.random_below(1_000) < self.config.forged {
            let wrong: Writes = [("app.bsky.feed.post/forged".to_owned(), Some(record("I never said this")))].into();
            let rev = self.rev(Some(rev), ctx);
            let envelope = Envelope { seq: seq + entries.len() as u64, did, time: &time };
            entries.extend(account.forge(&wrong, rev, envelope).map(|forged| Entry::Noise(forged.into())));
        }
        if ctx.random_below(1_000) < self.config.repeated
            && let Ok(Frame::Commit(mut event)) = Frame::decode(&message)
        {
            event.seq = seq + entries.len() as u64;
            entries.push(Entry::Noise(Frame::Commit(event).encode().into()));
        }
        self.write(entries, ctx)?;
        Ok(true)
    }

    /// The owner of an account that is inactive wants to write. A careless server sends that, though nobody must accept it.
    fn write_anyway(
        &mut self,
        did: &str,
        writes: Vec<(String, Option<String>)>,
        ctx: &mut Ctx<'_, Self>,
    ) -> Result<bool, Halt> {
        if ctx.random_below(1_000) < self.config.forged {
            let time = date(ctx);
            let seq = self.outlet.seq() + 1;
            let (key, _) = self.account(did).signer();
            let repository = &self.accounts[did].repository;
            let rev = self.rev(Some(repository.rev()), ctx);
            if let Ok((message, 1..)) =
                repository.prepare(&encode(writes), rev, &key, Envelope { seq, did, time: &time })
            {
                self.write(vec![Entry::Noise(message.into())], ctx)?;
            }
        }
        Ok(false)
    }

    /// Announces an account's status to consumers.
    fn announce(
        &mut self,
        did: &str,
        active: bool,
        status: Option<&str>,
        ctx: &mut Ctx<'_, Self>,
    ) -> Result<bool, Halt> {
        let event = AccountEvent { seq: self.outlet.seq() + 1, did, time: &date(ctx), active, status };
        self.write(vec![Entry::Sent(Frame::Account(event).encode().into())], ctx)?;
        Ok(true)
    }
}

fn split(entry: Entry) -> Vec<Entry> {
    match &entry {
        Entry::Sent(message) | Entry::Noise(message) if message.len() > PART_BYTES => {
            let part = |(index, bytes)| Entry::Part { offset: index * PART_BYTES, bytes: Blob::from(bytes) };
            let end = Entry::Joined { is_true: matches!(entry, Entry::Sent(_)) };
            message.chunks(PART_BYTES).enumerate().map(part).chain([end]).collect()
        }
        _ => vec![entry],
    }
}

fn secret(ctx: &mut Ctx<'_, Server>) -> Secret {
    let mut secret = [0; 32];
    for chunk in secret.chunks_mut(8) {
        chunk.copy_from_slice(&ctx.random().to_le_bytes());
    }
    // Below the order of the curve, and not zero.
    secret[0] = 1;
    secret
}

fn date(ctx: &Ctx<'_, Server>) -> String {
    Datetime::new(ctx.wall().0 / 1_000).map_or_else(|| "1970-01-01T00:00:00Z".to_owned(), |date| date.to_string())
}

fn encode(writes: Vec<(String, Option<String>)>) -> Writes {
    writes.into_iter().map(|(path, text)| (path, text.map(|text| record(&text)))).collect()
}

/// A post.
fn record(text: &str) -> Vec<u8> {
    let fields = BTreeMap::from([("$type", "app.bsky.feed.post"), ("text", text)]);
    serde_ipld_dagcbor::to_vec(&fields).unwrap_or_else(|error| unreachable!("texts have a form: {error}"))
}
