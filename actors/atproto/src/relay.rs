//! A relay: follows all servers, and passes their events on as one stream with numbers of its own.
//!
//! Events that arrive together are written together. Its log keeps a window of them for consumers.
//!
//! It has a policy, of which it informs those who ask: it passes on a limited number of accounts of each server, and may have
//! taken accounts down. A relay in a simulation can also hide commits and deny it, so that the audit has something to find.

mod deletions;
mod entry;
#[cfg(test)]
mod tests;
mod window;

use crate::audit::Introduction;
use crate::audit::events::{HasCaughtUp, WasRefused, microseconds};
use crate::fact::{Fact, id};
use crate::identity::syntax::Tid;
use crate::message::{self, Crawl, Hosts, PublicCrawl, Repo, Repos, Resolve, Standing, Subscribe, Verify};
use crate::planted::Defect;
use crate::repair::ChunkRequest;
use crate::stream::intake::{self, Arrival, Intake, New, What};
use crate::stream::standing::{CommitRequest, TAKEN_DOWN, THROTTLED};
use crate::stream::watchdog::Watchdog;
use crate::stream::{limits, outlet, parts};
use crate::wire::car::write_car;
use crate::wire::frame::SyncEvent;
use crate::wire::{Blocks, Cid, Frame, without_carried_records};
use component::{Ctx, Reply, Request, Service};
use contract::{Duration, Halt, limit, mark};
use entry::{Event, Unwritten};
use log::Log;
use std::sync::Arc;
use window::{Recovered, Window};

/// Accounts in one reply.
const PAGE: usize = 1_000;
/// Servers, at most. Others are not followed.
const SERVERS_MAX: usize = 200_000;

component::config! {
    /// Configuration of a relay.
    pub struct Config {
        intake: Arc<intake::Config> = part(),
        outlet: Arc<outlet::Config> = part(),
        limits: Arc<limits::Config> = part(),
        server_accounts: u64 = count(100_000_000, 1..=100_000_000, "accounts of each server whose events are passed on"),
        public_accounts: u64 = count(100, 1..=100_000_000, "the same for a server that is followed only at its own request"),
        taken_down: u64 = count(0, 0..=1_000, "accounts out of a thousand that the relay has taken down"),
        hidden: u64 = count(0, 0..=1_000, "commits out of a thousand that the relay hides without saying so"),
        archive_outage: Duration = millis(window::ARCHIVE_OUTAGE_MS, 4_000..=2_592_000_000, "time for which events beyond the window are kept for an archive that is away"),
    }
}

impl Config {
    fn accounts_max(&self, is_public: bool) -> u64 {
        if is_public { self.public_accounts.min(self.server_accounts) } else { self.server_accounts }
    }
}

component::hears! {
    /// Messages that a relay receives.
    pub enum Heard {
        /// From consumers.
        Subscribe(Request<Subscribe>),
        /// From the audit, about a missing commit.
        Standing(Request<message::Ask>),
        /// From the audit, about a missing event.
        WasRefused(Request<WasRefused>),
        /// From the audit, about a server that has gone back.
        HasCaughtUp(Request<HasCaughtUp>),
        /// From the operator.
        Crawl(Request<Crawl>),
        /// From servers that want to be followed.
        PublicCrawl(Request<PublicCrawl>),
        /// A request for the followed servers.
        Hosts(Request<Hosts>),
        /// A request for the known accounts.
        Repos(Request<Repos>),
        /// From servers.
        Batch(Reply<Subscribe>),
        /// From the directory.
        Resolved(Reply<Resolve>),
        /// From workers.
        Verified(Reply<Verify>),
    }
}

/// The relay's timers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// Time for keep-alive replies and periodic maintenance.
    KeepAlive,
    /// Time to write the queued events together.
    Write,
    /// A server had reached its limits, and may go on.
    GoOn(u32),
}

