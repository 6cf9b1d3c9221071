//! The keeper: follows a relay, and hands everything to the [`Store`].
//!
//! The cluster's own relay has verified its events. Those of any other relay pass the `Screen` first.
//!
//! After a crash, the end of its log may be damaged, and with it the deletion of a record. Then readers have to wait until the relay
//! has sent again what came last.

use crate::fact::{Fact, REPAIRED_TO, id};
use crate::node::{Node, Timer, WORK_PAUSE};
use crate::planted::Planted;
use crate::repair::Optional;
use crate::rules::{self, is_outdated_cursor};
use crate::screen::{LOOKUP_TIMEOUT, Receipt, Screen};
use crate::segment::Subject;
use crate::store::{self, News, Skip, Store, StoreError};
use crate::verifier::Screened;
use atproto::message::{Batch, Resolve, Subscribe};
use atproto::stream::outlet::{ARCHIVE, batch_max};
use atproto::stream::parts::{self, Joiner};
use atproto::wire::Frame;
use atproto::wire::frame::{Notice, StreamError};
use component::{Ctx, Facts, Reply, Service, To, once};
use contract::fact::Meaning;
use contract::{Blob, Duration, Halt, Time, mark};
use log::Failure;
use std::sync::Arc;

/// A gateway's replies are short. One with so many messages or bytes shows that more are waiting.
const FOREIGN_BACKLOG: (usize, usize) = (100, 64 << 10);

component::config! {
    /// Configuration of a keeper.
    pub struct Config {
        relay: To<Subscribe> = at("relay", "relay"),
        directory: Optional<To<Resolve>> = at("directory", "directory"),
        patience: Duration = millis(5_000, 4_000..=60_000, "timeout after which the archive reconnects to a silent relay"),
        store: Arc<store::Config> = part(),
        planted: Planted = planted(),
    }
}

/// The part of a [`Node`] that follows the relay.
#[derive(Clone, Debug)]
pub(crate) struct Keeper {
    config: Arc<Config>,
    connection: u64,
    joiner: Joiner,
    is_following: bool,
    pub(crate) screen: Screen,
    /// The last event that was given to the screen.
    read_ahead: Option<u64>,
    /// Whether the next request waits for room in the screen.
    is_paused: bool,
    /// Whether a gateway has a new connection, on which no event has come yet.
    has_reconnected: bool,
    /// When the last batch came, if it seemed to reach the end of the stream.
    pub(crate) caught_up: Option<Time>,
    pub(crate) store: Store,
}

/// Why the relay has ended a connection.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Ending {
    TooSlow,
    NumbersLost,
    Refused,
}

impl Keeper {
    pub(crate) fn start(config: &Arc<Config>, ctx: &mut Ctx<'_, Node>) -> Result<Self, Halt> {
        let connection = ctx.random();
        let random = [ctx.random(), ctx.random()];
        let limits = store::Limits::of(ctx);
        let opened = Store::check_logs_within(&config.store, random, limits, &mut ctx.disk())
            .and_then(|()| Store::open_within(&config.store, random, config.planted, limits, &mut ctx.disk()));
        let (mut store, news) = opened.map_err(|error| refuse_to_start(error, ctx))?;
        report(&news, ctx);
        store.treat_holes_as_gap(&mut ctx.disk())?;
        let mut keeper = Keeper {
            config: Arc::clone(config),
            connection,
            joiner: Joiner::default(),
            is_following: false,
            screen: Screen::new(config.directory.0, ctx),
            read_ahead: None,
            is_paused: false,
            has_reconnected: false,
            caught_up: None,
            store,
        };
        keeper.tend(ctx)?;
        keeper.subscribe(ctx);
        Ok(keeper)
    }

    pub(crate) fn reconnect(&mut self, ctx: &mut Ctx<'_, Node>) {
        self.connection = ctx.random();
        self.subscribe(ctx);
    }

    fn set_following(&mut self, is_following: bool, ctx: &mut Ctx<'_, Node>) {
        if std::mem::replace(&mut self.is_following, is_following) != is_following {
            ctx.mark(if is_following { mark!("archive.following") } else { mark!("archive.disconnected") });
        }
    }

