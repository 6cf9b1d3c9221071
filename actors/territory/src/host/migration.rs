//! Migrations, as the hosts of both territories see them.
//!
//! ```text
//!   destination:  Fetching part after part <--> Appending    Following the source's log       Joined
//!   source:       has a copy, goes on                        its log says: Left ----------------^
//! ```
//!
//! 1. The source copies the subgraph at some LSN, and goes on serving it. The destination fetches the copy in parts.
//! 2. The destination follows the source's log from that LSN. It no longer needs the source's host, so the manager can
//!    flip the route, after which there is no rollback (T4).
//! 3. The source appends `Left`. Changes that come later in its log have no effect.
//! 4. The destination reads `Left`, so it has every change, and only now appends `Joined` (T2).
//!
//! The destination appends all that it gets to its own log, so that its next host can continue.

use super::{Host, OrderId, Seat, planted};
use crate::entry::{Entry, RECORD_BYTES_MIN, fragments};
use crate::event::{Event, Head, News};
use crate::limits::Limits;
use crate::message::{Fetch, Move, Progress, Stage};
use crate::planted::Defect;
use crate::state::Subgraph;
use component::{Backoff, Ctx, Reply};
use contract::{Halt, mark};
use rls::message::Request as Records;
use rls::tail::Tail;
use std::collections::BTreeMap;

/// The migrations from and to a host's territory.
#[derive(Clone, Debug, Default)]
pub(super) struct Migrations {
    /// The copies of outgoing subgraphs, by subgraph.
    pub copies: BTreeMap<u32, SourceCopy>,
    /// The current step of each incoming subgraph.
    pulls: BTreeMap<MigrationId, Pull>,
    /// Timeouts of fetches, by source host. Each one selects the next path: direct, then through each manager.
    timeouts: BTreeMap<u32, usize>,
    fetch_backoff: Backoff,
    /// The `rls` node that last served a source's log. The next migration tries it first.
    log_node: usize,
}

impl Migrations {
    /// Cancels all open requests.
    pub fn close(&self, ctx: &mut Ctx<'_, Host>) {
        for pull in self.pulls.values() {
            pull.close(ctx);
        }
    }

    /// Replaces a migration's step, and cancels the request of the former one.
    fn switch(&mut self, id: MigrationId, next: Pull, ctx: &mut Ctx<'_, Host>) {
        if let Some(former) = self.pulls.insert(id, next) {
            former.close(ctx);
        }
    }
}

/// Identifies one attempt to move a subgraph.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct MigrationId {
    subgraph: u32,
    epoch: u64,
}

impl Move {
    fn id(&self) -> MigrationId {
        MigrationId { subgraph: self.subgraph, epoch: self.epoch }
    }
}

/// The frozen copy of a subgraph that its destination fetches.
#[derive(Clone, Debug)]
pub(super) struct SourceCopy {
    /// The migration's epoch.
    pub epoch: u64,
    /// The destination's newest order when it asked for the copy.
    order: OrderId,
    /// The source's LSN when the copy was made.
    lsn: u64,
    /// The epoch of the source's last outage at that time.
    outage: u64,
    pub subgraph: Subgraph,
    /// The subgraph's head, split to fit into messages.
    slices: Vec<Head>,
}

/// The step that a migration's destination is at.
#[derive(Clone, Debug)]
enum Pull {
    /// A part of the copy has been requested.
    Fetching { request: u64 },
    /// A part, or `Joined`, is being appended.
    Appending,
    /// A long entry of the source is being appended. The log may refuse it, so later entries must wait.
    Awaiting { source_lsn: u64 },
    /// The source's log is being read.
    Following(Box<Tail>),
    /// The source no longer has the copy, or the log after it.
    Lost,
}

impl Pull {
    /// Cancels the open request.
    fn close(&self, ctx: &mut Ctx<'_, Host>) {
        match self {
            Pull::Fetching { request } => _ = ctx.forget::<Fetch>(*request),
            Pull::Following(tail) => tail.close(ctx),
            Pull::Appending | Pull::Awaiting { .. } | Pull::Lost => {}
        }
    }
}

impl Seat {
    /// Whether a subgraph is about to join this territory.
    pub(super) fn awaits(&self, subgraph: u32) -> bool {
        let mut incoming = self.duty.moves.iter().filter(|it| it.to == self.duty.territory);
        incoming.any(|it| it.subgraph == subgraph && self.state.is_new(subgraph, it.epoch))
    }

    /// The LSN after which destinations may still read this territory's log.
    pub(super) fn lsn_held_for_migrations(&self) -> u64 {
        let outgoing = self.duty.moves.iter().filter(|it| it.from == self.duty.territory);
        let copied = self.migrations.copies.values().map(|copy| copy.lsn);
        outgoing.map(|it| it.acknowledged).chain(copied).min().unwrap_or(u64::MAX)
    }

