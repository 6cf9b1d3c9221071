//! Decides at which points a run crashes. Runs share nothing, so that one seed still determines its run.
//!
//! Most points come up in every step. A hash divides those among the seeds of a round, which keeps each run short. A rare
//! point cannot wait for its seed, where it may not come up at all, so every run may take it.

use super::{Sighting, Step};
use std::collections::{BTreeMap, BTreeSet};
use xxhash_rust::xxh3::xxh3_64;

/// A round consists of this many consecutive seeds, and begins at a multiple of it.
pub const SEEDS_A_ROUND: u64 = 4;
/// The first seeds of a round divide the points among them. By default, the crashes of the last one follow the clock.
pub const SHARES: u64 = 3;
/// A point is rare if it has come up in at most one of this many steps.
const RARITY: u64 = 4;
/// A point's seed lets it pass in one of these numbers of steps first, so that crashes also meet later states.
const DELAYS: [u64; 4] = [0, 0, 1, 3];
/// Each crash leads to new points in the handshakes and repairs that follow. Those get one round in this many.
const ROUNDS_OF_STARTS: u64 = 4;
/// The most crashes in one step, and in one that has led to a rare point. More would mostly test limits on retries.
const CRASHES_A_STEP: (u32, u32) = (2, 4);
/// The most crashes of a run at common points, and at rare ones.
const CRASHES_MAX: (u32, u32) = (16, 8);
/// A run with fewer crashes than one in this many steps has time for the points of other seeds.
const STEPS_A_CRASH: u64 = 2;
/// The most points that a run tells apart.
const POINTS_MAX: usize = 1_024;

/// The crash points of one or more runs, by hashes that do not depend on the seed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PointCoverage {
    /// Those at which the faults allowed a crash.
    pub seen: BTreeSet<u32>,
    /// Those that have had one.
    pub crashed: BTreeSet<u32>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Choice {
    seed: u64,
    points: BTreeMap<u32, Point>,
    /// The crashes in each step that has had any, by its id.
    crashes_in: BTreeMap<u64, u32>,
    /// The steps that have had a crash at a rare point.
    rare_steps: BTreeSet<u64>,
    common_crashes: u32,
    rare_crashes: u32,
}

#[derive(Clone, Copy, Debug, Default)]
struct Point {
    /// In how many steps it has come up, and the latest of them.
    steps: u64,
    latest: Step,
    /// Whether it has come up in a step that did not follow a start.
    is_routine: bool,
    has_crashed: bool,
}

impl Sighting {
    /// The number of a crash here, which a shrunk file lists. It does not depend on the other crashes, or on any time.
    pub fn occurrence(&self) -> u32 {
        // The two highest bits mark other random streams of an occurrence.
        (hash([self.point.into(), self.step.id, 0]) as u32 >> 2).max(1)
    }
}

fn hash(words: [u64; 3]) -> u64 {
    xxh3_64(words.map(u64::to_le_bytes).as_flattened())
}

impl Choice {
    pub fn new(seed: u64) -> Choice {
        Choice { seed, ..Choice::default() }
    }

    /// Counts a sighting. Returns whether its point has yet to have a crash.
    pub fn see(&mut self, sighting: &Sighting) -> bool {
        if self.points.len() == POINTS_MAX && !self.points.contains_key(&sighting.point) {
            return false;
        }
        let point = self.points.entry(sighting.point).or_default();
        point.steps += u64::from(std::mem::replace(&mut point.latest, sighting.step) != sighting.step);
        point.is_routine |= !sighting.is_first_step;
        !point.has_crashed
    }

    /// Whether the run crashes at a point that it has just [seen](Choice::see).
    pub fn wants(&self, sighting: &Sighting) -> bool {
        let crashes_in_step = self.crashes_in.get(&sighting.step.id).copied().unwrap_or(0);
        // Only every other time, or the first point of a rare path would always hide the later ones.
        let is_drawn = self.bits(sighting).is_multiple_of(2);
        if self.is_rare(sighting) && is_drawn && crashes_in_step < CRASHES_A_STEP.1 {
            return true;
        }
        let bits = hash([sighting.point.into(), self.seed / SEEDS_A_ROUND, 1]);
        let is_own = bits % SHARES == self.seed % SEEDS_A_ROUND % SHARES;
        let Point { steps, is_routine, .. } = self.points[&sighting.point];
        let is_due = match is_routine {
            true => steps > DELAYS[(bits >> 32) as usize % DELAYS.len()],
            false => (bits >> 32).is_multiple_of(ROUNDS_OF_STARTS),
        };
        let has_time = u64::from(self.common_crashes + 1) * STEPS_A_CRASH < sighting.step.nth;
        let has_room = self.common_crashes < CRASHES_MAX.0 && crashes_in_step < CRASHES_A_STEP.0;
        has_room && (is_own && is_due || has_time && is_drawn)
    }

    /// Random bits about a sighting.
    pub fn bits(&self, sighting: &Sighting) -> u64 {
        hash([sighting.occurrence().into(), self.seed, 2])
    }

    /// Random bits that all sightings of a point in this run have in common.
    pub fn bits_of_point(&self, sighting: &Sighting) -> u64 {
        hash([sighting.point.into(), self.seed, 3])
    }

    /// A new point soon after a crash is part of the recovery, unless that repeats a rare step.
    fn is_rare(&self, sighting: &Sighting) -> bool {
        let is_calm = !sighting.is_first_step && !self.crashes_in.contains_key(&sighting.step.id);
        let is_telling = is_calm || self.rare_steps.contains(&sighting.step.id);
        // The allowance grows with the steps, because the later a point is new, the rarer it is.
        let allowed = (sighting.step.nth / STEPS_A_CRASH).min(CRASHES_MAX.1.into());
        let is_seldom = self.points[&sighting.point].steps * RARITY <= sighting.chances;
        is_telling && is_seldom && u64::from(self.rare_crashes) < allowed
    }

    pub fn record_crash(&mut self, sighting: &Sighting) {
        if self.is_rare(sighting) {
            self.rare_crashes += 1;
            self.rare_steps.insert(sighting.step.id);
        } else {
            self.common_crashes += 1;
        }
        *self.crashes_in.entry(sighting.step.id).or_default() += 1;
        self.points.entry(sighting.point).or_default().has_crashed = true;
    }

    pub fn coverage(&self) -> PointCoverage {
        let crashed = self.points.iter().filter(|(_, point)| point.has_crashed).map(|(hash, _)| *hash);
        PointCoverage { seen: self.points.keys().copied().collect(), crashed: crashed.collect() }
    }
}
