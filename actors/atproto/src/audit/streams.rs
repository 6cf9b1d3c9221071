//! Reads the mesh's sightings and the relay's stream.

use super::doubts::Cause;
use super::events::{Event, FollowEvents, Followed, Kind, Name, microseconds};
use super::introduction::{self, RelayName};
use super::report::Verdict;
use super::state::Change;
use super::{Audit, Question, planted, wall_us};
use crate::fact::Fact;
use crate::message::{Ask, Batch, Standing, Subscribe};
use crate::planted::Defect;
use crate::stream::parts::Joiner;
use crate::wire::Frame;
use crate::wire::frame::AccountEvent;
use component::{Ctx, Reply, once};
use contract::{Blob, Duration, Halt, Time, mark};

/// With more open events, the server that has the most loses its oldest ones.
const OPEN_MAX: usize = 200_000;
/// After a gap, the audit reads at most this many old events. The public relay's window has over a hundred million.
const BACKLOG_MAX: u64 = 50_000;
/// The progress that another relay reports can be this old. The reference relay stores it every 4 s.
const PROGRESS_AGE: Duration = Duration::from_secs(5);

/// The connection to the relay.
#[derive(Clone, Debug, Default)]
pub(super) struct RelayStream {
    connection: u64,
    joiner: Joiner,
    /// Whether the last request has ended, and the next one waits until its events are durable.
    is_due: bool,
    /// Whether the relay has replied since the start. Until then it may be another one than the state describes.
    pub has_replied: bool,
    /// The last sign of life.
    heard: Option<Time>,
    /// How long the stream has been alive in all. Events become overdue by this clock.
    pub alive: Duration,
    /// Whether the audit has yet to learn, after a gap, how far ahead the relay is.
    needs_head: bool,
    /// Until this time, another relay may report its progress from before the end of the last gap, which is too low for a base.
    pub stale_until: Time,
}

/// The mesh.
impl Audit {
    pub(super) fn follow(&self, ctx: &mut Ctx<'_, Self>) {
        if ctx.open::<FollowEvents>() == 0 {
            ctx.request(self.config.mesh, self.state.cursors.mesh, self.retry(ctx));
        }
    }

    pub(super) fn on_events(&mut self, reply: Option<Followed>, ctx: &mut Ctx<'_, Self>) {
        match reply {
            None => {}
            Some(Followed::Events(events)) => self.add_sightings(events, ctx),
            Some(Followed::Diverged { last }) => {
                // The mesh will see events again whose arrival the audit has already matched and forgotten.
                self.note_gap(self.state.cursors.relay, ctx);
                self.apply(Change::MeshRewound { after: last });
            }
        }
    }

    fn add_sightings(&mut self, events: Vec<Event>, ctx: &mut Ctx<'_, Self>) {
        for event in events {
            if event.number <= self.state.cursors.mesh.after {
                continue;
            }
            let server = event.server.clone();
            self.doubt_after_sighting(&event, ctx);
            self.apply(Change::Sighted { event: Box::new(event), at_us: wall_us(ctx) });
            let id = self.state.cursors.sightings;
            if self.state.open.contains_key(&id) {
                self.agenda.fresh.insert(id, self.stream.alive);
            }
            self.check_base(&server, ctx);
            if self.agenda.servers.get(&server).is_some_and(|watch| watch.wants_base) {
                self.agenda.poll_at(&server, ctx.now());
            }
        }
        if self.state.open.len() > OPEN_MAX {
            ctx.mark(mark!("audit.open_full", limit = OPEN_MAX));
            for id in self.state.surplus(OPEN_MAX / 100) {
                self.judge(id, Verdict::Unverifiable, ctx);
            }
        }
    }

