//! The mesh's latest sightings, and the readers that wait for more.

use crate::audit::events::{Event, FollowEvents, Followed};
use crate::message::Follow;
use crate::stream::parts::fitting;
use component::{Call, Ctx, Request, Service};
use contract::{limit, mark};
use std::collections::{BTreeMap, VecDeque};

/// Sightings in one reply.
const PAGE: usize = 100;
/// At least this many events other than commits are kept, however few commits the settings ask for.
const OTHERS_MIN: usize = 10_000;
/// Up to this many commits are kept beyond the setting while the audit has not read them.
const UNAUDITED_MAX: usize = 100_000;

#[derive(Clone, Debug, Default)]
pub(super) struct Sightings {
    events: VecDeque<Event>,
    /// How many of the events are commits.
    commits: usize,
    /// The last sighting that the audit is known to have stored; `None` if the cluster has no audit.
    audited: Option<u64>,
    /// The last entry of the log that was dropped.
    forgotten: u64,
    /// The readers that wait, each with its last sighting. The key is the id of the request, so a repeat replaces it.
    waiting: BTreeMap<u64, (Reader, u64)>,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Reader {
    Commits(Call<Follow>),
    Events(Call<FollowEvents>),
}

impl Sightings {
    /// The log begins with the entry `first`.
    pub(super) fn new(first: u64, has_audit: bool) -> Sightings {
        Sightings { audited: has_audit.then_some(0), forgotten: first.saturating_sub(1), ..Sightings::default() }
    }

    /// The number of the oldest sighting that is kept.
    pub(super) fn oldest(&self) -> Option<u64> {
        self.events.front().map(|event| event.number)
    }

    pub(super) fn add(&mut self, event: Event, commits_max: usize, unaudited_max: usize) {
        self.commits += usize::from(event.commit().is_some());
        self.events.push_back(event);
        while self.has_too_many(commits_max, unaudited_max) {
            self.forgotten = self.oldest().unwrap_or(self.forgotten);
            self.commits -= usize::from(self.events.pop_front().is_some_and(|event| event.commit().is_some()));
        }
    }

    fn has_too_many(&self, commits_max: usize, unaudited_max: usize) -> bool {
        let is_awaited = self.audited.zip(self.oldest()).is_some_and(|(audited, oldest)| oldest > audited);
        let commits_max = if is_awaited { commits_max.max(unaudited_max) } else { commits_max };
        self.commits > commits_max || self.events.len() - self.commits > commits_max.max(OTHERS_MIN)
    }

    /// Serves a reader of all events, unless it has one that the log, which ends at entry `last`, has lost.
    pub(super) fn follow<S: Service>(&mut self, request: &Request<FollowEvents>, last: u64, ctx: &mut Ctx<'_, S>) {
        if self.has_lost(request.question, last) {
            return request.call.reply(Followed::Diverged { last }, ctx);
        }
        let after = request.question.after;
        self.audited = self.audited.max(Some(after));
        self.serve(Reader::Events(request.call), after, ctx);
    }

    /// Reports the sightings that a reader of all events will never get.
    fn report_loss<S: Service>(&self, after: u64, ctx: &mut Ctx<'_, S>) {
        // A delayed copy of an old request shows no loss.
        if after >= self.forgotten || self.audited > Some(after) {
            return;
        }
        let fact = mark!("mesh.sightings_lost", count = self.forgotten - after, limit = "sightings");
        let capacity = unaudited_max(ctx);
        ctx.mark(fact.with("first", after + 1).with("last", self.forgotten).with("capacity", capacity));
    }

    fn has_lost(&self, FollowEvents { after, name }: FollowEvents, last: u64) -> bool {
        let previous = self.events.range(..self.index_after(after)).next_back();
        after > last || previous.zip(name).is_some_and(|(event, name)| event.name() != name)
    }

    fn index_after(&self, number: u64) -> usize {
        self.events.partition_point(|event| event.number <= number)
    }

    /// Replies as soon as there is a sighting after the reader's last one.
    pub(super) fn serve<S: Service>(&mut self, reader: Reader, after: u64, ctx: &mut Ctx<'_, S>) {
        let id = match reader {
            Reader::Commits(call) => call.id,
            Reader::Events(call) => call.id,
        };
        self.waiting.remove(&id);
        let new = self.events.range(self.index_after(after)..);
        let (count, bytes_max) = (limit!(ctx, PAGE, 8), ctx.message_bytes_max());
        match reader {
            Reader::Commits(call) if new.clone().any(|event| event.commit().is_some()) => {
                call.reply(fitting(new.filter_map(Event::sighting).take(count), bytes_max), ctx);
            }
            Reader::Events(call) if new.len() > 0 => {
                self.report_loss(after, ctx);
                call.reply(Followed::Events(fitting(new.take(count).cloned(), bytes_max)), ctx);
            }
            _ => _ = self.waiting.insert(id, (reader, after)),
        }
    }

    /// Replies to the readers for whom there is something new.
    pub(super) fn reply_to_waiting<S: Service>(&mut self, ctx: &mut Ctx<'_, S>) {
        for (reader, after) in std::mem::take(&mut self.waiting).into_values() {
            self.serve(reader, after, ctx);
        }
    }
}

pub(super) fn unaudited_max<S: Service>(ctx: &mut Ctx<'_, S>) -> usize {
    limit!(ctx, UNAUDITED_MAX, 16)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::audit::events::Kind;
    use crate::identity::syntax::Tid;
    use crate::message::Sighting;
    use crate::wire::Cid;

    #[test]
    fn sightings_wait_for_the_audit_up_to_a_limit() {
        for (audited, oldest) in [(None, 21), (Some(30), 21), (Some(15), 16), (Some(0), 11)] {
            let mut sightings = Sightings { audited, ..Sightings::default() };
            for number in 1..=30 {
                let (server, did, key) = Default::default();
                let (rev, commit) = (Tid::new(1, 0).unwrap(), Cid::of_raw(b""));
                sightings.add(Sighting { number, server, did, rev, commit, key }.into(), 10, 20);
            }
            assert_eq!(sightings.oldest(), Some(oldest));
        }
    }

    #[test]
    fn a_reader_learns_that_the_mesh_has_gone_back() {
        let event = |time| Event {
            number: 5,
            server: String::new(),
            seq: 1,
            did: String::new(),
            kind: Kind::Identity { time },
        };
        let mut sightings = Sightings::default();
        sightings.add(event(1), 10, 20);
        let has_lost = |(after, time)| sightings.has_lost(FollowEvents { after, name: Some(event(time).name()) }, 5);
        assert_eq!([(5, 1), (4, 2), (5, 2), (6, 1)].map(has_lost), [false, false, true, true]);
    }
}
