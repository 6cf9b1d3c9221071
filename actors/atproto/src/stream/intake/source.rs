//! Reads a server's stream into a bounded queue.

use super::event::{Event, Kind};
use super::held::Held;
use super::probe::{CLAMPED, Continuity, Renewal};
use super::{Intake, Owner};
use crate::message::{Batch, Subscribe};
use crate::planted::Defect;
use crate::stream::limits::Limits;
use crate::stream::parts::{Joiner, SKIPPED};
use crate::stream::store::progress::{Rewound, Stamp};
use crate::stream::store::records::{Changes, Contact};
use crate::stream::{FUTURE_MICROSECONDS, gateway_index};
use crate::wire::Frame;
use crate::wire::frame::{FRAME_BYTES_MAX, FrameError};
use component::{Ctx, Reply, Service, To, once};
use contract::{Blob, Time, limit, mark};
use std::collections::{BTreeSet, VecDeque};

/// An event must still be a valid frame with the relay's number, and with the fields that its server has left out.
const MESSAGE_BYTES: usize = FRAME_BYTES_MAX - 64;
/// Queued events of a server at which no more are requested.
const QUEUE: usize = 256;
/// The size of a server's queue, and of its held events, in messages of the largest size.
const SERVER_MESSAGES: usize = 4;
/// The same for all servers together. Beyond it, each has only one batch.
const ALL_MESSAGES: usize = 64;

/// The most inactive accounts that a replay keeps track of.
const INACTIVE_MAX: usize = 1 << 16;

/// A server that is followed.
#[derive(Clone, Debug, Default)]
pub(super) struct Source {
    pub(super) address: String,
    /// Who follows it: the mesh or the relay.
    pub(super) owner: &'static str,
    pub(super) connection: Option<u64>,
    pub(super) contact: Option<Contact>,
    /// Whether it is followed only at its own request.
    pub(super) is_public: bool,
    /// Events that were invalid.
    pub(super) refused: u64,
    /// Whether the last request timed out.
    pub(super) is_silent: bool,
    /// Whether the last request got a reply.
    pub(super) has_replied: bool,
    pub(super) is_asking: bool,
    /// How often the end of its stream was reached.
    pub(super) idle_replies: u64,
    /// Whether the last reply came from there.
    pub(super) is_at_end: bool,
    /// Whether the last reply has shown that events are missing.
    pub(super) has_gap: bool,
    /// How many lookups had begun at the last gap, or at the first event if there was no gap.
    pub(super) lookups_before_gap: u64,
    /// The last event that was processed or is held.
    pub(super) seq: u64,
    /// The latest event up to there.
    pub(super) latest: Stamp,
    /// The digest of event `seq`. Earlier releases stored none.
    pub(super) last_processed: Option<u64>,
    /// Events up to this one were decided by a release that recorded less about them.
    pub(super) inherited: u64,
    pub(super) changes: Changes,
    /// Whether they differ from the last checkpoint.
    pub(super) are_changes_dirty: bool,
    /// The last event that was queued.
    pub(super) queued: u64,
    /// The digest of the last event that was read.
    pub(super) last_read: Option<u64>,
    pub(super) continuity: Continuity,
    pub(super) renewal: Renewal,
    /// Where the stream continues.
    pub(super) cursor: u64,
    /// Replaces `cursor` while events of held accounts are read again.
    pub(super) reread: Option<u64>,
    /// Whether reading again was interrupted to see if the server has gone back.
    pub(super) was_doubted: bool,
    pub(super) rewound: Rewound,
    /// Whether more events from before `rewound` may come. Held accounts have not had them all, and stay held until then.
    pub(super) is_replaying: bool,
    /// The accounts that were inactive at the point that the replay has reached.
    pub(super) inactive_in_replay: BTreeSet<String>,
    pub(super) joiner: Joiner,
    pub(super) queue: VecDeque<Event>,
    pub(super) queue_bytes: usize,
    /// For so many queued events, lookups and checks were started.
    pub(super) prepared: usize,
    pub(super) held: Held,
    /// Its share of the intake's `bytes`.
    pub(super) counted: usize,
    pub(super) limits: Limits,
    pub(super) paused_until: Time,
}

impl Intake {
    pub(super) fn gateway(&self, server: usize) -> To<Subscribe> {
        self.config.servers[gateway_index(&self.sources[server].address, self.config.servers.len())]
    }

    /// Bytes that a server may queue, and also hold.
    pub(super) fn budget(&self, message_bytes: usize) -> usize {
        if self.bytes < ALL_MESSAGES * message_bytes { SERVER_MESSAGES * message_bytes } else { 0 }
    }

