//! The audit's durable state, as the fold of its changes. It matches the two streams, and knows what a missing event proves.
//!
//! The *horizon* is the position up to which the relay's stream is unknown, because of a gap or because the audit has forgotten
//! it. A missing event counts against the relay only if a [`Base`] or a [`Span`] shows that it cannot have passed before that.

use super::doubts::{Cause, Doubt, Doubts};
use super::events::{Event, FollowEvents, Name};
use super::introduction::RelayName;
use super::limits::{DOUBTS_MAX, Limits};
use super::recent::{Recent, Span, Unmatched};
use super::report::{Judged, Report, Verdict};
use contract::mark;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeBounds;

/// A change of the state. Each `at_us` is the audit's clock, in microseconds since 1970.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum Change {
    /// The mesh has seen an event.
    Sighted {
        event: Box<Event>,
        at_us: u64,
    },
    /// The mesh has gone back, and is followed after this number.
    MeshRewound {
        after: u64,
    },
    /// The relay has passed on an event. `is_commit` is false for a `#sync`, which may restate an old commit.
    Relayed {
        seq: u64,
        name: Name,
        is_commit: bool,
        at_us: u64,
    },
    /// The relay's stream has nothing else up to this cursor.
    Advanced {
        cursor: u64,
    },
    /// Events of the relay were missed, and its stream continues after this cursor.
    Gap {
        cursor: u64,
    },
    Based {
        server: String,
        base: Base,
    },
    /// Another relay had read nothing of this server when the audit was at `position`.
    Unfollowed {
        server: String,
        position: u64,
    },
    /// An open event is the unmatched one at this position, to which the relay has given a new date.
    Redated {
        id: u64,
        position: u64,
    },
    Judged {
        id: u64,
        verdict: Verdict,
        at_us: u64,
    },
    /// The stream is that of this relay.
    Named(RelayName),
    /// Another relay has or had a cause to leave out the commits with this subject.
    Doubted {
        account: u64,
        cause: Cause,
    },
}

/// When the audit was at `position`, the relay had processed no event of a server after `seq`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Base {
    pub seq: u64,
    pub position: u64,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Server {
    /// The bases ascend by `seq`. A later one takes over when the horizon passes an earlier one.
    bases: Vec<Base>,
    /// The position at which the relay had not begun to read the server. The first event that arrives then gives the base.
    unfollowed_at: Option<u64>,
    /// Whether an event below the base has arrived since, as it does when the server has gone back.
    is_base_doubted: bool,
}

/// What is known about an open event on the relay's stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum Evidence {
    /// It may have passed before the horizon.
    None,
    /// It has not passed yet.
    NotYet,
    /// A later commit of its account has overtaken it, so no later gap can contain it.
    Overtaken,
}

/// An event that the mesh has seen, and the relay has not passed on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Open {
    pub event: Event,
    pub seen_us: u64,
    pub evidence: Evidence,
}

/// How far both streams were read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Cursors {
    pub mesh: FollowEvents,
    pub relay: u64,
    pub position: u64,
    pub horizon: u64,
    /// The number of gaps so far.
    pub gaps: u64,
    /// The number of sightings so far, which is the id of the last one.
    pub sightings: u64,
}

/// A part of a snapshot. Events are boxed here and in [`Change`], because most entries of the log are much smaller.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum Row {
    Cursors(Cursors),
    Server(String, Box<Server>),
    Open(u64, Box<Open>),
    Unmatched(u64, Unmatched),
    Span(u64, Span),
    Count(String, Verdict, u64),
    Finding(u64, Box<Judged>),
    Relay(RelayName),
    Doubt(u64, Doubt),
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct State {
    limits: Limits,
    pub relay: Option<RelayName>,
    pub cursors: Cursors,
    pub servers: BTreeMap<String, Server>,
    /// The open events, by id.
    pub open: BTreeMap<u64, Open>,
    by_name: BTreeSet<(Name, u64)>,
    by_server: BTreeMap<String, BTreeSet<u64>>,
    pub recent: Recent,
    pub doubts: Doubts,
    pub report: Report,
}

impl State {
    pub(super) fn new(limits: Limits) -> State {
        State { limits, ..State::default() }
    }

    /// Applies a change. If that gives an event its verdict, returns the event with its id.
    pub(super) fn apply(&mut self, change: Change) -> Option<(u64, Judged)> {
        match change {
            Change::Sighted { event, at_us } => return self.on_sighted(*event, at_us),
            Change::MeshRewound { after } => self.cursors.mesh = FollowEvents { after, name: None },
            Change::Relayed { seq, name, is_commit, at_us } => {
                self.cursors.relay = seq;
                return self.on_relayed(Unmatched { name, at_us }, is_commit);
            }
            Change::Advanced { cursor } => self.cursors.relay = cursor,
            Change::Gap { cursor } => self.on_gap(cursor),
            Change::Based { server, base } => self.add_base(&server, base),
            Change::Unfollowed { server, position } => {
                self.servers.entry(server).or_default().unfollowed_at = Some(position);
            }
            Change::Redated { id, position } => {
                let Unmatched { at_us, .. } = self.recent.remove(position)?;
                return self.close(id, Verdict::ArrivedLater, at_us);
            }
            Change::Judged { id, verdict, at_us } => return self.close(id, verdict, at_us),
            Change::Named(name) => self.relay = Some(name),
            Change::Doubted { account, cause } => self.doubts.add(account, cause, self.cursors.position, DOUBTS_MAX),
        }
        None
    }

