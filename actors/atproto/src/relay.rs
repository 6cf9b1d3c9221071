//! A relay: follows all servers, and passes their events on as one stream with numbers of its own.
//!
//! Events are numbered as entries of its log, so some numbers are left out. Those that have come meanwhile are written together.
//! The log keeps a window of events for consumers, and what the relay knows of servers and accounts.
//!
//! It has a policy, of which it informs those who ask: it passes on a limited number of accounts of each server, and may have
//! taken accounts down. A relay in a simulation can also hide commits and deny it, so that the audit has something to find.

use crate::fact::{Fact, id};
use crate::message::{self, Crawl, Hosts, Repo, Repos, Resolve, Standing, Subscribe, Verify};
use crate::stream::intake::{self, Arrival, Intake, New, Recalled, Rounds, What};
use crate::stream::limits;
use crate::stream::outlet::{self, Outlet};
use crate::wire::{Cid, Frame};
use component::{Answer, Ask, Ctx, Service};
use contract::{Blob, Duration, Halt, mark};
use journal::Log;
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;
use std::sync::Arc;

/// Bytes of events that are written at once. An event that exceeds this is the last one.
const WRITE_BYTES: usize = 64 * 1024;
/// Accounts in one answer.
const PAGE: usize = 1_000;
/// Servers, at most. Others are not followed.
const SERVERS_MAX: usize = 200_000;
/// The status of an account beyond `server_accounts`.
const THROTTLED: &str = "throttled";

component::config! {
    /// Configuration of a relay.
    pub struct Config {
        intake: Arc<intake::Config> = part(),
        outlet: Arc<outlet::Config> = part(),
        limits: Arc<limits::Config> = part(),
        server_accounts: u64 = count(100, 1..=100_000_000, "accounts of each server whose events are passed on"),
        taken_down: u64 = count(0, 0..=1_000, "accounts out of a thousand that the relay has taken down"),
        hidden: u64 = count(0, 0..=1_000, "commits out of a thousand that the relay hides without saying so"),
    }
}

component::hears! {
    /// Messages that a relay receives.
    pub enum Heard {
        /// From consumers.
        Subscribe(Ask<Subscribe>),
        /// From those who want to know why something does not come.
        Standing(Ask<message::Ask>),
        /// From servers that want to be followed.
        Crawl(Ask<Crawl>),
        /// From those who want to know which servers it follows.
        Hosts(Ask<Hosts>),
        /// From those who want to know which accounts it has.
        Repos(Ask<Repos>),
        /// From servers.
        Batch(Answer<Subscribe>),
        /// From the directory.
        Resolved(Answer<Resolve>),
        /// From workers.
        Verified(Answer<Verify>),
    }
}

/// An entry of the log.
#[derive(Clone, Debug, Serialize, Deserialize)]
enum Entry {
    /// An event that was passed on.
    Event(Event),
    /// What has followed from earlier entries.
    Recalled(Recalled),
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Event {
    /// The number of the entry, and of the event.
    seq: u64,
    /// The address of the server, and the event's number there.
    server: (String, u64),
    did: String,
    what: What,
    /// The event with the relay's own number.
    message: Blob,
}

/// What a relay is woken for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// Consumers get a sign of life.
    KeepAlive,
    /// All events that were there are dealt with.
    Write,
    /// A server had reached its limits, and may go on.
    GoOn(u32),
}

/// A relay.
#[derive(Clone, Debug)]
pub struct Relay {
    config: Arc<Config>,
    log: Log<Entry>,
    /// Servers that want to be followed. They are apart, so that the first event is the log's first entry.
    named: Log<String>,
    intake: Intake,
    /// Events that are passed on as soon as they are durable.
    unwritten: VecDeque<Arrival>,
    outlet: Outlet,
    rounds: Rounds,
}

