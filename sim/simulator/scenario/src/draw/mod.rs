//! Derives a run's settings from its seed: which faults occur, how severe they are, and which knobs change.
//!
//! Each decision has its own `rand_chacha` stream, keyed by the decision's name, so adding a fault or a knob to a
//! scenario does not change a seed's other decisions. Only integers are used: every platform draws the same values.
//!
//! Either all faults are active, or each by a coin toss. Their frequency and strength range from a quarter to four
//! times the default. Half of the seeds let actors take rare paths, and half lower some of the constants of `limit!`.

mod budget;
mod hardware;
mod knobs;
pub mod liveness;
mod long;
mod points;
pub(crate) mod setup;
mod sizes;
mod starts;
mod tempo;

pub(crate) use knobs::{FarKnob, far_knob};
pub use tempo::Tempo;

use crate::draw::setup::Drawn;
use crate::file::settings::HostOptions;
use crate::file::{FaultEntry, Hardware, Scenario};
use crate::units::{Bounds, rounded};
use contract::knobs::Knobs;
use contract::plan::PlanError;
use contract::time::{Duration, nanos};
use kernel::{FaultKind, FaultSpec, FaultVariant, HostLimits, Settings, Span};
use rand_chacha::ChaCha8Rng;
use rand_core::{Rng, SeedableRng};
use std::sync::Arc;

/// A seed halves or doubles the usual times of a fault up to this often.
const FAULT_OCTAVES: u64 = 2;

impl Scenario {
    /// Makes all decisions of one seed. Fails only if the file's own knobs give no plan, or a set-up command fails.
    pub fn draw(&self, seed: u64, trace_capacity: usize, narrate: bool) -> Result<Drawn, PlanError> {
        let scenario = &*self.sized(seed);
        let draws = Draws { seed };
        let tempo = scenario.tempo(seed);
        let written: Vec<Knobs> = scenario.groups.iter().map(|group| knobs::written_knobs(group, draws)).collect();
        let mut knobs = knobs::varied_knobs(scenario, &written, draws);
        let (plan, refused) = match scenario.build(&knobs) {
            Ok(plan) => (plan, None),
            Err(error) => {
                knobs = written;
                (scenario.build(&knobs)?, Some(error))
            }
        };
        let weather = Weather { tempo, long: scenario.long_slots(seed), has_programs: plan.has_programs() };
        let mut present = draw_presence(scenario, draws, &weather);
        let faults = draw_faults(scenario, draws, &weather, &mut present);
        let Hardware { network, disk, zones, pid_max, codec_sample, .. } = hardware::draw(scenario, draws);
        let settings = Settings {
            finder: Default::default(),
            network,
            disk,
            restart: scenario.limits.restart,
            faults,
            zones,
            pid_max,
            choices: scenario.swarm.choices && draws.one_in("choices", 2),
            expected_panic: scenario.expect.panic.clone(),
            codec_sample,
            events_max: scenario.limits.events,
            trace_capacity,
            narrate,
        };
        scenario.prepare(&knobs)?;
        let scripted = scenario.script(&settings.faults).map_or(Duration::ZERO, |(_, ended)| ended);
        let safety = draw_safety(scenario, draws, &weather).max(scripted.min(scenario.limits.safety));
        Ok(Drawn { seed, plan: Arc::new(plan), settings, safety, knobs, present, refused })
    }

    /// The keys of `[host]`, each with the one value that a seed draws from its span.
    pub fn draw_host(&self, seed: u64) -> HostOptions {
        let draw = |decision, bounds| Bounds::exactly(between(&mut Draws { seed }.stream(decision), bounds));
        let host = &self.options.host;
        HostOptions {
            message_bytes: host.message_bytes.map(|bounds| draw("host:message_bytes", bounds)),
            mailbox: host.mailbox.map(|bounds| draw("host:mailbox", bounds)),
        }
    }

    /// Whether a seed lowers some of the limits that actors declare with `limit!`.
    pub fn lowers_limits(&self, seed: u64) -> bool {
        self.draws_limits() && Draws { seed }.one_in("limits", 2)
    }

    /// `budget.after_first_success`. A crash before the first write puts nothing at risk, so most seeds of an
    /// application wait by default. A script has its own times. A test template begins without faults.
    pub fn holds_faults(&self, seed: u64) -> bool {
        let is_open = || self.swarm.faults && self.kind.has_steps() && self.faults.iter().all(|it| !it.scripted);
        let is_at_once = || !self.has_ordered_start() && Draws { seed }.one_in("faults/at once", 4);
        let drawn = || !self.faults.is_empty() && is_open() && !is_at_once();
        self.options
            .budget
            .after_first_success
            .unwrap_or_else(|| self.kind == crate::file::ScenarioKind::TestTemplate || drawn())
    }

