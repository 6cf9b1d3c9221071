//! The mesh: follows every server itself, and says what it has seen there.
//!
//! Its log makes each sighting final, so that readers get every event once. The crawler tells it which servers there are. Sightings
//! are numbered as entries of the log, so some numbers are left out.

use crate::fact::{Fact, id};
use crate::message::{Crawl, Follow, Hosts, Resolve, Sighting, Subscribe, Verify};
use crate::stream::guard::{self, Guard};
use crate::stream::intake::{self, Arrival, Intake, New, Progress, Recalled, What};
use crate::stream::parts::fitting;
use crate::stream::watchdog::Watchdog;
use component::{Call, Ctx, Reply, Request, Service};
use contract::{Duration, Halt, limit, mark};
use journal::Log;
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;
use std::sync::Arc;

/// Sightings in one reply.
const PAGE: usize = 100;
/// Bytes of entries that are written at once.
const WRITE_BYTES: usize = 256 * 1024;

component::config! {
    /// Configuration of the mesh.
    pub struct Config {
        intake: Arc<intake::Config> = part(),
        guard: Arc<guard::Config> = part(),
        sightings: usize = count(100_000, 10..=10_000_000, "commits that the mesh keeps for the audit"),
    }
}

component::hears! {
    /// Messages that the mesh receives.
    pub enum Heard {
        /// From the crawler.
        Crawl(Request<Crawl>),
        /// From readers.
        Follow(Request<Follow>),
        /// A request for the followed servers.
        Hosts(Request<Hosts>),
        /// From servers.
        Batch(Reply<Subscribe>),
        /// From the directory.
        Resolved(Reply<Resolve>),
        /// From workers.
        Verified(Reply<Verify>),
    }
}

/// An entry of the log.
#[derive(Clone, Debug, Serialize, Deserialize)]
enum Entry {
    /// An event, as 0.1.0 wrote it.
    Event {
        /// The address of the server, and the event's number there.
        server: (String, u64),
        did: String,
        what: What,
    },
    /// A checkpoint of servers or accounts, as 0.1.0 wrote it.
    Recalled(Recalled),
    /// An event, and where its server is resumed after it.
    Passed { server: (String, u64), did: String, what: What, progress: Progress },
}

/// The mesh.
#[derive(Clone, Debug)]
pub struct Mesh {
    config: Arc<Config>,
    log: Log<Entry>,
    intake: Intake,
    watchdog: Watchdog,
    /// Events that are seen as soon as they are durable.
    unwritten: VecDeque<Entry>,
    sightings: VecDeque<Sighting>,
    waiting: Vec<Waiting>,
}

/// A reader that gets its reply as soon as there is a sighting after its last one.
#[derive(Clone, Debug)]
struct Waiting {
    call: Call<Follow>,
    after: u64,
}

