//! Names of accounts, of record types and of records.

use std::borrow::Borrow;
use std::convert::identity;
use std::fmt::{self, Debug, Display, Formatter};
use std::str::FromStr;
use std::sync::Arc;

use serde::{Deserialize, Serialize, Serializer};

use super::SyntaxError;

const DID_LENGTH_MAX: usize = 2048;
/// The limit of the domain name system.
const HANDLE_LENGTH_MAX: usize = 253;
const LABEL_LENGTH_MAX: usize = 63;
/// A domain name, a dot and one more label.
const NSID_LENGTH_MAX: usize = 317;
const RECORD_KEY_LENGTH_MAX: usize = 512;
const URI_LENGTH_MAX: usize = 8192;

/// A type that holds checked text. `$keep` turns text that passed the check into the text to keep.
macro_rules! text_type {
    ($(#[$doc:meta])* $name:ident, $is_valid:path, $keep:path) => {
        $(#[$doc])*
        #[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Deserialize)]
        #[serde(try_from = "String")]
        pub struct $name(Arc<str>);

        impl $name {
            /// Checks text without keeping it.
            pub fn check(text: &str) -> Result<(), SyntaxError> {
                if $is_valid(text) { Ok(()) } else { Err(SyntaxError::$name) }
            }

            /// Checks text and keeps it.
            pub fn parse(text: &str) -> Result<Self, SyntaxError> {
                Self::check(text)?;
                Ok(Self($keep(text).into()))
            }

            /// The text.
            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        impl FromStr for $name {
            type Err = SyntaxError;

            fn from_str(text: &str) -> Result<Self, SyntaxError> {
                Self::parse(text)
            }
        }

        impl TryFrom<String> for $name {
            type Error = SyntaxError;

            fn try_from(text: String) -> Result<Self, SyntaxError> {
                Self::parse(&text)
            }
        }

        /// Maps can be searched with plain text.
        impl Borrow<str> for $name {
            fn borrow(&self) -> &str {
                self.as_str()
            }
        }

        impl Display for $name {
            fn fmt(&self, formatter: &mut Formatter<'_>) -> fmt::Result {
                formatter.write_str(self.as_str())
            }
        }

        impl Debug for $name {
            fn fmt(&self, formatter: &mut Formatter<'_>) -> fmt::Result {
                Debug::fmt(self.as_str(), formatter)
            }
        }

        impl Serialize for $name {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.serialize_str(self.as_str())
            }
        }
    };
}

text_type! {
    /// The permanent name of an account, such as `did:plc:ewvi7nxzyoun6zhxrhs64oiz`.
    Did, is_did, identity
}

text_type! {
    /// The changeable name of an account: a domain name. Domain names ignore case, so a handle is kept in lower case.
    Handle, is_handle, str::to_ascii_lowercase
}

text_type! {
    /// The name of a record type or method: a reversed domain name and a last part, such as `app.bsky.feed.post`.
    Nsid, is_nsid, identity
}

text_type! {
    /// The name of a record within its collection.
    RecordKey, is_record_key, identity
}

text_type! {
    /// The address of an account, a collection or a record: `at://authority/collection/key`.
    AtUri, is_at_uri, identity
}

impl Did {
    /// The part between the first two colons, which says how to find the DID's document.
    pub fn method(&self) -> &str {
        self.as_str().split(':').nth(1).unwrap_or_default()
    }
}

impl AtUri {
    /// The account: a DID or a handle.
    pub fn authority(&self) -> &str {
        self.parts().next().unwrap_or_default()
    }

    /// The collection, unless the address is that of an account.
    pub fn collection(&self) -> Option<&str> {
        self.parts().nth(1)
    }

    /// The record's key, if the address is that of a record.
    pub fn record_key(&self) -> Option<&str> {
        self.parts().nth(2)
    }

    fn parts(&self) -> impl Iterator<Item = &str> {
        self.as_str().split('/').skip(2)
    }
}

/// Either name of an account.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum AtIdentifier {
    /// The permanent name.
    Did(Did),
    /// The changeable name.
    Handle(Handle),
}

impl AtIdentifier {
    /// No handle contains a colon, so the first letters tell the two apart.
    pub fn parse(text: &str) -> Result<Self, SyntaxError> {
        if text.starts_with("did:") { Did::parse(text).map(Self::Did) } else { Handle::parse(text).map(Self::Handle) }
    }
}

impl Display for AtIdentifier {
    fn fmt(&self, formatter: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Did(did) => Display::fmt(did, formatter),
            Self::Handle(handle) => Display::fmt(handle, formatter),
        }
    }
}

