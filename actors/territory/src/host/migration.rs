//! Migrations, as the hosts of both territories see them.
//!
//! ```text
//!   destination:  Fetching part after part <--> Appending    Following the source's log       Joined
//!   source:       has a copy, goes on                        its log says: Left ----------------^
//! ```
//!
//! The destination writes everything to its own log first. So another host of it goes on where this one was, and a lost host
//! of the source is missed only until it has made the copy: the rest is in the source's log.

use super::{Host, Seat, planted};
use crate::entry::{Entry, RECORD_BYTES_MIN, fragments};
use crate::event::{Event, Head, News, Part};
use crate::limits::Limits;
use crate::message::{Fetch, Move, Progress, Stage};
use crate::planted::Defect;
use crate::state::Subgraph;
use component::{Answer, Ask, Ctx};
use contract::{Halt, mark};
use rls::message::Request as Records;
use rls::tail::Tail;

/// A copy of a subgraph, for its destination.
#[derive(Clone, Debug)]
pub struct SourceCopy {
    pub(super) epoch: u64,
    /// The order by which the destination knows of the migration.
    order: (u64, u64),
    pub(super) lsn: u64,
    outage: u64,
    pub(super) subgraph: Subgraph,
    /// Its head.
    slices: Vec<Head>,
}

/// What a destination does for a subgraph.
#[derive(Clone, Debug)]
pub enum Pull {
    /// It has asked for a part, by that question.
    Fetching(u64),
    /// It writes to its own log.
    Appending,
    /// It writes this entry of the source's log, which its own log may refuse. Later ones must not overtake it.
    Awaiting(u64),
    /// It reads the source's log.
    Following(Box<Tail>),
    /// The source does not have the copy any more.
    Lost,
}

impl Pull {
    /// Asks nothing more.
    pub fn close(&self, ctx: &mut Ctx<'_, Host>) {
        match self {
            Pull::Fetching(id) => _ = ctx.forget::<Fetch>(*id),
            Pull::Following(tail) => tail.close(ctx),
            Pull::Appending | Pull::Awaiting(_) | Pull::Lost => {}
        }
    }
}

impl Seat {
    /// Whether a subgraph is about to join this territory.
    pub(super) fn awaits(&self, subgraph: u32) -> bool {
        let is_it = |it: &Move| it.subgraph == subgraph && it.to == self.duty.territory;
        self.duty.moves.iter().any(|it| is_it(it) && self.state.is_new(subgraph, it.epoch))
    }

    /// Takes the next step of each migration.
    pub(super) fn advance_migrations(&mut self, ctx: &mut Ctx<'_, Host>) {
        let (territory, moves) = (self.duty.territory, self.duty.moves.clone());
        let is_on = |subgraph: &u32, epoch: u64| moves.iter().any(|it| (it.subgraph, it.epoch) == (*subgraph, epoch));
        for (subgraph, copy) in std::mem::take(&mut self.copies) {
            if is_on(&subgraph, copy.epoch) || self.order < copy.order {
                self.copies.insert(subgraph, copy);
            } else if self.config.planted.has(Defect::RestartsFromOldCopy) {
                planted::keep_old_copy(self, subgraph, copy);
            } else if self.config.planted.has(Defect::RollbackLosesWrites) {
                planted::roll_back(self, subgraph, copy);
            }
        }
        let is_over = |&(subgraph, epoch): &(u32, u64)| !is_on(&subgraph, epoch) || !self.state.is_new(subgraph, epoch);
        let old: Vec<(u32, u64)> = self.pulls.keys().copied().filter(is_over).collect();
        old.into_iter().filter_map(|it| self.pulls.remove(&it)).for_each(|pull| pull.close(ctx));
        for it in &moves {
            if !self.state.is_new(it.subgraph, it.epoch) {
                continue;
            }
            if it.from == territory && it.flipped {
                self.append(&Event::Left(it.subgraph, it.epoch), ctx);
            } else if it.to == territory && !self.pulls.contains_key(&(it.subgraph, it.epoch)) {
                self.pull(it, ctx);
            }
        }
    }

