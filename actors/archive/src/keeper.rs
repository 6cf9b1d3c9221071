//! The keeper: follows a relay, and hands everything to the [`Store`].
//!
//! After a crash, the end of its log may be damaged, and with it the deletion of a record. Then readers have to wait until the relay
//! has sent again what came last.

use crate::fact::{Fact, REPAIRED_TO, id};
use crate::node::{Node, Timer};
use crate::planted::Planted;
use crate::rules;
use crate::segment::Subject;
use crate::store::{self, News, Store, StoreError};
use atproto::message::{Batch, Subscribe};
use atproto::stream::outlet::{ARCHIVE, batch_max};
use atproto::stream::parts::Joiner;
use atproto::wire::Frame;
use component::{Ctx, Facts, Reply, Service, To, once};
use contract::mark::Meaning;
use contract::{Blob, Duration, Halt, Time, mark};
use log::Failure;
use std::sync::Arc;

component::config! {
    /// Configuration of a keeper.
    pub struct Config {
        relay: To<Subscribe> = at("relay", "relay"),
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
    /// When the last batch came, if it seemed to reach the end of the stream.
    pub(crate) caught_up: Option<Time>,
    pub(crate) store: Store,
}

impl Keeper {
    pub(crate) fn start(config: &Arc<Config>, ctx: &mut Ctx<'_, Node>) -> Result<Self, Halt> {
        let connection = ctx.random();
        let random = [ctx.random(), ctx.random()];
        let limits = store::Limits::of(ctx);
        let opened = Store::check_logs_within(&config.store, random, limits, &mut ctx.disk())
            .and_then(|()| Store::open_within(&config.store, random, config.planted, limits, &mut ctx.disk()));
        let (store, news) = opened.map_err(|error| refuse_to_start(error, ctx))?;
        report(&news, ctx);
        let mut keeper = Keeper {
            config: Arc::clone(config),
            connection,
            joiner: Joiner::default(),
            is_following: false,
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

    fn subscribe(&self, ctx: &mut Ctx<'_, Node>) {
        let cursor = Some(self.joiner.cursor(self.store.cursor()));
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
        if self.store.cursor() == 0
            && let Some(first) = messages.iter().find_map(|message| Frame::decode(message).ok()?.seq())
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
        let Batch { messages, .. } = self.joiner.join(batch);
        let bytes: usize = messages.iter().map(|message| message.len()).sum();
        let is_full =
            messages.len() >= batch_max(ctx) || bytes > ctx.message_bytes_max() / 2 || self.joiner.is_joining();
        self.caught_up = (!is_full).then(|| ctx.now());
        self.report_late_start(&messages, ctx);
        let mut is_refused = false;
        for message in &messages {
            match Frame::decode(message) {
                Ok(Frame::Info(notice)) if notice.name == "OutdatedCursor" => {
                    missed("the relay no longer has them: raise its `window` or `archive_outage`", ctx);
                }
                // Waiting would only let it fall further behind.
                Ok(Frame::Error(error)) if error.error == "ConsumerTooSlow" => {
                    ctx.mark(mark!("archive.refused", error = error.error.to_owned()));
                    self.reconnect(ctx);
                    return Ok(());
                }
                Ok(Frame::Error(error)) => {
                    ctx.mark(mark!("archive.refused", error = error.error.to_owned()));
                    if error.error == "FutureCursor" {
                        missed("the relay has lost its sequence numbers", ctx);
                        self.store.begin_anew(&mut ctx.disk())?;
                    }
                    is_refused = true;
                }
                Ok(_) => {}
                Err(error) => ctx.mark(mark!("archive.broken", why = error.to_string())),
            }
        }
        let time_us = u64::try_from(ctx.wall().0 / 1_000).unwrap_or(0);
        let news = self.store.add(time_us, messages, &mut ctx.disk())?;
        report(&news, ctx);
        self.set_following(!is_refused, ctx);
        if !is_refused && !self.joiner.is_joining() {
            // The lost end of the log had come in one batch, and a later one with the same beginning is not shorter.
            self.store.has_caught_up(&mut ctx.disk());
        }
        self.tend(ctx)?;
        if is_refused {
            ctx.set_timer(Timer::Reconnect, self.config.patience);
        } else {
            self.subscribe(ctx);
        }
        Ok(())
    }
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
    let present = blocks.map_or_else(Vec::new, |blocks| rules::records_in(&frame, &blocks));
    let changes =
        rules::changes(&frame).into_iter().map(|(path, cid)| (path, cid.filter(|cid| present.contains(&(path, *cid)))));
    let records = changes.map(|(path, cid)| format!("{path}:{}", cid.map_or(0, |cid| id(&cid)))).collect();
    let took = Fact::Took { seq, did, kind: kind(&frame).to_owned(), commit, records, tree };
    match &frame {
        Frame::Commit(event) if rules::is_repair(&frame) => {
            ctx.mark(took.into_mark().with(REPAIRED_TO, event.rev.to_owned()));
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
