//! The accounts of a server that wait for a lookup while the others overtake them.
//!
//! Their events stay in memory up to a budget. The rest, and all of them after a restart, are read from the server again once
//! the lookup succeeds. So only the number of each account's first waiting event must be durable.

use super::event::Event;
use crate::stream::store::progress::{Stamp, Start, Stored};
use contract::{Actor, Context, limit};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// Bytes of the durable form of a server's held accounts: 2,048 of `did:plc`. Beyond that, the whole server waits.
const STORED_BYTES: usize = 128 * 1024;
/// The stored bytes of a held account besides its name.
const LANE_BYTES: usize = 32;
/// With more changes than this, all held accounts are written.
const CHANGES: usize = 32;

#[derive(Clone, Debug, Default)]
pub(super) struct Held {
    lanes: BTreeMap<String, Lane>,
    stored_bytes: usize,
    /// The memory that the events take.
    pub(super) bytes: usize,
    /// Accounts whose first event may be decidable.
    ready: BTreeSet<String>,
    /// Accounts whose events are to be read again.
    wanted: BTreeSet<String>,
    /// Accounts whose events are being read again.
    filling: BTreeSet<String>,
    /// Accounts that have changed since the last [`Self::changes`]; `None` stands for all.
    changed: Option<BTreeSet<String>>,
}

/// The waiting events of an account, in order.
#[derive(Clone, Debug, Default)]
struct Lane {
    events: VecDeque<Event>,
    /// From this number on, they are only on the server.
    missing: Option<u64>,
    /// The account has had all events up to this one.
    done: Stamp,
    /// The first event that had to make room, without its message. It collects the replies to its lookups. Otherwise two
    /// accounts could evict each other for ever, each while it repeats its lookup.
    evicted: Option<Box<Event>>,
}

impl Lane {
    fn start(&self) -> Start {
        Start { first: self.first(), done: self.done }
    }

    fn first(&self) -> Option<u64> {
        self.events.front().map(|event| event.position).or(self.missing)
    }
}

impl Held {
    pub(super) fn is_empty(&self) -> bool {
        self.lanes.is_empty()
    }

    pub(super) fn is_full<A: Actor>(&self, ctx: &mut Context<'_, A>) -> bool {
        // An account that cannot be resolved keeps its place for an hour. The least value has room for five of them.
        self.stored_bytes >= limit!(ctx, STORED_BYTES, 256)
    }

    pub(super) fn has(&self, did: &str) -> bool {
        self.lanes.contains_key(did)
    }

    pub(super) fn accounts(&self) -> impl Iterator<Item = &String> {
        self.lanes.keys()
    }

    /// The first event that waits.
    pub(super) fn first(&self) -> Option<u64> {
        self.lanes.values().filter_map(Lane::first).min()
    }

