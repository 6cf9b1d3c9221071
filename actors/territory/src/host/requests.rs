//! Accepts clients' changes and egresses' barriers.
//!
//! A request only appends an entry. The state changes, and the client gets its reply, when the log returns that entry as
//! committed (see [`super::applying`]). So a host that has been replaced cannot acknowledge a new change.
//!
//! A host that cannot decide yet does not reply, and the client retries.

use super::{Host, Seat};
use crate::entry::Entry;
use crate::event::{Change, EDITS_MAX, Event};
use crate::growth::{Position, SEQUENCE_MAX};
use crate::hubs::message::Barrier;
use crate::limits::Limits;
use crate::message::{Feed, Reply, Request};
use component::{Ask, Call, Ctx};
use contract::Halt;

/// Requests for subgraphs that are about to join; clients retry those that do not fit.
const EARLY_REQUESTS_MAX: usize = 1_000;

/// A client that waits for a change.
#[derive(Clone, Copy, Debug)]
pub(super) enum Waiter {
    Request(Call<Request>),
    Feed(Call<Feed>),
}

impl Waiter {
    pub fn answer(self, reply: Reply, ctx: &mut Ctx<'_, Host>) {
        match self {
            Waiter::Request(call) => call.answer(reply, ctx),
            Waiter::Feed(call) => call.answer(reply, ctx),
        }
    }
}

impl Seat {
    pub(super) fn on_request(&mut self, Ask { call, question }: Ask<Request>, ctx: &mut Ctx<'_, Host>) {
        let Request { subgraph, change } = question;
        // The client asks again.
        if !self.is_up {
            return;
        }
        let version = self.state.subgraphs.get(&subgraph).map(|found| found.head.version);
        match (version, change) {
            (Some(version), None) => call.answer(Reply::Done(version), ctx),
            (Some(_), Some(change)) => match self.state.admit(change) {
                Ok(change) if change.edits.len() > Limits::of(ctx).entry_edges() => call.answer(Reply::TooLong, ctx),
                Ok(change) => {
                    self.mirror.write(subgraph, &change, ctx);
                    if self.calls.insert(change.id, Waiter::Request(call)).is_none() {
                        self.append(&Event::Changed(subgraph, change), ctx);
                    }
                }
                Err(reply) => reply.into_iter().for_each(|reply| call.answer(reply, ctx)),
            },
            (None, change) if self.awaits(subgraph) => {
                let question = Request { subgraph, change };
                self.queue.retain(|waiting| waiting.call.id != call.id);
                if self.queue.len() < EARLY_REQUESTS_MAX {
                    self.queue.push(Ask { call, question });
                }
            }
            (None, _) => call.answer(Reply::Elsewhere, ctx),
        }
    }

    pub(super) fn on_barrier(&mut self, ask: Ask<Barrier>, ctx: &mut Ctx<'_, Host>) {
        let call = ask.call;
        if ask.question.territory != self.duty.territory {
            call.answer(None, ctx);
        } else if self.is_up && self.barriers.insert(call.id, ask).is_none() {
            self.append(&Event::Passed(call.id), ctx);
        }
    }

    /// An entry is too long for the log. If a client has sent that much, it gets it back.
    pub(super) fn on_entry_too_long(&mut self, entry: &[u8], ctx: &mut Ctx<'_, Host>) -> Result<(), Halt> {
        let call = match Entry::decode(0, entry).map(|entry| entry.event) {
            Ok(Event::Changed(_, change)) => self.calls.remove(&change.id),
            Ok(event @ (Event::Arrived { .. } | Event::Followed { .. })) => {
                self.postpone(&event, ctx);
                return Ok(());
            }
            _ => None,
        };
        call.ok_or_else(|| too_long(entry.len()))?.answer(Reply::TooLong, ctx);
        Ok(())
    }

    pub(super) fn on_feed(&mut self, Ask { call, question }: Ask<Feed>, ctx: &mut Ctx<'_, Host>) {
        let Feed { subgraph, source, sequence, change } = question;
        // The client asks again.
        if !self.is_up || !self.mode.is_current() || self.awaits(subgraph) {
            return;
        }
        if !self.state.subgraphs.contains_key(&subgraph) {
            return call.answer(Reply::Elsewhere, ctx);
        }
        if change.step.is_some() || sequence > SEQUENCE_MAX {
            return call.answer(Reply::Refused, ctx);
        }
        if change.edits.len() > EDITS_MAX.min(Limits::of(ctx).entry_edges()) {
            return call.answer(Reply::TooLong, ctx);
        }
        let change = Change { since: u64::MAX, ..change };
        self.mirror.write(subgraph, &change, ctx);
        if self.calls.insert(change.id, Waiter::Feed(call)).is_none() {
            self.log.append(Entry::fed(subgraph, change, Position { source, sequence }).encode(), ctx);
        }
    }
}

/// The log refuses an entry that the territory cannot do without.
fn too_long(bytes: usize) -> Halt {
    let kib = bytes.div_ceil(1024).max(64);
    Halt::new(format!(
        "an entry of a territory is too long for the log: raise `record_bytes` of the role `rls` to {kib} KiB"
    ))
}
