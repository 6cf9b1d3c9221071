//! The interface of an object store: what S3, its imitations and a local disk have in common.
//!
//! Objects are created once, whole or not at all, and never change. Every request is safe to repeat: a `Put` that is sent
//! again finds its own object. A store that cannot serve a request now does not answer, and the sender retries.
//!
//! A snapshot is several objects, its *parts*, so its size is not limited by that of a message, and no multipart upload
//! is needed, which not every store can make conditional. Their keys are `{territory}/{snapshot}.{generation}/{part}`.
//! The generation is the revision that created the snapshot's record, so no two uploads ever share a key, and a request
//! that arrives late can neither overwrite nor delete anything of another upload.

use contract::Blob;
use serde::{Deserialize, Serialize};

/// Requests.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Ask {
    /// Creates an object, unless there is one with this key (`If-None-Match: *`). A store may replace an object
    /// that it reports as [`Answer::Damaged`].
    Put {
        /// Its key.
        key: String,
        /// Its contents.
        bytes: Blob,
    },
    /// Reads a range of an object.
    Get {
        /// Its key.
        key: String,
        /// The offset of the first byte.
        from: u64,
        /// The number of bytes; fewer are returned at the end of the object, or if they do not fit into a message.
        len: u64,
    },
    /// Lists keys in order. What was created or deleted a moment ago may still be missing or there.
    List {
        /// The last key of the previous page, or an empty text.
        after: String,
    },
    /// Deletes objects. Keys that do not exist are ignored.
    Delete {
        /// Their keys.
        keys: Vec<String>,
    },
}
component::request!(Ask => Answer = "objects.request/1");

/// Replies.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Answer {
    /// The object is durable.
    Stored,
    /// There is an object with this key. It may come from an earlier copy of the request.
    Exists,
    /// The object is too long for this store.
    TooLong,
    /// A range of an object.
    Bytes {
        /// Its contents.
        bytes: Blob,
        /// The length of the whole object.
        of: u64,
    },
    /// There is no object with this key.
    Absent,
    /// There may be such an object, and it cannot be read.
    Damaged,
    /// Some keys, in order.
    Keys {
        /// The keys.
        keys: Vec<String>,
        /// Whether there are more after the last one.
        more: bool,
    },
    /// The objects no longer exist.
    Deleted,
}

/// The prefix of the keys of a snapshot's parts.
pub fn location(territory: &str, snapshot: &str, generation: u64) -> String {
    format!("{territory}/{snapshot}.{generation}")
}

/// The key of a part, from 0.
pub fn part(location: &str, number: u32) -> String {
    format!("{location}/{number}")
}

/// The territory, snapshot and generation of a part; `None` if the key is not one of ours.
pub fn owner(key: &str) -> Option<(&str, &str, u64)> {
    let (location, number) = key.rsplit_once('/')?;
    let (territory, name) = location.split_once('/')?;
    let (snapshot, generation) = name.rsplit_once('.')?;
    let generation: u64 = generation.parse().ok()?;
    let number: u32 = number.parse().ok()?;
    // Other spellings of the same numbers are other keys.
    (part(&self::location(territory, snapshot, generation), number) == key).then_some((territory, snapshot, generation))
}

#[cfg(test)]
mod tests {
    use super::{location, owner, part};

    #[test]
    fn the_owner_of_a_part_is_read_from_its_key() {
        let key = part(&location("territory-042", "a.b", 17), 3);
        assert_eq!(key, "territory-042/a.b.17/3");
        assert_eq!(owner(&key), Some(("territory-042", "a.b", 17)));
        for other in ["", "a/b/3", "a/b.17", "a/b.017/3", "a/b.17/03", "a/b.17/x", "a/b/c.17/3/", "backup.tar"] {
            assert_eq!(owner(other), None, "{other}");
        }
    }
}