    fn doubt_after_sighting(&mut self, event: &Event, ctx: &Ctx<'_, Self>) {
        let is_open = || self.state.doubts.is_open(Name::of_commits(&event.did));
        let cause = match &event.kind {
            // Its server may remove its commits from the stream before the relay has read them.
            Kind::Account { status: Some(status), .. } if status == "deleted" => Cause::Inactive,
            // It has no history that would show a key or server that it has had in between.
            Kind::Identity { time } if event.did.starts_with("did:web:") && !is_open() => {
                Cause::Ended { at_us: wall_us(ctx), date_us: u64::try_from(*time).unwrap_or(0) }
            }
            _ => return,
        };
        self.doubt(&event.did, cause);
    }
}

/// The relay.
impl Audit {
    fn reconnect(&mut self, ctx: &mut Ctx<'_, Self>) {
        self.stream.connection = ctx.random();
        self.stream.is_due = true;
    }

    /// Requests the next events, unless a request is open.
    pub(super) fn subscribe(&mut self, ctx: &mut Ctx<'_, Self>) {
        if !std::mem::take(&mut self.stream.is_due) {
            return;
        }
        let cursor = Some(self.stream.joiner.cursor(self.state.cursors.relay));
        let request = Subscribe { server: introduction::VIEW.to_owned(), connection: self.stream.connection, cursor };
        ctx.request(self.config.relay, request, once(self.config.patience));
    }

    pub(super) fn on_batch(&mut self, reply: Reply<Subscribe>, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        if reply.question.connection != self.stream.connection {
            return Ok(());
        }
        self.stream.is_due = true;
        self.stream.has_replied |= reply.answer.is_some();
        if let Some(name) = reply.answer.as_ref().and_then(RelayName::of) {
            return self.check_name(name);
        }
        if reply.answer.is_none_or(|batch| self.read_batch(batch, ctx)) {
            self.reconnect(ctx);
        }
        Ok(())
    }

    fn check_name(&mut self, name: RelayName) -> Result<(), Halt> {
        match &self.state.relay {
            Some(known) if *known == name => {}
            // Before the first event, the URL may still be corrected.
            Some(known) if self.state.cursors.position > 0 => {
                return Err(Halt::new(format!(
                    "audit.log describes {known}, not {name}: undo the change of `relay` under [engines], \
                     or stop this node and move its files audit.log* away to start a new audit"
                )));
            }
            _ => self.apply(Change::Named(name)),
        }
        Ok(())
    }

    /// Returns whether the batch ends the connection.
    fn read_batch(&mut self, batch: Batch, ctx: &mut Ctx<'_, Self>) -> bool {
        self.stream.needs_head &= !batch.messages.is_empty();
        let Batch { messages, cursor } = self.stream.joiner.join(batch);
        let now = ctx.now();
        let since = self.stream.heard.replace(now).map_or(Duration::MAX, |heard| now.since(heard));
        if since <= self.config.patience {
            self.stream.alive += since;
        }
        let is_refused = messages.iter().any(|message| self.read_message(message, ctx));
        if !is_refused && cursor != self.state.cursors.relay {
            self.check_start(cursor, ctx);
            self.apply(Change::Advanced { cursor });
        }
        is_refused
    }

    /// Returns whether the message ends the connection.
    fn read_message(&mut self, message: &Blob, ctx: &mut Ctx<'_, Self>) -> bool {
        let cursor = self.state.cursors.relay;
        match Frame::decode(message) {
            Ok(Frame::Info(notice)) if notice.name == "OutdatedCursor" => self.note_gap(cursor, ctx),
            Ok(Frame::Error(error)) => {
                if error.error == "FutureCursor" {
                    // The relay has lost its numbers, so its stream begins anew.
                    self.note_gap(0, ctx);
                }
                return true;
            }
            Ok(frame) => {
                let Some((seq, mut name)) = frame.seq().filter(|seq| *seq != cursor).zip(Name::of(&frame)) else {
                    return false;
                };
                if self.config.planted.has(Defect::ComparesEncodings) {
                    name = planted::name_by_text(name);
                }
                self.check_start(seq.saturating_sub(1), ctx);
                // This comes first, because a restart reads the event again unless the next change is durable.
                if let Frame::Account(event) = &frame {
                    self.doubt_after_status(event, ctx);
                }
                let is_commit = matches!(frame, Frame::Commit(_));
                let horizon = self.state.cursors.horizon;
                self.apply(Change::Relayed { seq, name, is_commit, at_us: wall_us(ctx) });
                if self.state.cursors.horizon > horizon {
                    ctx.mark(self.state.forgotten());
                }
            }
            // A frame that consumers cannot read does not count as passed on.
            Err(_) => {}
        }
        false
    }

