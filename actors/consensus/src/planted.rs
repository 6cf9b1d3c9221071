//! Planted defects, each with its own switch, to prove that the simulator finds them.

use contract::time::nanos;
use contract::{Duration, Wall};

component::defects! {
    P31 CommitsEarlierTerm = "a leader commits an entry of an earlier term by counting its copies",
    P32 UnfencedHolder = "a holder judges its lease by its wall clock, and its writes carry no fencing token",
    P33 EarlyProgress = "progress is told up to the store's revision while older changes are still to come",
    P34 UnconfirmedReads = "reads are answered without asking a majority who leads",
    P35 ExpiresRenewedLease = "the end of a lease is applied without looking whether it was renewed since",
    P67 VoteBeforeSync = "a vote is answered before it is durable",
    P68 OldAnswersConfirmReads = "answers to an earlier leadership of a member confirm the reads of its next one",
    P90 LateChange = "a late copy of a membership change takes effect",
    P91 IgnoresFreeSpace = "members fill their disks, and keep no room for the snapshot that would free them",
}

/// The end of a lease by the holder's wall clock, which may jump.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct WallClockEnd(Wall);

impl WallClockEnd {
    pub(crate) fn after(wall: Wall, ttl: Duration) -> Self {
        WallClockEnd(Wall(wall.0.saturating_add(i64::try_from(nanos(ttl)).unwrap_or(i64::MAX))))
    }

    pub(crate) fn is_after(self, wall: Wall) -> bool {
        wall < self.0
    }
}