    /// Takes the next step of each migration.
    pub(super) fn advance_migrations(&mut self, ctx: &mut Ctx<'_, Host>) {
        let moves = self.duty.moves.clone();
        let is_ordered = |id| moves.iter().any(|it| it.id() == id);
        for (subgraph, copy) in std::mem::take(&mut self.migrations.copies) {
            // The destination may have learnt of the migration from an order that has yet to arrive here.
            if is_ordered(MigrationId { subgraph, epoch: copy.epoch }) || self.order < copy.order {
                self.migrations.copies.insert(subgraph, copy);
            } else if self.config.planted.has(Defect::RestartsFromOldCopy) {
                planted::keep_old_copy(self, subgraph, copy);
            } else if self.config.planted.has(Defect::RollbackLosesWrites) {
                planted::roll_back(self, subgraph, copy);
            }
        }
        self.migrations.pulls.retain(|id, pull| {
            let is_running = is_ordered(*id) && self.state.is_new(id.subgraph, id.epoch);
            if !is_running {
                pull.close(ctx);
            }
            is_running
        });
        for migration in &moves {
            if !self.state.is_new(migration.subgraph, migration.epoch) {
                continue;
            }
            if migration.from == self.duty.territory && migration.flipped {
                self.append(&Event::Left(migration.subgraph, migration.epoch), ctx);
            } else if migration.to == self.duty.territory
                && !self.migrations.pulls.contains_key(&migration.id())
                && let Some(pull) = self.begin_pull(migration, ctx)
            {
                self.migrations.pulls.insert(migration.id(), pull);
            }
        }
    }

    /// Ends a destination's current step. The next one follows from the state.
    pub(super) fn pull_next(&mut self, id: MigrationId, ctx: &mut Ctx<'_, Host>) {
        self.migrations.pulls.remove(&id);
        self.advance_migrations(ctx);
    }

    /// Requests the next part of the copy, or follows the source's log. `None` if a part is needed and the source has no host.
    fn begin_pull(&self, migration: &Move, ctx: &mut Ctx<'_, Host>) -> Option<Pull> {
        let Move { subgraph, epoch, from, .. } = *migration;
        let incoming = self.state.incoming.get(&subgraph).filter(|incoming| incoming.epoch == epoch);
        if let Some(incoming) = incoming
            && incoming.is_copied()
        {
            let tail = Tail::follow_at(self.migrations.log_node, &self.config.log, from, incoming.lsn + 1, ctx);
            return Some(Pull::Following(Box::new(tail)));
        }
        let host = migration.host?;
        let source = *self.config.peers.get(host as usize)?;
        let path = self.migrations.timeouts.get(&host).unwrap_or(&0) % (1 + self.config.managers.len());
        let to = if path == 0 { source } else { self.config.managers[path - 1] };
        let number = incoming.map_or(0, |incoming| incoming.parts.0);
        let fetch = Fetch { host, subgraph, epoch, number, order: (self.order.token, self.order.number) };
        let retry = self.migrations.fetch_backoff.retry(self.config.log.retry, ctx.now());
        Some(Pull::Fetching { request: ctx.request(to, fetch, retry) })
    }

    /// Serves a part of the copy to the destination. The request for the first part makes the copy.
    pub(super) fn on_fetch(
        &mut self,
        component::Request { call, question }: component::Request<Fetch>,
        ctx: &mut Ctx<'_, Host>,
    ) {
        let Fetch { subgraph, epoch, number, order, .. } = question;
        if !self.is_up() {
            return;
        }
        if number == 0 && self.migrations.copies.get(&subgraph).is_none_or(|copy| copy.epoch < epoch) {
            if let Some(found) = self.state.subgraphs.get(&subgraph) {
                let copy = SourceCopy {
                    epoch,
                    order: OrderId { token: order.0, number: order.1 },
                    lsn: self.state.lsn,
                    outage: self.state.outage,
                    subgraph: found.clone(),
                    slices: found.head.split(self.slice_bytes(ctx)),
                };
                self.migrations.copies.insert(subgraph, copy);
            } else if self.config.planted.has(Defect::RestartsFromOldCopy) {
                planted::reuse_old_copy(self, subgraph, epoch);
            }
        }
        let copy = self.migrations.copies.get(&subgraph).filter(|copy| copy.epoch == epoch);
        let edges = Limits::of(ctx).entry_edges();
        let part = copy.map(|copy| copy.subgraph.part_within(number, copy.lsn, copy.outage, &copy.slices, edges));
        call.reply(part, ctx);
    }

    /// Appends a part that the source has sent. The next part is requested once this one is committed.
    pub(super) fn on_fetched(&mut self, answer: Reply<Fetch>, ctx: &mut Ctx<'_, Host>) {
        let Fetch { subgraph, epoch, .. } = answer.question;
        let id = MigrationId { subgraph, epoch };
        if !matches!(self.migrations.pulls.get(&id), Some(Pull::Fetching { request }) if *request == answer.id) {
            return;
        }
        let Some(answer) = answer.answer else {
            self.migrations.fetch_backoff.timed_out(ctx.now());
            *self.migrations.timeouts.entry(answer.question.host).or_default() += 1;
            return self.pull_next(id, ctx);
        };
        let Some(part) = answer else {
            self.migrations.pulls.insert(id, Pull::Lost);
            return;
        };
        self.migrations.pulls.insert(id, Pull::Appending);
        // An entry of version 1 cannot hold a later slice of a head.
        let is_slice = part.number > 0 && part.head.is_some();
        let entry = Event::Arrived { subgraph, epoch, part }.encode();
        if is_slice || entry.len() > RECORD_BYTES_MIN {
            self.append_fragments(subgraph, epoch, &entry, ctx);
        } else {
            self.log.append(entry, ctx);
        }
    }

