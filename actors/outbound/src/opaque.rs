//! Content that must not be changed. It leaves byte for byte once a scan has cleared it, or the request is refused.

use super::policy::Trust;
use serde::{Deserialize, Serialize};

/// How much of a payload left as opaque content, which is scanned but cannot be read in full.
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
    /// A file that a scan cannot read in full.
    Unreadable,
    /// A binary file in which the scan has found an address.
    Addresses,
}

impl Opaque {
    /// The kinds that may leave if the policy has no list.
    pub fn defaults(trust: Trust) -> &'static [Opaque] {
        match trust {
            Trust::Own | Trust::Contracted => &[Opaque::Signed, Opaque::Encoded, Opaque::Binary],
            Trust::Public => &[Opaque::Signed],
        }
    }

    /// Its name in a policy.
    pub fn name(self) -> &'static str {
        match self {
            Opaque::Signed => "signed",
            Opaque::Encoded => "encoded",
            Opaque::Binary => "binary",
            Opaque::Credentials => "credentials",
            Opaque::Unreadable => "unreadable",
            Opaque::Addresses => "addresses",
        }
    }

    /// The reason for refusing it.
    pub fn problem(self) -> &'static str {
        match self {
            Opaque::Signed => "signed or encrypted content cannot be redacted",
            Opaque::Encoded => "a binary file in base64 cannot be redacted",
            Opaque::Binary => "a binary payload cannot be redacted",
            Opaque::Credentials => "the request has credentials for a tool",
            Opaque::Unreadable => {
                "a file, or one inside it, has an unknown format, or is encrypted, damaged or too large to unpack"
            }
            Opaque::Addresses => "a binary file has an e-mail address or telephone number, which cannot be replaced",
        }
    }
}

/// Whether an edit could damage a file. The content decides, because clients often declare the wrong media type.
pub(super) fn is_binary(file: &[u8]) -> bool {
    let is_control = |byte: &u8| byte.is_ascii_control() && !byte.is_ascii_whitespace();
    // A PDF may be all ASCII, but it has a table of byte offsets. Text in Latin-1 has no control characters.
    file.trim_ascii_start().starts_with(b"%PDF-")
        || file.contains(&0)
        || (str::from_utf8(file).is_err() && file.iter().any(is_control))
}