    fn on_sighted(&mut self, event: Event, seen_us: u64) -> Option<(u64, Judged)> {
        let name = event.name();
        self.cursors.mesh = FollowEvents { after: event.number, name: Some(name) };
        self.cursors.sightings += 1;
        let id = self.cursors.sightings;
        // A mesh that was restored sees commits again.
        if event.commit().is_some() && self.find_open(name).is_some() {
            return None;
        }
        self.servers.entry(event.server.clone()).or_default();
        self.insert(id, Open { evidence: self.evidence(&event, name), event, seen_us });
        let position = self.recent.find(name)?;
        let Unmatched { at_us, .. } = self.recent.remove(position)?;
        self.on_arrival(id, position);
        self.close(id, Verdict::ArrivedSooner, at_us)
    }

    fn evidence(&self, event: &Event, name: Name) -> Evidence {
        let span = self.span(name);
        let is_covered = self.cursors.horizon == 0
            || self.bases(&event.server).any(|base| base.seq < event.seq)
            || span.is_some_and(|span| span.first < name.order);
        match span {
            _ if !is_covered => Evidence::None,
            Some(span) if span.last > name.order => Evidence::Overtaken,
            _ => Evidence::NotYet,
        }
    }

    fn on_relayed(&mut self, event: Unmatched, is_commit: bool) -> Option<(u64, Judged)> {
        self.cursors.position += 1;
        let position = self.cursors.position;
        if is_commit {
            self.extend_span(event.name);
            self.doubts.close(event.name.subject, event.name.order, DOUBTS_MAX);
        }
        let Some(id) = self.find_open(event.name) else {
            self.cursors.horizon =
                self.cursors.horizon.max(self.recent.add(position, event, self.limits.unmatched_max).unwrap_or(0));
            return None;
        };
        self.on_arrival(id, position);
        self.close(id, Verdict::ArrivedLater, event.at_us)
    }

    /// The fact that an unmatched event has had to make room, which has moved the horizon.
    pub(super) fn forgotten(&self) -> contract::Fact {
        let (Cursors { horizon, gaps, .. }, kept) = (self.cursors, self.recent.unmatched.len());
        mark!("audit.forgotten", position = horizon, gap = gaps, kept = kept, limit = self.limits.unmatched_max)
    }

    fn span(&self, name: Name) -> Option<Span> {
        self.recent.spans.get(&name.subject).copied().filter(|span| span.position > self.cursors.horizon)
    }

    fn extend_span(&mut self, name: Name) {
        let span = self.span(name).unwrap_or_else(|| {
            self.raise((name, 0)..=(name.last(), u64::MAX), Evidence::None, Evidence::NotYet);
            Span { position: self.cursors.position, first: name.order, last: 0 }
        });
        let previous = Name { order: span.last.min(name.order), ..name.first() };
        self.raise((previous, 0)..(name, 0), Evidence::NotYet, Evidence::Overtaken);
        self.recent.set_span(name.subject, Span { last: span.last.max(name.order), ..span }, self.limits.spans_max);
    }

    fn raise(&mut self, names: impl RangeBounds<(Name, u64)>, from: Evidence, to: Evidence) {
        for (_, id) in self.by_name.range(names) {
            if let Some(open) = self.open.get_mut(id).filter(|open| open.evidence == from) {
                open.evidence = to;
            }
        }
    }

    /// Notes what the arrival of an open commit at `position` shows about the base of its server.
    fn on_arrival(&mut self, id: u64, position: u64) {
        let Some(Open { event, .. }) = self.open.get(&id).filter(|open| open.event.commit().is_some()) else { return };
        let Some(server) = self.servers.get_mut(&event.server) else { return };
        server.is_base_doubted |= server.bases.last().is_some_and(|it| event.seq < it.seq && position > it.position);
        if let Some(position) = server.unfollowed_at.take_if(|at| *at < position) {
            self.add_base(&event.server.clone(), Base { seq: event.seq, position });
        }
    }

    fn on_gap(&mut self, cursor: u64) {
        self.cursors.relay = cursor;
        self.cursors.gaps += 1;
        self.cursors.position += 1;
        self.cursors.horizon = self.cursors.position;
        self.raise(.., Evidence::NotYet, Evidence::None);
    }

    fn bases(&self, server: &str) -> impl Iterator<Item = &Base> {
        let bases = self.servers.get(server).into_iter().flat_map(|server| &server.bases);
        bases.filter(|base| base.position >= self.cursors.horizon)
    }