/// A relay.
#[derive(Clone, Debug)]
pub struct Relay {
    config: Arc<Config>,
    window: Window,
    /// The servers that the operator has named.
    named: Log<String>,
    intake: Intake,
    /// Events that are passed on as soon as they are durable.
    unwritten: Vec<Unwritten>,
    watchdog: Watchdog,
    introduction: Introduction,
}

impl Service for Relay {
    type Config = Config;
    type Heard = Heard;
    type Timer = Timer;

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let mut entries = Vec::new();
        let window = Window::open(&config.outlet, config.archive_outage, ctx, |entry| entries.push(entry))?;
        let mut servers = Vec::new();
        let named = Log::open("relay.servers", ctx, |server| servers.push(server))?;
        let intake = Intake::new("relay", &config.intake, None, Some(Arc::clone(&config.limits))).overtaking();
        let unwritten = Vec::new();
        let watchdog = Watchdog::default();
        let introduction = Introduction::default();
        let mut relay = Relay { config: Arc::clone(config), window, named, intake, unwritten, watchdog, introduction };
        relay.intake.attach(ctx)?;
        relay.intake.record_omissions(relay.window.next() > 1, ctx)?;
        relay.intake.enable_resync(ctx)?;
        for entry in entries {
            match entry {
                Recovered::Event { event, progress, statuses } => {
                    relay.intake.replay_statuses(event.seq, &event.server.0, &statuses, ctx)?;
                    relay.intake.replay(event.seq, &event.server, &event.did, &event.what, progress, ctx)?;
                    if let Some(time) = date_of_change(&event) {
                        relay.intake.replay_change(event.seq, &event.server, &event.did, &event.what, time);
                    }
                    state_relayed(*event, ctx);
                }
                Recovered::Recalled(recalled) => relay.intake.migrate(recalled, ctx)?,
            }
        }
        relay.intake.trim(relay.window.next() - 1, ctx)?;
        relay.watchdog.progress(ctx);
        // The store alone names the servers that have asked for themselves.
        servers.extend(relay.intake.servers().map(str::to_owned));
        for server in &servers {
            relay.intake.open(server, ctx);
        }
        relay.intake.reconsider_left_out();
        ctx.set_timer(Timer::KeepAlive, config.outlet.keep_alive);
        Ok(relay)
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let arrival = match heard {
            Heard::WasRefused(request) => return self.on_was_refused(request, ctx),
            Heard::HasCaughtUp(Request { call, question }) => {
                call.reply(self.intake.has_caught_up(&question.server, question.seq, question.age, ctx.now()), ctx);
                return Ok(());
            }
            Heard::Subscribe(ask) => {
                match self.introduction.reply(&ask.question) {
                    Some(name) => ask.call.reply(name, ctx),
                    None => self.window.serve(&ask, ctx),
                }
                self.pace(ctx);
                return Ok(());
            }
            Heard::Standing(Request { call, question }) => {
                // The audit relies on every processed event being on the stream at or before the reply's `seq`.
                self.write_all(ctx)?;
                call.reply(self.standing(&question, ctx)?, ctx);
                return Ok(());
            }
            Heard::Crawl(Request { call, question }) => {
                self.follow(&question, false, ctx)?;
                call.reply((), ctx);
                return Ok(());
            }
            Heard::PublicCrawl(Request { call, question }) => {
                self.follow(&Crawl { servers: vec![question.server] }, true, ctx)?;
                call.reply((), ctx);
                return Ok(());
            }
            Heard::Hosts(Request { call, question }) => {
                call.reply(parts::fitting(self.intake.hosts(&question, ctx.now()), ctx.message_bytes_max()), ctx);
                return Ok(());
            }
            Heard::Repos(Request { call, question }) => {
                call.reply(parts::fitting(self.repos(&question, ctx)?, ctx.message_bytes_max()), ctx);
                return Ok(());
            }
            Heard::Batch(answer) => {
                if answer.answer.is_some() && ChunkRequest::of(&answer.question).is_none() {
                    self.watchdog.progress(ctx);
                }
                self.intake.on_batch(answer, ctx)
            }
            Heard::Resolved(answer) => self.intake.on_resolved(answer, ctx),
            Heard::Verified(answer) => self.intake.on_verified(answer, ctx),
        };
        self.take(arrival, ctx);
        Ok(())
    }

    fn wake(&mut self, timer: Timer, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match timer {
            Timer::KeepAlive => {
                self.intake.repeat_lookups(ctx);
                for arrival in self.intake.resync(ctx)? {
                    self.pass_on(arrival, ctx);
                }
                self.window.erase(ctx)?;
                self.write_all(ctx)?;
                self.intake.mark_left_out(|is_public| self.config.accounts_max(is_public), ctx)?;
                self.pace(ctx);
                self.window.reply_to_waiting(ctx);
                self.watchdog.check(&self.intake, ctx);
                ctx.set_timer(Timer::KeepAlive, self.config.outlet.keep_alive);
            }
            Timer::Write => {
                self.write_all(ctx)?;
                self.pace(ctx);
            }
            Timer::GoOn(server) => {
                let arrival = self.intake.go_on(server as usize, ctx);
                self.take(arrival, ctx);
            }
        }
        Ok(())
    }
}

