//! A process that sets timers, replaces some and cancels others, and checks which ones fire.

use crate::conformance::store::Asked;
use crate::conformance::{broken, step};
use contract::{Actor, Context, Duration, Halt, ProcessId, Time};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Alarm {
    AtOnce,
    Soon,
    Moved,
    Cancelled,
    Last,
}

/// The timers that must fire, in this order, and after how many milliseconds.
const EXPECTED: [(Alarm, u64); 4] = [(Alarm::AtOnce, 0), (Alarm::Soon, 20), (Alarm::Moved, 60), (Alarm::Last, 100)];

#[derive(Clone, Debug)]
pub(crate) struct Waiter {
    booted: Time,
    fired: usize,
}

impl Actor for Waiter {
    type Config = ();
    type Inbox = Asked;
    type Timer = Alarm;

    fn boot((): &(), ctx: &mut Context<'_, Self>) -> Result<Self, Halt> {
        let booted = ctx.now();
        ctx.set_timer(Alarm::Cancelled, Duration::from_millis(10));
        ctx.set_timer(Alarm::Moved, Duration::from_millis(5));
        for (alarm, after) in EXPECTED.into_iter().rev() {
            ctx.set_timer(alarm, Duration::from_millis(after));
        }
        ctx.cancel_timer(Alarm::Cancelled);
        Ok(Waiter { booted, fired: 0 })
    }

    fn on_message(&mut self, _: ProcessId, _: Asked, _: &mut Context<'_, Self>) -> Result<(), Halt> {
        unreachable!("nobody asks it")
    }

    fn on_timer(&mut self, alarm: Alarm, ctx: &mut Context<'_, Self>) -> Result<(), Halt> {
        let Some(&(expected, after)) = EXPECTED.get(self.fired) else {
            ctx.mark(broken("a timer fired twice", 0, alarm as u64));
            return Ok(());
        };
        let waited = ctx.now().since(self.booted);
        if alarm != expected {
            ctx.mark(broken("another timer fired", expected as u64, alarm as u64));
        }
        if waited < Duration::from_millis(after) {
            ctx.mark(broken("a timer fired too early", after, waited.as_millis() as u64));
        }
        self.fired += 1;
        ctx.mark(step());
        Ok(())
    }
}
