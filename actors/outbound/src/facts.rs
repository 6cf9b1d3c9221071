//! The facts that follow a transmission from its evidence to the ledger.

component::facts! {
    /// Facts about transmissions.
    pub enum Fact {
        /// There is durable evidence of what is about to leave. After a restart, it is stated again.
        Evident { transmission: u64, hash: u64, bytes: u64 } = "outbound.evident",
        /// The world has got something, and bills it.
        Arrived { transmission: u64, hash: u64, bytes: u64, tokens: u64, money: u64 } = "outbound.arrived",
        /// A sender is told what came of it: answered, unknown or refused.
        Told { transmission: u64, end: String } = "outbound.told",
        /// So much may leave in all.
        Budget { bytes: u64, tokens: u64, money: u64 } = "outbound.budget",
        /// The ledger has a record.
        Applied { id: u64, lsn: u64 } = "edge.ledger_applied",
        /// After a restart, these are the records of a place. A crash may have come before the ledger could state the last ones.
        Found { place: String, ids: Vec<u64> } = "custody.found",
    }
}