    /// The last event that was received.
    fn cursor(&self) -> u64 {
        self.read_ahead.unwrap_or(self.store.cursor())
    }

    fn subscribe(&mut self, ctx: &mut Ctx<'_, Node>) {
        self.is_paused = self.screen.is_full(ctx);
        if self.is_paused {
            return;
        }
        let cursor = Some(self.joiner.cursor(self.cursor()));
        let request = Subscribe { server: ARCHIVE.to_owned(), connection: self.connection, cursor };
        ctx.request(self.config.relay, request, once(self.config.patience));
    }

    /// Sealing cuts the log, after which a restart cannot report its messages. So the caller reports them first.
    pub(crate) fn tend(&mut self, ctx: &mut Ctx<'_, Node>) -> Result<(), Halt> {
        let news = self.store.tend_briefly(&mut ctx.disk())?;
        report(&news, ctx);
        Ok(())
    }

    pub(crate) fn add_repair(&mut self, message: Blob, ctx: &mut Ctx<'_, Node>) -> Result<(), Halt> {
        let time_us = u64::try_from(ctx.wall().0 / 1_000).unwrap_or(0);
        report(&self.store.add_repair(time_us, message, &mut ctx.disk())?, ctx);
        Ok(())
    }

    /// A relay sends no `OutdatedCursor` to a reader without a cursor. This is no alarm: an archive may join at any time.
    fn report_late_start(&self, messages: &[Blob], ctx: &mut Ctx<'_, Node>) {
        if self.cursor() == 0
            && let Some(first) = first_number(messages)
            && first > 1
        {
            ctx.emit(Fact::Missed {});
            ctx.mark(mark!("archive.began_late", first = first));
        }
    }

    pub(crate) fn on_batch(
        &mut self,
        Reply { question, answer, .. }: Reply<Subscribe>,
        ctx: &mut Ctx<'_, Node>,
    ) -> Result<(), Halt> {
        let Some(batch) = answer.filter(|_| question.connection == self.connection) else {
            self.set_following(false, ctx);
            self.reconnect(ctx);
            return Ok(());
        };
        let Batch { mut messages, cursor } = self.joiner.join(batch);
        let is_foreign = messages.first() == Some(&parts::unverified());
        let source = if is_foreign { parts::source_in(&messages) } else { Some(0) };
        if let Some(source) = source.filter(|source| *source != self.store.source())
            && !self.switch_to(source, ctx)?
        {
            return Ok(());
        }
        let (count_max, bytes_max) =
            if is_foreign { FOREIGN_BACKLOG } else { (batch_max(ctx), ctx.message_bytes_max() / 2) };
        let bytes: usize = messages.iter().map(|message| message.len()).sum();
        let is_full = messages.len() >= count_max || bytes > bytes_max || self.joiner.is_joining();
        let caught_up = (!is_full).then(|| ctx.now());
        if is_foreign {
            self.check_resumption(&mut messages);
        }
        self.report_late_start(&messages, ctx);
        let ending = Self::read_notices(&messages, ctx);
        if ending == Some(Ending::TooSlow) {
            // Waiting would only let it fall further behind.
            self.reconnect(ctx);
            return Ok(());
        }
        // Events that wait have the old numbers. The relay will refuse again when they are stored.
        if ending == Some(Ending::NumbersLost) && self.screen.is_empty() {
            missed("the relay has lost its sequence numbers", ctx);
            self.store.begin_anew(&mut ctx.disk())?;
            self.screen.forget_keys();
            self.read_ahead = None;
        }
        let receipt = Receipt { caught_up, is_complete: ending.is_none() && !self.joiner.is_joining() };
        if is_foreign || self.screen.is_required() {
            if ending != Some(Ending::NumbersLost) {
                // The gateway's cursor also passes a frame that is too long to be read.
                self.read_ahead = Some(self.cursor().max(cursor));
            }
            self.screen.push(messages, receipt, ctx)?;
            self.store_verified(ctx)?;
        } else {
            self.read_ahead = None;
            self.store_batch(messages.into_iter().map(Screened::trusted).collect(), receipt, ctx)?;
        }
        self.set_following(ending.is_none(), ctx);
        if ending.is_some() {
            ctx.set_timer(Timer::Reconnect, self.config.patience);
        } else {
            self.subscribe(ctx);
        }
        Ok(())
    }

