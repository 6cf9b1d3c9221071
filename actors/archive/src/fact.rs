//! The facts that the archive and its readers state for the oracles.

component::facts! {
    /// Facts about messages. After a restart, the archive states some of them again.
    pub enum Fact {
        /// The relay has sent a commit.
        Relayed { seq: u64, did: String, rev: String, commit: u64 } = "relay.sent",
        /// The archive has taken a message: its kind, its records as `path:identifier` (0 if it deletes them), and the account's tree.
        Took { seq: u64, did: String, kind: String, commit: u64, records: Vec<String>, tree: u64 } = "archive.took",
        /// Because of damaged files, the archive does not know whether that message makes earlier ones out of date, and hides them.
        Unsure { seq: u64, did: String } = "archive.unsure",
        /// The relay no longer had everything that the archive has missed.
        Missed {} = "archive.missed",
        /// The archive has not stored a commit, because it could not verify it.
        Rejected { did: String, commit: u64, why: String } = "archive.rejected",
        /// A reader asks.
        Asks { id: u64 } = "reader.asks",
        /// A reader has got the record, or learned that there is none (`cid` 0), as far as the archive can tell without the
        /// messages that it is missing.
        Got { id: u64, as_of: u64, did: String, path: String, cid: u64, missing: Option<String> } = "reader.got",
        /// A reader has got these messages, each as `number:identifiers`. They are all that it can see of
        /// the stream, or of one account, between those numbers, but for what is missing (each part as `first-last`).
        Saw { id: u64, as_of: u64, did: Option<String>, from: u64, to: u64, messages: Vec<String>, missing: Option<String> } = "reader.saw",
        /// A reader has checked a proof.
        Proved { id: u64, seq: u64, is_valid: bool } = "reader.proved",
    }
}

/// An identifier as the facts have it.
pub use atproto::fact::id;

/// A further field of [`Fact::Took`]: the revision to which a repair brings the account.
pub(crate) const REPAIRED_TO: &str = "repaired_to";
