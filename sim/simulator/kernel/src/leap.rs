//! Lets hours pass in an instant, as if all machines had slept at once.

use crate::event::Event;
use crate::queue::Revision;
use crate::world::World;
use contract::time::nanos;
use contract::{Duration, ProcessId, Time};

/// A timer that is due within this many nanoseconds still waits that long after a leap.
const KEPT_WAIT: u64 = 10_000_000_000;
/// Longer waits follow at once, in their order.
const COMPRESSION: u64 = 10_000;

/// A timer of a program.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PendingTimer {
    /// The program, and a number for its thread or descriptor.
    pub owner: (ProcessId, u64),
    /// When it expires, in true time.
    pub due: Time,
}

impl World {
    /// The timers of all programs that have yet to expire.
    pub fn pending_timers(&self) -> Vec<PendingTimer> {
        let mut all = Vec::new();
        for (process, state) in (0..).map(ProcessId).zip(self.processes.iter()) {
            let now = self.nodes[state.node].clock.monotonic(self.now);
            let timers = state.cell.iter().flat_map(|cell| cell.timers()).filter(|(_, due)| *due > now);
            all.extend(
                timers.map(|(owner, due)| PendingTimer { owner: (process, owner), due: self.now() + due.since(now) }),
            );
        }
        all
    }

    /// Suspends every node for this long. All clocks go on.
    ///
    /// Timers then ring in the order in which they would have. If they all rang at once, a client would time out before
    /// its server had ended a long poll.
    pub fn leap(&mut self, by: Duration) {
        let (now, by) = (self.now, nanos(by));
        self.queue.revise(|time, event| match event {
            Event::Alarm { process, .. } => {
                // An alarm that rings early would find every timer of its program expired.
                let state = &self.processes[*process];
                let due = state.cell.as_ref().and_then(|cell| cell.due());
                let wait = due.map_or(0, |due| nanos(due.since(self.nodes[state.node].clock.monotonic(now))));
                Revision::Move(now + by + wait_after_leap(wait.clamp(time - now, (time - now).max(KEPT_WAIT)), by))
            }
            _ => Revision::Keep,
        });
        for node in self.node_ids() {
            self.suspend(node, by);
        }
    }
}

fn wait_after_leap(wait: u64, leap: u64) -> u64 {
    let kept = wait.min(KEPT_WAIT);
    (kept + (wait - kept) / COMPRESSION).max(wait.saturating_sub(leap))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timers_keep_their_order_and_none_rings_early() {
        let second = 1_000_000_000;
        let after = [1, 10, 11, 3_600, 3_611, 7_200].map(|wait| wait_after_leap(wait * second, 3_600 * second));
        assert_eq!(after.map(|wait| wait / (second / 10)), [10, 100, 100, 103, 110, 36_000]);
        assert!(after.is_sorted_by(|one, next| one < next));
    }
}
