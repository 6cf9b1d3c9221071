//! The event queue: a calendar queue that adapts the length of its days to the load.
//!
//! Events come out in the order of `(time, sequence)`, whatever the length of a day, so that adapting it
//! cannot change a run. The current day's events are sorted. Each of the next days keeps the
//! slots of its events in one cache line, and those that do not fit in a linked list through the slab.
//! Later events are in one list per era, which is as long as all those days, and move to their days when the era begins.
//!
//! Under load, memory access decides the speed. So freed slots are reused first, and all
//! events of a day are read when the day begins, so that their cache misses overlap.

use std::collections::BTreeMap;

/// Days that have a cache line of their own. Few keep a world small and in the cache; many pay off under load.
const DAYS_FEW: usize = 1 << 8;
const DAYS_MANY: usize = 1 << 12;
/// Initial length of a day: 2^22 ns.
const FIRST_SHIFT: u32 = 22;
/// Pops between two adjustments of the length of a day.
const ADAPT_EVERY: u32 = 1024;
/// A day should hold about this many events.
const DAY_LEAST: u32 = 6;
const DAY_MOST: u32 = 16;
/// Each push into the current day moves its later events, so a day with more than this is split at once.
const CROWDED: usize = 256;
/// The shortest day: 2^4 ns.
const LEAST_SHIFT: u32 = 4;
/// So few events are in the CPU cache anyway.
const CACHED: usize = 1024;
/// The end of a list.
const NONE: u32 = u32::MAX;

/// A day: its first slots, and the head of the list of all others, plus one. An
/// empty day is all zeros, so that a new calendar is zeroed memory, which costs nothing until it is used.
type Day = [u32; 16];
/// Slots that fit into the line itself.
const NAMED: usize = 15;

/// When an event is due, and the next slot in its list.
#[derive(Clone, Copy, Debug)]
struct Date {
    time: u64,
    sequence: u64,
    next: u32,
}

/// An event in its own cache line, so that one cache miss loads all of it.
#[derive(Clone, Debug)]
#[repr(align(64))]
struct Line<E>(Option<E>);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Entry {
    time: u64,
    sequence: u64,
    slot: u32,
}

/// Events ordered by time.
#[derive(Clone, Debug)]
pub struct Queue<E> {
    dates: Vec<Date>,
    events: Vec<Line<E>>,
    free: u32,
    /// Today's events, latest first.
    today: Vec<Entry>,
    /// See `Queue::is_uncached`.
    is_uncached: bool,
    /// Today is split when a push makes it longer than this.
    today_max: usize,
    /// The number of the current day: `time >> shift`.
    day: u64,
    shift: u32,
    days: Vec<Day>,
    /// How many slots each day's line holds. These stay in the cache, so a push never waits for a line.
    counts: Vec<u8>,
    occupied: Vec<u64>,
    eras: BTreeMap<u64, u32>,
    sequence: u64,
    len: usize,
    pops: u32,
    days_taken: u32,
}

impl<E> Default for Queue<E> {
    fn default() -> Self {
        Queue {
            dates: Vec::new(),
            events: Vec::new(),
            free: NONE,
            today: Vec::new(),
            is_uncached: false,
            today_max: CROWDED,
            day: 0,
            shift: FIRST_SHIFT,
            days: vec![[0; 16]; DAYS_FEW],
            counts: vec![0; DAYS_FEW],
            occupied: vec![0; DAYS_FEW / 64],
            eras: BTreeMap::new(),
            sequence: 0,
            len: 0,
            pops: 0,
            days_taken: 0,
        }
    }
}

impl<E> Queue<E> {
    /// The number of waiting events.
    pub fn len(&self) -> usize {
        self.len
    }

    /// Whether no events are waiting.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// The waiting events, in no particular order.
    pub fn iter(&self) -> impl Iterator<Item = &E> {
        self.events.iter().filter_map(|line| line.0.as_ref())
    }

    /// The waiting events with their times, in no particular order.
    pub fn dated(&self) -> impl Iterator<Item = (u64, &E)> {
        self.dates.iter().zip(&self.events).filter_map(|(date, line)| Some((date.time, line.0.as_ref()?)))
    }

