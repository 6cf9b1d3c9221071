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
use crate::shadow::mirror::Mirror;
use crate::state::Subgraph;
use component::{Call, Ctx};
use contract::{Halt, limit};
use std::collections::BTreeMap;

/// Requests for subgraphs that are about to join; clients retry those that do not fit.
const EARLY_REQUESTS_MAX: usize = 1_000;

/// The clients that a host is serving.
#[derive(Clone, Debug, Default)]
pub(super) struct Clients {
    /// The clients whose changes are being appended, by change id.
    pub changes: BTreeMap<u64, Waiter>,
    /// The barriers that are being appended, by request id.
    pub barriers: BTreeMap<u64, component::Request<Barrier>>,
    /// Requests for subgraphs that are about to join.
    pub early: Vec<component::Request<Request>>,
    /// Each subgraph as it was when its latest paged read began, so that the pages fit together.
    pub reads: BTreeMap<u32, Subgraph>,
    /// Copies of the requests, for a shadow.
    pub mirror: Mirror,
}

/// A client that waits for a change.
#[derive(Clone, Copy, Debug)]
pub(super) enum Waiter {
    Request(Call<Request>),
    Feed(Call<Feed>),
}

impl Waiter {
    pub fn reply(self, reply: Reply, ctx: &mut Ctx<'_, Host>) {
        match self {
            Waiter::Request(call) => call.reply(reply, ctx),
            Waiter::Feed(call) => call.reply(reply, ctx),
        }
    }
}

impl Seat {
    pub(super) fn on_request(&mut self, ask: component::Request<Request>, ctx: &mut Ctx<'_, Host>) {
        if !self.is_up() {
            return;
        }
        let Some(found) = self.state.subgraphs.get(&ask.question.subgraph) else {
            return self.hold_or_redirect(ask, ctx);
        };
        let component::Request { call, question: Request { subgraph, change } } = ask;
        let Some(change) = change else { return call.reply(Reply::Done(found.head.version), ctx) };
        let change = match self.state.admit(change) {
            Ok(change) => change,
            Err(Some(refusal)) => return call.reply(refusal, ctx),
            Err(None) => return,
        };
        if change.edits.len() > Limits::of(ctx).entry_edges() {
            return call.reply(Reply::TooLong, ctx);
        }
        self.clients.mirror.write(subgraph, &change, ctx);
        let is_retry = self.clients.changes.insert(change.id, Waiter::Request(call)).is_some();
        if !is_retry {
            self.append(&Event::Changed(subgraph, change), ctx);
        }
    }

    /// Handles a request for a subgraph that is not here. A route flips before the subgraph joins, so clients can be early.
    fn hold_or_redirect(&mut self, ask: component::Request<Request>, ctx: &mut Ctx<'_, Host>) {
        if !self.awaits(ask.question.subgraph) {
            return ask.call.reply(Reply::Elsewhere, ctx);
        }
        self.clients.early.retain(|waiting| waiting.call.id != ask.call.id);
        if self.clients.early.len() < limit!(ctx, EARLY_REQUESTS_MAX, 1) {
            self.clients.early.push(ask);
        }
    }

    /// Appends an empty entry. Every change that was acknowledged before the request has a lower LSN (X4).
    pub(super) fn on_barrier(&mut self, ask: component::Request<Barrier>, ctx: &mut Ctx<'_, Host>) {
        let call = ask.call;
        if ask.question.territory != self.duty.territory {
            call.reply(None, ctx);
        } else if self.is_up() && self.clients.barriers.insert(call.id, ask).is_none() {
            self.append(&Event::Passed(call.id), ctx);
        }
    }

    /// Handles an entry that the log has refused. A client's change fails, and any other entry halts the host.
    pub(super) fn on_entry_too_long(&mut self, entry: &[u8], ctx: &mut Ctx<'_, Host>) -> Result<(), Halt> {
        let call = match Entry::decode(0, entry).map(|entry| entry.event) {
            Ok(Event::Changed(_, change)) => self.clients.changes.remove(&change.id),
            _ => None,
        };
        call.ok_or_else(|| too_long(entry.len()))?.reply(Reply::TooLong, ctx);
        Ok(())
    }

    pub(super) fn on_feed(
        &mut self,
        component::Request { call, question }: component::Request<Feed>,
        ctx: &mut Ctx<'_, Host>,
    ) {
        let Feed { subgraph, source, sequence, change } = question;
        if !self.is_up() || self.awaits(subgraph) {
            return;
        }
        if !self.state.subgraphs.contains_key(&subgraph) {
            return call.reply(Reply::Elsewhere, ctx);
        }
        if change.step.is_some() || sequence > SEQUENCE_MAX {
            return call.reply(Reply::Refused, ctx);
        }
        if change.edits.len() > EDITS_MAX.min(Limits::of(ctx).entry_edges()) {
            return call.reply(Reply::TooLong, ctx);
        }
        let change = Change { since: u64::MAX, ..change };
        self.clients.mirror.write(subgraph, &change, ctx);
        if self.clients.changes.insert(change.id, Waiter::Feed(call)).is_none() {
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
