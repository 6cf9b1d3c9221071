//! The layout of the table of identities, which `archive::identities` maps and the key cache reads through the disk.

use super::key::{CODEC_K256, CODEC_P256};

/// The first word of every table. Another layout will have another one.
pub const FORMAT: u64 = u64::from_le_bytes(*b"idtable1");
/// Of 100 slots, at most so many may be in use. Beyond that, searches get long.
pub const LOAD_MAX: usize = 70;
/// The last byte of a name that is a `did:plc`.
pub const PLC: u64 = 1;
/// The last byte of a name that is a hash.
pub const HASHED: u64 = 2;
/// In a key's tag: the curve is secp256k1.
pub const K256: u64 = 0b0100;
/// In a key's tag: the curve is P-256.
pub const P256: u64 = 0b1000;

/// How many letters follow `did:plc:`, five bits each.
const PLC_LETTERS: usize = 24;
const CURVES: [(u64, [u8; 2]); 2] = [(K256, CODEC_K256), (P256, CODEC_P256)];

/// A DID as 120 bits, and a byte that says how to read them.
pub fn name(did: &str) -> [u64; 2] {
    let join = |bits: u128, kind| [(bits >> 56) as u64, (bits << 8) as u64 | kind];
    let letters = did.strip_prefix("did:plc:").filter(|letters| letters.len() == PLC_LETTERS);
    let push = |bits: u128, letter| Some(bits << 5 | u128::from(base32(letter)?));
    if let Some(bits) = letters.and_then(|letters| letters.bytes().try_fold(0, push)) {
        return join(bits, PLC);
    }
    let mut bytes = [0; 16];
    bytes[1..].copy_from_slice(&blake3::hash(did.as_bytes()).as_bytes()[..15]);
    join(u128::from_be_bytes(bytes), HASHED)
}

fn base32(letter: u8) -> Option<u8> {
    match letter {
        b'a'..=b'z' => Some(letter - b'a'),
        b'2'..=b'7' => Some(letter - b'2' + 26),
        _ => None,
    }
}

/// The slot where the search for a name begins. The seed keeps others from choosing DIDs that all have the same home.
#[inline]
pub fn home([first, second]: [u64; 2], seed: u64, slots: usize) -> usize {
    let hash = mix(first ^ seed, second ^ seed.rotate_left(32));
    ((u128::from(hash) * slots as u128) >> 64) as usize
}

/// A check value that finds mixtures of records. It is not meant to withstand anyone who designs one.
#[inline]
pub fn check(record: &[u64]) -> u32 {
    let mixed = record.iter().fold(0x9e37_79b9_7f4a_7c15, |sum, word| mix(sum ^ word, 0xd6e8_feb8_6659_fd93));
    (mixed >> 32) as u32
}

/// Both halves of a product, folded together: each bit of the result depends on all bits of both numbers.
#[inline]
fn mix(a: u64, b: u64) -> u64 {
    let product = u128::from(a) * u128::from(b);
    (product >> 64) as u64 ^ product as u64
}

/// A `did:key` as its x coordinate and its tag. Unlike parsing the key, this does not compute y.
pub(crate) fn pack_key(key: &str) -> Option<[u64; 5]> {
    let bytes = bs58::decode(key.strip_prefix("did:key:z")?).into_vec().ok()?;
    let [first, second, sign, x @ ..] = <[u8; 35]>::try_from(bytes).ok()?;
    let (curve, _) = CURVES.into_iter().find(|(_, codec)| *codec == [first, second])?;
    let [a, b, c, d] = std::array::from_fn(|word| u64::from_be_bytes(x.as_chunks().0[word]));
    Some([a, b, c, d, curve | u64::from(sign & 0b11)])
}

pub(crate) fn unpack_key([x @ .., tag]: [u64; 5]) -> Option<String> {
    let (_, codec) = CURVES.into_iter().find(|(curve, _)| *curve == tag & 0b1100)?;
    let bytes = [&codec[..], &[tag as u8 & 0b11], x.map(u64::to_be_bytes).as_flattened()].concat();
    Some(format!("did:key:z{}", bs58::encode(bytes).into_string()))
}