    /// Whether the relay should be asked for a new base of this server.
    pub(super) fn needs_base(&self, server: &str) -> bool {
        // A base is renewed while half of the memory still lies before it, so that its successor is old enough to be of use.
        let oldest =
            self.recent.unmatched.front().filter(|_| self.recent.unmatched.len() > self.limits.unmatched_max / 2);
        let stale_before = oldest.map_or(0, |(oldest, _)| oldest.midpoint(self.cursors.position));
        match self.bases(server).last() {
            Some(base) => base.position < stale_before || self.servers[server].is_base_doubted,
            None => self.cursors.horizon > 0 || oldest.is_some(),
        }
    }

    /// Whether the relay has said since the horizon that it does not read this server.
    pub(super) fn is_unfollowed(&self, server: &str) -> bool {
        self.servers.get(server).and_then(|server| server.unfollowed_at).is_some_and(|at| at >= self.cursors.horizon)
    }

    fn add_base(&mut self, address: &str, base: Base) {
        let horizon = self.cursors.horizon;
        if base.position < horizon {
            return;
        }
        let server = self.servers.entry(address.to_owned()).or_default();
        server.is_base_doubted = false;
        server.bases.retain(|older| older.position >= horizon && older.seq < base.seq);
        // The oldest base covers the most events, and the second one succeeds it.
        server.bases.truncate(2);
        server.bases.push(base);
        for id in self.by_server.get(address).into_iter().flatten() {
            if let Some(open) = self.open.get_mut(id).filter(|open| open.event.seq > base.seq) {
                open.evidence = open.evidence.max(Evidence::NotYet);
            }
        }
    }

    /// The latest open event of that name. An earlier one may have passed in a gap, and must not take this one's arrival.
    fn find_open(&self, name: Name) -> Option<u64> {
        self.by_name.range((name, 0)..=(name, u64::MAX)).next_back().map(|(_, id)| *id)
    }

    fn insert(&mut self, id: u64, open: Open) {
        self.by_name.insert((open.event.name(), id));
        self.by_server.entry(open.event.server.clone()).or_default().insert(id);
        self.open.insert(id, open);
    }

    fn close(&mut self, id: u64, verdict: Verdict, at_us: u64) -> Option<(u64, Judged)> {
        let Open { event, seen_us, .. } = self.open.remove(&id)?;
        self.by_name.remove(&(event.name(), id));
        if self.by_server.get_mut(&event.server).is_some_and(|ids| ids.remove(&id) && ids.is_empty()) {
            self.by_server.remove(&event.server);
        }
        let judged = Judged { event, verdict, seen_us, after_us: at_us.abs_diff(seen_us) };
        self.report.note(&judged, self.limits.kept);
        Some((id, judged))
    }

    /// The oldest `count` open events of the server that has the most.
    pub(super) fn surplus(&self, count: usize) -> Vec<u64> {
        self.by_server.values().max_by_key(|ids| ids.len()).into_iter().flatten().take(count).copied().collect()
    }
}

/// Snapshots.
impl State {
    pub(super) fn rows(&self) -> impl Iterator<Item = Row> {
        let counts = self.report.counts.iter();
        std::iter::once(Row::Cursors(self.cursors))
            .chain(self.relay.clone().map(Row::Relay))
            .chain(self.servers.iter().map(|(address, server)| Row::Server(address.clone(), server.clone().into())))
            .chain(self.open.iter().map(|(id, open)| Row::Open(*id, open.clone().into())))
            .chain(self.recent.unmatched.iter().map(|(position, event)| Row::Unmatched(*position, *event)))
            .chain(self.recent.spans.iter().map(|(subject, span)| Row::Span(*subject, *span)))
            .chain(self.doubts.by_account.iter().map(|(account, doubt)| Row::Doubt(*account, *doubt)))
            .chain(counts.map(|((server, verdict), count)| Row::Count(server.clone(), *verdict, *count)))
            .chain(self.report.missing.iter().map(|(number, judged)| Row::Finding(*number, judged.clone().into())))
    }

    pub(super) fn restore(&mut self, row: Row) {
        match row {
            Row::Cursors(cursors) => self.cursors = cursors,
            Row::Server(address, server) => _ = self.servers.insert(address, *server),
            Row::Open(id, open) => self.insert(id, *open),
            Row::Unmatched(position, event) => _ = self.recent.add(position, event, self.limits.unmatched_max),
            Row::Span(subject, span) => self.recent.set_span(subject, span, self.limits.spans_max),
            Row::Count(server, verdict, count) => _ = self.report.counts.insert((server, verdict), count),
            Row::Finding(number, judged) => self.report.keep(number, *judged, self.limits.kept),
            Row::Relay(name) => self.relay = Some(name),
            Row::Doubt(account, doubt) => self.doubts.set(account, doubt, DOUBTS_MAX),
        }
    }
}
