//! The moments for which a watch wakes the system between two leaps.
//!
//! A scheduler either sleeps until its job is due, or looks at the clock now and then. So the leaps end just before the
//! programs' own timers, and before the minutes that calendars prefer.

use crate::application_checks::ticks::CATCHING_UP;
use crate::draw::{Draws, below};
use contract::program::Ticks;
use contract::{Duration, ProcessId, Time};
use kernel::PendingTimer;

pub(super) const HOUR: Duration = Duration::from_secs(3_600);
/// A leap ends this long before its moment, because the timers that it has passed over take 10 s to ring.
pub(super) const LEAD: Duration = CATCHING_UP;
/// No leap is worth making for a moment that is nearer than this.
const NEAREST: Duration = Duration::from_secs(90);
/// The most landings on the timers of one thread, and on all timers.
const TIMERS_MAX: (usize, usize) = (2, 6);
const TICKS_MAX: u32 = 3;
/// Work that is left has a landing at this time, so that two long timers can follow each other.
const HALFWAY: Duration = Duration::from_secs(4 * 3_600);

/// What has yet to have a landing.
#[derive(Clone, Debug)]
pub(super) struct Landings {
    /// The date at the start of the run, as a time since 1970.
    date: Duration,
    /// Moments of the calendar. The first has a landing whatever that costs.
    marks: [Time; 3],
    ticks: Vec<Ticks>,
    ticks_left: u32,
    /// The owner of each timer that has had a landing.
    owners: Vec<(ProcessId, u64)>,
}

/// Which moments matter now.
#[derive(Clone, Copy)]
pub(super) struct Wishes<'a> {
    /// The timers of the programs; `None` if the watch can only afford what it must do.
    pub timers: Option<&'a [PendingTimer]>,
    /// Since when work is left, if any is.
    pub work_since: Option<Time>,
    pub every_hour: bool,
}

/// Why a moment gets a landing.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Occasion {
    Tick,
    /// It is only a full hour.
    Hour,
    Other,
}

impl Landings {
    /// For a watch from `began` on. The seeds of a round take turns among the kinds of marks.
    pub fn new(seed: u64, date: Duration, began: Time, length: Duration, ticks: Vec<Ticks>) -> Landings {
        let mut landings = Landings { date, marks: [began; 3], ticks, ticks_left: TICKS_MAX, owners: Vec::new() };
        let mut rng = Draws { seed }.stream("watch/marks");
        let minute = below(&mut rng, 60);
        let mut marks = [30, 0, minute].map(|minute| {
            let hours = below(&mut rng, (length.as_secs() / HOUR.as_secs()).saturating_sub(1).max(1)) as u32;
            let earliest = began + HOUR.saturating_mul(hours) + HOUR / 6;
            landings.next_tick(Ticks { every: HOUR, offset: Duration::from_secs(60 * minute) }, earliest)
        });
        marks.swap(0, [0, 1, 2, 1][(seed % 4) as usize]);
        landings.marks = marks;
        landings
    }

    /// The date at a time of the run, as a time since 1970.
    pub fn date_at(&self, time: Time) -> Duration {
        self.date + time.since(Time::ZERO)
    }

    fn next_tick(&self, Ticks { every, offset }: Ticks, from: Time) -> Time {
        let since = (self.date_at(from) + every - offset).as_nanos() % every.as_nanos();
        from + (every - Duration::from_nanos_u128(since))
    }

    /// Takes the next moment before `last`.
    pub fn take(&mut self, now: Time, last: Time, wishes: Wishes<'_>) -> Option<(Time, Occasion)> {
        let from = now + NEAREST;
        let has_turn = |timer: &&PendingTimer| {
            let own = self.owners.iter().filter(|owner| **owner == timer.owner).count();
            timer.due >= from && own < TIMERS_MAX.0 && self.owners.len() < TIMERS_MAX.1
        };
        let timer = wishes.timers.into_iter().flatten().filter(has_turn).min_by_key(|timer| timer.due);
        let tick = self.ticks.iter().filter(|_| self.ticks_left > 0).map(|it| self.next_tick(*it, from)).min();
        let marks = self.marks.into_iter().take(if wishes.timers.is_some() { self.marks.len() } else { 1 });
        let hour = wishes.every_hour.then(|| self.next_tick(Ticks { every: HOUR, offset: Duration::ZERO }, from));
        let others = [timer.map(|it| it.due), tick, wishes.work_since.map(|since| since + HALFWAY)];
        let other = marks.chain(others.into_iter().flatten()).filter(|it| (from..last).contains(it)).min();
        let moment = other.into_iter().chain(hour.filter(|it| *it < last)).min()?;
        self.owners.extend(timer.filter(|timer| timer.due == moment).map(|timer| timer.owner));
        self.ticks_left -= u32::from(tick == Some(moment));
        let occasion = if other == Some(moment) { Occasion::Other } else { Occasion::Hour };
        Some((moment, if tick == Some(moment) { Occasion::Tick } else { occasion }))
    }
}