    /// Schedules `event`. Events of equal time come out in the order in which they were pushed.
    #[inline(always)]
    pub fn push(&mut self, time: u64, event: E) {
        if self.free == NONE {
            self.free = self.dates.len() as u32;
            self.dates.push(Date { time, sequence: 0, next: NONE });
            self.events.push(Line(None));
        }
        let slot = self.free;
        let sequence = self.sequence;
        self.sequence += 1;
        self.len += 1;
        self.free = std::mem::replace(&mut self.dates[slot as usize], Date { time, sequence, next: NONE }).next;
        // The slot is empty, and dropping what it holds would take a test and a call.
        std::mem::forget(self.events[slot as usize].0.replace(event));
        let day = time >> self.shift;
        if !(day > self.day && day - self.day < self.days.len() as u64 && self.name_in(day, slot)) {
            self.place(slot);
            if self.today.len() > self.today_max {
                self.split_today();
            }
        }
    }

    /// Puts a slot into the line of a day within reach, if there is room. Most events go there.
    #[inline(always)]
    fn name_in(&mut self, day: u64, slot: u32) -> bool {
        let bucket = self.bucket(day);
        self.occupied[bucket / 64] |= 1 << (bucket % 64);
        let named = usize::from(self.counts[bucket]);
        if named < NAMED {
            self.counts[bucket] += 1;
            self.days[bucket][named] = slot;
        }
        named < NAMED
    }

    /// The time of the next event.
    #[inline]
    pub fn next_time(&mut self) -> Option<u64> {
        if self.today.is_empty() && !self.advance() {
            return None;
        }
        self.today.last().map(|entry| entry.time)
    }

    /// Removes the next event and returns it with its time.
    #[inline]
    pub fn pop(&mut self) -> Option<(u64, E)> {
        if self.today.is_empty() && !self.advance() {
            return None;
        }
        let Entry { time, slot, .. } = self.today.pop()?;
        self.len -= 1;
        self.pops += 1;
        let event = self.release(slot)?;
        Some((time, event))
    }

    /// Whether a day has begun whose events are probably not in the CPU cache, and the caller has yet to read them.
    #[inline]
    pub(crate) fn is_uncached(&self) -> bool {
        self.is_uncached
    }

    /// The events of that day.
    pub(crate) fn take_uncached(&mut self) -> impl Iterator<Item = &E> {
        self.is_uncached = false;
        self.today.iter().rev().filter_map(|entry| self.events[entry.slot as usize].0.as_ref())
    }

    /// Lets `change` edit, drop or move every waiting event. Slow, but crashes and pauses are rare.
    pub fn revise(&mut self, mut change: impl FnMut(u64, &mut E) -> Revision) {
        for slot in self.unlink_all() {
            let Some(event) = &mut self.events[slot as usize].0 else { continue };
            match change(self.dates[slot as usize].time, event) {
                Revision::Keep => {}
                Revision::Move(time) => self.dates[slot as usize].time = time,
                Revision::Drop => {
                    self.release(slot);
                    self.len -= 1;
                    continue;
                }
            }
            self.place(slot);
        }
    }

    #[inline]
    fn release(&mut self, slot: u32) -> Option<E> {
        self.dates[slot as usize].next = self.free;
        self.free = slot;
        self.events[slot as usize].0.take()
    }

    /// The index of a day's line. Their number is a power of two.
    #[inline]
    fn bucket(&self, day: u64) -> usize {
        day as usize & (self.days.len() - 1)
    }

    fn era(&self, day: u64) -> u64 {
        day >> self.days.len().trailing_zeros()
    }

    /// Puts a slot into today, a later day or an era, depending on its time.
    #[inline(never)]
    fn place(&mut self, slot: u32) {
        let Date { time, sequence, .. } = self.dates[slot as usize];
        let day = time >> self.shift;
        if day <= self.day {
            let entry = Entry { time, sequence, slot };
            let at = self.today.partition_point(|other| *other > entry);
            self.today.insert(at, entry);
        } else if day - self.day < self.days.len() as u64 {
            if !self.name_in(day, slot) {
                let bucket = self.bucket(day);
                let head = std::mem::replace(&mut self.days[bucket][NAMED], slot + 1);
                self.dates[slot as usize].next = head.wrapping_sub(1);
            }
        } else {
            let head = self.eras.entry(self.era(day)).or_insert(NONE);
            self.dates[slot as usize].next = *head;
            *head = slot;
        }
    }

    /// Advances to the next day that has events; `false` if there is none.
    #[inline(never)]
    fn advance(&mut self) -> bool {
        if self.len == 0 {
            return false;
        }
        if self.pops >= ADAPT_EVERY {
            self.adapt();
        }
        while self.today.is_empty() {
            let next = self.next_occupied();
            let era = self.eras.first_key_value().map(|(era, _)| *era);
            match (next, era) {
                (Some(day), Some(era)) if self.era(day) < era => self.day = day,
                (_, Some(era)) => self.begin_era(era),
                (Some(day), None) => self.day = day,
                (None, None) => unreachable!("waiting events are today, in a day or in an era"),
            }
            self.take_day();
        }
        self.days_taken += 1;
        true
    }

