//! Applies the log's entries, and replies to the clients that wait for them.

use super::{Host, Seat, planted};
use crate::entry::Entry;
use crate::event::{Change, Event};
use crate::fact::Fact;
use crate::growth::Position;
use crate::growth::Step;
use crate::message::Reply;
use crate::planted::Defect;
use crate::state::Made;
use component::Ctx;

impl Seat {
    /// Applies a committed entry, then continues the work that waited for it.
    pub(super) fn apply(&mut self, lsn: u64, entry: Entry, ctx: &mut Ctx<'_, Host>) {
        ctx.mark(entry.fact(self.duty.territory, lsn));
        let Entry { event, rounding, position, .. } = self.state.assemble(lsn, entry);
        let is_outage = matches!(event, Event::Recovered(_));
        let migration = self.waiting_for(&event);
        let joined = match event {
            Event::Founded { subgraph, .. } | Event::Joined(subgraph, _) => Some(subgraph),
            _ => None,
        };
        let mut changed = joined;
        match event {
            Event::Changed(subgraph, change) => {
                changed = Some(subgraph);
                self.apply_change(lsn, subgraph, change, position, ctx);
            }
            Event::Passed(id) => {
                if let Some(ask) = self.clients.barriers.remove(&id) {
                    assert!(
                        ask.question.territory == self.duty.territory,
                        "the entry is in the log that was asked for"
                    );
                    ask.call.reply(Some(lsn), ctx);
                }
                self.state.apply(lsn, event, self.config.planted);
            }
            Event::Ruled(..) => {
                self.state.apply(lsn, event, self.config.planted);
                ctx.emit(Fact::Ruled { territory: self.duty.territory, lsn, epoch: self.state.policies.epoch() });
            }
            event => self.apply_other(lsn, Entry { rounding, position, ..event.into() }, ctx),
        }
        // A replay only rebuilds the state. `Seat::obey` resumes the unfinished work at its end.
        if !self.is_up() {
            return;
        }
        if is_outage {
            self.emit_all_subgraphs(ctx);
        }
        if let Some(subgraph) = changed {
            self.emit_subgraph(subgraph, ctx);
        }
        if let Some(migration) = migration {
            self.pull_next(migration, ctx);
        }
        if joined.is_some() {
            for ask in std::mem::take(&mut self.clients.early) {
                self.on_request(ask, ctx);
            }
        }
    }

    /// Applies a change, and replies to its client.
    fn apply_change(
        &mut self,
        lsn: u64,
        subgraph: u32,
        mut change: Change,
        position: Option<Position>,
        ctx: &mut Ctx<'_, Host>,
    ) {
        if self.config.planted.has(Defect::ReplaysWithNewestPolicy) {
            planted::decide_anew(self, &mut change);
        }
        let id = change.id;
        let step = change.step;
        let before = self.state.subgraphs.get(&subgraph).map(|it| it.head.version);
        let entry = Entry { position, ..Event::Changed(subgraph, change).into() };
        let Some(made) = self.state.apply_entry(lsn, entry, self.config.planted) else {
            unreachable!("it was a change")
        };
        if let Some((growth, step)) = step {
            // A duplicate leaves the version as it is, and was handled the first time.
            let is_new = matches!(made, Made::Yes(version) if before != Some(version));
            if is_new || !matches!(made, Made::Yes(_)) {
                self.on_step_applied(subgraph, growth, step, is_new, ctx);
            }
        }
        let Some(call) = self.clients.changes.remove(&id) else { return };
        self.clients.mirror.answered(id, ctx);
        let holds =
            |growth| self.state.subgraphs.get(&subgraph).is_some_and(|it| it.head.growing.held.contains_key(growth));
        match made {
            // A reservation beyond the policy's limit is applied like any change, but holds nothing.
            Made::Yes(_) if matches!(&step, Some((growth, Step::Reserve { .. })) if !holds(growth)) => {
                call.reply(Reply::Refused, ctx);
            }
            Made::Yes(version) => {
                ctx.emit(Fact::Told { subgraph, id });
                call.reply(Reply::Done(version), ctx);
            }
            Made::TooLate(version) => call.reply(Reply::TooLate(version), ctx),
            Made::Elsewhere => call.reply(Reply::Elsewhere, ctx),
        }
    }

    pub(super) fn emit_all_subgraphs(&self, ctx: &mut Ctx<'_, Host>) {
        for &subgraph in self.state.subgraphs.keys() {
            self.emit_subgraph(subgraph, ctx);
        }
    }

    /// Emits a subgraph's digest, which an oracle compares with its own fold of the log (R1).
    fn emit_subgraph(&self, subgraph: u32, ctx: &mut Ctx<'_, Host>) {
        let Some(found) = self.state.subgraphs.get(&subgraph) else { return };
        ctx.emit(Fact::Holds {
            territory: self.duty.territory,
            lsn: self.state.lsn,
            subgraph,
            version: found.head.version,
            digest: found.graph.digest(),
        });
    }
}
