//! The runs that a scenario file allows.
//!
//! A file states what its author expects the system to survive. Correct code may fail outside of that, even with the
//! signature of the bug, and such a file would stay red after the fix. Every candidate is checked here, whichever step
//! of the search made it.

use super::trial::Injection;
use contract::NodeId;
use contract::knobs::Knob;
use contract::plan::RoleKind;
use contract::time::{Duration, nanos};
use kernel::{LONG, Span};
use scenario::file::knob::reach;
use scenario::units::Bounds;
use scenario::{Drawn, FaultEntry, NodeGroup, Scenario, draw};

/// The original scenario, as a limit for candidates.
#[derive(Clone, Copy)]
pub struct Envelope<'a>(pub &'a Scenario);

/// The times at which a fault of the original scenario may occur.
struct Timing {
    /// The start of the first occurrence.
    first: Span,
    /// The least time from the end of one occurrence to the next.
    gap: Duration,
    lasts: Span,
}

impl Envelope<'_> {
    /// Whether the candidate's nodes, knobs, hardware and faults are allowed. What only its run can show is checked by
    /// [`Envelope::allows_checks`] and [`Envelope::allows_injections`].
    pub fn allows(self, candidate: &Scenario) -> bool {
        let origin = self.0;
        candidate.limits.liveness == origin.limits.liveness
            && candidate.groups.len() == origin.groups.len()
            && candidate.groups.iter().enumerate().all(|(index, group)| self.allows_group(index, group))
            && self.allows_hardware(candidate)
            && self.allows_injections(candidate, &[])
    }

    /// Whether no copy of the run is healed, with nodes left broken, before the original faults may begin.
    pub fn allows_checks(self, candidate: &Scenario, drawn: &Drawn) -> bool {
        let checks = candidate.draw_checks(drawn);
        checks.iter().all(|check| check.at.0.min(nanos(drawn.safety)) >= nanos(self.0.quiet()))
    }

    /// Whether each fault of the candidate can be attributed to an original one, so that the occurrences of each
    /// original fault keep their distance and their limit. One crash at a time must not become two at once.
    pub fn allows_injections(self, candidate: &Scenario, injections: &[Injection]) -> bool {
        let mut claims = Vec::new();
        for (slot, fault) in candidate.faults.iter().enumerate().filter(|(_, fault)| !fault.is_disabled()) {
            let sources = self.sources(candidate, fault);
            if sources.is_empty() {
                return false;
            }
            let own = injections.iter().filter(|it| it.slot() == slot && !it.decision.message);
            claims.push(Claim { sources, injections: own.copied().collect() });
        }
        let mut backtracks = BACKTRACKS_MAX;
        self.attribute(&claims, &mut vec![Vec::new(); self.0.faults.len()], &mut backtracks)
    }

    /// The values that a knob of this group may take.
    pub fn range(self, index: usize, knob: &Knob) -> Bounds {
        match self.0.groups[index].set.get(knob.name) {
            Some(set) => *set,
            None if knob.steady => Bounds { least: knob.least, most: knob.most },
            None if self.is_drawn(index, knob) => reach(knob),
            None => Bounds::exactly(knob.default),
        }
    }

    /// Whether the swarm varies a knob of this group.
    fn is_drawn(self, index: usize, knob: &Knob) -> bool {
        let group = &self.0.groups[index];
        self.0.swarm.knobs && group.role.kind == RoleKind::System && !group.set.contains_key(knob.name)
    }

    /// The earliest allowed start and the shortest allowed duration of a candidate's fault.
    pub fn floor(self, candidate: &Scenario, fault: &FaultEntry) -> Floor {
        let timings = self.sources(candidate, fault).into_iter().map(|source| self.timing(&self.0.faults[source]));
        let floors = timings.map(|it| Floor { first: it.first.least, gap: it.gap, lasts: it.lasts.least });
        floors.min_by_key(|floor| floor.first).unwrap_or_default()
    }

    /// A system keeps its nodes: with fewer replicas, or without a role, it need not survive the same faults.
    fn allows_group(self, index: usize, group: &NodeGroup) -> bool {
        let is_allowed = |knob: &Knob| {
            let value = group.set.get(knob.name).copied().unwrap_or(Bounds::exactly(knob.default));
            let is_extreme = value.least == value.most && [knob.least, knob.most].contains(&value.least);
            includes(self.range(index, knob), value) || (is_extreme && self.is_drawn(index, knob))
        };
        (group.role.kind == RoleKind::Workload || group.count == self.0.groups[index].count)
            && group.role.knobs.iter().all(is_allowed)
    }

    fn allows_hardware(self, candidate: &Scenario) -> bool {
        let mine = &candidate.hardware;
        let theirs = &self.0.hardware;
        let is_open = |key: &str| self.0.swarm.capacities && !theirs.said.contains(key);
        let kept = [
            ("latency", covers(theirs.network.latency, mine.network.latency)),
            ("local", covers(theirs.network.local, mine.network.local)),
            ("read", covers(theirs.disk.read, mine.disk.read)),
            ("write", covers(theirs.disk.write, mine.disk.write)),
            ("sync", covers(theirs.disk.sync, mine.disk.sync)),
            ("buffer", theirs.network.buffer == mine.network.buffer),
            ("profile", candidate.profile().is_at_least(self.0.profile())),
            ("codec_sample", theirs.codec_sample == mine.codec_sample),
            ("pid_max", theirs.pid_max == mine.pid_max),
            ("zones", theirs.zones == mine.zones),
        ];
        kept.into_iter().all(|(key, is_kept)| is_kept || is_open(key))
            && includes(theirs.capacity, mine.capacity)
            && includes(theirs.inodes, mine.inodes)
    }

    /// The slots of the original faults that allow this one. The one with the same key comes first: it is the likeliest.
    fn sources(self, candidate: &Scenario, fault: &FaultEntry) -> Vec<usize> {
        let among = |mine: &[NodeId], theirs: &[NodeId]| {
            mine.iter().all(|node| self.original_id(candidate, *node).is_some_and(|node| theirs.contains(&node)))
        };
        let has_settings_of = |source: &FaultEntry| {
            let allowed = source.settings();
            fault.settings().iter().all(|setting| allowed.contains(setting))
        };
        let has_peers_of = |source: &FaultEntry| {
            let is_kept =
                among(fault.others(), source.others()) && fault.others().is_empty() == source.others().is_empty();
            is_kept || (self.0.draws_tempo() && source.has_open_peers())
        };
        let allows = |source: &FaultEntry| {
            (source.name(), source.scope, source.awaited()) == (fault.name(), fault.scope, fault.awaited())
                && has_settings_of(source)
                && source.allows_variant(fault.variant())
                && source.action().map(|it| &it.options) == fault.action().map(|it| &it.options)
                && !source.is_disabled()
                && among(&fault.targets, &source.targets)
                && has_peers_of(source)
                && source.chance_ppm.is_none_or(|chance| fault.chance_ppm == Some(chance))
                && source.options.before.is_none_or(|call| fault.options.before == Some(call))
                && source.amount.is_none_or(|amount| fault.amount == Some(amount))
                && self.timing(source).allows(fault)
        };
        let faults = &self.0.faults;
        let mut slots: Vec<usize> = (0..faults.len()).filter(|slot| allows(&faults[*slot])).collect();
        slots.sort_by_key(|slot| fault.key != faults[*slot].key.or(Some(*slot as u32)));
        slots
    }

    /// The ID that a node had before clients were removed.
    fn original_id(self, candidate: &Scenario, node: NodeId) -> Option<NodeId> {
        let mut index = node.0 as usize;
        let mut first = 0;
        for (mine, theirs) in candidate.groups.iter().zip(&self.0.groups) {
            if index < mine.count {
                return Some(NodeId((first + index) as u32));
            }
            index -= mine.count;
            first += theirs.count;
        }
        None
    }

    /// A time that the file leaves open may be as early or as short as it likes, but occurrences come no closer and
    /// last no longer than a seed could draw.
    fn timing(self, source: &FaultEntry) -> Timing {
        let usual = source.usual_spec();
        let drawn = |span: Span| if self.0.swarm.faults { draw::stretch_of(span) } else { span };
        // A fault that keeps pace with the operations may follow its last occurrence at once.
        let has_tempo = self.0.draws_tempo() && source.every.is_none() && source.procedure().is_none();
        let keeps_pace = has_tempo || source.options.operations.is_some() || source.has_no_schedule();
        let earliest = source.every.filter(|_| !keeps_pace).map_or(Duration::ZERO, |every| every.least);
        let longest = drawn(usual.lasts).most;
        let may_be_long = source.options.long == Some(true) || self.0.draws_long(source);
        let longest = if may_be_long { longest.max(LONG.most) } else { longest };
        Timing {
            first: source.every.filter(|_| source.scripted).unwrap_or(Span { least: earliest, most: Duration::MAX }),
            gap: if keeps_pace { Duration::ZERO } else { source.every.unwrap_or(drawn(usual.every)).least },
            lasts: source.lasts.unwrap_or(Span { least: Duration::ZERO, most: longest }),
        }
    }

    /// Gives each claim one of its sources, by backtracking. `taken` holds the occurrences of each source so far.
    fn attribute(self, claims: &[Claim], taken: &mut [Vec<Injection>], backtracks: &mut u32) -> bool {
        let Some((claim, rest)) = claims.split_first() else { return true };
        for &source in &claim.sources {
            let before = taken[source].len();
            taken[source].extend(&claim.injections);
            if self.is_spaced(&self.0.faults[source], &taken[source]) && self.attribute(rest, taken, backtracks) {
                return true;
            }
            taken[source].truncate(before);
            let Some(left) = backtracks.checked_sub(1) else { break };
            *backtracks = left;
        }
        false
    }

    fn is_spaced(self, source: &FaultEntry, injections: &[Injection]) -> bool {
        let gap = nanos(self.timing(source).gap);
        let mut injections = injections.to_vec();
        injections.sort_by_key(|injection| injection.decision.at);
        // The kernel spaces the occurrences of one slot itself, and differently if they wait for a fact.
        let is_apart = |one: &Injection, next: &Injection| {
            one.slot() == next.slot() || next.decision.at - one.decision.at >= nanos(one.lasts).saturating_add(gap)
        };
        source.limit.is_none_or(|limit| injections.len() <= limit as usize)
            && injections.windows(2).all(|pair| is_apart(&pair[0], &pair[1]))
    }
}

