//! The facts of a membership change, which members and operators emit for the oracle `membership`.

component::facts! {
    /// Facts about operators and members.
    #[non_exhaustive]
    pub enum Fact {
        /// An operator asks the member in this slot for a change.
        Requested { ticket: u64, slot: u64 } = "change.requested",
        /// It has a newer status of that member.
        Looked { slot: u64 } = "change.looked",
        /// A leader has started the change.
        Accepted { ticket: u64 } = "change.accepted",
    }
}