    /// When the scripted ones among these faults of executables have all begun, and when they have ended.
    pub(crate) fn script(&self, faults: &[FaultSpec]) -> Option<(Duration, Duration)> {
        let specs = self.scripted_faults().filter(|_| self.kind.has_executables()).map(|(slot, _)| &faults[slot]);
        let times = specs.map(|it| (it.every.most, it.every.most.saturating_add(it.lasts.most)));
        times.reduce(|one, other| (one.0.max(other.0), one.1.max(other.1)))
    }

    /// Whether copies of a seed's run check liveness. The scenario must be [sized](Scenario::sized).
    pub fn makes_copies(&self, seed: u64) -> bool {
        self.swarm.liveness && self.tempo(seed).is_none_or(|it| it.makes_copies(self, Draws { seed }))
    }
}

/// The limits of the hosts in a seed's run.
pub(crate) fn host_limits(scenario: &Scenario, seed: u64) -> HostLimits {
    let HostOptions { message_bytes, mailbox } = scenario.draw_host(seed);
    let mut limits = HostLimits::default();
    limits.message_bytes = message_bytes.map_or(limits.message_bytes, |drawn| drawn.least as usize);
    limits.mailbox = mailbox.map_or(limits.mailbox, |drawn| drawn.least as usize);
    limits
}

/// One seed's random streams, by name.
#[derive(Clone, Copy)]
pub struct Draws {
    /// The seed.
    pub seed: u64,
}

impl Draws {
    /// The stream of the decision with this name.
    pub fn stream(self, decision: &str) -> ChaCha8Rng {
        let mut key = [0u8; 32];
        key[..8].copy_from_slice(&self.seed.to_le_bytes());
        key[8..16].copy_from_slice(b"scenario");
        let mut rng = ChaCha8Rng::from_seed(key);
        rng.set_stream(xxhash_rust::xxh3::xxh3_64(decision.as_bytes()));
        rng
    }

    /// True with a probability of 1 in `n`.
    pub fn one_in(self, decision: &str, n: u64) -> bool {
        below(&mut self.stream(decision), n) == 0
    }
}

/// A uniform number below `bound`.
pub fn below(rng: &mut ChaCha8Rng, bound: u64) -> u64 {
    assert!(bound > 0, "`bound` must be greater than 0");
    ((u128::from(rng.next_u64()) * u128::from(bound)) >> 64) as u64
}

/// `value` times a factor from `2^-power` to `2^power`, all octaves equally likely.
fn scaled(rng: &mut ChaCha8Rng, value: u64, power: u64) -> u64 {
    let octave = below(rng, 2 * power);
    let mantissa = 128 + below(rng, 129);
    let wide = (u128::from(value) * u128::from(mantissa)) << octave;
    u64::try_from(wide >> (7 + power)).unwrap_or(u64::MAX)
}

/// A number within the bounds, all octaves equally likely; zero counts as an octave. Rounded to two significant digits
/// unless that would leave the bounds.
pub fn between(rng: &mut ChaCha8Rng, bounds: Bounds) -> u64 {
    let Bounds { least, most } = bounds;
    assert!(least <= most, "bounds have an order");
    let octaves = u64::from((most / least.max(1)).max(1).ilog2()) + 1;
    let octave = below(rng, octaves + u64::from(least == 0));
    if octave == octaves {
        return 0;
    }
    let floor = least.max(1).checked_shl(octave as u32).unwrap_or(most).min(most);
    let ceiling = floor.saturating_mul(2).min(most);
    let drawn = floor + below(rng, (ceiling - floor).saturating_add(1));
    rounded(drawn).clamp(least, most)
}

/// Names a fault in the keys of decisions: its kind and its index among the faults of that kind.
fn fault_key(scenario: &Scenario, slot: usize) -> String {
    let name = scenario.faults[slot].name();
    let nth = scenario.faults[..slot].iter().filter(|fault| fault.name() == name).count();
    format!("fault/{name}/{nth}")
}

/// What a seed has decided for all of its faults.
struct Weather {
    tempo: Option<Tempo>,
    /// See [`Scenario::long_slots`].
    long: Vec<usize>,
    has_programs: bool,
}