impl Service for Mesh {
    type Config = Config;
    type Heard = Heard;
    /// Time to write the queued events together.
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let mut entries = Vec::new();
        let log = Log::open("mesh.log", ctx, |entry| entries.push(entry))?;
        let mut intake = Intake::new("mesh", &config.intake, Some(Guard::new(&config.guard)), None).overtaking();
        intake.attach(ctx)?;
        let first = log.start();
        let mut mesh = Mesh {
            config: Arc::clone(config),
            log,
            intake,
            watchdog: Watchdog::default(),
            unwritten: VecDeque::new(),
            sightings: VecDeque::new(),
            waiting: Vec::new(),
        };
        for (number, entry) in (first..).zip(entries) {
            match entry {
                Entry::Event { server, did, what } => {
                    mesh.intake.replay(number, &server, &did, &what, None, ctx)?;
                    mesh.add_sighting(number, server, did, what, ctx);
                }
                Entry::Passed { server, did, what, progress } => {
                    mesh.intake.replay(number, &server, &did, &what, Some(progress), ctx)?;
                    mesh.add_sighting(number, server, did, what, ctx);
                }
                Entry::Recalled(recalled) => mesh.intake.migrate(recalled, ctx)?,
            }
        }
        mesh.intake.trim(mesh.log.next() - 1, ctx)?;
        // The others follow when the crawler names them again.
        let known: Vec<String> = mesh.intake.servers().map(str::to_owned).collect();
        for server in &known {
            mesh.intake.open(server, ctx);
        }
        mesh.watchdog.progress(ctx);
        Ok(mesh)
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        if matches!(heard, Heard::Batch(Reply { answer: Some(_), .. })) {
            self.watchdog.progress(ctx);
        }
        // Some request is always open, so at least its timeout gets here.
        self.watchdog.check(&self.intake, ctx);
        self.intake.repeat_lookups(ctx);
        let mut arrival = match heard {
            Heard::Crawl(Request { call, question }) => {
                for server in question.addresses() {
                    self.intake.open(&server, ctx);
                }
                call.reply((), ctx);
                return Ok(());
            }
            Heard::Follow(Request { call, question }) => {
                // A repeated request replaces the waiting one.
                self.waiting.retain(|waiting| waiting.call.id != call.id);
                self.waiting.push(Waiting { call, after: question.after });
                self.reply_to_waiting(ctx);
                return Ok(());
            }
            Heard::Hosts(Request { call, question }) => {
                call.reply(fitting(self.intake.hosts(&question, ctx.now()), ctx.message_bytes_max()), ctx);
                return Ok(());
            }
            Heard::Batch(answer) => self.intake.on_batch(answer, ctx),
            Heard::Resolved(answer) => self.intake.on_resolved(answer, ctx),
            Heard::Verified(answer) => self.intake.on_verified(answer, ctx),
        };
        while let Some(Arrival { server: (server, seq), did, what, .. }) = arrival {
            // An `#identity` is logged too, or a restart would repeat its lookup.
            if !matches!(what, What::Restated) {
                self.intake.note(server, &did, &what);
                let progress = self.intake.advance(server);
                let server = (self.intake.address(server).to_owned(), seq);
                self.unwritten.push_back(Entry::Passed { server, did, what, progress });
            }
            arrival = self.intake.go_on(server as usize, ctx);
        }
        if !self.unwritten.is_empty() || self.intake.is_unsettled() {
            ctx.set_timer((), Duration::ZERO);
        }
        Ok(())
    }

    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        self.intake.before_write(ctx)?;
        while !self.unwritten.is_empty() {
            let fit = fitting(&self.unwritten, limit!(ctx, WRITE_BYTES, 256)).len();
            let entries: Vec<Entry> = self.unwritten.drain(..fit).collect();
            let first = self.log.append_all(&entries, &mut ctx.disk())?;
            for (number, entry) in (first..).zip(entries) {
                let Entry::Passed { server, did, what, .. } = entry else { unreachable!("only events were written") };
                self.add_sighting(number, server, did, what, ctx);
            }
        }
        self.intake.settle(ctx);
        self.reply_to_waiting(ctx);
        self.cut_log(ctx)
    }
}

impl Mesh {
    /// Notes a sighting, if the event is a commit.
    fn add_sighting(&mut self, number: u64, server: (String, u64), did: String, what: What, ctx: &mut Ctx<'_, Self>) {
        let What::Commit(New { head, key }) = what else { return };
        ctx.emit(Fact::Seen { number, did: did.clone(), rev: head.rev.to_string(), commit: id(&head.commit) });
        self.sightings.push_back(Sighting { number, server, did, rev: head.rev, commit: head.commit, key });
        if self.sightings.len() > self.config.sightings {
            self.sightings.pop_front();
        }
    }

    /// Answers the readers for whom there is something new.
    fn reply_to_waiting(&mut self, ctx: &mut Ctx<'_, Self>) {
        let last = self.sightings.back().map_or(0, |last| last.number);
        for Waiting { call, after } in self.waiting.extract_if(.., |waiting| waiting.after < last) {
            let next = self.sightings.partition_point(|sighting| sighting.number <= after);
            let page = self.sightings.range(next..).take(limit!(ctx, PAGE, 8));
            call.reply(fitting(page.cloned(), ctx.message_bytes_max()), ctx);
        }
    }

    /// Cuts the log once half of it is no longer needed, and bounds the accounts in memory.
    fn cut_log(&mut self, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let next = self.log.next();
        let oldest = self.sightings.front().map_or(next, |sighting| sighting.number);
        let needless = oldest - self.log.start();
        if needless > (next - oldest).max(self.config.sightings as u64) || needless > 0 && ctx.choose("mesh.cut_soon") {
            // The cut removes events that a restart would otherwise replay into the accounts.
            self.intake.checkpoint(next - 1, ctx)?;
            ctx.mark(mark!("mesh.log_cut", start = oldest));
            self.log.cut_before(oldest, &mut ctx.disk())?;
        }
        self.intake.trim(next - 1, ctx)
    }
}