    pub(super) fn events(&mut self, did: &str) -> impl Iterator<Item = &mut Event> + use<'_> {
        self.lanes.get_mut(did).into_iter().flat_map(|lane| lane.events.iter_mut().chain(lane.evicted.as_deref_mut()))
    }

    fn lane(&mut self, did: &str) -> &mut Lane {
        if !self.has(did) {
            self.stored_bytes += did.len() + LANE_BYTES;
            self.touch(did);
        }
        self.lanes.entry(did.to_owned()).or_default()
    }

    fn touch(&mut self, did: &str) {
        let Some(changed) = &mut self.changed else { return };
        changed.insert(did.to_owned());
        if changed.len() > CHANGES {
            self.changed = None;
        }
    }

    /// Puts an event behind the others of its account. `before` is the latest event before it.
    pub(super) fn push(&mut self, event: Event, before: Stamp, budget: usize) {
        let has_room = self.bytes < budget;
        let bytes = event.bytes();
        let lane = self.lane(&event.did);
        if lane.first().is_none() {
            lane.done = before;
        }
        if has_room && lane.missing.is_none() {
            lane.events.push_back(event);
            self.bytes += bytes;
        } else {
            lane.missing.get_or_insert(event.position);
        }
    }

    /// Something that an account waited for has arrived.
    pub(super) fn wake(&mut self, did: &str) {
        if self.has(did) {
            self.ready.insert(did.to_owned());
        }
    }

    pub(super) fn next_ready(&mut self) -> Option<String> {
        self.ready.pop_first()
    }

    /// Takes out an account's first event. [`Self::put_back`] or [`Self::finish`] must follow.
    pub(super) fn take(&mut self, did: &str) -> Option<Event> {
        self.lanes.get_mut(did)?.events.pop_front().inspect(|event| self.bytes -= event.bytes())
    }

    pub(super) fn put_back(&mut self, event: Event) {
        self.bytes += event.bytes();
        self.lane(&event.did).events.push_front(event);
    }

    pub(super) fn finish(&mut self, event: &Event) {
        let lane = self.lane(&event.did);
        lane.done = lane.done.max(event.stamp());
        self.moved_on(&event.did);
    }

    /// Notes that an account's first waiting event has changed, and releases the account if there is none.
    fn moved_on(&mut self, did: &str) {
        self.touch(did);
        if self.lanes.get(did).is_some_and(|lane| lane.first().is_none()) {
            self.lanes.remove(did);
            self.stored_bytes -= did.len() + LANE_BYTES;
            self.ready.remove(did);
        }
        self.wake(did);
    }

    /// Whether an account's missing events are about to be read again.
    pub(super) fn is_wanted(&self, did: &str) -> bool {
        self.wanted.contains(did) || self.filling.contains(did)
    }

    /// An account was resolved. If it has no events in memory, it is time to read them again.
    pub(super) fn want(&mut self, did: &str) {
        if !self.is_wanted(did) && self.lanes.get(did).is_some_and(|lane| lane.events.is_empty()) {
            self.wanted.insert(did.to_owned());
        }
    }

    /// No more events of this account will be read again.
    pub(super) fn close(&mut self, did: &str) {
        let Some(lane) = self.lanes.get_mut(did) else { return };
        lane.missing = None;
        self.wanted.remove(did);
        self.filling.remove(did);
        self.moved_on(did);
    }

    /// The cursor from which to read again, if that is due. Makes room at the expense of accounts that are stuck.
    pub(super) fn begin_filling(&mut self, budget: usize, is_stuck: impl Fn(&str) -> bool) -> Option<u64> {
        let first = self.wanted.iter().filter_map(|did| self.lanes.get(did)?.missing).min()?;
        if self.bytes > budget / 2 {
            for (_, lane) in self.lanes.iter_mut().filter(|(did, _)| is_stuck(did)) {
                lane.missing = lane.first();
                self.bytes -= lane.events.iter().map(Event::bytes).sum::<usize>();
                if let Some(mut first) = std::mem::take(&mut lane.events).pop_front() {
                    first.message = Vec::new().into();
                    lane.evicted = Some(Box::new(first));
                }
            }
        }
        (self.bytes <= budget / 2).then(|| {
            self.filling = std::mem::take(&mut self.wanted);
            first.saturating_sub(1)
        })
    }

    /// Keeps an event that was read again, if its account misses it.
    pub(super) fn fill(&mut self, mut event: Event) {
        let lane = self.lanes.get_mut(&event.did).filter(|_| self.filling.contains(&event.did));
        let Some(lane) = lane.filter(|lane| lane.missing.is_some_and(|missing| missing <= event.seq)) else { return };
        lane.missing = Some(event.seq + 1);
        event.is_replayed &= event.stamp() <= lane.done;
        let is_this = |evicted: &Event| evicted.seq == event.seq && evicted.digest() == event.digest();
        if let Some(evicted) = lane.evicted.take().filter(|evicted| is_this(evicted)) {
            (event.lookups, event.resolved, event.status) = (evicted.lookups, evicted.resolved, evicted.status);
        }
        self.bytes += event.bytes();
        self.ready.insert(event.did.clone());
        lane.events.push_back(event);
    }

    /// The stream was read again up to `cursor`. Events after `last` have not been taken from the server's queue.
    pub(super) fn end_filling(&mut self, cursor: u64, last: u64) {
        for did in std::mem::take(&mut self.filling) {
            let lane = self.lane(&did);
            lane.missing = lane.missing.max(Some(cursor.saturating_add(1))).filter(|_| cursor < last);
            self.moved_on(&did);
        }
    }

    /// The server has gone back, and its whole stream will be read again.
    pub(super) fn rewind(&mut self) {
        for did in self.lanes.keys().cloned().collect::<Vec<_>>() {
            for event in self.events(&did) {
                event.position = 1;
            }
            self.lane(&did).missing = Some(1);
            self.moved_on(&did);
        }
    }

    pub(super) fn all(&self) -> Stored {
        Stored { is_partial: false, starts: self.lanes.iter().map(|(did, lane)| (did.clone(), lane.start())).collect() }
    }

    /// The held accounts that have changed since the last call.
    pub(super) fn changes(&mut self) -> Stored {
        let Some(changed) = self.changed.replace(BTreeSet::new()) else { return self.all() };
        let start = |did: &String| (did.clone(), self.lanes.get(did).map_or_default(Lane::start));
        Stored { is_partial: true, starts: changed.iter().map(start).collect() }
    }

    pub(super) fn restore(&mut self, Stored { is_partial, starts }: Stored) {
        if !is_partial {
            *self = Held::default();
        }
        for (did, Start { first, done }) in starts {
            *self.lane(&did) = Lane { events: VecDeque::new(), missing: first, done, evicted: None };
            self.moved_on(&did);
        }
    }
}