/// Decides which faults occur. Scripted faults always do.
fn draw_presence(scenario: &Scenario, draws: Draws, weather: &Weather) -> Vec<bool> {
    let Weather { tempo, ref long, has_programs } = *weather;
    let count = scenario.faults.len();
    if !scenario.swarm.faults {
        return vec![true; count];
    } else if !long.is_empty() {
        return (0..count).map(|slot| long.contains(&slot) || scenario.faults[slot].scripted).collect();
    }
    let by_coin = |slot: usize| draws.one_in(&format!("{}/exists", fault_key(scenario, slot)), 2);
    let mut present = match (tempo, below(&mut draws.stream("weather"), 32)) {
        (Some(tempo), _) => tempo.presence(scenario, draws, by_coin),
        (None, 0) => vec![false; count],
        (None, 1..=4) => vec![true; count],
        (None, _) => (0..count).map(by_coin).collect(),
    };
    let has_faults = present.contains(&true);
    for (is_present, fault) in present.iter_mut().zip(&scenario.faults) {
        // No other seed of the round would take this one's share of the crash points.
        *is_present |= fault.scripted || (has_faults && scenario.aims_at_points(fault, draws.seed, has_programs));
    }
    present
}

/// An absent fault keeps its slot, with a limit of zero, because the kernel's random choices are keyed by slot.
fn draw_faults(scenario: &Scenario, draws: Draws, weather: &Weather, present: &mut [bool]) -> Vec<FaultSpec> {
    let Weather { tempo, ref long, has_programs } = *weather;
    let mut active = 0;
    for (ask, exists) in scenario.faults.iter().zip(&*present) {
        active += u64::from(*exists && tempo::follows_tempo(ask) && !ask.is_disabled());
    }
    let mut specs = Vec::with_capacity(present.len());
    for (slot, (ask, exists)) in scenario.faults.iter().zip(present).enumerate() {
        let key = fault_key(scenario, slot);
        let mut spec = ask.usual_spec();
        if scenario.swarm.faults && *exists {
            spec = varied(spec, &mut draws.stream(&key));
            // A rollback would hide a build that cannot do the work.
            if let Some(fault) = spec.fault_mut().filter(|_| ask.may_stay() && draws.one_in(&format!("{key}/stays"), 2))
            {
                fault.variant = Some(FaultVariant::Stays);
            }
        }
        if let Some(fault) = spec.fault_mut().filter(|_| *exists && scenario.kills_child(ask, draws.seed)) {
            fault.variant = Some(FaultVariant::Child);
        }
        written(ask, &mut spec);
        if let Some(tempo) = tempo.filter(|_| *exists && tempo::follows_tempo(ask)) {
            tempo.schedule(scenario, ask, active, &mut spec);
            if ask.has_open_peers() {
                tempo::part_from_role(scenario, draws, &key, &mut spec);
            }
        }
        if long.contains(&slot) || ask.options.long == Some(true) {
            long::lengthen(ask, long.contains(&slot).then_some(long.len()), &mut spec);
        } else if scenario.aims_at_points(ask, draws.seed, has_programs) {
            points::aim(ask, &mut spec);
        }
        budget::cut(scenario, draws, &mut spec);
        budget::spare_stores(scenario, ask, draws, &mut spec);
        *exists &= !spec.targets.is_empty() && spec.limit > 0;
        if !*exists {
            spec.limit = 0;
        }
        specs.push(spec);
    }
    specs
}

/// Varies a fault's usual frequency, duration and severity.
fn varied(mut spec: FaultSpec, rng: &mut ChaCha8Rng) -> FaultSpec {
    spec.every = stretched(rng, spec.every, FAULT_OCTAVES);
    spec.lasts = stretched(rng, spec.lasts, FAULT_OCTAVES);
    let Some(fault) = spec.fault_mut() else { return spec };
    if fault.chance_ppm > 0 {
        let cap = if fault.kind == FaultKind::ClockDrift { 200_000 } else { 1_000_000 };
        fault.chance_ppm = rounded(scaled(rng, u64::from(fault.chance_ppm), 2)).clamp(1, cap) as u32;
    }
    if nanos(fault.amount.most) > 0 {
        fault.amount = stretched(rng, fault.amount, 1);
    }
    spec
}

/// The least and the most that a seed can make of a fault's usual span.
pub fn stretch_of(usual: Span) -> Span {
    let shortest = ending_at(usual, nanos(usual.most) >> FAULT_OCTAVES);
    Span { least: shortest.least, most: ending_at(usual, nanos(usual.most).max(1) << FAULT_OCTAVES).most }
}

/// Scales both ends of a span by the same factor, from `2^-power` to `2^power`.
fn stretched(rng: &mut ChaCha8Rng, span: Span, power: u64) -> Span {
    ending_at(span, scaled(rng, nanos(span.most).max(1), power))
}

