//! The host's part: it remembers its last requests for as long as a shadow asks for them.

use crate::event::Change;
use crate::limits::{EDGE_BYTES, Limits};
use crate::shadow::message::{Reflect, Reflected};
use component::{Call, Ctx, Service};
use contract::{Time, limit};
use std::collections::BTreeMap;

/// What a shadow does not fetch in time is lost, and the host stops to remember more until it is asked again.
const MOST: usize = 1_000;
/// An upper bound for the encoding of a request without its edits.
const REQUEST_BYTES: usize = 80;

/// Requests for a shadow.
#[derive(Clone, Debug, Default)]
pub struct Mirror {
    is_on: bool,
    recent: Vec<Reflected>,
    waiting: Option<Call<Reflect>>,
    /// When changes have come whose clients wait.
    began: BTreeMap<u64, Time>,
}

impl Mirror {
    /// A shadow wants to know what has come since the last time.
    pub fn on_reflect<S: Service>(&mut self, call: Call<Reflect>, ctx: &mut Ctx<'_, S>) {
        self.is_on = true;
        self.waiting = Some(call);
        self.tell(ctx);
    }

    /// A client reads.
    pub fn read<S: Service>(&mut self, ctx: &mut Ctx<'_, S>) {
        if self.is_on {
            self.add(Reflected::Read, ctx);
        }
    }

    /// A change is about to be appended to the log.
    pub fn write<S: Service>(&mut self, subgraph: u32, change: &Change, ctx: &mut Ctx<'_, S>) {
        if self.is_on && !self.began.contains_key(&change.id) {
            self.began.insert(change.id, ctx.now());
            self.add(Reflected::Write(subgraph, change.clone()), ctx);
        }
    }

    /// A change has been through the log, and its client is answered.
    pub fn answered<S: Service>(&mut self, id: u64, ctx: &mut Ctx<'_, S>) {
        if let Some(began) = self.began.remove(&id) {
            let took = ctx.now().since(began);
            self.add(Reflected::Answered(u64::try_from(took.as_micros()).unwrap_or(u64::MAX)), ctx);
        }
    }

    fn add<S: Service>(&mut self, reflected: Reflected, ctx: &mut Ctx<'_, S>) {
        self.recent.push(reflected);
        if self.recent.len().max(self.began.len()) > limit!(ctx, MOST, 16) {
            *self = Mirror::default();
        }
        self.tell(ctx);
    }

    fn tell<S: Service>(&mut self, ctx: &mut Ctx<'_, S>) {
        if !self.recent.is_empty()
            && let Some(call) = self.waiting.take()
        {
            let size = |request: &Reflected| match request {
                Reflected::Write(_, change) => REQUEST_BYTES + change.edits.len() * EDGE_BYTES,
                _ => REQUEST_BYTES,
            };
            let fitting = Limits::of(ctx).batch_len(self.recent.iter().map(size));
            call.reply(Some(self.recent.drain(..fitting).collect()), ctx);
        }
    }
}
