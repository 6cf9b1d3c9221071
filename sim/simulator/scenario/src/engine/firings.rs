//! Records in which events the faults take effect, so that a report need not repeat the run event by event.

use super::Engine;
use contract::Time;
use kernel::{Progress, World};
use std::ops::{Range, RangeInclusive};

/// A fault took effect during one step of the world.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Firing {
    /// The numbers of the events of that step; the first one was being handled.
    pub events: RangeInclusive<u64>,
    /// The fault's slot.
    pub slot: usize,
    /// How often it took effect.
    pub count: u64,
    /// The positions of the step's decisions in [`World::decisions`].
    pub decisions: Range<usize>,
}

/// The firings so far, and the world's counters at the latest sample.
#[derive(Clone, Default)]
pub(super) struct Firings {
    list: Vec<Firing>,
    events: u64,
    decided: usize,
    fired: Vec<u64>,
    /// The notes of this many events are kept.
    notes_max: u64,
}

impl Firings {
    /// Call it before each step of the world.
    pub fn before_step(&mut self, world: &mut World) {
        for event in self.events.max(self.notes_max)..world.events() {
            world.take_notes(event + 1 - self.notes_max);
        }
        self.sample(world);
    }

    /// The same as [`World::run_until`].
    pub fn run_until(&mut self, world: &mut World, limit: Time) -> Progress {
        loop {
            self.before_step(world);
            if let Some(progress) = world.step_until(limit) {
                return progress;
            }
        }
    }

    fn sample(&mut self, world: &World) {
        let (events, decisions) = (self.events + 1..=world.events(), self.decided..world.decisions().len());
        self.fired.resize(world.slot_counts().len(), 0);
        for (slot, (now, before)) in world.slot_counts().iter().zip(&mut self.fired).enumerate() {
            if now.fired > *before && !events.is_empty() {
                let count = now.fired - *before;
                self.list.push(Firing { events: events.clone(), slot, count, decisions: decisions.clone() });
            }
            *before = now.fired;
        }
        (self.events, self.decided) = (world.events(), decisions.end);
    }
}

impl Engine {
    /// Makes the run record its [firings](Engine::firings), and keep only the notes of its latest `notes_max` events.
    /// Call it before the first event.
    pub fn recording_firings(self, notes_max: u64) -> Engine {
        Engine { firings: Some(Box::new(Firings { notes_max, ..Firings::default() })), ..self }
    }

    /// The effects of the faults so far, in order. Empty unless they are [recorded](Engine::recording_firings).
    pub fn firings(&self) -> Vec<Firing> {
        let Some(mut firings) = self.firings.clone() else { return Vec::new() };
        firings.sample(&self.world);
        firings.list
    }
}
