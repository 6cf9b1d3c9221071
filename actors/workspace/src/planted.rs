//! Planted defects, one switch each, to prove that the simulator finds them.

component::defects! {
    P05 = "a lock is overridden after the wait without asking whether its holder lives",
    P06 = "any empty lock file is stale at once, and locks are created before they are filled",
    P07 = "a stale lock is unlinked without looking whether it still is the one that was judged",
    P08 = "an append writes straight after the fragment of another one",
    P09 = "an append is acknowledged before it is synced",
    P10 = "the last event's number is read before the lock is taken",
    P11 = "a starting program cuts the ledger's tail without the lock",
    P12 = "a repair looks at the last line of a batch only",
    P13 = "a temporary file is renamed into place without having been synced",
    P14 = "the directory is never synced after the rename",
    P15 = "the fallback for directories that cannot be synced takes every error for that one",
    P61 = "a lock that could not be removed is removed again without looking whose it is by now",
    P62 = "the sync of a directory that failed is repeated, and its success believed",
    P65 = "a holder that may not be asked about is taken for dead",
    P69 = "a sweep takes a draft of a dead process for nobody's, and counts nothing as left",
    P70 = "those who share a batch are told numbers as if each had appended one event",
}