    fn doubt_after_status(&mut self, event: &AccountEvent<'_>, ctx: &Ctx<'_, Self>) {
        if !event.active {
            self.doubt(event.did, Cause::of(event.status.unwrap_or("deactivated")));
        } else if self.state.doubts.is_open(Name::of_commits(event.did)) {
            let date_us = u64::try_from(microseconds(event.time)).unwrap_or(0);
            self.doubt(event.did, Cause::Ended { at_us: wall_us(ctx), date_us });
        }
    }

    /// Our own relay records why it leaves a commit out, so the audit keeps that only for another one.
    pub(super) fn doubt(&mut self, did: &str, cause: Cause) {
        if self.state.relay.as_ref().is_none_or(RelayName::is_foreign) {
            self.apply(Change::Doubted { account: Name::of_commits(did), cause });
        }
    }

    /// Notes a gap if the stream starts after `cursor`. A relay need not tell a new consumer that its first events are gone.
    fn check_start(&mut self, cursor: u64, ctx: &mut Ctx<'_, Self>) {
        if self.state.cursors.relay == 0 && cursor > 0 {
            self.note_gap(cursor, ctx);
        }
    }

    /// Events may have passed unseen, so every server needs a new base, and earlier replies of the relay prove nothing.
    fn note_gap(&mut self, cursor: u64, ctx: &mut Ctx<'_, Self>) {
        // A first contact or a skipped backlog leaves a gap that ended long ago. Any other may have ended just now.
        if cursor > 0 && cursor == self.state.cursors.relay {
            self.stream.stale_until = ctx.now() + PROGRESS_AGE;
        }
        self.apply(Change::Gap { cursor });
        ctx.emit(Fact::Gap {});
        self.stream.needs_head = true;
        for id in std::mem::take(&mut self.asked).into_keys() {
            ctx.forget::<Ask>(id);
        }
        self.unconfirmed.clear();
        self.agenda.start_over();
        self.check_bases(ctx);
    }

    /// Subscribes for the first time. That request is lost if the relay starts later, and a subscription cannot be repeated
    /// before its timeout. A question can, so its reply shows when the relay is up.
    pub(super) fn connect(&mut self, ctx: &mut Ctx<'_, Self>) {
        self.reconnect(ctx);
        self.ask(Ask { did: String::new(), server: String::new() }, Question::Presence, ctx);
    }

    pub(super) fn on_presence(&mut self, is_up: bool, ctx: &mut Ctx<'_, Self>) {
        if is_up && !self.stream.has_replied {
            self.reconnect(ctx);
        }
    }

    pub(super) fn ask_for_head(&mut self, ctx: &mut Ctx<'_, Self>) {
        if std::mem::take(&mut self.stream.needs_head) {
            self.ask(Ask { did: String::new(), server: String::new() }, Question::Head, ctx);
        }
    }

    /// Skips most of a long backlog. The bases cover only new events, and those would have to wait behind it.
    pub(super) fn on_head(&mut self, reply: Option<&Standing>, ctx: &mut Ctx<'_, Self>) {
        let start = reply.map_or(0, |standing| standing.seq.saturating_sub(BACKLOG_MAX));
        if start > self.state.cursors.relay {
            self.note_gap(start, ctx);
            self.reconnect(ctx);
        }
        self.stream.needs_head = reply.is_none();
    }
}