    pub(super) fn ask<S: Service>(&mut self, server: usize, ctx: &mut Ctx<'_, S>)
    where
        S::Heard: From<Reply<Subscribe>>,
    {
        let source = &mut self.sources[server];
        let Some(connection) = source.connection else { return };
        if self.config.planted.has(Defect::ResumesUnchecked) {
            source.continuity = Continuity::Returning;
        }
        source.is_asking = true;
        let cursor = Some(source.joiner.cursor(source.next_cursor()));
        let question = Subscribe { server: source.address.clone(), connection, cursor };
        ctx.request(self.gateway(server), question, once(self.config.patience));
    }

    /// Requests more events if there is room for them.
    pub(super) fn read_on<S: Owner>(&mut self, server: usize, ctx: &mut Ctx<'_, S>) {
        let budget = self.budget(ctx.message_bytes_max());
        let source = &mut self.sources[server];
        let bytes = source.queue_bytes + source.held.bytes;
        self.bytes = self.bytes + bytes - std::mem::replace(&mut source.counted, bytes);
        if source.queue.is_empty() {
            // Most servers are idle most of the time.
            source.queue = VecDeque::new();
        }
        if source.is_asking || source.connection.is_none() {
            return;
        }
        let queue_max = limit!(ctx, QUEUE, 2);
        let has_room = source.queue.is_empty() || source.queue.len() < queue_max && source.queue_bytes < budget;
        // Only a request at the end of the stream reveals that the server has gone back, so one comes first.
        let is_checked = source.has_replied && !source.joiner.is_joining() && !source.is_replaying;
        // The queue may wait for a place among the held accounts, and a replay cannot end before the queue is empty.
        let gets_no_more = !has_room || source.is_at_end;
        if source.reread.is_none() && (is_checked || source.held.is_full(ctx) && gets_no_more) {
            let is_stuck = |did: &str| self.lookups.is_open(server, did);
            source.reread = source.held.begin_filling(SERVER_MESSAGES * ctx.message_bytes_max(), is_stuck);
            if let Some(cursor) = source.reread {
                ctx.mark(mark!("intake.reread", server = server as u64, cursor = cursor));
                source.reconnect(ctx.random());
            }
        }
        if has_room || source.reread.is_some() {
            source.renew(ctx);
            self.ask(server, ctx);
        }
    }

    /// Takes in a server's reply; `None` is a timeout.
    pub(super) fn receive<S: Owner>(&mut self, server: usize, reply: Option<Batch>, ctx: &mut Ctx<'_, S>) {
        let source = &mut self.sources[server];
        source.is_asking = false;
        source.is_at_end = false;
        source.is_silent = reply.is_none();
        source.has_replied = reply.is_some();
        let Some(batch) = reply else {
            ctx.mark(mark!("intake.silent", server = server as u64));
            source.reconnect(ctx.random());
            return source.end_reread();
        };
        let batch = source.joiner.join(batch);
        let Some(Batch { mut messages, cursor }) = source.screen(batch, ctx) else {
            source.has_replied = false;
            return;
        };
        let is_idle = messages.is_empty() && !source.joiner.is_joining();
        self.note_contact(server, &mut messages, ctx);
        let source = &mut self.sources[server];
        let mut before = std::mem::replace(source.reread.as_mut().unwrap_or(&mut source.cursor), cursor);
        let omissions = &mut self.accounts.omissions;
        if source.reread.is_none()
            && let Some(omissions) = omissions
        {
            omissions.read(&source.address, before, cursor);
        }
        for message in &messages {
            match if message.len() > MESSAGE_BYTES { Err(FrameError::Length) } else { Frame::decode(message) } {
                Ok(Frame::Error(error)) => return source.fail(error.error, ctx),
                Ok(frame) if source.doubts(&frame, message) => return source.end_reread(),
                Ok(frame) => {
                    if let Some(seq) = frame.seq().filter(|seq| *seq > before) {
                        if let Some(omissions) = omissions {
                            omissions.skip(&source.address, before, seq - 1, ctx);
                        }
                        before = seq;
                    }
                    source.admit(&frame, message, self.lookups.begun, ctx);
                }
                // The batch says where the stream goes on, so one broken message does not end it.
                Err(error) => {
                    source.skip(&error.to_string(), ctx);
                    source.admit(&Frame::Unknown(&[]), message, 0, ctx);
                }
            }
        }
        if let Some(omissions) = omissions {
            omissions.skip(&source.address, before, cursor, ctx);
        }
        source.is_at_end = is_idle && source.reread.is_none();
        source.idle_replies += u64::from(source.is_at_end);
        source.is_replaying &= !(is_idle && source.queue.is_empty());
        if cursor >= source.seq || is_idle || source.held.bytes >= SERVER_MESSAGES * ctx.message_bytes_max() {
            source.was_doubted &= source.reread.is_none();
            source.end_reread();
        }
    }
}

impl Source {
    /// Whether to stop reading again before this event, because it has an old number and a new date. If the server has not gone
    /// back, its dates are wrong, and the next attempt ignores them.
    fn doubts(&mut self, frame: &Frame<'_>, message: &Blob) -> bool {
        let Some(seq) = frame.seq().filter(|seq| self.reread.is_some() && *seq <= self.seq) else { return false };
        let doubts = !self.was_doubted && Event::new(frame, message, 0).stamp() > self.latest;
        if doubts {
            self.reread = Some(seq - 1);
            self.was_doubted = true;
        }
        doubts
    }

