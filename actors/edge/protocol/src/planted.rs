//! The planted defects of edge custody, of the intake, and (P71 to P75) of the outbound gateway.

component::defects! {
    P01 LostOnCommit = "commit unlinks staging while failed records live in memory only",
    P02 YieldsFromMemory = "drain yields records from memory without writing them to staging",
    P03 CommitWithoutGate = "commit does not take the gate that drain holds",
    P04 OverwritesStaging = "drain renames the active log over an unfinished staging file",
    P63 TrustsRenameError = "a rename that reported an error is taken for not made",
    P64 TrustsPageCache = "a ledger that starts syncs what it finds instead of writing it anew",
    P66 GateNeverExpires = "a recovery worker that is gone keeps the gate for ever",
    P71 SendsBeforeEvidence = "a payload leaves before its evidence is written",
    P72 SendsRetryAgain = "a request that is repeated is sent again",
    P73 HashesUnreduced = "the evidence is made from the payload before its reduction",
    P74 StaleBudget = "a boundary spends what was left of the budget when it last asked",
    P75 AssumesUnsent = "what was on its way when the boundary crashed is taken for never sent",
    P160 NeedsSpaceToDeliver = "an edge fills its disk, and needs space to deliver",
    P161 IgnoresCordon = "a cordoned edge confirms records that only its own disk has",
    P162 TrustsCursor = "the ledger serves a cursor of another ledger",
    P163 IntakeGivesUp = "an intake drops a record whose outcome the hosts have forgotten",
    P166 TrimForgetsIds = "a trim also forgets the ids of the deleted records",
    P167 TrimIgnoresIntake = "a trim deletes records that the intake has not read",
    P168 MergeNotSynced = "a merged file of the ledger's index replaces its sources without a sync",
}