    /// Advances to the first day of an era and moves the era's events to their days.
    fn begin_era(&mut self, era: u64) {
        self.day = era * self.days.len() as u64;
        let mut slot = self.eras.remove(&era).unwrap_or(NONE);
        while slot != NONE {
            let next = self.dates[slot as usize].next;
            self.place(slot);
            slot = next;
        }
    }

    fn take_day(&mut self) {
        let bucket = self.bucket(self.day);
        let line = std::mem::take(&mut self.days[bucket]);
        self.occupied[bucket / 64] &= !(1 << (bucket % 64));
        let named = &line[..usize::from(std::mem::take(&mut self.counts[bucket]))];
        self.is_uncached = self.len >= CACHED;
        if self.is_uncached {
            // These cache misses then overlap with those of the dates.
            for &slot in named {
                std::hint::black_box(self.events[slot as usize].0.is_some());
            }
        }
        let ordered = self.roughly_ordered(named);
        self.today.extend(ordered[..named.len()].iter().map(|&slot| {
            let Date { time, sequence, .. } = self.dates[slot as usize];
            Entry { time, sequence, slot }
        }));
        let mut slot = line[NAMED].wrapping_sub(1);
        while slot != NONE {
            let Date { time, sequence, next } = self.dates[slot as usize];
            self.today.push(Entry { time, sequence, slot });
            slot = next;
        }
        self.today.sort_unstable_by(|a, b| b.cmp(a));
    }

    /// The slots of one day, latest first unless their times are nearly equal. Sorting random times mispredicts a branch
    /// for each, whereas counting the later ones needs no branch, and leaves the sort nothing to move.
    #[inline(always)]
    fn roughly_ordered(&self, slots: &[u32]) -> Day {
        const PLACE_BITS: u32 = 4;
        // A key is the top of the time within the day, and the place, which makes it unique.
        let mut keys = [0; 1 << PLACE_BITS];
        for ((key, &slot), place) in keys.iter_mut().zip(slots).zip(0..) {
            let top = self.dates[slot as usize].time << (u64::BITS - self.shift) >> (u32::BITS + 1 + PLACE_BITS);
            *key = (top as i32) << PLACE_BITS | place;
        }
        let mut later = [0u32; 1 << PLACE_BITS];
        for other in &keys[..slots.len()] {
            for (count, key) in later.iter_mut().zip(&keys) {
                *count += u32::from(other > key);
            }
        }
        let mut ordered = Day::default();
        for (count, &slot) in later.iter().zip(slots) {
            ordered[*count as usize % ordered.len()] = slot;
        }
        ordered
    }

    /// The next day within reach that has events.
    fn next_occupied(&self) -> Option<u64> {
        let start = self.bucket(self.day);
        let words = self.occupied.len();
        for step in 0..=words {
            let word = (start / 64 + step) & (words - 1);
            let mut bits = self.occupied[word];
            if step == 0 {
                bits &= u64::MAX << (start % 64);
            } else if step == words {
                bits &= !(u64::MAX << (start % 64));
            }
            if bits != 0 {
                let bucket = word * 64 + bits.trailing_zeros() as usize;
                return Some(self.day + self.bucket((bucket + self.days.len() - start) as u64) as u64);
            }
        }
        None
    }

    /// Adjusts the length of a day so that it holds a handful of events.
    fn adapt(&mut self) {
        let a_day = self.pops / self.days_taken.max(1);
        self.pops = 0;
        self.days_taken = 0;
        let mut shift = self.shift;
        let mut expected = a_day;
        while expected > DAY_MOST && shift > LEAST_SHIFT {
            expected /= 2;
            shift -= 1;
        }
        if a_day < DAY_LEAST && shift < 34 {
            shift += 1;
        }
        self.today_max = CROWDED;
        self.set_shift(shift);
    }

    /// Shortens the days, so that today's events spread over many.
    #[cold]
    fn split_today(&mut self) {
        let count = self.today.len();
        let span = self.today[0].time - self.today[count - 1].time;
        // No length of a day separates events of equal time.
        if span > 0 {
            let length = (span / count as u64).saturating_mul(u64::from(DAY_MOST));
            self.set_shift(length.max(1).ilog2().clamp(LEAST_SHIFT, self.shift));
        }
        self.today_max = CROWDED.max(2 * self.today.len());
    }