/// A file with many equal faults has exponentially many attributions. After so many dead ends, a candidate is rejected.
const BACKTRACKS_MAX: u32 = 10_000;

/// A candidate's fault: the original faults that allow it, and its occurrences.
struct Claim {
    sources: Vec<usize>,
    injections: Vec<Injection>,
}

/// The lower bounds of a [`Timing`].
#[derive(Clone, Copy, Default)]
pub struct Floor {
    pub first: Duration,
    pub gap: Duration,
    pub lasts: Duration,
}

impl Timing {
    fn allows(&self, fault: &FaultEntry) -> bool {
        // One crash at a point may follow another at once.
        let every = fault.every.or(fault.has_no_schedule().then(|| Span::exactly(Duration::ZERO)));
        let lasts = fault.lasts.or((fault.options.long == Some(true)).then_some(LONG));
        let (Some(every), Some(lasts)) = (every, lasts) else { return false };
        covers(self.first, every) && covers(self.lasts, lasts) && (fault.limit == Some(1) || every.least >= self.gap)
    }
}

fn covers(outer: Span, inner: Span) -> bool {
    outer.least <= inner.least && inner.most <= outer.most
}

fn includes(outer: Bounds, inner: Bounds) -> bool {
    outer.least <= inner.least && inner.most <= outer.most
}
