//! Sealed lines: one line of JSON whose last member is a checksum of everything before it.
//!
//! For example `{"version":3,"data":{"a":1},"crc":"89abcdef"}` and a newline. The checksum is zlib's CRC-32 over all
//! bytes before `,"crc":`, so that any language's standard library can write and check it.

/// Bytes of `,"crc":"xxxxxxxx"}`.
pub(crate) const SEAL: usize = 18;
const BEFORE: &[u8] = b",\"crc\":\"";
const AFTER: &[u8] = b"\"}";

/// Seals an object whose closing brace is missing.
pub fn seal(open_object: &str) -> Vec<u8> {
    let mut line = open_object.as_bytes().to_vec();
    seal_from(&mut line, 0);
    line
}

/// Seals the object that begins at `from`, in place; its closing brace must be missing. Returns the checksum.
pub fn seal_from(bytes: &mut Vec<u8>, from: usize) -> u32 {
    let object = &bytes[from..];
    assert!(object.starts_with(b"{") && memchr::memchr(b'\n', object).is_none(), "a line holds one object");
    let crc = crc32fast::hash(object);
    for part in [BEFORE, &digits(crc), AFTER, b"\n"] {
        bytes.extend_from_slice(part);
    }
    crc
}

/// Returns the checksum of `line`, which includes its newline, if it is correct.
pub fn checksum(line: &[u8]) -> Option<u32> {
    checksum_of_object(line.strip_suffix(b"\n")?)
}

/// The same without the newline.
pub fn checksum_of_object(sealed: &[u8]) -> Option<u32> {
    let (object, seal) = sealed.split_at_checked(sealed.len().checked_sub(SEAL)?)?;
    let stated = seal.strip_circumfix(BEFORE, AFTER)?;
    let crc = crc32fast::hash(object);
    (stated == digits(crc)).then_some(crc)
}

/// The checksum that the end of a line states, whether or not it is correct.
pub(crate) fn stated(line: &[u8]) -> Option<u32> {
    let seal = line.strip_suffix(b"\n")?.last_chunk::<SEAL>()?;
    u32::from_str_radix(std::str::from_utf8(seal.strip_circumfix(BEFORE, AFTER)?).ok()?, 16).ok()
}

fn digits(crc: u32) -> [u8; 8] {
    std::array::from_fn(|nth| b"0123456789abcdef"[(crc >> (28 - 4 * nth)) as usize & 15])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sealed_line_is_sound_and_no_other_of_its_length_that_differs_in_a_byte() {
        let line = seal("{\"a\":1");
        assert_eq!(line, b"{\"a\":1,\"crc\":\"a702fc6e\"}\n".to_vec());
        assert_eq!(checksum(&line), Some(0xa702_fc6e));
        for at in 0..line.len() {
            for bit in 0..8 {
                let mut bad = line.clone();
                bad[at] ^= 1 << bit;
                assert_eq!(checksum(&bad), None, "byte {at}, bit {bit}");
            }
            assert!(checksum(&line[..at]).or(checksum(&line[at + 1..])).is_none(), "a part of it");
        }
    }
}
