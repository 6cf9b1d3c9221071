//! Custody facts: report which place holds which records, in the form that the oracles read.
//!
//! A fact only states what earlier disk calls have made true: `stored` follows the sync, `moved` follows the rename.
//! `removed` precedes the unlink, and the removal must already be safe by then.

use crate::message::Record;
use component::config::{Given, Place, Source};
use contract::plan::PlanError;
use contract::{Actor, Context, mark};

/// The names of one node's places, for example `edge-0/staging`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Places {
    owner: String,
}

impl Places {
    /// The places of the node with that name.
    pub fn of(node: &str) -> Self {
        Places { owner: format!("{node}/") }
    }

    fn name(&self, place: &str) -> String {
        [&*self.owner, place].concat()
    }

    /// The records are now durable in the place.
    pub fn stored<A: Actor>(&self, place: &str, records: &[Record], ctx: &mut Context<'_, A>) {
        let ids: Vec<u64> = records.iter().map(|record| record.id).collect();
        ctx.mark(mark!("custody.stored", place = self.name(place), ids = ids));
    }

    /// The whole content of `from` is now at `to`, replacing what was there.
    pub fn moved<A: Actor>(&self, from: &str, to: &str, ctx: &mut Context<'_, A>) {
        ctx.mark(mark!("custody.moved", from = self.name(from), to = self.name(to)));
    }

    /// The place's content is about to be removed.
    pub fn removed<A: Actor>(&self, place: &str, ctx: &mut Context<'_, A>) {
        ctx.mark(mark!("custody.removed", place = self.name(place)));
    }

    /// Exactly these ids were found at boot and are durable in the place.
    pub fn found<'i, A: Actor>(&self, place: &str, ids: impl IntoIterator<Item = &'i u64>, ctx: &mut Context<'_, A>) {
        self.found_in_part(place, ids.into_iter().copied().collect(), 0, ctx);
    }

    /// Like [`Places::found`], for a place that also has `unread` older records, whose ids the boot did not read.
    pub(crate) fn found_in_part<A: Actor>(&self, place: &str, ids: Vec<u64>, unread: u64, ctx: &mut Context<'_, A>) {
        let found = mark!("custody.found", place = self.name(place), ids = ids);
        ctx.mark(if unread > 0 { found.with("unread", unread) } else { found });
    }

    /// All places of this node have been reported with [`Places::found`].
    pub fn recovered<A: Actor>(&self, ctx: &mut Context<'_, A>) {
        ctx.mark(mark!("custody.recovered", node = self.owner.as_str()));
    }

    /// Record `id` is now accepted; the ack follows.
    pub fn accepted<A: Actor>(&self, id: u64, by: &str, ctx: &mut Context<'_, A>) {
        ctx.mark(mark!("custody.accepted", id = id, by = self.name(by)));
    }
}

impl Given for Places {
    fn given(field: &'static str, source: Source, place: &Place<'_>) -> Result<Self, PlanError> {
        String::given(field, source, place).map(|node| Places::of(&node))
    }
}
