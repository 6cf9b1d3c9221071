//! Content that cannot be inspected or must not be changed. It leaves byte for byte, or the request is refused.

use super::denial::Denial;
use super::policy::Trust;
use serde::{Deserialize, Serialize};

/// How much of a payload left without inspection.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Uninspected {
    /// The number of fields and files.
    pub parts: u64,
    /// Their total length.
    pub bytes: u64,
}

/// A kind of opaque content, as a destination's `uninspected` names it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Opaque {
    /// Signed or encrypted by the service.
    Signed,
    /// A binary file in base64.
    Encoded,
    /// A binary body or upload.
    Binary,
    /// A key that the service needs to call a third party.
    Credentials,
}

impl Opaque {
    /// Whether it may leave if the policy has no list.
    pub fn passes_by_default(self, trust: Trust) -> bool {
        self != Opaque::Binary || trust != Trust::Public
    }

    /// The reason for refusing it, with the remedy.
    pub fn denial(self) -> Denial {
        let (problem, kind) = match self {
            Opaque::Signed => ("signed or encrypted content cannot be redacted", "signed"),
            Opaque::Encoded => ("a binary file in base64 cannot be inspected", "encoded"),
            Opaque::Binary => ("a binary payload cannot be inspected", "binary"),
            Opaque::Credentials => ("the request has credentials for a tool", "credentials"),
        };
        Denial::Opaque { problem, kind }
    }
}

/// Whether an edit could damage a file. The content decides, because clients often declare the wrong media type.
pub(super) fn is_binary(file: &[u8]) -> bool {
    let is_control = |byte: &u8| byte.is_ascii_control() && !byte.is_ascii_whitespace();
    // A PDF may be all ASCII, but it has a table of byte offsets. Text in Latin-1 has no control characters.
    file.starts_with(b"%PDF-") || file.contains(&0) || (str::from_utf8(file).is_err() && file.iter().any(is_control))
}
