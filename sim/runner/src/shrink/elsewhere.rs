//! Looks for the same failure at other seeds and times, with fewer requests, default knobs and simpler faults.
//!
//! A minimal scenario is only minimal along one path of the search. Its runs are short, so thousands of similar runs cost
//! less than that path did, and some of them fail the same way after fewer events.

use super::knobs::is_few;
use super::redraw::{sooner, worlds};
use super::search::Search;
use crate::draw::{Draws, below};
use crate::scenario::parse_fault::takes_peers;
use crate::scenario::{FaultAsk, Scenario};
use crate::units::Bounds;
use contract::NodeId;
use contract::time::{Duration, nanos};
use kernel::{FaultKind, Scope, Span};
use rand_chacha::ChaCha8Rng;

/// Runs tried in one restart ...
const RUNS: u64 = 4_000;
/// ... unless they have taken this many events before.
const EVENTS: u64 = 2_000_000;
/// Runs between two checks of the events.
const CHUNK: u64 = 100;
/// The most faults that are kept of a storm.
const FAULTS_MAX: u64 = 4;
/// The fault kinds that may replace others, simplest first.
const PLAIN: [FaultKind; 3] = [FaultKind::ProcessCrash, FaultKind::Partition, FaultKind::PowerLoss];

/// Adopts the shortest of many failing runs that resemble the current scenario or the original one. Each further call
/// tries other seeds. Returns `false` if none is shorter.
pub fn restart(search: &mut Search<'_>, start: &Scenario) -> bool {
    let worlds = [worlds(start), worlds(&search.current)].concat();
    let (end, events_end) = (search.seeds + search.scaled(RUNS), search.bench.events + search.scaled(EVENTS));
    let (mut events_max, mut shortest) = (search.failing.events, None);
    while search.seeds < end && search.bench.events < events_end && !search.bench.is_late {
        let next = search.seeds + CHUNK;
        let runs = (search.seeds..next).map(|seed| other(&worlds[seed as usize % worlds.len()], seed));
        search.seeds = next;
        if let Some(found) = search.bench.first_of_new(events_max, runs) {
            search.seeds = next - CHUNK + found.index as u64 + 1;
            events_max = found.failing.events.saturating_sub(1);
            shortest = Some(found);
        }
    }
    search.seeds = end;
    shortest.map(|found| search.adopt(found)).is_some()
}

/// The world at another seed, with some of its requests, processes and faults, the faults at other times, and mostly with
/// the shortcuts of its components.
fn other(world: &Scenario, seed: u64) -> Scenario {
    let mut other = world.clone();
    other.seed = Some(seed);
    let mut rng = Draws { seed }.stream("shrink");
    other.limits.requests = 1 + (below(&mut rng, world.limits.requests.max(1)) >> below(&mut rng, 8));
    for group in &mut other.groups {
        for knob in group.role.knobs.iter().filter(|knob| (knob.steady || is_few(knob)) && knob.least < knob.most) {
            let value =
                if knob.steady { knob.most } else { knob.least + below(&mut rng, knob.default - knob.least + 1) };
            if below(&mut rng, 4) > 0 && value != knob.default {
                group.set.insert(knob.name, Bounds::exactly(value));
            }
        }
    }
    let faults_max = below(&mut rng, FAULTS_MAX + 1) as usize;
    while other.faults.len() > faults_max {
        let gone = below(&mut rng, other.faults.len() as u64) as usize;
        other.faults.remove(gone);
    }
    let storm = (nanos(world.limits.safety) / 1_000_000).max(1);
    for fault in &mut other.faults {
        // These lists refer to the runs of one seed.
        (fault.occurrences, fault.messages) = (None, None);
        if !fault.scripted {
            let times = 1 << (2 * below(&mut rng, 4));
            fault.every = fault.every.map(|every| sooner(every, times));
        } else if below(&mut rng, 2) == 0 {
            let mut time = || Some(Span::exactly(Duration::from_millis(1 + below(&mut rng, storm))));
            (fault.every, fault.lasts) = (time(), time());
            if fault.scope == Scope::Node {
                fault.targets = vec![neighbour(world, fault, &mut rng)];
            }
        }
    }
    other
}

/// A node of the same role as the fault's target.
fn neighbour(world: &Scenario, fault: &FaultAsk, rng: &mut ChaCha8Rng) -> NodeId {
    let target = fault.targets[0];
    let alike = world.members().map(|(_, nodes)| nodes).find(|nodes| nodes.contains(&target));
    alike.map_or(target, |nodes| nodes[below(rng, nodes.len() as u64) as usize])
}

/// Replaces faults by simpler ones if the run still fails and does not get longer.
pub fn plainer(search: &mut Search<'_>) -> bool {
    let mut changed = false;
    for index in 0..search.current.faults.len() {
        let base = search.current.clone();
        let Some(kind) = base.faults.get(index).filter(|fault| fault.scripted).map(|fault| fault.kind) else {
            continue;
        };
        let plainer = PLAIN.into_iter().take_while(|plain| *plain != kind).map(move |plain| {
            let mut scenario = base.clone();
            let fault = &mut scenario.faults[index];
            (fault.kind, fault.chance_ppm, fault.amount, fault.messages) = (plain, None, None, None);
            if !takes_peers(plain) {
                fault.peers.clear();
            }
            scenario
        });
        let found = search.bench.first_within(search.failing.events, plainer);
        changed |= found.map(|found| search.adopt(found)).is_some();
    }
    changed
}
