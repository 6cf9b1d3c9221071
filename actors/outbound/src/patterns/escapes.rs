//! Resolves the escapes of URLs, string literals and HTML attributes, and drops terminal colours.

use super::scan::head;
use std::borrow::Cow;
use std::ops::Range;

/// A text with its escapes resolved. Ranges that it returns are those of the original.
pub struct Seen<'t> {
    pub(super) original: &'t [u8],
    pub(super) text: Cow<'t, [u8]>,
    /// One after each escape, and another before each colour code.
    anchors: Vec<Anchor>,
}

/// The same position in both texts.
struct Anchor {
    seen: usize,
    raw: usize,
}

struct Escape {
    /// `None` for a colour code.
    meaning: Option<char>,
    length: usize,
}

impl<'t> Seen<'t> {
    /// Resolves the escapes of a text.
    pub fn read(original: &'t [u8]) -> Seen<'t> {
        let mut text = Vec::new();
        let mut anchors = Vec::new();
        let mut copied = 0;
        for at in starts(original) {
            let Some(escape) = (at >= copied).then(|| escape(&original[at..])).flatten() else { continue };
            text.extend_from_slice(&original[copied..at]);
            match escape.meaning {
                Some(it) => text.extend_from_slice(it.encode_utf8(&mut [0; 4]).as_bytes()),
                None => anchors.push(Anchor { seen: text.len(), raw: at }),
            }
            copied = at + escape.length;
            anchors.push(Anchor { seen: text.len(), raw: copied });
        }
        if anchors.is_empty() {
            return Seen { original, text: Cow::Borrowed(original), anchors };
        }
        text.extend_from_slice(&original[copied..]);
        Seen { original, text: Cow::Owned(text), anchors }
    }

    /// Maps a non-empty range to the original, without the colour codes around it.
    pub(super) fn raw(&self, range: Range<usize>) -> Range<usize> {
        let after = |count: usize, at: usize| self.anchors[..count].last().map_or(at, |it| it.raw + (at - it.seen));
        let start = after(self.anchors.partition_point(|it| it.seen <= range.start), range.start);
        let before = self.anchors.partition_point(|it| it.seen < range.end);
        let exact = self.anchors.get(before).is_some_and(|it| it.seen == range.end);
        start..after(before + usize::from(exact), range.end)
    }
}

/// Where an escape may start, in order. `memchr` takes at most three bytes, so two searches are merged.
fn starts(text: &[u8]) -> impl Iterator<Item = usize> {
    let mut entities = memchr::memchr_iter(b'&', text).peekable();
    let mut others = memchr::memchr3_iter(b'%', b'\\', 0x1b, text).peekable();
    std::iter::from_fn(move || entities.next_if(|at| others.peek().is_none_or(|it| at < it)).or_else(|| others.next()))
}

fn escape(text: &[u8]) -> Option<Escape> {
    let escape = match text {
        [b'%', ..] => percent(text)?,
        [b'\\', ..] => backslash(text)?,
        [0x1b, ..] => Escape { meaning: Some('\x1b'), length: 1 },
        _ if text.starts_with(b"&quot;") => Escape { meaning: Some('"'), length: 6 },
        _ if text.starts_with(b"&#39;") => Escape { meaning: Some('\''), length: 5 },
        _ if text.starts_with(b"&amp;") => Escape { meaning: Some('&'), length: 5 },
        _ => return None,
    };
    match escape.meaning? {
        '\x1b' => {
            let code = head(text[escape.length..].strip_prefix(b"[")?, 40);
            let last = code.iter().position(|byte| !byte.is_ascii_digit() && *byte != b';')?;
            b"mK".contains(&code[last]).then_some(Escape { meaning: None, length: escape.length + last + 2 })
        }
        // This is more likely a percent sign in a password.
        other if text[0] == b'%' && other.is_control() && !"\n\r\t".contains(other) => None,
        _ => Some(escape),
    }
}

fn percent(text: &[u8]) -> Option<Escape> {
    let mut bytes = [0; 4];
    for (at, digits) in text.as_chunks::<3>().0.iter().take(4).enumerate() {
        bytes[at] = hex(digits.strip_prefix(b"%")?)? as u8;
        if let Ok(decoded) = str::from_utf8(&bytes[..=at]) {
            return Some(Escape { meaning: decoded.chars().next(), length: 3 * (at + 1) });
        }
    }
    None
}

fn backslash(text: &[u8]) -> Option<Escape> {
    // Each level of quoting doubles the backslashes.
    let slashes = text.iter().take(7).take_while(|byte| **byte == b'\\').count();
    let rest = &text[slashes..];
    let found = |meaning, length| Some(Escape { meaning: Some(meaning), length: slashes + length });
    match *rest.first()? {
        b'n' => found('\n', 1),
        b'r' => found('\r', 1),
        b't' => found('\t', 1),
        plain @ (b'"' | b'\'' | b'/') => found(char::from(plain), 1),
        b'x' => found(char::from_u32(hex(rest.get(1..3)?)?).filter(char::is_ascii)?, 3),
        b'u' => {
            let first = hex(rest.get(1..5)?)?;
            if let Some(whole) = char::from_u32(first) {
                return found(whole, 5);
            }
            let second = hex(rest[5..].strip_prefix(&text[..=slashes])?.get(..4)?)?;
            found(char::decode_utf16([first as u16, second as u16]).next()?.ok()?, slashes + 10)
        }
        _ => None,
    }
}

fn hex(digits: &[u8]) -> Option<u32> {
    digits.iter().try_fold(0, |sum, digit| Some(sum * 16 + char::from(*digit).to_digit(16)?))
}