    fn admit<S: Service>(&mut self, frame: &Frame<'_>, message: &Blob, lookups: u64, ctx: &mut Ctx<'_, S>) {
        if let Frame::Info(notice) = frame {
            ctx.mark(mark!("intake.notice", name = notice.name.to_owned()));
            if notice.name == "OutdatedCursor" {
                self.has_gap = true;
                self.report_loss(notice.name, ctx);
            } else if notice.name == SKIPPED {
                self.skip(notice.message.unwrap_or_default(), ctx);
            }
        }
        let mut event = Event::new(frame, message, lookups);
        // A server that went back uses numbers again, so the number alone does not identify an event.
        event.is_replayed = event.seq <= self.rewound.seq && event.stamp() <= self.rewound.latest;
        if self.reread.is_some() {
            if event.seq <= self.seq {
                self.held.fill(event);
            }
        } else if event.seq > 0 && event.seq <= self.queued.max(self.seq) {
            ctx.mark(mark!("intake.repeated"));
        } else {
            if event.seq > 0 && matches!(event.kind, Kind::Other) {
                self.skip("a name or a revision is invalid", ctx);
            }
            if event.seq > 0 {
                self.queued = event.seq;
                self.last_read = Some(event.digest());
            }
            self.queue_bytes += event.bytes();
            self.queue.push_back(event);
        }
    }

    fn skip<S: Service>(&mut self, why: &str, ctx: &mut Ctx<'_, S>) {
        self.refused += 1;
        self.has_gap = true;
        ctx.mark(mark!("intake.broken", why = why.to_owned()));
        // Operators see this one, so a flood of invalid events must not repeat it.
        if self.refused.is_power_of_two() {
            ctx.mark(mark!("intake.decoding_failed", server = self.address.clone(), why = why.to_owned()));
        }
    }

    pub(super) fn report_loss<S: Service>(&self, why: &str, ctx: &mut Ctx<'_, S>) {
        ctx.mark(mark!("intake.events_lost", by = self.owner, server = self.address.clone(), why = why.to_owned()));
    }

    fn end_reread(&mut self) {
        if let Some(cursor) = self.reread.take() {
            self.held.end_filling(cursor, self.seq);
            self.has_replied &= cursor >= self.seq;
        }
    }

    /// After an error, a new connection resumes at the same cursor. A server that has lost its numbers is read from its
    /// beginning; if it refuses that too, it is left alone until somebody names it again.
    fn fail<S: Service>(&mut self, error: &str, ctx: &mut Ctx<'_, S>) {
        ctx.mark(mark!("intake.error", error = error.to_owned()));
        self.end_reread();
        match error {
            "FutureCursor" if self.cursor > 0 => self.rewind(error, ctx),
            "FutureCursor" => self.connection = None,
            _ => self.reconnect(ctx.random()),
        }
    }

    /// The server has gone back, so its whole stream is read again.
    pub(super) fn rewind<S: Service>(&mut self, why: &str, ctx: &mut Ctx<'_, S>) {
        self.report_loss(why, ctx);
        self.has_gap = true;
        // Logs of 0.1.0 have no dates.
        let latest = if self.latest.time > 0 { self.latest } else { Stamp { time: ctx.wall().0 / 1_000, seq: 0 } };
        self.rewound = Rewound { seq: self.rewound.seq.max(self.seq), latest };
        self.is_replaying = true;
        self.inactive_in_replay.clear();
        self.was_doubted = false;
        self.seq = 0;
        self.queued = 0;
        self.cursor = 0;
        self.queue_bytes = 0;
        self.prepared = 0;
        self.last_read = None;
        self.last_processed = None;
        self.queue.clear();
        self.held.rewind();
        self.reconnect(ctx.random());
    }

    /// The first event of the queue is processed or held.
    pub(super) fn pass_over(&mut self, event: &Event, wall_microseconds: i64) {
        self.queue_bytes -= event.bytes();
        self.prepared = self.prepared.saturating_sub(1);
        if event.seq > self.seq {
            self.seq = event.seq;
            self.last_processed = Some(event.digest());
        }
        self.is_replaying &= event.is_replayed;
        if !self.is_replaying && self.held.is_empty() {
            self.inactive_in_replay.clear();
        }
        let time = event.time.min(wall_microseconds.saturating_add_unsigned(FUTURE_MICROSECONDS));
        self.latest = self.latest.max(Stamp { time, seq: event.seq });
        if time < event.time {
            self.latest.seq = CLAMPED;
        }
    }

    /// A replayed event has changed an account's status. Its next commits are judged by that status.
    pub(super) fn replay_status(&mut self, did: &str, is_active: bool) {
        if is_active {
            self.inactive_in_replay.remove(did);
        } else if self.inactive_in_replay.len() < INACTIVE_MAX {
            self.inactive_in_replay.insert(did.to_owned());
        }
    }

    /// Whether an event of the account is queued or held.
    pub(super) fn has_waiting(&self, did: &str) -> bool {
        self.held.has(did) || self.queue.iter().any(|event| event.did == did)
    }

    /// The waiting events of an account.
    pub(super) fn events<'a>(&'a mut self, did: &'a str) -> impl Iterator<Item = &'a mut Event> {
        self.held.events(did).chain(self.queue.iter_mut().filter(move |event| event.did == did))
    }
}
