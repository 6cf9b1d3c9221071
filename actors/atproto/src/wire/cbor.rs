//! The parts of canonical DAG-CBOR that a repository's own blocks consist of.
//!
//! Commits, tree nodes and archive headers have fixed fields, and canonical encoding sorts them. So each value has
//! exactly one valid encoding, and a reader can expect the next field instead of searching for it. Records and frames,
//! whose fields are open, are read with `serde_ipld_dagcbor`.
//!
//! The functions are marked `inline` because other modules call them for each field. That saves a tenth of the time to
//! undo a commit.

use crate::wire::cid::{Cid, CidRef};

/// The major types: the upper three bits of an item's first byte.
const UNSIGNED: u8 = 0;
const BYTES: u8 = 2;
const TEXT: u8 = 3;
const ARRAY: u8 = 4;
/// Stands where a link may be absent.
const NULL: u8 = 0xf6;
/// The prefix of the 36 bytes of every link: tag 42, a string of 37 bytes, and its first byte.
const LINK: [u8; 5] = [0xd8, 0x2a, 0x58, 0x25, 0x00];

/// Reads items from the front of a slice. `None` means that the bytes are not the canonical form of the expected item.
pub(super) struct Reader<'a> {
    rest: &'a [u8],
}

impl<'a> Reader<'a> {
    pub fn new(bytes: &'a [u8]) -> Reader<'a> {
        Reader { rest: bytes }
    }

    /// The bytes that have not been read.
    pub fn rest(&self) -> &'a [u8] {
        self.rest
    }

    /// Skips a map's head or a field's name.
    #[inline]
    pub fn expect<const N: usize>(&mut self, literal: &[u8; N]) -> Option<()> {
        let (first, rest) = self.rest.split_first_chunk()?;
        self.rest = rest;
        (first == literal).then_some(())
    }

    #[inline]
    pub fn unsigned(&mut self) -> Option<u64> {
        self.head(UNSIGNED)
    }

    /// The number of items that follow. Nothing may be allocated for it before the items are there.
    #[inline]
    pub fn array(&mut self) -> Option<u64> {
        self.head(ARRAY)
    }

    #[inline]
    pub fn bytes(&mut self) -> Option<&'a [u8]> {
        let len = self.head(BYTES)?;
        self.take(len)
    }

    #[inline]
    pub fn text(&mut self) -> Option<&'a str> {
        let len = self.head(TEXT)?;
        std::str::from_utf8(self.take(len)?).ok()
    }

    #[inline]
    pub fn link(&mut self) -> Option<CidRef<'a>> {
        self.expect(&LINK)?;
        CidRef::new(self.take(Cid::LEN as u64)?).ok()
    }

    #[inline]
    pub fn link_or_null(&mut self) -> Option<Option<CidRef<'a>>> {
        if self.rest.first() == Some(&NULL) {
            self.rest = &self.rest[1..];
            return Some(None);
        }
        self.link().map(Some)
    }

    #[inline]
    fn take(&mut self, len: u64) -> Option<&'a [u8]> {
        let (taken, rest) = self.rest.split_at_checked(usize::try_from(len).ok()?)?;
        self.rest = rest;
        Some(taken)
    }

    /// Reads an item's type and argument. The argument must have its shortest form.
    #[inline]
    fn head(&mut self, major: u8) -> Option<u64> {
        let first = self.take(1)?[0];
        if first >> 5 != major {
            return None;
        }
        let (len, least) = match first & 0x1f {
            small @ 0..24 => return Some(u64::from(small)),
            24 => (1, 24),
            25 => (2, 1 << 8),
            26 => (4, 1 << 16),
            27 => (8, 1 << 32),
            _ => return None,
        };
        let argument = self.take(len)?.iter().fold(0, |sum, byte| sum << 8 | u64::from(*byte));
        (argument >= least).then_some(argument)
    }
}

#[inline]
pub(super) fn put_unsigned(value: u64, out: &mut Vec<u8>) {
    put_head(UNSIGNED, value, out);
}

#[inline]
pub(super) fn put_array(len: usize, out: &mut Vec<u8>) {
    put_head(ARRAY, len as u64, out);
}

#[inline]
pub(super) fn put_bytes(bytes: &[u8], out: &mut Vec<u8>) {
    put_head(BYTES, bytes.len() as u64, out);
    out.extend_from_slice(bytes);
}

#[inline]
pub(super) fn put_text(text: &str, out: &mut Vec<u8>) {
    put_head(TEXT, text.len() as u64, out);
    out.extend_from_slice(text.as_bytes());
}

#[inline]
pub(super) fn put_link(cid: &Cid, out: &mut Vec<u8>) {
    out.extend_from_slice(&LINK);
    out.extend_from_slice(cid.as_bytes());
}

#[inline]
pub(super) fn put_null(out: &mut Vec<u8>) {
    out.push(NULL);
}

#[inline]
fn put_head(major: u8, argument: u64, out: &mut Vec<u8>) {
    let bytes = argument.to_be_bytes();
    let (info, len) = match argument {
        0..24 => return out.push(major << 5 | bytes[7]),
        24..0x100 => (24, 1),
        0x100..0x1_0000 => (25, 2),
        0x1_0000..0x1_0000_0000 => (26, 4),
        _ => (27, 8),
    };
    out.push(major << 5 | info);
    out.extend_from_slice(&bytes[8 - len..]);
}

#[cfg(test)]
mod tests {
    use super::{Reader, put_unsigned};

    #[test]
    fn each_width_is_read_from_its_least_value_and_no_lower() {
        for (first, len, least) in [(24, 1, 24_u64), (25, 2, 1 << 8), (26, 4, 1 << 16), (27, 8, 1 << 32)] {
            let spelt = |value: u64| [&[first], &value.to_be_bytes()[8 - len..]].concat();
            for value in [least - 1, least] {
                let mut written = Vec::new();
                put_unsigned(value, &mut written);
                assert_eq!(Reader::new(&written).unsigned(), Some(value));
                assert_eq!(Reader::new(&spelt(value)).unsigned(), (value == least).then_some(value));
            }
        }
    }
}