impl Service for Relay {
    type Config = Config;
    type Heard = Heard;
    type Timer = Timer;

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let mut entries = Vec::new();
        let log = Log::open("relay.log", ctx, |entry| entries.push(entry))?;
        let mut servers = Vec::new();
        let named = Log::open("relay.servers", ctx, |server| servers.push(server))?;
        let intake = Intake::new("relay", &config.intake, None, Some(Arc::clone(&config.limits)));
        let (unwritten, outlet, rounds) = (VecDeque::new(), Outlet::default(), Rounds::default());
        let mut relay = Relay { config: Arc::clone(config), log, named, intake, unwritten, outlet, rounds };
        relay.outlet.forget(relay.log.start() - 1);
        for entry in entries {
            match entry {
                Entry::Event(event) => {
                    let (server, seq) = &event.server;
                    relay.intake.restore(server, *seq, &event.did, &event.what);
                    relay.apply(event, ctx);
                }
                Entry::Recalled(recalled) => relay.intake.recall(recalled),
            }
        }
        servers.iter().for_each(|server| relay.intake.open(server, ctx));
        ctx.set_timer(Timer::KeepAlive, config.outlet.keep_alive);
        Ok(relay)
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let arrival = match heard {
            Heard::Subscribe(ask) => {
                self.outlet.serve(&ask, &self.config.outlet, ctx);
                return Ok(());
            }
            Heard::Standing(Ask { call, question }) => {
                // What the relay has dealt with is on its stream by then.
                self.write_all(ctx)?;
                call.answer(self.standing(&question, ctx), ctx);
                return Ok(());
            }
            Heard::Crawl(Ask { call, question }) => {
                self.follow(&question, ctx)?;
                call.answer((), ctx);
                return Ok(());
            }
            Heard::Hosts(Ask { call, question }) => {
                call.answer(self.intake.hosts(&question, ctx.now()), ctx);
                return Ok(());
            }
            Heard::Repos(Ask { call, question }) => {
                call.answer(self.repos(&question), ctx);
                return Ok(());
            }
            Heard::Batch(answer) => self.intake.on_batch(answer, ctx),
            Heard::Resolved(answer) => self.intake.on_resolved(answer, ctx),
            Heard::Verified(answer) => self.intake.on_verified(answer, ctx),
        };
        self.take(arrival, ctx);
        Ok(())
    }

    fn wake(&mut self, timer: Timer, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match timer {
            Timer::KeepAlive => {
                self.outlet.keep_alive(ctx);
                ctx.set_timer(Timer::KeepAlive, self.config.outlet.keep_alive);
            }
            Timer::Write => self.write_all(ctx)?,
            Timer::GoOn(server) => {
                let arrival = self.intake.go_on(server as usize, ctx);
                self.take(arrival, ctx);
            }
        }
        Ok(())
    }
}

