//! Draws the values of knobs: within the spans that the file gives, and for some of the knobs that it leaves open.

use super::{Draws, below, between, scaled};
use crate::file::knob::legal;
use crate::file::{Group, Scenario};
use contract::knobs::{Knob, Knobs, Unit};
use contract::plan::RoleKind;
use rand_chacha::ChaCha8Rng;

/// Of the seeds that change knobs, one in this many sets a knob to an end of its range.
const EXTREME: u64 = 4;

/// The knobs as the file sets them. If the file gives a span, the seed draws a value from it.
pub(super) fn written_knobs(group: &Group, draws: Draws) -> Knobs {
    group.knobs(|knob, set| {
        let key = format!("knob/{}/{}", group.role.name, knob.name);
        if set.least == set.most { set.least } else { between(&mut draws.stream(&key), set) }
    })
}

/// Half of the seeds change some of the system's knobs that the file does not set. Workload knobs stay as they are.
pub(super) fn varied_knobs(scenario: &Scenario, written: &[Knobs], draws: Draws) -> Vec<Knobs> {
    let mut all = written.to_vec();
    if !scenario.swarm.knobs || !draws.one_in("knobs", 2) {
        return all;
    }
    for (group, knobs) in scenario.groups.iter().zip(&mut all) {
        for knob in group.role.knobs {
            let key = format!("knob/{}/{}", group.role.name, knob.name);
            if is_open(group, knob) && draws.one_in(&format!("{key}/turned"), 4) {
                knobs.set(knob, vary_knob(knob, &mut draws.stream(&key)));
            }
        }
    }
    if draws.one_in("knobs/extreme", EXTREME) || std::env::var("EXTREME").is_ok() {
        set_extreme(scenario, draws, &mut all);
    }
    all
}

fn is_open(group: &Group, knob: &Knob) -> bool {
    group.role.kind == RoleKind::System && !knob.steady && !group.set.contains_key(knob.name)
}

/// Sets one knob to an end of its range. Only one, because two extremes often make a setting that nobody would use.
fn set_extreme(scenario: &Scenario, draws: Draws, all: &mut [Knobs]) {
    let mut open = Vec::new();
    for (index, group) in scenario.groups.iter().enumerate() {
        let knobs = group.role.knobs.iter().filter(|knob| is_open(group, knob) && knob.unit != Unit::Flag);
        open.extend(knobs.map(|knob| (index, knob)));
    }
    if open.is_empty() {
        return;
    }
    let mut rng = draws.stream("knobs/extreme/which");
    let (group, knob) = open[below(&mut rng, open.len() as u64) as usize];
    all[group].set(knob, if below(&mut rng, 2) == 0 { knob.least } else { knob.most });
}

/// Draws a new value for a knob: within a factor of eight of its default, and in one case of four exactly at the limit.
fn vary_knob(knob: &Knob, rng: &mut ChaCha8Rng) -> u64 {
    if knob.unit == Unit::Flag {
        return below(rng, 2);
    }
    let low = knob.default / 8;
    let high = knob.default.saturating_mul(8).max(1);
    let value = match below(rng, 8) {
        0 => low,
        1 => high,
        _ => scaled(rng, knob.default.max(1), 3),
    };
    legal(knob, value)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::file::knob::reach;

    #[test]
    fn a_turned_knob_stays_in_its_range() {
        let knob = Knob::count("n", "", 10, 4, 50);
        let mut rng = Draws { seed: 3 }.stream("turn");
        let drawn: Vec<u64> = (0..500).map(|_| vary_knob(&knob, &mut rng)).collect();
        assert!(drawn.iter().all(|value| (4..=50).contains(value)) && drawn.contains(&4) && drawn.contains(&50));
    }

    #[test]
    fn a_turned_knob_stays_within_its_reach() {
        let mut rng = Draws { seed: 4 }.stream("reach");
        let knobs = [Knob::count("n", "", 0, 0, 50), Knob::millis("t", "", 333, 1, 9_000), Knob::flag("f", "", true)];
        for _ in 0..500 {
            for knob in &knobs {
                assert!((reach(knob).least..=reach(knob).most).contains(&vary_knob(knob, &mut rng)), "{}", knob.name);
            }
        }
    }
}