/// Checks a general URI. Records may contain URIs of any scheme, so only the characters are checked.
pub fn check_uri(text: &str) -> Result<(), SyntaxError> {
    const SCHEME_LENGTH_MAX: usize = 81;
    let (scheme, rest) = text.split_once(':').ok_or(SyntaxError::Uri)?;
    let valid = text.len() <= URI_LENGTH_MAX
        && scheme.len() <= SCHEME_LENGTH_MAX
        && scheme.starts_with(|letter: char| letter.is_ascii_lowercase())
        && scheme.bytes().all(|byte| byte.is_ascii_lowercase() || b".-".contains(&byte))
        && !rest.is_empty()
        && rest.bytes().all(|byte| byte.is_ascii_graphic());
    if valid { Ok(()) } else { Err(SyntaxError::Uri) }
}

/// Checks the characters of a content identifier in a record. It may have any version, codec and base except the first
/// version's.
pub fn check_cid(text: &str) -> Result<(), SyntaxError> {
    let valid = (8..=256).contains(&text.len())
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"+=".contains(&byte))
        && !text.starts_with("Qmb");
    if valid { Ok(()) } else { Err(SyntaxError::Cid) }
}

fn is_did(text: &str) -> bool {
    let Some((method, name)) = text.strip_prefix("did:").and_then(|rest| rest.split_once(':')) else { return false };
    text.len() <= DID_LENGTH_MAX
        && !method.is_empty()
        && method.bytes().all(|byte| byte.is_ascii_lowercase())
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._:%-".contains(&byte))
        && !name.is_empty()
        && !name.ends_with([':', '%'])
}

fn is_handle(text: &str) -> bool {
    text.len() <= HANDLE_LENGTH_MAX
        && text.split('.').all(is_label)
        && text.rsplit_once('.').is_some_and(|(_, last)| starts_with_letter(last))
}

fn is_nsid(text: &str) -> bool {
    let Some((domain, name)) = text.rsplit_once('.') else { return false };
    text.len() <= NSID_LENGTH_MAX
        && domain.contains('.')
        && domain.split('.').all(is_label)
        && starts_with_letter(domain)
        && name.len() <= LABEL_LENGTH_MAX
        && starts_with_letter(name)
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric())
}

fn is_record_key(text: &str) -> bool {
    (1..=RECORD_KEY_LENGTH_MAX).contains(&text.len())
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-_:~".contains(&byte))
        && !matches!(text, "." | "..")
}

fn is_at_uri(text: &str) -> bool {
    let Some(rest) = text.strip_prefix("at://") else { return false };
    let mut parts = rest.split('/');
    text.len() <= URI_LENGTH_MAX
        && parts.next().is_some_and(|authority| is_did(authority) || is_handle(authority))
        && parts.next().is_none_or(is_nsid)
        && parts.next().is_none_or(is_record_key)
        && parts.next().is_none()
}

/// A part of a domain name.
fn is_label(text: &str) -> bool {
    (1..=LABEL_LENGTH_MAX).contains(&text.len())
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
        && !text.starts_with('-')
        && !text.ends_with('-')
}

fn starts_with_letter(text: &str) -> bool {
    text.starts_with(|letter: char| letter.is_ascii_alphabetic())
}

#[cfg(test)]
mod tests {
    use super::{is_handle, is_nsid};

    /// A name of this length, whose labels are as long as they may be.
    fn dotted(len: usize) -> String {
        (1..=len).map(|at| if at % 64 == 0 { '.' } else { 'a' }).collect()
    }

    #[test]
    fn names_may_be_exactly_as_long_as_the_specification_says() {
        assert!(is_handle(&dotted(253)) && !is_handle(&dotted(254)));
        assert!(is_nsid(&dotted(317)) && !is_nsid(&dotted(318)));
    }
}
