//! The facts that follow a record from the ledger into the graph.

component::facts! {
    /// Facts about records on their way into the graph.
    pub enum Fact {
        /// There is an intake.
        Began {} = "intake.began",
        /// The ledger has a record.
        Applied { id: u64, lsn: u64 } = "edge.ledger_applied",
        /// A record is about to be sent for the first time: as this change, for which the subgraph had this version.
        Sent { record: u64, subgraph: u32, change: u64, since: u64 } = "intake.sent",
        /// A host has said that it is in the graph.
        Taken { record: u64 } = "intake.taken",
        /// Too many changes have followed to know whether it is.
        Unknown { record: u64 } = "intake.unknown",
    }
}
