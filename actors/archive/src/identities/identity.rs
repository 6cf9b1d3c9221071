//! An account's entry in the table, and its encoding in five words.
//!
//! ```text
//! words 0 to 3   the key's x coordinate
//! word 4         expires (32 bits) | server (24) | status (4) | key (4)
//! ```

use atproto::identity::key::PublicKey;
use atproto::identity::table::{K256, P256};
use contract::Wall;

/// Bytes of a compressed point: a tag for the sign of y, and x.
const POINT_BYTES: usize = 33;
const NANOS: i64 = 1_000_000_000;

/// The tag of an account without a key.
const NO_KEY: u64 = 0;

pub(super) type Packed = [u64; 5];

/// A signing key as it is stored: a compressed point, and its curve.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Key {
    /// The curve in the upper two bits, the point's tag in the lower two.
    tag: u8,
    x: [u64; 4],
}

/// The number of a server in the caller's own list.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Server(u32);

/// An account's status, according to the directory and its server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Status {
    /// It can be used.
    Active,
    /// Its owner has switched it off.
    Deactivated,
    /// Its server has hidden it.
    TakenDown,
    /// It has been deleted.
    Deleted,
    /// The directory does not know it. Remembered so that the same question is not asked again at once.
    NotFound,
}

/// An account's identity.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Identity {
    /// The key that signs its commits, if it has one.
    pub key: Option<Key>,
    /// Where it lives.
    pub server: Server,
    /// Whether its messages may be served.
    pub status: Status,
    /// When the directory has to be asked again. Stored in whole seconds, rounded down.
    pub expires: Wall,
}

impl Server {
    /// The highest number that fits.
    pub const MAX: u32 = (1 << 24) - 1;

    /// The server of that number, unless it is above [`Server::MAX`].
    pub const fn new(number: u32) -> Option<Server> {
        if number <= Self::MAX { Some(Server(number)) } else { None }
    }

    /// Its number.
    pub const fn number(self) -> u32 {
        self.0
    }
}

impl Key {
    /// The key, ready to check signatures. The table keeps only x, so this computes y.
    ///
    /// `None` if the bytes are no point on the curve, which means that the table is damaged.
    pub fn public(&self) -> Option<PublicKey> {
        let mut point = [0; POINT_BYTES];
        point[0] = self.tag & 0b11;
        point[1..].copy_from_slice(self.x.map(u64::to_be_bytes).as_flattened());
        match u64::from(self.tag) & !0b11 {
            K256 => point[..].try_into().ok().map(PublicKey::K256),
            _ => point[..].try_into().ok().map(PublicKey::P256),
        }
    }

    fn from_point(curve: u64, point: &[u8]) -> Key {
        let x = std::array::from_fn(|word| u64::from_be_bytes(point[1..].as_chunks().0[word]));
        Key { tag: curve as u8 | point[0], x }
    }
}

impl From<&PublicKey> for Key {
    fn from(key: &PublicKey) -> Key {
        match key {
            PublicKey::K256(key) => Key::from_point(K256, key.to_sec1_point(true).as_bytes()),
            PublicKey::P256(key) => Key::from_point(P256, key.to_sec1_point(true).as_bytes()),
        }
    }
}

impl Identity {
    /// Whether the directory has to be asked again.
    #[inline]
    pub fn is_expired(&self, now: Wall) -> bool {
        now >= self.expires
    }

    pub(super) fn pack(&self) -> Packed {
        let mut words = [0; 5];
        if let Some(key) = &self.key {
            words[..4].copy_from_slice(&key.x);
        }
        let expires = (self.expires.0 / NANOS).clamp(0, i64::from(u32::MAX)) as u64;
        let key = self.key.map_or(NO_KEY, |key| u64::from(key.tag));
        words[4] = expires << 32 | u64::from(self.server.0) << 8 | (self.status as u64) << 4 | key;
        words
    }

    #[inline]
    pub(super) fn unpack(words: &Packed) -> Identity {
        let [x @ .., last] = *words;
        let tag = (last & 0xf) as u8;
        Identity {
            key: (u64::from(tag) != NO_KEY).then_some(Key { tag, x }),
            server: Server((last >> 8) as u32 & Server::MAX),
            status: status(last >> 4 & 0xf),
            expires: Wall((last >> 32) as i64 * NANOS),
        }
    }
}

/// Only numbers that [`Identity::pack`] has written are read back, so the last one stands for itself alone.
#[inline]
fn status(number: u64) -> Status {
    match number {
        0 => Status::Active,
        1 => Status::Deactivated,
        2 => Status::TakenDown,
        3 => Status::Deleted,
        _ => Status::NotFound,
    }
}
