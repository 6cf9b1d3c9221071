//! The names of keys. Parts that come from outside must not be empty or too long, or contain a slash or a control
//! character, so no name can refer to a key of another kind.

use crate::rcs::message::Keys;
use contract::Blob;
use std::fmt;

/// The longest part of a key, in bytes.
pub const PART_BYTES: usize = 200;

/// Why something cannot be written or read under this schema.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Invalid(pub String);

impl fmt::Display for Invalid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for Invalid {}

/// `routes/subgraphs/{subgraph}`.
pub fn route(subgraph: &str) -> Result<Blob, Invalid> {
    key("routes/subgraphs", &[subgraph])
}

/// All routes.
pub fn routes() -> Keys {
    Keys::Prefix(b"routes/subgraphs/".as_slice().into())
}

/// The subgraph of a route's key.
pub fn subgraph(key: &[u8]) -> Option<&str> {
    std::str::from_utf8(key.strip_prefix(b"routes/subgraphs/")?).ok()
}

/// `posts/{territory}`.
pub fn post(territory: &str) -> Result<Blob, Invalid> {
    key("posts", &[territory])
}

/// All posts.
pub fn posts() -> Keys {
    Keys::Prefix(b"posts/".as_slice().into())
}

/// `snapshots/{territory}/{snapshot}`.
pub fn snapshot(territory: &str, snapshot: &str) -> Result<Blob, Invalid> {
    key("snapshots", &[territory, snapshot])
}

/// `{territory}/{snapshot}` of a snapshot's key.
pub fn snapshot_path(key: &[u8]) -> Option<&str> {
    std::str::from_utf8(key.strip_prefix(b"snapshots/")?).ok()
}

/// All snapshots of a territory.
pub fn snapshots_of(territory: &str) -> Result<Keys, Invalid> {
    let mut prefix = key("snapshots", &[territory])?.to_vec();
    prefix.push(b'/');
    Ok(Keys::Prefix(prefix.into()))
}

/// All snapshots.
pub fn snapshots() -> Keys {
    Keys::Prefix(b"snapshots/".as_slice().into())
}

/// `latest/{territory}`.
pub fn latest(territory: &str) -> Result<Blob, Invalid> {
    key("latest", &[territory])
}

/// `readers/{territory}/{reader}`.
pub fn reader(territory: &str, reader: &str) -> Result<Blob, Invalid> {
    key("readers", &[territory, reader])
}

/// The readers of all snapshots.
pub fn readers() -> Keys {
    Keys::Prefix(b"readers/".as_slice().into())
}

/// `migrations/{subgraph}`.
pub fn migration(subgraph: &str) -> Result<Blob, Invalid> {
    key("migrations", &[subgraph])
}

/// All migrations.
pub fn migrations() -> Keys {
    Keys::Prefix(b"migrations/".as_slice().into())
}

/// `policies/{epoch}`.
pub fn policy(epoch: u64) -> Result<Blob, Invalid> {
    key("policies", &[&epoch.to_string()])
}

/// All policies.
pub fn policies() -> Keys {
    Keys::Prefix(b"policies/".as_slice().into())
}

/// `elections/{name}`.
pub fn election(name: &str) -> Result<Blob, Invalid> {
    key("elections", &[name])
}

fn key(start: &str, parts: &[&str]) -> Result<Blob, Invalid> {
    let mut key = start.to_owned();
    for part in parts {
        if part.is_empty() || part.len() > PART_BYTES || part.chars().any(|c| c == '/' || c.is_control()) {
            return Err(Invalid(format!(
                "{part:?} cannot be part of a key: 1 to {PART_BYTES} bytes, no slash and no control character"
            )));
        }
        key.push('/');
        key.push_str(part);
    }
    Ok(key.into_bytes().into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_keep_their_layout() {
        assert_eq!(&**route("7").as_ref().unwrap(), b"routes/subgraphs/7");
        assert_eq!(&**snapshot("territory-042", "a-b").as_ref().unwrap(), b"snapshots/territory-042/a-b");
        assert_eq!(snapshot_path(b"snapshots/territory-042/a-b"), Some("territory-042/a-b"));
        assert_eq!(subgraph(b"routes/subgraphs/7"), Some("7"));
        assert_eq!(subgraph(b"migrations/7"), None);
        assert!(routes().contains(&route("7").unwrap()));
    }

    #[test]
    fn a_name_cannot_reach_into_anothers_place() {
        for part in ["", "a/b", "a\n", &"x".repeat(PART_BYTES + 1)] {
            assert!(route(part).is_err() && snapshot("t", part).is_err() && election(part).is_err(), "{part:?}");
        }
        assert!(!snapshots_of("t").unwrap().contains(&snapshot("t2", "s").unwrap()));
    }
}
