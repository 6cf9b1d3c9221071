//! Keys of the tree: the paths of records.

use crate::wire::cid::sha256;

/// The longest key: a collection of 317 characters, a slash and a record key of 512.
pub const KEY_BYTES_MAX: usize = 830;

/// The level of the tree on which a key belongs: half the number of zero bits with which its hash starts. One key in
/// four lies above the lowest level, one in sixteen above the next, and so on.
pub fn height(key: &[u8]) -> u8 {
    let hash = sha256(key);
    let zeros = hash.iter().position(|byte| *byte != 0).map_or(256, |at| 8 * at as u32 + hash[at].leading_zeros());
    (zeros / 2) as u8
}

/// Whether a key is a collection and a record key with one slash between them.
pub fn is_key(key: &[u8]) -> bool {
    let slash = key.iter().position(|byte| *byte == b'/');
    slash.is_some_and(|slash| is_part(&key[..slash]) && is_part(&key[slash + 1..])) && key.len() <= KEY_BYTES_MAX
}

fn is_part(part: &[u8]) -> bool {
    !part.is_empty()
        && part.iter().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'-' | b'_' | b':' | b'~'))
}
