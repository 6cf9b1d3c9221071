//! Runs the reminders that are due.

use super::books::Entry;
use super::entities::{Entities, Tick, chore};
use super::{Entity, Kind, Part};
use crate::Ctx;
use contract::Duration;

/// Timers follow the monotonic clock, so a jump of the wall clock is noticed only after this long.
const WAIT_MAX: Duration = Duration::from_secs(10);
/// Then messages get their turn.
const TURN: usize = 256;

impl<E: Entity> Entities<E> {
    pub(super) fn await_reminder(&mut self, ctx: &mut Ctx<'_, Self>) {
        let Some(&(due, ..)) = self.stored.books.due.first() else { return };
        if self.next_reminder.is_none_or(|known| due < known) {
            self.next_reminder = Some(due);
            let left = Duration::from_nanos(due.0.saturating_sub(ctx.wall().0).max(0).cast_unsigned());
            ctx.set_timer(Tick::Reminders, left.clamp(Duration::from_micros(1), WAIT_MAX));
        }
    }

    pub(super) fn run_reminders(&mut self, ctx: &mut Ctx<'_, Self>) {
        chore(String::new, "looks for reminders", ctx);
        self.next_reminder = None;
        // The commit that ends a stall sets the timer again.
        if !self.takes_work() {
            return;
        }
        for _ in 0..TURN {
            let Some((_, key, kind)) = self.stored.books.due.first().filter(|it| it.0 <= ctx.wall()).cloned() else {
                break;
            };
            let Some(Kind::Reminder(handle)) = Part::<E>::of_pending(kind).map(|part| &part.kind) else {
                unreachable!("a recovery refuses a reminder that this build lacks")
            };
            let reminder = self.stored.books.reminders[&(key.clone(), kind)].1.clone();
            self.run(&key, ctx, |this| {
                this.entries.push(Entry::Cancel(kind));
                handle(&reminder, this);
            });
        }
        self.await_reminder(ctx);
    }
}
