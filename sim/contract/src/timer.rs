//! Named timers: maps the actor's own timer type to host alarms.

use crate::time::Time;
use std::collections::BTreeMap;

/// Identifies a timer to the host: its slot in the process's table, and which setting of that slot.
///
/// If the slot has another generation by now, the timer was replaced or cancelled, and the alarm is ignored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Alarm {
    /// Index into the process's timer table.
    pub slot: u32,
    /// Changes each time the slot's timer is set, cancelled or fired.
    pub generation: u32,
}

impl Alarm {
    /// Slots from here on are no timers: they tell a process with children to do its next job.
    pub const NEXT_JOB: u32 = 1 << 30;
    /// The slot with which the simulator makes a child fail. The generation is a random number that chooses which.
    pub const CHILD_CRASH: u32 = u32::MAX;
}

/// The timers of one process incarnation.
#[derive(Clone, Debug)]
pub struct Timers<T> {
    armed: BTreeMap<T, u32>,
    names: Vec<T>,
    generations: Vec<u32>,
    /// The due times of timers set by [`Timers::set_at`].
    dues: Vec<Option<Time>>,
    free: Vec<u32>,
}

impl<T> Default for Timers<T> {
    fn default() -> Self {
        Timers {
            armed: BTreeMap::new(),
            names: Vec::new(),
            generations: Vec::new(),
            dues: Vec::new(),
            free: Vec::new(),
        }
    }
}

impl<T: Copy + Ord> Timers<T> {
    /// Arms `timer`, replacing an earlier setting. The caller must pass the returned alarm to the host.
    pub fn set(&mut self, timer: T) -> Alarm {
        let slot = match self.armed.get(&timer) {
            Some(&slot) => slot,
            None => {
                let slot = self.free.pop().unwrap_or_else(|| {
                    self.generations.push(0);
                    self.names.push(timer);
                    self.dues.push(None);
                    self.generations.len() as u32 - 1
                });
                self.names[slot as usize] = timer;
                self.armed.insert(timer, slot);
                slot
            }
        };
        self.dues[slot as usize] = None;
        let generation = &mut self.generations[slot as usize];
        *generation = generation.wrapping_add(1);
        Alarm { slot, generation: *generation }
    }

    /// Arms `timer` for `due`. Returns `None` if it is already armed for that time, or already due.
    pub fn set_at(&mut self, timer: T, due: Time, now: Time) -> Option<Alarm> {
        let armed = self.armed.get(&timer).and_then(|&slot| self.dues[slot as usize]);
        if armed.is_some_and(|armed| armed == due || armed <= now) {
            return None;
        }
        let alarm = self.set(timer);
        self.dues[alarm.slot as usize] = Some(due);
        Some(alarm)
    }

    /// Disarms `timer`; returns whether it was armed.
    pub fn cancel(&mut self, timer: T) -> bool {
        match self.armed.remove(&timer) {
            Some(slot) => {
                self.retire(slot);
                true
            }
            None => false,
        }
    }

    /// Whether `timer` is armed.
    pub fn is_set(&self, timer: T) -> bool {
        self.armed.contains_key(&timer)
    }

    /// Whether `alarm` has not been replaced, cancelled or fired.
    pub fn is_live(&self, alarm: Alarm) -> bool {
        self.generations.get(alarm.slot as usize) == Some(&alarm.generation)
    }

    /// Disarms the timer of `alarm` and returns it; `None` if the alarm was replaced or cancelled.
    pub fn fire(&mut self, alarm: Alarm) -> Option<T> {
        if !self.is_live(alarm) {
            return None;
        }
        let timer = self.names[alarm.slot as usize];
        self.armed.remove(&timer);
        self.retire(alarm.slot);
        Some(timer)
    }

    fn retire(&mut self, slot: u32) {
        let generation = &mut self.generations[slot as usize];
        *generation = generation.wrapping_add(1);
        self.free.push(slot);
    }
}
