//! Planted defects, one switch each, to prove that the simulator finds them.

use crate::Turn;
use component::shared;

component::defects! {
    P05 BreaksLiveLock = "a lock is overridden after the wait without asking whether its holder lives",
    P06 EmptyLockIsStale = "any empty lock file is stale at once, and locks are created before they are filled",
    P07 UnguardedTakeover = "a stale lock is unlinked without looking whether it still is the one that was judged",
    P08 AppendAfterFragment = "an append writes straight after the fragment of another one",
    P09 AckBeforeSync = "an append is acknowledged before it is synced",
    P10 NumberBeforeLock = "the last event's number is read before the lock is taken",
    P11 RepairWithoutLock = "a starting program cuts the ledger's tail without the lock",
    P12 TrustsLastLine = "a repair looks at the last line of a batch only",
    P13 RenameBeforeSync = "a temporary file is renamed into place without having been synced",
    P14 NoDirectorySync = "the directory is never synced after the rename",
    P15 IgnoresSyncError = "the fallback for directories that cannot be synced takes every error for that one",
    P61 BlindUnlinkRetry = "a lock that could not be removed is removed again without looking whose it is by now",
    P62 TrustsRepeatedSync = "the sync of a directory that failed is repeated, and its success believed",
    P65 UnknownHolderIsDead = "a holder that may not be asked about is taken for dead",
    P69 SweepMissesDrafts = "a sweep takes a draft of a dead process for nobody's, and counts nothing as left",
    P70 OneNumberPerRequest = "those who share a batch are told numbers as if each had appended one event",
    P164 JudgesByProcessId = "a lock's holder is judged by its process id, which means nothing in another container",
    P165 CutsAtWatermark = "a repair cuts off everything beyond the watermark, even valid events",
}

/// Writes a file and leaves it to the page cache.
pub(crate) fn create_unsynced(turn: &mut Turn<'_>, path: &str, bytes: &[u8]) -> shared::Step<()> {
    turn.create(path, bytes, false)
}
