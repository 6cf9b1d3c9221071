//! The planted defects of the ledger's index and of trimming.

component::defects! {
    P166 TrimForgetsIds = "a trim also forgets the ids of the deleted records",
    P167 TrimIgnoresIntake = "a trim deletes records that the intake has not read",
    P168 MergeNotSynced = "a merged file of the ledger's index replaces its sources without a sync",
}
