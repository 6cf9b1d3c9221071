//! Bounds the queue of an egress while the stream is down or slow.
//!
//! The egress cannot stop reading its log, because proxies serve nobody without its pulses. So when the queue is full, it
//! copies the territory and queues no more. The log keeps the entries, since they are not released. Whenever the queue
//! has room, a second reader applies them to the copy and queues their news, until it has caught up.

use super::{Egress, follow};
use crate::entry::Entry;
use crate::hubs::message::Record;
use crate::state::State;
use component::{Ctx, Reply};
use contract::{Halt, limit, mark};
use rls::message::Request;
use rls::tail::Tail;

/// The queue is full at this size. It can exceed it by the news from one reply of the log.
const QUEUE_BYTES: usize = 16 << 20;
/// The lowest value of that limit in a simulation.
const QUEUE_BYTES_MIN: usize = 128;

#[derive(Clone, Debug)]
pub(super) struct Backlog {
    /// The territory after the last entry whose news were queued.
    state: State,
    /// The second reader; `None` while the queue is full.
    tail: Option<Tail>,
}

impl Backlog {
    /// Whether the request with this id is the second reader's.
    pub(super) fn asked(&self, id: u64) -> bool {
        self.tail.as_ref().is_some_and(|tail| tail.asked(id))
    }
}

impl Egress {
    fn is_full(&self, ctx: &mut Ctx<'_, Self>) -> bool {
        self.queue_bytes >= QUEUE_BYTES_MIN && self.queue_bytes >= limit!(ctx, QUEUE_BYTES, QUEUE_BYTES_MIN)
    }

    pub(super) fn begin_backlog_if_full(&mut self, ctx: &mut Ctx<'_, Self>) {
        if self.backlog.is_none() && self.is_full(ctx) {
            ctx.mark(mark!("egress.queue_full", territory = self.config.territory, lsn = self.queued_lsn));
            self.backlog = Some(Backlog { state: self.follower.state.clone(), tail: None });
        }
    }

    /// Runs the second reader while the queue has room, and stops it otherwise.
    pub(super) fn read_backlog(&mut self, ctx: &mut Ctx<'_, Self>) {
        let has_room = self.backlog.is_some() && !self.is_full(ctx);
        let Some(Backlog { state, tail }) = &mut self.backlog else { return };
        if has_room {
            tail.get_or_insert_with(|| self.follower.tail_from(state.lsn + 1, ctx));
        } else if let Some(tail) = tail.take() {
            tail.close(ctx);
        }
    }

    pub(super) fn on_backlog_read(&mut self, answer: Reply<Request>, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let Some(Backlog { mut state, tail: Some(mut tail) }) = self.backlog.take() else {
            unreachable!("the second reader has asked")
        };
        // Only a territory that is not configured as published trims its log without the egress.
        let Ok(entries) = tail.hear(answer, ctx) else {
            self.follower.restart(ctx);
            return Ok(());
        };
        for (lsn, payload) in entries {
            let entry = Entry::decode(lsn, &payload)?;
            // The second reader can overtake the first one and the host. Then nobody else has reported this entry yet.
            if lsn > self.follower.state.lsn {
                ctx.mark(mark!("egress.read_ahead"));
                ctx.mark(entry.fact(self.config.territory, lsn));
            }
            let news = follow(&mut state, lsn, entry, self.config.planted);
            if !news.is_empty() && lsn > self.queued_lsn {
                self.enqueue(&Record { lsn, news });
            }
        }
        if state.lsn < self.follower.state.lsn {
            self.backlog = Some(Backlog { state, tail: Some(tail) });
        } else {
            ctx.mark(mark!("egress.caught_up", territory = self.config.territory, lsn = state.lsn));
            tail.close(ctx);
        }
        self.publish(ctx);
        self.read_backlog(ctx);
        Ok(())
    }

    pub(super) fn end_backlog(&mut self, ctx: &mut Ctx<'_, Self>) {
        if let Some(tail) = self.backlog.take().and_then(|backlog| backlog.tail) {
            tail.close(ctx);
        }
    }
}
