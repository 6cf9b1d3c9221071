//! Looks for the same failure with less work: the same faults strike at other times, drawn anew.
//!
//! Removing requests one by one keeps the first ones. A failure that needs the fortieth request of a long storm often
//! needs just one request and an earlier fault. Such a storm has to be drawn; it cannot be derived from the old one.

use super::dimension::{Dimension, KNOBS, NODES, TIMING};
use super::envelope::{Envelope, Floor};
use super::search::Search;
use contract::time::Duration;
use kernel::Span;
use scenario::file::write::{Comments, write};
use scenario::file::{FaultAsk, Scenario};

/// Storms tried for each amount of work.
const DRAWS: u32 = 160;
/// Factors by which faults strike more often, tried in turn.
const SOONER: [u32; 4] = [1, 4, 16, 64];

/// Looks for the least work with which some storm of the same faults still fails. Each further call continues with the
/// next such storm.
pub fn redraw(search: &mut Search<'_>) -> bool {
    let now = search.current.limits.requests;
    let fewer = (0..).map(|power| 1_u64 << power).take_while(|requests| *requests < now);
    let envelope = search.envelope();
    let worlds = worlds(envelope, &search.current);
    let mut amounts = Vec::new();
    for requests in fewer {
        amounts.extend(worlds.iter().map(|world| (world.clone(), requests)));
    }
    let all = amounts.into_iter().flat_map(|(world, requests)| storms(envelope, world, requests));
    let Some(found) = search.bench.first(all.skip(search.storms)) else { return false };
    search.storms += found.index + 1;
    search.adopt(found);
    true
}

/// The scenario and simpler variants, simplest first: one client of each workload, knobs at their defaults, even timing.
pub(super) fn worlds(envelope: Envelope<'_>, scenario: &Scenario) -> Vec<Scenario> {
    let without_all = |from: &Scenario, dimension: Dimension| {
        (0..(dimension.count)(from)).rev().fold(from.clone(), |world, item| {
            Some(dimension.without(&world, &(item..item + 1))).filter(|it| envelope.allows(it)).unwrap_or(world)
        })
    };
    let even = without_all(scenario, TIMING);
    let plain = without_all(&even, KNOBS);
    let mut worlds = Vec::new();
    for world in [without_all(&plain, NODES), without_all(&even, NODES), plain, even, scenario.clone()] {
        // Variants are equal if there is nothing to simplify. Each is tried once.
        let is_new = |other: &Scenario| write(other, &Comments::default()) != write(&world, &Comments::default());
        if worlds.iter().all(is_new) {
            worlds.push(world);
        }
    }
    worlds
}

/// Variants of the scenario with less work and newly drawn storms.
fn storms(envelope: Envelope<'_>, world: Scenario, requests: u64) -> impl Iterator<Item = Scenario> + Send {
    let keys = world.faults.iter().filter_map(|fault| fault.key).max().unwrap_or(0).wrapping_add(1);
    (0..DRAWS).map(move |draw| {
        let mut storm = world.clone();
        storm.limits.requests = requests;
        for fault in storm.faults.iter_mut().filter(|fault| !fault.is_disabled()) {
            let round = draw / SOONER.len() as u32;
            fault.key = fault.key.map(|key| key.wrapping_add(round.wrapping_mul(keys)));
            if !fault.scripted {
                hasten(fault, envelope.floor(&world, fault), SOONER[draw as usize % SOONER.len()]);
            }
        }
        storm
    })
}

/// Makes a fault occur sooner, by this factor at most. If its occurrences would come too close, only the first stays.
pub(super) fn hasten(fault: &mut FaultAsk, floor: Floor, times: u32) {
    let Some(every) = &mut fault.every else { return };
    let cut = |time: Duration| floor.first + time.saturating_sub(floor.first) / times;
    *every = Span { least: cut(every.least), most: cut(every.most).max(Duration::from_millis(1)) };
    if every.least < floor.gap {
        fault.limit = Some(1);
    }
}
