//! The facts that servers, relays, the mesh and the audit state for the oracles.

use crate::wire::Cid;

/// Who has [refused](Fact::Refused) a commit that its own server no longer sends.
pub(crate) const BY_SERVER: &str = "server";

/// The commits of a run, by the first bytes of their hashes.
pub fn id(commit: &Cid) -> u64 {
    let hash = commit.as_bytes().last_chunk::<8>().copied();
    u64::from_le_bytes(hash.unwrap_or_default())
}

component::facts! {
    /// Facts about events. After a restart, a process states them again.
    pub enum Fact {
        /// From this operation of the directory on, an account signs with this key, and its records are on this server.
        Key { did: String, key: String, server: String, seq: u64 } = "directory.key",
        /// From this operation on, the account has no key or no server.
        Gone { did: String, seq: u64 } = "directory.gone",
        /// A server sends a commit, signed with that key.
        Sent { server: u32, seq: u64, did: String, rev: String, commit: u64, key: String } = "server.sent",
        /// A server sends a commit that nobody must accept.
        Forged { server: u32, seq: u64, did: String, commit: u64 } = "server.forged",
        /// The mesh has verified a commit, and passes it on as that sighting.
        Seen { number: u64, did: String, rev: String, commit: u64 } = "mesh.seen",
        /// A consumer does not pass on a commit that came from that server, or the server has removed it from its stream.
        Refused { by: String, server: String, did: String, rev: String, commit: u64, why: String } = "intake.refused",
        /// The relay passes a commit on.
        Relayed { seq: u64, did: String, rev: String, commit: u64 } = "relay.sent",
        /// The relay hides a commit, and denies it.
        Hidden { did: String, commit: u64 } = "relay.hidden",
        /// The relay does not pass on an account's commits, and says so.
        Barred { did: String, commit: u64, why: String } = "relay.barred",
        /// The audit may have missed a part of the relay's stream.
        Gap {} = "audit.gap",
        /// The audit's verdict on a sighting.
        Verdict { commit: u64, verdict: String, after_us: u64 } = "audit.verdict",
    }
}
