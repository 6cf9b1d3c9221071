//! Runs that resemble a failing one. What holds in all of them that fail, and in none that pass, is no accident of one seed.

use super::tracee::{Lab, Trial, Variant};
use contract::Duration;

/// The processor time for finding the runs of one kind.
const TIME_MAX: Duration = Duration::from_secs(1);
/// How many runs of each kind are looked at.
const LOOKED_AT: u64 = 64;
/// Both limits are so many times higher while failing runs are lacking, because no place can be named without them.
const EXTENSION: u32 = 3;
/// Fewer failing runs cannot test a condition. Once one has turned up, the search for the others gets more time.
pub(super) const FAILING_MIN: u64 = 3;
const SCARCE_TIME_MAX: Duration = Duration::from_secs(10);
/// How many failing and passing ones of each kind are enough.
const ENOUGH: usize = 8;
/// A run with more events is of no use.
const EVENTS_MAX: u64 = 300_000;

/// A failing run and those like it.
pub struct Cohort {
    /// How the run itself ends.
    pub own: Trial,
    /// Variants of its scenario.
    pub near: Runs,
    /// Seeds of the scenario that it was shrunk from.
    pub origin: Runs,
}

/// Runs and how they end, the shortest first.
#[derive(Default)]
pub struct Runs {
    /// Those that fail in the same way as the run itself.
    pub failing: Vec<(Variant, Trial)>,
    /// Those that pass.
    pub passing: Vec<(Variant, Trial)>,
}

impl Cohort {
    /// `None` if the tracee does not fail.
    pub fn of(lab: &mut Lab<'_>) -> Option<Cohort> {
        let own = lab.plain(Variant::Own, u64::MAX).filter(|own| own.signature.is_some())?;
        let near = Runs::like(&own, lab, |nth| Variant::Near(nth + 1));
        let origin = Runs::like(&own, lab, Variant::Origin);
        Some(Cohort { own, near, origin })
    }
}

impl Runs {
    fn like(own: &Trial, lab: &mut Lab<'_>, variant: fn(u64) -> Variant) -> Runs {
        let mut runs = Runs::default();
        let mut spent = Duration::ZERO;
        for nth in 0..LOOKED_AT * u64::from(EXTENSION) {
            let variant = variant(nth);
            let Some(plain) = lab.plain(variant, EVENTS_MAX) else { continue };
            spent += plain.took;
            match &plain.signature {
                None => runs.passing.push((variant, plain)),
                signature if *signature == own.signature => runs.failing.push((variant, plain)),
                Some(_) => {}
            }
            let has_spent = |budget| lab.tracee.is_out_of_time(spent, budget);
            let may_end = has_spent(TIME_MAX) || nth + 1 >= LOOKED_AT || runs.passing.len() >= ENOUGH;
            let is_scarce = (1..FAILING_MIN).contains(&(runs.failing.len() as u64));
            let time_max = if is_scarce { SCARCE_TIME_MAX } else { EXTENSION * TIME_MAX };
            if may_end && runs.failing.len() >= ENOUGH || has_spent(time_max) {
                break;
            }
        }
        runs.failing.sort_by_key(|(_, plain)| plain.events);
        runs.passing.sort_by_key(|(_, plain)| plain.events);
        runs
    }
}
