//! The facts about snapshots, for the oracle of this component.

use consensus::rcs::schema::snapshot::State;

component::facts! {
    /// Facts about snapshots, their objects, and who uses them.
    pub enum Fact {
        /// The object store has made the object durable.
        Stored { key: String } = "objects.stored",
        /// The object store has deleted these objects.
        Deleted { keys: Vec<String> } = "objects.deleted",
        /// The object store has started. It states the objects that it has anew.
        Began {} = "objects.began",
        /// An upload ended, and promises that the territory is covered up to this log entry.
        Covered { territory: String, lsn: u64 } = "dss.covered",
        /// A reader, registered under `lease`, begins to read the snapshot, and needs the log from `lsn + 1` on.
        Reading { territory: String, snapshot: String, lsn: u64, lease: u64 } = "dss.reading",
        /// The reader could not use that snapshot: a part was `absent`, `damaged` or `altered`.
        Unusable { territory: String, snapshot: String, lease: u64, why: String } = "dss.unusable",
        /// The reader needs neither the snapshot nor the log any more.
        Released { lease: u64 } = "dss.released",
        /// A replica of the routing service has applied the end of the lease.
        LeaseEnded { lease: u64 } = "lease.ended",
        /// The log reads all records anew. Those that it had seen and does not state again are gone.
        Listed {} = "dss.listed",
        /// The log sees a record, as some revision has written it.
        Recorded { territory: String, snapshot: String, generation: u64, state: State, lsn: u64 } = "dss.recorded",
        /// The log sees that a record was deleted.
        Dropped { territory: String, snapshot: String } = "dss.dropped",
        /// The log has stated everything up to that revision.
        Told { revision: u64 } = "dss.told",
        /// The log has no entries of the territory before `first` any more.
        Trimmed { territory: String, first: u64 } = "dss.log_trimmed",
    }
}