    fn append_fragments(&mut self, subgraph: u32, epoch: u64, entry: &[u8], ctx: &mut Ctx<'_, Host>) {
        for record in fragments(subgraph, epoch, entry) {
            self.log.append(record, ctx);
        }
    }

    /// Copies the entries of a source's log that concern the migrating subgraph. Hands back a reply that belongs to no
    /// migration.
    pub(super) fn on_tail(
        &mut self,
        answer: Reply<Records>,
        ctx: &mut Ctx<'_, Host>,
    ) -> Result<Option<Reply<Records>>, Halt> {
        let is_asked = |pull: &Pull| matches!(pull, Pull::Following(tail) if tail.asked(answer.id));
        let Some((&id, pull)) = self.migrations.pulls.iter_mut().find(|(_, pull)| is_asked(pull)) else {
            return Ok(Some(answer));
        };
        let Pull::Following(tail) = pull else { unreachable!("it follows") };
        let Some(&Move { subgraph, epoch, from, .. }) = self.duty.moves.iter().find(|it| it.id() == id) else {
            return Ok(None);
        };
        let Ok(records) = tail.hear(answer, ctx) else {
            // The source keeps what is not acknowledged, so this is an old destination.
            ctx.mark(mark!("territory.source_trimmed"));
            self.migrations.pulls.insert(id, Pull::Lost);
            return Ok(None);
        };
        self.migrations.log_node = tail.node();
        for (lsn, payload) in records {
            // Skipping an unreadable entry could lose a change or an outage of this subgraph.
            let entry = Entry::decode(lsn, &payload)?;
            ctx.mark(entry.fact(from, lsn));
            let news = match entry.event {
                Event::Changed(changed, change) if changed == subgraph => News::Change(change),
                Event::Recovered(outage) => News::Outage(outage),
                Event::Left(subgraph, epoch) if id == MigrationId { subgraph, epoch } => {
                    self.migrations.switch(id, Pull::Appending, ctx);
                    self.append(&Event::Joined(subgraph, epoch), ctx);
                    break;
                }
                _ => continue,
            };
            // One entry for each of the source's keeps its version and about its size. The log's client batches them.
            let event = Event::Followed { subgraph, epoch, until: lsn, news: vec![news] };
            let bytes = Entry { event, ..entry }.encode();
            if bytes.len() > RECORD_BYTES_MIN {
                self.append_fragments(subgraph, epoch, &bytes, ctx);
                continue;
            }
            let may_be_refused = bytes.len() > RECORD_BYTES_MIN;
            self.log.append(bytes, ctx);
            if may_be_refused {
                self.migrations.switch(id, Pull::Awaiting { source_lsn: lsn }, ctx);
                break;
            }
        }
        Ok(None)
    }

    /// The migration that waits until this event is in the log.
    pub(super) fn waiting_for(&self, event: &Event) -> Option<MigrationId> {
        let (Event::Arrived { subgraph, epoch, .. } | Event::Followed { subgraph, epoch, .. }) = *event else {
            return None;
        };
        let id = MigrationId { subgraph, epoch };
        let waits = match (event, self.migrations.pulls.get(&id)?) {
            (Event::Arrived { .. }, Pull::Appending) => true,
            (Event::Followed { until, .. }, Pull::Awaiting { source_lsn }) => until == source_lsn,
            _ => false,
        };
        waits.then_some(id)
    }

    /// The stages of the migrations, for the manager.
    pub(super) fn progress(&self) -> Vec<Progress> {
        let progress = |it: &Move| Some(Progress { subgraph: it.subgraph, epoch: it.epoch, stage: self.stage(it)? });
        self.duty.moves.iter().filter_map(progress).collect()
    }

    fn stage(&self, migration: &Move) -> Option<Stage> {
        let is_source = migration.from == self.duty.territory;
        if !self.state.is_new(migration.subgraph, migration.epoch) {
            return Some(if is_source { Stage::Left } else { Stage::Joined });
        }
        if is_source {
            let copy = self.migrations.copies.get(&migration.subgraph)?;
            return (copy.epoch == migration.epoch).then_some(Stage::Copied(copy.lsn));
        }
        match self.migrations.pulls.get(&migration.id())? {
            Pull::Lost => Some(Stage::Lost),
            // The source may trim its log up to this LSN, so only entries that are committed here count.
            Pull::Following(_) => Some(Stage::Follows(self.state.incoming.get(&migration.subgraph)?.lsn)),
            _ => None,
        }
    }
}