impl Relay {
    fn on_was_refused(&mut self, request: Request<WasRefused>, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let Request { call, question: WasRefused { server, seq } } = request;
        self.write_all(ctx)?;
        let was_refused = self.intake.may_have_refused(&server, seq);
        if was_refused {
            ctx.mark(mark!("relay.refusal_admitted", server = server, seq = seq));
        }
        call.reply(was_refused, ctx);
        Ok(())
    }

    /// Takes in an event, and everything after it that is ready.
    fn take(&mut self, mut arrival: Option<Arrival>, ctx: &mut Ctx<'_, Self>) {
        while let Some(next) = arrival {
            let (server, _) = next.server;
            self.pass_on(next, ctx);
            arrival = self.intake.go_on(server as usize, ctx);
        }
        for (server, wait) in self.intake.paused() {
            ctx.mark(mark!("relay.paused", server = server));
            ctx.set_timer(Timer::GoOn(server), wait);
        }
        if !self.unwritten.is_empty() || self.intake.is_unsettled() {
            ctx.set_timer(Timer::Write, Duration::ZERO);
        }
    }

    /// Queues an event for the next write, if the policy allows it.
    fn pass_on(&mut self, arrival: Arrival, ctx: &mut Ctx<'_, Self>) {
        if !self.passes(&arrival, ctx) {
            return;
        }
        let server = arrival.server.0;
        let was_left_out = self.intake.readmit(&arrival, ctx);
        let sync = self.sync_after(&arrival, was_left_out);
        for arrival in [arrival].into_iter().chain(sync) {
            self.intake.note(server, &arrival.did, &arrival.what);
            let event = self.event(arrival, self.window.next() + self.unwritten.len() as u64);
            let statuses = self.intake.take_statuses(server);
            self.unwritten.push(Unwritten { event, progress: self.intake.advance(server), statuses });
        }
    }

    /// The `#sync` that tells consumers to fetch a repository, if this commit does not follow from the last one.
    fn sync_after(&self, arrival: &Arrival, was_left_out: bool) -> Option<Arrival> {
        let Ok(Frame::Commit(event)) = Frame::decode(&arrival.message) else { return None };
        let is_broken = match self.intake.head(&arrival.did) {
            Some(head) => event.prev_data? != head.data,
            None => was_left_out && event.since.is_some(),
        };
        if !is_broken {
            return None;
        }
        let block = Blocks::read(event.blocks).ok()?.get(&event.commit)?;
        let blocks = write_car(&event.commit, [(&event.commit, block)]);
        let sync = SyncEvent { seq: event.seq, did: event.repo, blocks: &blocks, rev: event.rev, time: event.time };
        Some(Arrival { what: What::Restated, message: Frame::Sync(sync).encode().into(), ..arrival.clone() })
    }