impl Relay {
    /// Takes in an event, and everything after it that is ready.
    fn take(&mut self, mut arrival: Option<Arrival>, ctx: &mut Ctx<'_, Self>) {
        while let Some(it) = arrival {
            let server = it.server.0;
            if self.passes(&it, ctx) {
                self.intake.note(server, &it.did, &it.what);
                self.unwritten.push_back(it);
            }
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

    /// Makes events durable, and tells consumers.
    fn write_all(&mut self, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let (before, mut count) = (self.outlet.seq(), 0);
        while !self.unwritten.is_empty() {
            let (mut events, mut bytes) = (Vec::new(), 0);
            while let Some(it) = self.unwritten.pop_front_if(|_| bytes < WRITE_BYTES) {
                bytes += it.message.len();
                events.push(Entry::Event(self.event(it, self.log.next() + events.len() as u64)));
            }
            count += events.len();
            self.log.append_all(&events, &mut ctx.disk())?;
            for entry in events {
                let Entry::Event(event) = entry else { unreachable!("only events were written") };
                self.apply(event, ctx);
            }
        }
        self.intake.settle(ctx);
        if count > 0 {
            self.outlet.tell(before, ctx);
            self.shorten(count, ctx)?;
        }
        Ok(())
    }

    /// Writes again what is known, and removes from the log what nobody needs any more.
    fn shorten(&mut self, events: usize, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let oldest = self.outlet.oldest().unwrap_or(self.log.next());
        for recalled in self.rounds.go_on(&self.intake, &self.log, oldest, self.log.next(), events) {
            self.log.append(&Entry::Recalled(recalled), ctx)?;
        }
        if let Some(start) = self.rounds.end(oldest) {
            ctx.mark(mark!("relay.log_cut", start = start));
            self.log.cut_before(start, &mut ctx.disk())?;
        }
        Ok(())
    }

    fn apply(&mut self, Event { seq, did, what, message, .. }: Event, ctx: &mut Ctx<'_, Self>) {
        if let What::Commit(New { head, .. }) = what {
            ctx.state(Fact::Relayed { seq, did, rev: head.rev.to_string(), commit: id(&head.commit) });
        }
        self.outlet.add(seq, message, &self.config.outlet);
    }

    /// Follows servers that want it.
    fn follow(&mut self, crawl: &Crawl, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let room = SERVERS_MAX.saturating_sub(self.intake.servers().count());
        let is_known = |address: &String| self.intake.find(address).is_some();
        let (known, mut new): (Vec<String>, Vec<String>) = crawl.addresses().partition(is_known);
        if new.len() > room {
            ctx.mark(mark!("relay.servers_full", limit = SERVERS_MAX));
        }
        new.truncate(room);
        if !new.is_empty() {
            self.named.append_all(&new, &mut ctx.disk())?;
        }
        known.iter().chain(&new).for_each(|address| self.intake.open(address, ctx));
        Ok(())
    }

    /// Why an account's events are not passed on.
    fn bars(&self, server: u32, did: &str) -> Option<&'static str> {
        let has_room =
            self.intake.accounts(server) < self.config.server_accounts || self.intake.has_account(server, did);
        if self.draw(did.as_bytes()) < self.config.taken_down {
            Some("takendown")
        } else {
            (!has_room).then_some(THROTTLED)
        }
    }

    /// A number below 1,000 that depends on the bytes alone, so that a restart changes no decision.
    fn draw(&self, bytes: &[u8]) -> u64 {
        id(&Cid::of_raw(bytes)) % 1_000
    }

    /// Whether the relay passes an event on.
    fn passes(&self, Arrival { server, did, what, .. }: &Arrival, ctx: &mut Ctx<'_, Self>) -> bool {
        let new = if let What::Commit(new) = what { Some(new) } else { None };
        if let Some(why) = self.bars(server.0, did) {
            if why == THROTTLED {
                let server = self.intake.address(server.0).to_owned();
                ctx.mark(mark!("relay.accounts_full", server = server, limit = "server_accounts"));
            }
            if let Some(New { head, .. }) = new {
                ctx.state(Fact::Barred { did: did.clone(), commit: id(&head.commit), why: why.to_owned() });
            }
            return false;
        }
        let is_hidden = |New { head, .. }: &&New| self.draw(head.commit.as_bytes()) < self.config.hidden;
        if let Some(New { head, .. }) = new.filter(is_hidden) {
            ctx.state(Fact::Hidden { did: did.clone(), commit: id(&head.commit) });
            return false;
        }
        true
    }

    /// The event with the relay's number.
    fn event(&self, Arrival { server: (server, number), did, what, message }: Arrival, seq: u64) -> Event {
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

/// What the relay says about itself.
impl Relay {
    fn standing(&self, question: &message::Ask, ctx: &Ctx<'_, Self>) -> Standing {
        let server = self.intake.find(&question.server);
        Standing {
            server_seq: server.map_or(0, |server| self.intake.seq(server)),
            is_slowed: server.is_some_and(|server| self.intake.is_slowed(server, ctx.now())),
            seq: self.outlet.seq(),
            status: server.and_then(|server| self.bars(server, &question.did)).map(str::to_owned),
        }
    }

    fn repos(&self, Repos { from, count }: &Repos) -> Vec<Repo> {
        let mut repos: Vec<Repo> = self.intake.repos(from).take((*count as usize).min(PAGE)).collect();
        for repo in &mut repos {
            let barred = self.intake.find(&repo.server).and_then(|server| self.bars(server, &repo.did));
            repo.status = repo.status.take().or(barred.map(str::to_owned));
        }
        repos
    }
}