/// Scales a span so that it ends at about `most` nanoseconds.
fn ending_at(span: Span, most: u64) -> Span {
    let before = nanos(span.most).max(1);
    let after = rounded(most).max(1);
    let least = u128::from(nanos(span.least)) * u128::from(after) / u128::from(before);
    Span { least: Duration::from_nanos(rounded(least as u64)), most: Duration::from_nanos(after) }
}

/// Replaces drawn values with those that the scenario file sets.
fn written(ask: &FaultEntry, spec: &mut FaultSpec) {
    spec.scope = ask.scope;
    spec.every = ask.every.unwrap_or(spec.every);
    spec.lasts = ask.lasts.unwrap_or(spec.lasts);
    spec.limit = ask.limit.unwrap_or(spec.limit);
    spec.occurrences = ask.occurrences.clone().map(Arc::new);
    let Some(fault) = spec.fault_mut() else { return };
    fault.chance_ppm = ask.chance_ppm.unwrap_or(fault.chance_ppm);
    fault.amount = ask.amount.unwrap_or(fault.amount);
    fault.messages = ask.messages.clone().map(Arc::new);
}

/// Some seeds heal the system early, so that it must converge from the middle of its faults.
fn draw_safety(scenario: &Scenario, draws: Draws, Weather { tempo, long, .. }: &Weather) -> Duration {
    let whole = nanos(scenario.kind.pace(scenario.limits.safety));
    let is_early = tempo.map_or_else(|| draws.one_in("safety/early", 4), |tempo| tempo.heals_early(draws));
    if !scenario.swarm.safety || !is_early || !long.is_empty() {
        return scenario.limits.safety;
    }
    let percent = 2 + below(&mut draws.stream("safety"), 60);
    Duration::from_nanos((rounded((u128::from(whole) * u128::from(percent) / 100) as u64)).max(1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scaled_values_stay_within_their_octaves_and_reach_both_ends() {
        let mut rng = Draws { seed: 7 }.stream("test");
        let drawn: Vec<u64> = (0..2_000).map(|_| scaled(&mut rng, 1_000_000, 2)).collect();
        assert!(drawn.iter().all(|value| (250_000..=4_000_000).contains(value)));
        assert!(drawn.iter().any(|value| *value < 300_000) && drawn.iter().any(|value| *value > 3_500_000));
        let below_default = drawn.iter().filter(|value| **value < 1_000_000).count();
        assert!((800..1_200).contains(&below_default), "{below_default} of 2000 lie below the default");
    }

    #[test]
    fn a_decision_depends_on_its_name_and_the_seed_and_nothing_else() {
        let bits = |seed, name: &str| Draws { seed }.stream(name).next_u64();
        assert_eq!(bits(1, "a"), bits(1, "a"));
        assert!(bits(1, "a") != bits(1, "b") && bits(1, "a") != bits(2, "a"));
    }

    #[test]
    fn drawn_times_stay_within_what_is_stated_for_them() {
        let mut rng = Draws { seed: 4 }.stream("reach");
        for _ in 0..500 {
            for usual in FaultKind::ALL.map(|kind| kind.usual(Vec::new())) {
                let drawn = varied(usual.clone(), &mut rng);
                assert!(drawn.every.least >= stretch_of(usual.every).least, "{drawn:?}");
                assert!(drawn.lasts.most <= stretch_of(usual.lasts).most, "{drawn:?}");
            }
        }
    }

    #[test]
    fn numbers_reach_both_ends_of_their_bounds_and_stay_between_them() {
        let mut rng = Draws { seed: 5 }.stream("test");
        for (least, most) in [(0, 0), (0, 1), (7, 7), (100, 5_000), (1 << 20, 1 << 26), (1, u64::MAX), (3, 5)] {
            let drawn: Vec<u64> = (0..2_000).map(|_| between(&mut rng, Bounds { least, most })).collect();
            assert!(drawn.iter().all(|value| (least..=most).contains(value)), "{least}..{most}");
            let (low, high) = (drawn.iter().min().unwrap(), drawn.iter().max().unwrap());
            assert!(*low <= least + least / 8, "{least}..{most}: {low} is the least");
            assert!(*high >= most - most / 8, "{least}..{most}: {high} is the most");
        }
    }

    #[test]
    fn rounding_keeps_two_digits() {
        assert_eq!([rounded(0), rounded(99), rounded(12_345), rounded(999)], [0, 99, 12_000, 990]);
    }
}
