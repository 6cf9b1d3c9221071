//! Looks for the same failure with less work: the same faults occur at other times, drawn anew.
//!
//! Removing requests one by one keeps the first ones. A failure that needs the fortieth request of a long run often
//! needs just one request and an earlier fault. Such a schedule has to be drawn; it cannot be derived from the old one.

use super::dimension::{Dimension, KNOBS, NODES, TIMING};
use super::envelope::{Envelope, Floor};
use super::search::Search;
use contract::time::Duration;
use kernel::Span;
use scenario::{FaultEntry, Scenario};

/// Schedules tried for each amount of work.
const DRAWS: u32 = 160;
/// Factors by which faults occur more often, tried in turn.
const SOONER: [u32; 4] = [1, 4, 16, 64];

/// Looks for the least work with which some schedule of the same faults still fails. Each further call continues with the
/// next such schedule.
pub fn redraw(search: &mut Search<'_>) -> bool {
    let now = search.current.limits.requests;
    let fewer = (0..).map(|power| 1_u64 << power).take_while(|requests| *requests < now);
    let envelope = search.envelope();
    let variants = variants(envelope, &search.current);
    let all =
        fewer.flat_map(|requests| variants.iter().flat_map(move |variant| schedules(envelope, variant, requests)));
    let Some(found) = search.trials.first(all.skip(search.schedules)) else { return false };
    search.schedules += found.index + 1;
    search.adopt(found);
    true
}

/// The scenario and simpler variants, simplest first: one client of each workload, knobs at their defaults, even timing.
pub(super) fn variants(envelope: Envelope<'_>, scenario: &Scenario) -> Vec<Scenario> {
    let without_all = |from: &Scenario, dimension: Dimension| {
        let mut variant = from.clone();
        for item in (0..(dimension.count)(from)).rev() {
            let smaller = dimension.without(&variant, &(item..item + 1));
            if envelope.allows(&smaller) {
                variant = smaller;
            }
        }
        variant
    };
    let even = without_all(scenario, TIMING);
    let plain = without_all(&even, KNOBS);
    let mut variants = Vec::new();
    for variant in [without_all(&plain, NODES), without_all(&even, NODES), plain, even, scenario.clone()] {
        // Variants are equal if there is nothing to simplify. Each is tried once.
        let is_new = |other: &Scenario| other.text() != variant.text();
        if variants.iter().all(is_new) {
            variants.push(variant);
        }
    }
    variants
}

/// Variants of the scenario with less work and newly drawn schedules.
fn schedules(envelope: Envelope<'_>, variant: &Scenario, requests: u64) -> impl Iterator<Item = Scenario> + Send {
    // A fault's key selects its random stream. Steps of this size keep the keys of all faults apart.
    let key_step = variant.faults.iter().filter_map(|fault| fault.key).max().unwrap_or(0).wrapping_add(1);
    (0..DRAWS).map(move |draw| {
        let mut candidate = variant.clone();
        candidate.limits.requests = requests;
        for fault in candidate.faults.iter_mut().filter(|fault| !fault.is_disabled()) {
            let round = draw / SOONER.len() as u32;
            fault.key = fault.key.map(|key| key.wrapping_add(round.wrapping_mul(key_step)));
            if !fault.scripted {
                hasten(fault, envelope.floor(variant, fault), SOONER[draw as usize % SOONER.len()]);
            }
        }
        candidate
    })
}

/// Makes a fault occur sooner, by this factor at most. If its occurrences would come too close, only the first stays.
pub(super) fn hasten(fault: &mut FaultEntry, floor: Floor, times: u32) {
    let Some(every) = &mut fault.every else { return };
    let cut = |time: Duration| floor.first + time.saturating_sub(floor.first) / times;
    *every = Span { least: cut(every.least), most: cut(every.most).max(Duration::from_millis(1)) };
    if every.least < floor.gap {
        fault.limit = Some(1);
    }
}
