//! A consumer of the relay behind a front of its own. It connects with various cursors, and reads at its own pace.

use crate::front::{Feed, INCOMPLETE, Session, Step, partial_commit};
use crate::message::{Replay, Subscribe};
use crate::testing::oracles::replays::Fact;
use crate::wire::frame::{CommitEvent, RecordOp};
use crate::wire::{Blocks, Frame};
use component::config::{Given, Place, Source};
use component::{Ctx, Reply, Service, To, once};
use contract::plan::PlanError;
use contract::{Duration, Halt, mark};
use std::sync::Arc;

/// Longer than the relay's longest `keep_alive`.
const TIMEOUT: Duration = Duration::from_secs(4);

component::config! {
    /// Configuration of a consumer.
    pub struct Config {
        relay: To<Subscribe> = at("relay", "relay"),
        archive: Archive = at("archive", "archive"),
        connections: u32 = count(8, 1..=1_000, "cursors that a consumer tries; it stays with the last"),
        stays: Duration = millis(1_500, 10..=60_000, "time after which a consumer tries another cursor"),
        reads: Duration = millis(10, 1..=5_000, "time that a consumer takes for a batch of events"),
        feed_bytes: usize = bytes(65_536, 1..=1 << 30, "events that the front keeps for live consumers"),
        client: u32 = index(),
    }
}

/// The archive, if the scenario has one.
#[derive(Clone, Copy, Debug)]
pub struct Archive(Option<To<Replay>>);

impl Given for Archive {
    fn given(field: &'static str, source: Source, place: &Place<'_>) -> Result<Self, PlanError> {
        let exists = place.site.directory.count("archive") > 0;
        exists.then(|| Given::given(field, source, place)).transpose().map(Archive)
    }
}

component::hears! {
    /// Messages that a consumer receives.
    pub enum Heard {
        /// From the relay, for the feed or the session.
        Relay(Reply<Subscribe>),
        /// From the archive.
        Archive(Reply<Replay>),
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    Step,
    OtherCursor,
}

#[derive(Clone, Debug)]
pub struct Consumer {
    config: Arc<Config>,
    feed: Feed,
    feed_request: u64,
    session: Option<Session>,
    session_request: Option<u64>,
    connections: u32,
    /// Where the next connection starts.
    cursor: Option<u64>,
    /// The events that it has received.
    seqs: Vec<u64>,
}

impl Service for Consumer {
    type Config = Config;
    type Heard = Heard;
    type Timer = Timer;

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let feed = Feed::new(ctx.random(), config.feed_bytes);
        let feed_request = ctx.request(config.relay, feed.request(), once(TIMEOUT));
        ctx.set_timer(Timer::OtherCursor, Duration::ZERO);
        Ok(Consumer {
            config: Arc::clone(config),
            feed,
            feed_request,
            session: None,
            session_request: None,
            connections: 0,
            cursor: None,
            seqs: vec![0],
        })
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let mut is_awaited = |id: u64| self.session_request.take_if(|request| *request == id).is_some();
        match (heard, &mut self.session) {
            (Heard::Relay(Reply { id, answer, .. }), _) if id == self.feed_request => {
                if let Some(batch) = answer {
                    self.feed.on_reply(batch);
                }
                self.feed_request = ctx.request(self.config.relay, self.feed.request(), once(TIMEOUT));
            }
            (Heard::Relay(reply), Some(session)) if is_awaited(reply.id) => session.on_relay(reply.answer),
            (Heard::Archive(reply), Some(session)) if is_awaited(reply.id) => session.on_archive(reply.answer),
            _ => {}
        }
        self.step(ctx)
    }

    fn wake(&mut self, timer: Timer, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        if timer == Timer::OtherCursor {
            self.connections += 1;
            let is_last = self.connections == self.config.connections;
            self.cursor = match ctx.random_below(4) {
                0 if !is_last => None,
                1 => Some(0),
                _ => Some(self.seqs[ctx.random_below(self.seqs.len() as u64) as usize]),
            };
            self.session = None;
            self.session_request = None;
            if is_last {
                ctx.mark(mark!("workload.done", client = self.config.client));
            } else {
                ctx.set_timer_about(Timer::OtherCursor, self.config.stays);
            }
        }
        self.step(ctx)
    }
}

