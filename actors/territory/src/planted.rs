//! Planted defects, one switch each, to prove that the simulator finds them.

component::defects! {
    P21 BackdatedSnapshot = "the snapshot after a recovery has the log entry from before the decay, but its weights from after it",
    P22 UnloggedDecay = "a host that recovers lets the weights decay by itself, without a log entry",
    P23 DecaysTwice = "a repeated entry about an outage lets the weights decay again",
    P24 ReplaySkipsEntry = "the log is replayed from the second entry after the snapshot on",
    P25 ServesBeforeReplay = "a host serves its territory before it has replayed the log",
    P36 AssumesElection = "a manager takes itself for the elected one without asking",
    P37 BlindRouteFlip = "the route changes without a look at what is there",
    P38 FreesLogEarly = "the source frees its log without asking what the destination still needs",
    P39 RollbackLosesWrites = "a migration that fails takes back what the source has accepted meanwhile",
    P40 RestartsFromOldCopy = "a migration that fails after the change of the route begins again from the source's old copy",
    P41 PublishesOnce = "what the log has is published once: nobody sends it again after an error",
    P42 ReleasesUnpublished = "the log may forget what the stream has not confirmed yet",
    P43 OverlappingBatches = "several batches are on their way to the stream at once, and the last one that arrives says how far it is",
    P44 FetchIgnoresNews = "a vertex that a proxy has fetched replaces what the stream has told meanwhile",
    P45 TimeoutKeepsSynapse = "a growth that has taken too long ends, and the synapse stays",
    P46 ReservesAfterCancel = "a reservation that arrives after its cancellation holds a synapse",
    P47 AdoptsOlderPolicy = "a host takes over every policy that it hears, older ones too",
    P48 ReplaysWithNewestPolicy = "a host that reads the log decides by the newest policy, and not by the one in the log",
    P49 ShadowLeaksId = "what a shadow tries is taken back, but not its id among the changes that are remembered",
}

/// Defects of outages and snapshots. They have a list of their own, because programs may match all of [`Defect`].
pub mod storage {
    component::defects! {
        P96 OutageByDates = "an outage is the difference between two dates of the managers",
        P97 UnsplitHead = "what a subgraph remembers goes into one part of a snapshot or migration, whatever its size",
        P98 NoSpare = "a host keeps no copy of its snapshots, so one crash after the loss of the store's disk loses the territory",
    }
}