    /// Another relay has replied. Returns whether its reply counts, which it does not if it follows the former one's cursor.
    fn switch_to(&mut self, source: u64, ctx: &mut Ctx<'_, Node>) -> Result<bool, Halt> {
        let had_cursor = self.cursor() > 0;
        // Events that wait have the old numbers, so the switch waits for them.
        if self.screen.is_empty() {
            if had_cursor {
                missed("its cursor is not known to be from this relay", ctx);
            }
            self.store.switch_to(source, &mut ctx.disk())?;
            self.screen.forget_keys();
            (self.read_ahead, self.joiner) = (None, Joiner::default());
        }
        let counts = !had_cursor && self.store.source() == source;
        if !counts {
            ctx.set_timer(Timer::Reconnect, if self.screen.is_empty() { WORK_PAUSE } else { self.config.patience });
        }
        Ok(counts)
    }

    /// Some relays send neither `OutdatedCursor` nor `FutureCursor`. This adds what the first event of a connection implies.
    fn check_resumption(&mut self, messages: &mut Vec<Blob>) {
        self.has_reconnected |= messages.get(1) == Some(&parts::reconnected());
        let outdated = messages.iter().any(|message| is_outdated_cursor(message));
        let Some(first) = first_number(messages).filter(|_| self.has_reconnected) else {
            self.has_reconnected &= !outdated;
            return;
        };
        self.has_reconnected = false;
        let cursor = self.cursor();
        if first < cursor {
            *messages = vec![Frame::Error(StreamError { error: "FutureCursor", message: None }).encode().into()];
        } else if cursor > 0 && first > cursor + 1 && !outdated {
            messages.insert(0, Frame::Info(Notice { name: "OutdatedCursor", message: None }).encode().into());
        }
    }

    /// Reports the notices and errors of a batch. Returns why the connection ends, if it does.
    fn read_notices(messages: &[Blob], ctx: &mut Ctx<'_, Node>) -> Option<Ending> {
        let mut ending = None;
        for message in messages {
            match Frame::decode(message) {
                Ok(Frame::Info(notice)) if notice.name == "OutdatedCursor" => {
                    missed("the relay no longer has them: raise its `window` or `archive_outage`", ctx);
                }
                Ok(Frame::Info(Notice { name: parts::SKIPPED, message })) => {
                    ctx.mark(mark!("archive.broken", why = message.unwrap_or_default().to_owned()));
                }
                Ok(Frame::Error(error)) => {
                    ctx.mark(mark!("archive.refused", error = error.error.to_owned()));
                    ending = Some(match error.error {
                        "ConsumerTooSlow" => return Some(Ending::TooSlow),
                        "FutureCursor" => Ending::NumbersLost,
                        _ => Ending::Refused,
                    });
                }
                Ok(_) => {}
                Err(error) => ctx.mark(mark!("archive.broken", why = error.to_string())),
            }
        }
        ending
    }

    pub(crate) fn on_key(&mut self, reply: Reply<Resolve>, ctx: &mut Ctx<'_, Node>) -> Result<(), Halt> {
        self.screen.on_key(reply, ctx);
        if self.screen.has_postponed() && !ctx.timer_is_set(Timer::Lookup) {
            ctx.set_timer(Timer::Lookup, LOOKUP_TIMEOUT);
        }
        self.store_verified(ctx)
    }

    /// Stores the oldest batch that waits, if it is verified by now.
    pub(crate) fn store_verified(&mut self, ctx: &mut Ctx<'_, Node>) -> Result<(), Halt> {
        let Some((messages, receipt)) = self.screen.pop(ctx) else { return Ok(()) };
        self.store_batch(messages, receipt, ctx)?;
        if !self.screen.is_empty() {
            ctx.set_timer(Timer::Verify, WORK_PAUSE);
        }
        if self.is_paused {
            self.subscribe(ctx);
        }
        Ok(())
    }