    /// Back-pressure: while the archive lags, events stay on their servers.
    fn pace(&mut self, ctx: &mut Ctx<'_, Self>) {
        let waits = self.window.waits_for_archive(ctx);
        if waits {
            ctx.mark(mark!("relay.waits_for_archive"));
        }
        if let Some(server) = self.intake.set_blocked(waits) {
            let arrival = self.intake.go_on(server as usize, ctx);
            self.take(arrival, ctx);
        }
    }

    /// Makes events durable, and tells consumers.
    fn write_all(&mut self, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        // Keys and omissions first: once the events' cursors are durable, a restart does not read their causes again.
        self.intake.before_write(ctx)?;
        let events = std::mem::take(&mut self.unwritten);
        if !events.is_empty() {
            // Consumers keep these numbers as cursors, so they see no event before it is durable.
            self.window.append(&events, ctx)?;
            for Unwritten { event, .. } in events {
                state_relayed(event, ctx);
            }
            self.window.reply_to_waiting(ctx);
        }
        self.intake.settle(ctx);
        let last = self.window.next() - 1;
        self.window.cut_log(ctx, |ctx| self.intake.checkpoint(last, ctx))?;
        self.intake.trim(last, ctx)
    }

    /// Follows servers. `is_public` says that anybody may have asked for it.
    fn follow(&mut self, crawl: &Crawl, is_public: bool, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let room = SERVERS_MAX.saturating_sub(self.intake.servers().count());
        let is_known = |address: &String| self.intake.find(address).is_some();
        let (known, mut new): (Vec<String>, Vec<String>) = crawl.addresses().partition(is_known);
        if new.len() > room {
            ctx.mark(mark!("relay.servers_full", limit = SERVERS_MAX));
        }
        new.truncate(room);
        let was_public = |address: &&String| self.intake.find(address).is_some_and(|it| self.intake.is_public(it));
        let changed: Vec<&String> =
            if is_public { new.iter().collect() } else { known.iter().filter(was_public).collect() };
        for address in &changed {
            self.intake.set_public(address, is_public);
        }
        if !changed.is_empty() {
            self.write_all(ctx)?;
        }
        if !new.is_empty() && !is_public {
            self.named.append_all(&new, &mut ctx.disk())?;
        }
        for address in known.iter().chain(&new) {
            self.intake.open(address, ctx);
        }
        Ok(())
    }

    /// Why an account's events are not passed on.
    fn bars(&self, server: u32, did: &str) -> Option<&'static str> {
        let accounts_max = self.config.accounts_max(self.intake.is_public(server));
        let has_room = self.intake.accounts(server) < accounts_max || self.intake.has_account(server, did);
        if self.draw(did.as_bytes()) < self.config.taken_down {
            Some(TAKEN_DOWN)
        } else {
            (!has_room).then_some(THROTTLED)
        }
    }

    /// A number below 1,000 that depends on the bytes alone, so that a restart changes no decision.
    fn draw(&self, bytes: &[u8]) -> u64 {
        id(&Cid::of_raw(bytes)) % 1_000
    }

    /// Whether the relay passes an event on.
    fn passes(&mut self, Arrival { server, did, what, message }: &Arrival, ctx: &mut Ctx<'_, Self>) -> bool {
        let new = if let What::Commit(new) = what { Some(new) } else { None };
        // No policy may keep records in view that their owner has withdrawn.
        if matches!(what, What::Account(Some(why)) if why == "deleted" || self.intake.last_server(did).is_some()) {
            return true;
        }
        if let Some(why) = self.bars(server.0, did) {
            self.intake.note_decision(server.0, server.1, true);
            if why == THROTTLED {
                // Any server may send an `#identity`, so that does not show that the account is there.
                if !matches!(what, What::Identity) {
                    self.intake.note_left_out(server.0, did);
                }
                let is_named = self.config.accounts_max(self.intake.is_public(server.0)) == self.config.server_accounts;
                let limit = if is_named { "server_accounts" } else { "public_accounts" };
                let server = self.intake.address(server.0).to_owned();
                ctx.mark(mark!("relay.accounts_full", server = server, limit = limit));
            }
            if let Some(New { head, .. }) = new {
                self.intake.note_barred(server.0, did, why, since(message), head.rev);
                ctx.emit(Fact::Barred { did: did.clone(), commit: id(&head.commit), why: why.to_owned() });
            }
            return false;
        }
        let is_hidden = |New { head, .. }: &&New| self.draw(head.commit.as_bytes()) < self.config.hidden;
        if let Some(New { head, .. }) = new.filter(is_hidden) {
            ctx.emit(Fact::Hidden { did: did.clone(), commit: id(&head.commit) });
            return false;
        }
        true
    }

    /// The event with the relay's number.
    fn event(&self, Arrival { server: (server, number), did, what, message }: Arrival, seq: u64) -> Event {
        let message = if self.config.intake.planted.has(Defect::KeepsCarriedRecords) {
            message
        } else {
            without_carried_records(message)
        };
        let mut frame = Frame::decode(&message).unwrap_or_else(|error| unreachable!("the intake has read it: {error}"));
        match &mut frame {
            Frame::Commit(event) => event.seq = seq,
            Frame::Sync(event) => event.seq = seq,
            Frame::Identity(event) => event.seq = seq,
            Frame::Account(event) => event.seq = seq,
            Frame::Info(_) | Frame::Error(_) | Frame::Unknown(_) => unreachable!("the intake passes on events alone"),
        }
        let server = (self.intake.address(server).to_owned(), number);
        Event { seq, server, did, what, message: frame.encode().into() }
    }
}