    /// Asks for the next part of the copy, or follows the source's log.
    fn pull(&mut self, it: &Move, ctx: &mut Ctx<'_, Host>) {
        let Move { subgraph, epoch, .. } = *it;
        let incoming = self.state.incoming.get(&subgraph).filter(|incoming| incoming.epoch == epoch);
        let pull = match incoming {
            Some(incoming) if incoming.is_copied() => Pull::Following(Box::new(Tail::follow_at(
                self.tail_node,
                &self.config.log,
                it.from,
                incoming.lsn + 1,
                ctx,
            ))),
            _ => {
                let number = incoming.map_or(0, |incoming| incoming.parts.0);
                let Some(host) = it.host else { return };
                let Some(peer) = self.config.peers.get(host as usize) else { return };
                let way = self.ways.get(&host).copied().unwrap_or(0);
                let to = way.checked_sub(1).map_or(*peer, |manager| self.config.managers[manager]);
                let question = Fetch { host, subgraph, epoch, number, order: self.order };
                Pull::Fetching(ctx.ask(to, question, self.fetch_backoff.retry(self.config.log.retry, ctx.now())))
            }
        };
        self.pulls.insert((subgraph, epoch), pull);
    }

    /// Another host asks for a part of a copy.
    pub(super) fn on_fetch(&mut self, Ask { call, question }: Ask<Fetch>, ctx: &mut Ctx<'_, Host>) {
        let Fetch { subgraph, epoch, number, order, .. } = question;
        if !self.is_up {
            return;
        }
        if number == 0 && self.copies.get(&subgraph).is_none_or(|copy| copy.epoch < epoch) {
            let (lsn, outage) = (self.state.lsn, self.state.outage);
            if let Some(found) = self.state.subgraphs.get(&subgraph) {
                let slices = found.head.split(self.slice_bytes(ctx));
                self.copies.insert(subgraph, SourceCopy { epoch, order, lsn, outage, subgraph: found.clone(), slices });
            } else if self.config.planted.has(Defect::RestartsFromOldCopy) {
                planted::reuse_old_copy(self, subgraph, epoch);
            }
        }
        let copy = self.copies.get(&subgraph).filter(|copy| copy.epoch == epoch);
        let edges = Limits::of(ctx).entry_edges();
        let part: Option<Part> =
            copy.map(|copy| copy.subgraph.part_within(number, (copy.lsn, copy.outage), &copy.slices, edges));
        call.answer(part, ctx);
    }

    pub(super) fn on_fetched(&mut self, answer: Answer<Fetch>, ctx: &mut Ctx<'_, Host>) {
        let Fetch { subgraph, epoch, .. } = answer.question;
        if !matches!(self.pulls.get(&(subgraph, epoch)), Some(Pull::Fetching(id)) if *id == answer.id) {
            return;
        }
        let Some(answer) = answer.answer else {
            self.fetch_backoff.timed_out(ctx.now());
            let way = self.ways.entry(answer.question.host).or_default();
            *way = (*way + 1) % (1 + self.config.managers.len());
            self.pulls.remove(&(subgraph, epoch));
            return self.advance_migrations(ctx);
        };
        let Some(part) = answer else {
            self.pulls.insert((subgraph, epoch), Pull::Lost);
            return;
        };
        self.pulls.insert((subgraph, epoch), Pull::Appending);
        // Older nodes would drop a later slice in version 1. A source sends one only after all were upgraded.
        let is_slice = part.number > 0 && part.head.is_some();
        let entry = Event::Arrived { subgraph, epoch, part }.encode();
        if is_slice || self.splits(&entry, ctx) {
            self.append_fragments(subgraph, epoch, &entry, ctx);
        } else {
            self.log.append(entry, ctx);
        }
    }

    /// Simulated clusters are never in an upgrade, so they sometimes choose its way.
    fn splits(&self, entry: &[u8], ctx: &mut Ctx<'_, Host>) -> bool {
        entry.len() > RECORD_BYTES_MIN && self.mode.is_current() && !ctx.choose("territory.unsplit")
    }

    fn append_fragments(&mut self, subgraph: u32, epoch: u64, entry: &[u8], ctx: &mut Ctx<'_, Host>) {
        for record in fragments(subgraph, epoch, entry) {
            self.log.append(record, ctx);
        }
    }