    /// Sets the length of a day, and gives a large queue more days.
    fn set_shift(&mut self, shift: u32) {
        let days = if self.len < CACHED { self.days.len() } else { DAYS_MANY };
        if (shift, days) != (self.shift, self.days.len()) {
            let all = self.unlink_all();
            self.days.resize(days, [0; 16]);
            self.counts.resize(days, 0);
            self.occupied.resize(days / 64, 0);
            self.shift = shift;
            self.day = all.iter().map(|slot| self.dates[*slot as usize].time).min().unwrap_or(0) >> shift;
            for slot in all {
                self.place(slot);
            }
        }
    }

    /// Takes all waiting slots out of their lists and returns them.
    fn unlink_all(&mut self) -> Vec<u32> {
        let mut all: Vec<u32> = std::mem::take(&mut self.today).into_iter().map(|entry| entry.slot).collect();
        let mut lists: Vec<u32> = std::mem::take(&mut self.eras).into_values().collect();
        for (line, count) in self.days.iter_mut().zip(&mut self.counts) {
            if *count == 0 {
                continue;
            }
            all.extend_from_slice(&line[..usize::from(std::mem::take(count))]);
            lists.push(line[NAMED].wrapping_sub(1));
            *line = [0; 16];
        }
        for mut slot in lists {
            while slot != NONE {
                all.push(slot);
                slot = self.dates[slot as usize].next;
            }
        }
        self.occupied.fill(0);
        assert!(all.len() == self.len, "every waiting event is somewhere");
        all
    }
}

/// What [`Queue::revise`] does with an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Revision {
    /// Leaves it in place.
    Keep,
    /// Removes it.
    Drop,
    /// Moves it to that time, which must not be in the past.
    Move(u64),
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn drain(queue: &mut Queue<u32>) -> Vec<(u64, u32)> {
        let mut out = Vec::new();
        while let Some(item) = queue.pop() {
            out.push(item);
        }
        out
    }

    proptest! {
        #[test]
        fn comes_out_in_order_of_time_and_of_pushing(
            steps in prop::collection::vec((0u64..3, 0u64..40_000_000_000, prop::bool::ANY), 1..6000)
        ) {
            let mut queue = Queue::default();
            let mut model = std::collections::BTreeSet::new();
            let (mut now, mut taken, mut expected) = (0, Vec::new(), Vec::new());
            for (number, (scale, offset, pop)) in steps.into_iter().enumerate() {
                let time = now + offset / [1, 1_000, 1_000_000][scale as usize];
                queue.push(time, number as u32);
                model.insert((time, number as u32));
                if pop {
                    let (time, event) = queue.pop().expect("one was pushed");
                    now = time;
                    taken.push((time, event));
                    expected.extend(model.pop_first());
                }
            }
            expected.extend(model);
            taken.extend(drain(&mut queue));
            prop_assert_eq!(taken, expected);
        }
    }

    #[test]
    fn the_width_follows_the_load_and_the_order_stays() {
        let mut queue = Queue::default();
        let mut seen = 0;
        let mut last = (0, 0);
        let mut next = 1u64;
        for number in 0..20_000u32 {
            queue.push(u64::from(number % 977) * 10_000, number);
        }
        while let Some((time, _)) = queue.pop() {
            assert!(time >= last.0);
            last = (time, seen);
            seen += 1;
            if seen < 200_000 {
                next = next.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
                queue.push(time + 1_000_000 + next % 9_000_000, seen);
            }
        }
        assert!(
            queue.shift < FIRST_SHIFT,
            "twenty thousand in ten milliseconds want narrow days, got 2^{}",
            queue.shift
        );
        assert_eq!(seen, 200_000 - 1 + 20_000);
    }

    #[test]
    fn a_crowded_day_is_split_before_any_event_is_taken() {
        let mut queue = Queue::default();
        let mut expected: Vec<(u64, u32)> =
            (0..10_000).map(|number| (u64::from(number) * 7_919 % 1_000_000, number)).collect();
        for &(time, number) in &expected {
            queue.push(time, number);
        }
        assert!(queue.today.len() <= CROWDED, "{} events share a day", queue.today.len());
        expected.sort_unstable();
        assert_eq!(drain(&mut queue), expected);
    }

    #[test]
    fn revised_events_move_or_vanish() {
        let mut queue = Queue::default();
        for number in 0..10 {
            queue.push(u64::from(number), number);
        }
        queue.revise(|time, event| match *event % 3 {
            0 => Revision::Drop,
            1 => Revision::Move(time + 100),
            _ => Revision::Keep,
        });
        assert_eq!(drain(&mut queue), [(2, 2), (5, 5), (8, 8), (101, 1), (104, 4), (107, 7)]);
    }
}
