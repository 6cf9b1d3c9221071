//! The mesh: follows every server itself, and says what it has seen there.
//!
//! Its log makes each sighting final, so that readers get every event once. The crawler tells it which servers there are. Sightings
//! are numbered as entries of the log, so some numbers are left out.

mod sightings;

use crate::audit::events::{Event, FollowEvents, Kind, Reused, microseconds};
use crate::fact::{Fact, id};
use crate::message::{Crawl, Follow, Hosts, Resolve, Subscribe, Verify};
use crate::stream::guard::{self, Guard};
use crate::stream::intake::{self, Arrival, Intake, New, OldProgress, Progress, Recalled, What};
use crate::stream::parts::fitting;
use crate::stream::watchdog::Watchdog;
use crate::wire::Frame;
use component::{Ctx, Reply, Request, Service};
use contract::{Duration, Halt, limit, mark};
use log::Log;
use serde::{Deserialize, Serialize};
use sightings::{Reader, Sightings};
use std::collections::VecDeque;
use std::sync::Arc;

/// Bytes of entries that are written at once.
const WRITE_BYTES: usize = 256 * 1024;

component::config! {
    /// Configuration of the mesh.
    pub struct Config {
        intake: Arc<intake::Config> = part(),
        guard: Arc<guard::Config> = part(),
        sightings: usize = count(100_000, 10..=10_000_000, "commits that the mesh keeps for the audit"),
        audits: usize = nodes_of("audit"),
    }
}

component::hears! {
    /// Messages that the mesh receives.
    pub enum Heard {
        /// From the crawler.
        Crawl(Request<Crawl>),
        /// From readers.
        Follow(Request<Follow>),
        /// From the audit.
        FollowEvents(Request<FollowEvents>),
        /// From the audit.
        Reused(Request<Reused>),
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
    /// An event, and where its server is resumed after it, as 0.1.1 wrote it.
    Passed { server: (String, u64), did: String, what: What, progress: OldProgress },
    /// The same, with what the audit needs to know of the event's frame, as 0.1.2 wrote it.
    FramedWithoutAnchor { server: (String, u64), did: String, what: What, progress: OldProgress, origin: Origin },
    /// An event, its frame, and where its server is resumed after it.
    Framed { server: (String, u64), did: String, what: What, progress: Progress, origin: Origin },
}

/// The frame in which an event came.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum Origin {
    /// The frame was not logged, or the intake made the event itself.
    Unknown,
    Commit,
    Sync,
    /// An `#account` or `#identity` with this date, in microseconds since 1970.
    Dated(i64),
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
    sightings: Sightings,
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
            sightings: Sightings::new(first, config.audits > 0),
        };
        for (number, entry) in (first..).zip(entries) {
            match &entry {
                Entry::Event { server, did, what } => mesh.intake.replay(number, server, did, what, None, ctx)?,
                Entry::Passed { server, did, what, progress }
                | Entry::FramedWithoutAnchor { server, did, what, progress, .. } => {
                    mesh.intake.replay(number, server, did, what, Some(progress.clone().into()), ctx)?;
                }
                Entry::Framed { server, did, what, progress, .. } => {
                    mesh.intake.replay(number, server, did, what, Some(progress.clone()), ctx)?;
                }
                Entry::Recalled(recalled) => mesh.intake.migrate(recalled.clone(), ctx)?,
            }
            if let Entry::Framed { server, did, what, origin: Origin::Dated(time), .. }
            | Entry::FramedWithoutAnchor { server, did, what, origin: Origin::Dated(time), .. } = &entry
            {
                mesh.intake.replay_change(number, server, did, what, *time);
            }
            mesh.add_sighting(number, entry, ctx);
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
                self.sightings.serve(Reader::Commits(call), question.after, ctx);
                return Ok(());
            }
            Heard::FollowEvents(request) => {
                self.sightings.follow(&request, self.log.next() - 1, ctx);
                return Ok(());
            }
            Heard::Reused(Request { call, question }) => {
                call.reply(self.intake.reused(&question.server), ctx);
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
        while let Some(Arrival { server: (server, seq), did, what, message }) = arrival {
            // An `#identity` is logged too, or a restart would repeat its lookup.
            if !matches!(what, What::Restated) {
                let origin = self.origin(server, &message);
                self.intake.note(server, &did, &what);
                let progress = self.intake.advance(server);
                let server = (self.intake.address(server).to_owned(), seq);
                self.unwritten.push_back(Entry::Framed { server, did, what, progress, origin });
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
                self.add_sighting(number, entry, ctx);
            }
        }
        self.intake.settle(ctx);
        self.sightings.reply_to_waiting(ctx);
        self.cut_log(ctx)
    }
}

impl Mesh {
    fn origin(&mut self, server: u32, message: &[u8]) -> Origin {
        match Frame::decode(message) {
            Ok(Frame::Commit(_)) => Origin::Commit,
            Ok(Frame::Sync(_)) => Origin::Sync,
            Ok(Frame::Account(event)) if !self.intake.has_inserted(server, event.did) => {
                Origin::Dated(microseconds(event.time))
            }
            Ok(Frame::Identity(event)) => Origin::Dated(microseconds(event.time)),
            _ => Origin::Unknown,
        }
    }

    /// Makes a sighting of a durable entry, if the audit can recognise its event on a relay's stream.
    fn add_sighting(&mut self, number: u64, entry: Entry, ctx: &mut Ctx<'_, Self>) {
        let ((server, seq), did, what, origin) = match entry {
            Entry::Event { server, did, what } | Entry::Passed { server, did, what, .. } => {
                (server, did, what, Origin::Unknown)
            }
            Entry::Framed { server, did, what, origin, .. }
            | Entry::FramedWithoutAnchor { server, did, what, origin, .. } => (server, did, what, origin),
            Entry::Recalled(_) => return,
        };
        let kind = match (what, origin) {
            (What::Commit(New { head, key }), _) => {
                ctx.emit(Fact::Seen { number, did: did.clone(), rev: head.rev.to_string(), commit: id(&head.commit) });
                Kind::Commit { rev: head.rev, commit: head.commit, key, may_be_sync: origin != Origin::Commit }
            }
            (What::Account(status), Origin::Dated(time)) => Kind::Account { status, time },
            (What::Identity, Origin::Dated(time)) => Kind::Identity { time },
            _ => return,
        };
        let unaudited_max = sightings::unaudited_max(ctx);
        self.sightings.add(Event { number, server, seq, did, kind }, self.config.sightings, unaudited_max);
    }

    /// Cuts the log once half of it is no longer needed, and bounds the accounts in memory.
    fn cut_log(&mut self, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let next = self.log.next();
        let oldest = self.sightings.oldest().unwrap_or(next);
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
