//! The kinds of invalid requests that callers tell apart.
//!
//! [`Refusal::Invalid`] carries only a text. Sessions store it, and clients of every release match it, so these texts
//! must not change.

use super::bulk::TOO_LARGE;
use super::limits::{NO_SPACE, NOT_UPGRADED};
use super::message::Refusal;

const TOO_MANY_CHANGES: &str = "it changes more than";
const CHANGED_TWICE: &str = "is changed twice";
const OVERSIZED: &str = "are taken";

/// Why a request was refused as invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum InvalidKind {
    /// A member's disk is nearly full. The write may succeed later.
    NoSpace,
    /// A member may be too old for a wide transaction.
    NotUpgraded,
    /// The reply does not fit into one message. Repeat the request with [`super::bulk`].
    ReplyTooLarge,
    /// The transaction changes more than one revision may hold. A wide transaction may change more.
    TooManyChanges,
    /// One branch of the transaction changes a key twice.
    DuplicateKey,
    /// The request has too many steps, or it or a part of it has too many bytes.
    Oversized,
    /// The request is malformed, or exceeds another limit.
    Other,
}

impl InvalidKind {
    /// Classifies the text of a [`Refusal::Invalid`].
    pub fn of(text: &str) -> InvalidKind {
        match text {
            NO_SPACE => InvalidKind::NoSpace,
            NOT_UPGRADED => InvalidKind::NotUpgraded,
            TOO_LARGE => InvalidKind::ReplyTooLarge,
            _ if text.starts_with(TOO_MANY_CHANGES) => InvalidKind::TooManyChanges,
            _ if text.ends_with(CHANGED_TWICE) => InvalidKind::DuplicateKey,
            _ if text.ends_with(OVERSIZED) => InvalidKind::Oversized,
            _ => InvalidKind::Other,
        }
    }
}

impl Refusal {
    pub(super) fn too_many_changes(bytes_max: usize) -> Refusal {
        Refusal::Invalid(format!("{TOO_MANY_CHANGES} {bytes_max} bytes at once: change fewer keys at a time"))
    }

    pub(super) fn oversized(what: &str, most: usize) -> Refusal {
        Refusal::Invalid(format!("{what}; at most {most} {OVERSIZED}"))
    }

    pub(super) fn duplicate_key(key: &[u8]) -> Refusal {
        Refusal::Invalid(format!("the key {} {CHANGED_TWICE}", key.escape_ascii()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;

    #[test]
    fn a_refusal_has_its_kind_whatever_its_key_says() {
        for (refusal, kind) in [
            (Refusal::oversized("a key of 9 bytes", 8), InvalidKind::Oversized),
            (Refusal::too_many_changes(7), InvalidKind::TooManyChanges),
            (Refusal::duplicate_key(TOO_MANY_CHANGES.as_bytes()), InvalidKind::DuplicateKey),
            (Refusal::duplicate_key(NO_SPACE.as_bytes()), InvalidKind::DuplicateKey),
        ] {
            assert_matches!(&refusal, Refusal::Invalid(text) if InvalidKind::of(text) == kind);
        }
    }
}