impl Consumer {
    fn step(&mut self, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        if self.session_request.is_some() || ctx.timer_is_set(Timer::Step) {
            return Ok(());
        }
        let Archive(archive) = self.config.archive;
        let session = self.session.get_or_insert_with(|| {
            ctx.emit(Fact::Connected { cursor: self.cursor });
            Session::new(self.cursor, archive.is_some(), &self.feed)
        });
        match session.step(&self.feed) {
            Step::Send(messages) => {
                for message in &messages {
                    self.read(message, ctx)?;
                }
                ctx.set_timer_about(Timer::Step, self.config.reads);
            }
            Step::AskRelay(request) => {
                self.session_request = Some(ctx.request(self.config.relay, request, once(TIMEOUT)));
            }
            Step::AskArchive(request) => {
                self.session_request = archive.map(|to| ctx.request(to, request, once(TIMEOUT)));
            }
            Step::Wait => {}
            Step::Pause(pause) => ctx.set_timer(Timer::Step, pause),
            Step::Close(_) => {
                self.session = None;
                ctx.set_timer_about(Timer::Step, self.config.stays);
            }
        }
        Ok(())
    }

    fn read(&mut self, message: &[u8], ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let frame = Frame::decode(message).map_err(|error| Halt::new(format!("the front sent no frame: {error}")))?;
        if let Some(seq) = frame.seq() {
            self.cursor = Some(seq);
            self.seqs.push(seq);
            ctx.emit(Fact::Got { seq });
        }
        match frame {
            Frame::Commit(event) => report(&event, false, ctx),
            Frame::Sync(_) => {
                if let Some(Ok(Frame::Commit(event))) = partial_commit(message).as_deref().map(Frame::decode) {
                    report(&event, true, ctx);
                }
            }
            Frame::Account(event) if event.status == Some("deleted") => {
                ctx.emit(Fact::AccountDeleted { seq: event.seq, did: event.did.to_owned() });
            }
            Frame::Info(notice) => ctx.emit(Fact::Outdated { is_lasting: notice.message == Some(INCOMPLETE) }),
            Frame::Error(error) => ctx.emit(Fact::Refused { error: error.error.to_owned() }),
            _ => {}
        }
        Ok(())
    }
}

fn report(event: &CommitEvent<'_>, is_partial: bool, ctx: &mut Ctx<'_, Consumer>) {
    let blocks = Blocks::read(event.blocks);
    let has_block = |cid| blocks.as_ref().is_ok_and(|blocks| blocks.get(&cid).is_some());
    let is_whole = is_partial || event.ops.iter().filter_map(|op| op.cid).chain([event.commit]).all(has_block);
    let paths = |has: &dyn Fn(&RecordOp<'_>) -> bool| -> Vec<String> {
        event.ops.iter().filter(|op| has(op)).map(|op| op.path.to_owned()).collect()
    };
    // A block that two records share stays until both are deleted.
    let written =
        paths(&|op| op.cid.is_some_and(has_block) && event.ops.iter().filter(|other| other.cid == op.cid).count() == 1);
    let is_carried = |cid| has_block(cid) && event.ops.iter().all(|op| op.cid != Some(cid));
    for path in paths(&|op| op.cid.is_none() && op.prev.is_some_and(is_carried)) {
        ctx.emit(Fact::Carried { seq: event.seq, path });
    }
    ctx.emit(Fact::Commit {
        seq: event.seq,
        did: event.repo.to_owned(),
        written,
        deleted: paths(&|op| op.cid.is_none()),
        is_whole,
    });
}