    fn store_batch(&mut self, messages: Vec<Screened>, receipt: Receipt, ctx: &mut Ctx<'_, Node>) -> Result<(), Halt> {
        self.caught_up = receipt.caught_up;
        let time_us = u64::try_from(ctx.wall().0 / 1_000).unwrap_or(0);
        let news = self.store.add_screened(time_us, messages, Skip::UpToCursor, &mut ctx.disk())?;
        report(&news, ctx);
        if receipt.is_complete {
            // The lost end of the log had come in one batch, and a later one with the same beginning is not shorter.
            self.store.has_caught_up(&mut ctx.disk());
        }
        self.tend(ctx)
    }
}

fn first_number(messages: &[Blob]) -> Option<u64> {
    messages.iter().find_map(|message| Frame::decode(message).ok()?.seq())
}

fn refuse_to_start(error: StoreError, ctx: &mut Ctx<'_, impl Service>) -> Halt {
    if !error.is_incomplete_copy() && !matches!(error, StoreError::Log(Failure::Damaged { .. })) {
        return error.into();
    }
    ctx.mark(mark!("archive.log_damaged", why = error.to_string()).with_meaning(Meaning::Damage));
    Halt::new(format!("{error}: deleted records could be visible, so restore the whole directory"))
}

/// Tells the oracle and the operator that events may be missing.
fn missed(why: &'static str, ctx: &mut Ctx<'_, impl Service>) {
    ctx.emit(Fact::Missed {});
    ctx.mark(mark!("archive.events_lost", why = why));
}

/// States what the store has done.
pub(crate) fn report(news: &[News], ctx: &mut Ctx<'_, impl Service>) {
    for news in news {
        match news {
            News::Took(seq, bytes) => took(*seq, bytes, ctx),
            News::Sealed(segment) => ctx.mark(mark!("archive.sealed", first = segment.first_seq)),
            News::Compacted(segment) => ctx.mark(mark!("archive.compacted", first = segment.first_seq)),
            News::Lost(why) => ctx.mark(mark!("archive.lost", why = why.to_string())),
            News::Back(segment) => ctx.mark(mark!("archive.back", first = segment.first_seq)),
            News::Unsure(seq, did) => ctx.emit(Fact::Unsure { seq: *seq, did: did.clone() }),
        }
    }
}

fn took(seq: u64, bytes: &[u8], ctx: &mut Ctx<'_, impl Service>) {
    let Ok(frame) = Frame::decode(bytes) else { unreachable!("the store takes only events") };
    let did = Subject::in_frame(&frame).did.to_owned();
    let blocks = rules::blocks(&frame);
    let head = blocks.as_ref().and_then(|blocks| rules::head_in(&frame, blocks));
    let (commit, tree) = head.map_or((0, 0), |head| (id(&head.commit), id(&head.tree)));
    // A relay cuts deleted records out of the commits that it replays.
    let present = blocks.map_or_default(|blocks| rules::records_in(&frame, &blocks));
    let changes =
        rules::changes(&frame).into_iter().map(|(path, cid)| (path, cid.filter(|cid| present.contains(&(path, *cid)))));
    let records = changes.map(|(path, cid)| format!("{path}:{}", cid.map_or(0, |cid| id(&cid)))).collect();
    let took = Fact::Took { seq, did, kind: kind(&frame).to_owned(), commit, records, tree };
    match &frame {
        Frame::Commit(event) if rules::is_repair(&frame) => {
            ctx.mark(took.into_fact().with(REPAIRED_TO, event.rev.to_owned()));
        }
        _ => ctx.emit(took),
    }
}

fn kind(frame: &Frame<'_>) -> &'static str {
    match frame {
        Frame::Commit(_) => "commit",
        Frame::Sync(_) => "sync",
        Frame::Identity(_) => "identity",
        Frame::Account(event) if event.active => "on",
        Frame::Account(event) if event.status == Some("deleted") => "deleted",
        Frame::Account(_) => "off",
        Frame::Info(_) | Frame::Error(_) | Frame::Unknown(_) => "other",
    }
}
