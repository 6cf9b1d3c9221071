//! Named timers: maps the actor's own timer type to host alarms.

use crate::time::Time;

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
    /// The slot under which a trace shows a notice to a hosted program.
    #[doc(hidden)]
    pub const NOTICE: u32 = u32::MAX - 1;
    /// The slot with which the simulator makes a child fail. The generation chooses which: at random, unless it is
    /// [`Alarm::generation_for`] one of them.
    pub const CHILD_CRASH: u32 = u32::MAX;

    /// Names the child with this path in [`Alarm::CHILD_CRASH`].
    pub fn generation_for(path: &str) -> u32 {
        crate::Protocol::of(path).0
    }
}

/// The timers of one process incarnation.
#[derive(Clone, Debug)]
pub struct Timers<T> {
    /// The latest slot of each timer, sorted by timer. A timer keeps its entry until another one takes its slot: most
    /// timers are set again as soon as they have fired. A map would be compiled anew for each actor, so this is a list,
    /// cut into runs that are short enough to insert into. No run is empty, unless it is the only one.
    latest: Vec<Vec<u32>>,
    slots: Vec<Slot<T>>,
    free: Vec<u32>,
}

/// A longer run is split in two.
const RUN_MAX: usize = 512;

#[derive(Clone, Debug)]
struct Slot<T> {
    timer: T,
    armed: bool,
    generation: u32,
    /// The due time, if it was set by [`Timers::set_at`].
    due: Option<Time>,
}

impl<T> Default for Timers<T> {
    fn default() -> Self {
        Timers { latest: vec![Vec::new()], slots: Vec::new(), free: Vec::new() }
    }
}

impl<T: Copy + Ord> Timers<T> {
    /// Arms `timer`, replacing an earlier setting. The caller must pass the returned alarm to the host.
    pub fn set(&mut self, timer: T) -> Alarm {
        let slot = self.slot_for(timer);
        let generation = self.slots[slot as usize].generation.wrapping_add(1);
        self.slots[slot as usize] = Slot { timer, armed: true, generation, due: None };
        Alarm { slot, generation }
    }

    /// Arms `timer` for `due`. Returns `None` if it is already armed for that time, or already due.
    pub fn set_at(&mut self, timer: T, due: Time, now: Time) -> Option<Alarm> {
        let armed = self.armed(timer).and_then(|slot| self.slots[slot as usize].due);
        if armed.is_some_and(|armed| armed == due || armed <= now) {
            return None;
        }
        let alarm = self.set(timer);
        self.slots[alarm.slot as usize].due = Some(due);
        Some(alarm)
    }

    /// Disarms `timer`; returns whether it was armed.
    pub fn cancel(&mut self, timer: T) -> bool {
        self.armed(timer).map(|slot| self.retire(slot)).is_some()
    }

    /// Whether `timer` is armed.
    pub fn is_set(&self, timer: T) -> bool {
        self.armed(timer).is_some()
    }

    /// The armed timers, each with its current alarm.
    pub(crate) fn all_armed(&self) -> impl Iterator<Item = (Alarm, T)> {
        let armed = self.slots.iter().zip(0..).filter(|(it, _)| it.armed);
        armed.map(|(it, slot)| (Alarm { slot, generation: it.generation }, it.timer))
    }

    /// Whether `alarm` has not been replaced, cancelled or fired.
    pub fn is_live(&self, alarm: Alarm) -> bool {
        self.slots.get(alarm.slot as usize).is_some_and(|slot| slot.generation == alarm.generation)
    }

    /// Disarms the timer of `alarm` and returns it; `None` if the alarm was replaced or cancelled.
    pub fn fire(&mut self, alarm: Alarm) -> Option<T> {
        self.is_live(alarm).then(|| self.retire(alarm.slot))
    }

    /// The run that has `timer`, or where it belongs, and its place there.
    #[inline]
    fn place(&self, timer: T) -> (usize, Result<usize, usize>) {
        let timer_in = |slot: &u32| self.slots[*slot as usize].timer;
        let run = self.latest[1..].partition_point(|run| timer_in(&run[0]) <= timer);
        (run, self.latest[run].binary_search_by_key(&timer, timer_in))
    }

    fn armed(&self, timer: T) -> Option<u32> {
        let (run, place) = self.place(timer);
        let slot = self.latest[run][place.ok()?];
        self.slots[slot as usize].armed.then_some(slot)
    }

    /// The slot that `timer` is armed in, or else a free one.
    fn slot_for(&mut self, timer: T) -> u32 {
        let (run, place) = self.place(timer);
        let Ok(place) = place else { return self.take_slot(timer) };
        let slot = self.latest[run][place];
        let is_own = self.slots[slot as usize].armed || self.free.pop_if(|free| *free == slot).is_some();
        if is_own { slot } else { self.take_slot(timer) }
    }

    fn take_slot(&mut self, timer: T) -> u32 {
        let slot = self.free.pop().unwrap_or(self.slots.len() as u32);
        match self.slots.get(slot as usize).map(|slot| self.place(slot.timer)) {
            None => self.slots.push(Slot { timer, armed: false, generation: 0, due: None }),
            Some((run, Ok(place))) if self.latest[run][place] == slot => {
                self.latest[run].remove(place);
                if self.latest[run].is_empty() && self.latest.len() > 1 {
                    self.latest.remove(run);
                }
            }
            Some(_) => {}
        }
        let (run, place) = self.place(timer);
        match place {
            Ok(place) => self.latest[run][place] = slot,
            Err(place) => self.latest[run].insert(place, slot),
        }
        if self.latest[run].len() > RUN_MAX {
            let upper = self.latest[run].split_off(RUN_MAX / 2);
            self.latest.insert(run + 1, upper);
        }
        slot
    }

    fn retire(&mut self, slot: u32) -> T {
        self.free.push(slot);
        let slot = &mut self.slots[slot as usize];
        (slot.armed, slot.generation) = (false, slot.generation.wrapping_add(1));
        slot.timer
    }
}
