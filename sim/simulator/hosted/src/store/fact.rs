//! What the oracle for stores reads.

component::facts! {
    /// What the role `store` reports. It has one batch in progress at a time.
    pub enum Fact {
        /// It is about to open the store.
        Opening {} = "commits.opening",
        /// It is about to commit a batch.
        Began { batch: u64, puts: Vec<u64>, deletes: Vec<u64> } = "commits.began",
        /// The store has acknowledged that batch.
        Committed { batch: u64, durable: bool } = "commits.committed",
        /// All keys that have a value, and the batch that each value is from.
        Found { keys: Vec<u64>, batches: Vec<u64> } = "commits.found",
        /// No batch had such a value.
        Garbled { key: u64 } = "commits.garbled",
        /// It exits because of this error.
        Failed { why: Option<String> } = "commits.failed",
        /// It has closed the store for the last time.
        Done {} = "workload.done",
        /// The run has a mix, so the facts below are reported too. The flags are about batches that are not durable.
        Promises { survives_close: bool, survives_crash: bool } = "commits.promises",
        /// It has closed the store.
        Closed {} = "commits.closed",
        /// The store has made the batches since its opening durable.
        Synced {} = "commits.synced",
        /// The store is about to do work that changes no value.
        Maintaining {} = "commits.maintaining",
        /// The store has passed its own check.
        Checked {} = "commits.checked",
        /// See [`tag`](super::tag).
        Tagged { words: Option<String> } = "commits.tagged",
        /// A call that only reads has failed.
        Unreadable { call: String, why: Option<String> } = "commits.unreadable",
        /// A scan, snapshot or backup disagrees with reads of single keys, first at this one.
        Differs { view: String, key: String } = "commits.differs",
        /// From the simulated Linux: a fault has made a disk call fail.
        DiskFailed {} = "hosted.disk_failed",
        /// From the simulated Linux: the machine has booted. Only this shows a power loss while the process was down.
        ColdStart {} = "hosted.cold_start",
        /// From the host: the process has ended.
        Exited { reason: Option<String> } = "system.exit",
        /// A call that writes has failed.
        Unwritable { call: String, why: Option<String> } = "commits.unwritable",
    }
}
