//! DIDs as 15 bytes.

use atproto::identity::syntax::Did;
use atproto::identity::table::{self, HASHED, PLC};

/// The last byte of the name in a vacated slot.
const VACATED: u64 = 3;

/// Names an account in the table, in 15 bytes and one that says how to read them.
///
/// The name of a `did:plc` is the DID itself, which has 120 bits. Other DIDs are named by 120 bits of their BLAKE3
/// hash.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Name(pub(super) [u64; 2]);

impl Name {
    /// Stands in a slot that was never used. Every search ends there.
    pub(super) const EMPTY: Name = Name([0, 0]);
    /// Stands in a slot whose identity was removed. Searches go on behind it.
    pub(super) const VACATED: Name = Name([0, VACATED]);

    /// The name of a DID.
    pub fn of(did: &Did) -> Name {
        Name(table::name(did.as_str()))
    }

    /// Whether it names an account.
    pub(super) fn is_account(self) -> bool {
        matches!(self.0[1] & 0xff, PLC | HASHED)
    }
}
