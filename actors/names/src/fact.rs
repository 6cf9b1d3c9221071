//! The facts that registries and clients emit for the oracle.

component::facts! {
    /// Facts about named actors.
    pub enum Fact {
        /// A name was claimed at the revision `token`.
        Claimed { name: String, token: u64 } = "names.claimed",
        /// The incarnation with that token wrote its state at `revision`.
        Committed { name: String, token: u64, revision: u64 } = "names.committed",
        /// A client was told the number of its order.
        Numbered { name: String, order: u64, number: u64 } = "names.numbered",
    }
}