    /// Handles news of a source's log; returns the answer if it is not one of those.
    pub(super) fn on_tail(
        &mut self,
        answer: Answer<Records>,
        ctx: &mut Ctx<'_, Host>,
    ) -> Result<Option<Answer<Records>>, Halt> {
        let is_asked = |pull: &Pull| matches!(pull, Pull::Following(tail) if tail.asked(answer.id));
        let Some((&(subgraph, epoch), pull)) = self.pulls.iter_mut().find(|(_, pull)| is_asked(pull)) else {
            return Ok(Some(answer));
        };
        let Pull::Following(tail) = pull else { unreachable!("it follows") };
        let Some(&it) = self.duty.moves.iter().find(|it| (it.subgraph, it.epoch) == (subgraph, epoch)) else {
            return Ok(None);
        };
        let Ok(records) = tail.hear(answer, ctx) else {
            // The source keeps what is not acknowledged, so this is an old destination.
            ctx.mark(mark!("territory.source_trimmed"));
            self.pulls.insert((subgraph, epoch), Pull::Lost);
            return Ok(None);
        };
        self.tail_node = tail.node();
        for (lsn, payload) in records {
            // Skipping an unreadable entry could lose a change or an outage of this subgraph.
            let entry = Entry::decode(lsn, &payload)?;
            ctx.mark(entry.mark(it.from, lsn));
            let news = match entry.event {
                Event::Changed(changed, change) if changed == subgraph => News::Change(change),
                Event::Recovered(outage) => News::Outage(outage),
                Event::Left(left, when) if (left, when) == (subgraph, epoch) => {
                    let done = self.pulls.insert((subgraph, epoch), Pull::Appending);
                    done.into_iter().for_each(|pull| pull.close(ctx));
                    self.append(&Event::Joined(subgraph, epoch), ctx);
                    break;
                }
                _ => continue,
            };
            // One entry for each of the source's keeps its version and about its size. The log's client batches them.
            let event = Event::Followed { subgraph, epoch, until: lsn, news: vec![news] };
            let bytes = Entry { event, ..entry }.encode();
            if self.splits(&bytes, ctx) {
                self.append_fragments(subgraph, epoch, &bytes, ctx);
                continue;
            }
            let may_be_refused = bytes.len() > RECORD_BYTES_MIN;
            self.log.append(bytes, ctx);
            if may_be_refused {
                if let Some(pull) = self.pulls.insert((subgraph, epoch), Pull::Awaiting(lsn)) {
                    pull.close(ctx);
                }
                break;
            }
        }
        Ok(None)
    }

    /// The migration that waits until this event is in the log.
    pub(super) fn waiting_for(&self, event: &Event) -> Option<(u32, u64)> {
        let (Event::Arrived { subgraph, epoch, .. } | Event::Followed { subgraph, epoch, .. }) = *event else {
            return None;
        };
        let waits = match (event, self.pulls.get(&(subgraph, epoch))?) {
            (Event::Arrived { .. }, Pull::Appending) => true,
            (Event::Followed { until, .. }, Pull::Awaiting(lsn)) => until == lsn,
            _ => false,
        };
        waits.then_some((subgraph, epoch))
    }

    /// The log has refused a copied entry, which is not split during an upgrade. The manager's next order retries it.
    pub(super) fn postpone(&mut self, event: &Event, ctx: &mut Ctx<'_, Host>) {
        if let Some((subgraph, epoch)) = self.waiting_for(event) {
            self.pulls.remove(&(subgraph, epoch));
            let remedy = "finish the upgrade, or raise `record_bytes` of the role `rls`";
            ctx.mark(mark!("territory.move_postponed", subgraph = subgraph, remedy = remedy));
        }
    }

    /// How far the migrations are.
    pub(super) fn progress(&self) -> Vec<Progress> {
        let stage = |it: &Move| {
            let is_new = self.state.is_new(it.subgraph, it.epoch);
            if it.from == self.duty.territory {
                let copy = self.copies.get(&it.subgraph).filter(|copy| copy.epoch == it.epoch);
                return if is_new { copy.map(|copy| Stage::Copied(copy.lsn)) } else { Some(Stage::Left) };
            }
            match self.pulls.get(&(it.subgraph, it.epoch)) {
                _ if !is_new => Some(Stage::Joined),
                Some(Pull::Lost) => Some(Stage::Lost),
                // Only what is in its own log: another host of it goes on from there.
                Some(Pull::Following(..)) => {
                    self.state.incoming.get(&it.subgraph).map(|incoming| Stage::Follows(incoming.lsn))
                }
                _ => None,
            }
        };
        let progress = |it: &Move| Some(Progress { subgraph: it.subgraph, epoch: it.epoch, stage: stage(it)? });
        self.duty.moves.iter().filter_map(progress).collect()
    }
}
