//! Looks for the same failure at other seeds and times, with fewer requests and default knobs.
//!
//! A minimal scenario is only minimal along one path of the search. Its runs are short, so thousands of similar runs cost
//! less than that path did, and some of them fail the same way after fewer events.

use super::envelope::Envelope;
use super::knobs::is_few;
use super::redraw::{hasten, variants};
use super::search::Search;
use contract::NodeId;
use contract::time::{Duration, nanos};
use kernel::{Scope, Span};
use rand_chacha::ChaCha8Rng;
use scenario::draw::{Draws, below};
use scenario::units::Bounds;
use scenario::{FaultEntry, Scenario};

/// Runs tried in one restart ...
const RUNS: u64 = 4_000;
/// ... unless they have taken this many events before.
const EVENTS: u64 = 2_000_000;
/// Runs between two checks of the events.
const CHUNK: u64 = 100;
/// The most faults that are kept in a candidate.
const FAULTS_MAX: u64 = 4;

/// Adopts the shortest of many failing runs that resemble the current scenario or the original one. Each further call
/// tries other seeds. Returns `false` if none is shorter.
pub fn restart(search: &mut Search<'_>, start: &Scenario) -> bool {
    let envelope = search.envelope();
    let variants = [variants(envelope, start), variants(envelope, &search.current)].concat();
    let seeds_end = search.seeds + search.scaled(RUNS);
    let events_end = search.trials.events + search.scaled(EVENTS);
    let mut events_max = search.failing.events;
    let mut shortest = None;
    let mut first = search.seeds;
    while first < seeds_end && search.trials.events < events_end && !search.trials.is_stopped {
        let candidate = |seed| random_candidate(envelope, &variants[seed as usize % variants.len()], seed);
        if let Some(found) = search.trials.first_of_new(events_max, (first..first + CHUNK).map(candidate)) {
            first += found.index as u64 + 1;
            events_max = found.failing.events.saturating_sub(1);
            shortest = Some(found);
        } else {
            first += CHUNK;
        }
    }
    search.seeds = seeds_end;
    let Some(found) = shortest else { return false };
    search.adopt(found);
    true
}

/// The variant at another seed, with a random part of its requests, processes and faults, and the faults at other times.
/// Most steady knobs are set to their maximum: they enable the shortcuts of a component.
fn random_candidate(envelope: Envelope<'_>, variant: &Scenario, seed: u64) -> Scenario {
    let mut candidate = variant.clone();
    candidate.seed = Some(seed);
    candidate.widen_preemptions(envelope.0.conditions().preemptions);
    let mut rng = Draws { seed }.stream("shrink");
    candidate.limits.requests = 1 + (below(&mut rng, variant.limits.requests.max(1)) >> below(&mut rng, 8));
    for (index, group) in candidate.groups.iter_mut().enumerate() {
        for knob in group.role.knobs.iter().filter(|knob| (knob.steady || is_few(knob)) && knob.least < knob.most) {
            let Bounds { least, most } = envelope.range(index, knob);
            let value =
                if knob.steady { most } else { least + below(&mut rng, knob.default.clamp(least, most) - least + 1) };
            if below(&mut rng, 4) > 0 && value != knob.default {
                group.set.insert(knob.name, Bounds::exactly(value));
            }
        }
    }
    let faults_max = below(&mut rng, FAULTS_MAX + 1) as usize;
    while candidate.faults.len() > faults_max {
        let gone = below(&mut rng, candidate.faults.len() as u64) as usize;
        candidate.faults.remove(gone);
    }
    let safety_millis = (nanos(variant.limits.safety) / 1_000_000).max(1);
    for fault in candidate.faults.iter_mut().filter(|fault| !fault.is_disabled()) {
        let floor = envelope.floor(variant, fault);
        // These lists refer to the runs of one seed.
        fault.occurrences = None;
        fault.messages = None;
        if !fault.scripted {
            let times = 1 << (2 * below(&mut rng, 4));
            hasten(fault, floor, times);
        } else if below(&mut rng, 2) == 0 {
            let mut time =
                |least| Some(Span::exactly(Duration::from_millis(1 + below(&mut rng, safety_millis)).max(least)));
            fault.every = time(floor.first);
            fault.lasts = time(floor.lasts);
            if fault.scope == Scope::Node {
                fault.targets = vec![neighbour(variant, fault, &mut rng)];
            }
        }
    }
    candidate
}

/// A node of the same role as the fault's target.
fn neighbour(variant: &Scenario, fault: &FaultEntry, rng: &mut ChaCha8Rng) -> NodeId {
    let target = fault.targets[0];
    let alike = variant.members().map(|(_, nodes)| nodes).find(|nodes| nodes.contains(&target));
    alike.map_or(target, |nodes| nodes[below(rng, nodes.len() as u64) as usize])
}