/// The revision before a commit, as its server states it.
fn since(message: &[u8]) -> Option<Tid> {
    let Ok(Frame::Commit(event)) = Frame::decode(message) else { return None };
    Tid::parse(event.since?).ok()
}

/// The date of an `#identity` or `#account`.
fn date_of_change(event: &Event) -> Option<i64> {
    if !matches!(event.what, What::Identity | What::Account(_)) {
        return None;
    }
    match Frame::decode(&event.message).ok()? {
        Frame::Identity(change) => Some(microseconds(change.time)),
        Frame::Account(change) => Some(microseconds(change.time)),
        _ => None,
    }
}

fn state_relayed(Event { seq, did, what, .. }: Event, ctx: &mut Ctx<'_, Relay>) {
    if let What::Commit(New { head, .. }) = what {
        ctx.emit(Fact::Relayed { seq, did, rev: head.rev.to_string(), commit: id(&head.commit) });
    }
}

/// Replies about servers and accounts.
impl Relay {
    fn standing(&mut self, question: &message::Ask, ctx: &mut Ctx<'_, Self>) -> Result<Standing, Halt> {
        let commit = CommitRequest::of(question);
        let did = commit.map_or(&*question.did, |commit| commit.did);
        self.intake.fetch(did, ctx)?;
        let server = self.intake.find(&question.server);
        let barred = server.and_then(|server| self.bars(server, did));
        let status = match commit {
            None => barred.map(str::to_owned),
            Some(commit) => Some(CommitRequest::reply(self.intake.omission(commit, barred, &mut ctx.disk())?)),
        };
        Ok(Standing {
            server_seq: server.map_or(0, |server| self.intake.dealt(server, did)),
            is_slowed: server.is_some_and(|server| self.intake.is_slowed(server, ctx.now())),
            seq: self.window.seq(),
            status,
        })
    }

    fn repos(&self, Repos { from, count }: &Repos, ctx: &mut Ctx<'_, Self>) -> Result<Vec<Repo>, Halt> {
        let count = (*count as usize).min(limit!(ctx, PAGE, 2));
        let mut repos = self.intake.list(from, count, &mut ctx.disk())?;
        for repo in repos.iter_mut().filter(|repo| self.draw(repo.did.as_bytes()) < self.config.taken_down) {
            repo.status.get_or_insert_with(|| TAKEN_DOWN.to_owned());
        }
        Ok(repos)
    }
}
