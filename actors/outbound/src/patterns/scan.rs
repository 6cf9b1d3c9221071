//! Sets of bytes, and runs of them in a text.

use std::ops::Range;

pub static ALPHANUMERIC: Class = Class::alphanumeric_and(b"");
pub static NAME: Class = Class::alphanumeric_and(b"_-");
pub static BASE64: Class = Class::alphanumeric_and(b"+/");
pub static EITHER_BASE64: Class = Class::alphanumeric_and(b"+/_-");
/// The characters of a bearer token (RFC 6750), without padding.
pub static TOKEN: Class = Class::alphanumeric_and(b"+/_-.~");
/// The usual alphabet of password generators.
pub static PASSWORD: Class = Class::alphanumeric_and(b"!@#$%^&*-_+=?~");
/// Text in ASCII, with the escape character of terminal colours.
pub static PRINTABLE: Class = Class::alphanumeric_and(SIGNS);
/// Text in UTF-8.
pub static TEXT: Class = Class::alphanumeric_and(SIGNS).and_non_ascii();
/// Everything but white space, control characters and quotes.
pub static WORD: Class = Class::alphanumeric_and(b"!#$%&()*+,-./:;<=>?@[\\]^_{|}~").and_non_ascii();

const SIGNS: &[u8] = b" \t\r\n\x1b!\"#$%&'()*+,-./:;<=>?@[\\]^_`{|}~";

/// How far a rule looks along a line.
pub const REACH: usize = 160;

/// A set of bytes.
pub struct Class([bool; 256]);

impl Class {
    const fn alphanumeric_and(others: &[u8]) -> Class {
        let mut set = [false; 256];
        let mut at = 0;
        while at < 128 {
            set[at] |= (at as u8).is_ascii_alphanumeric();
            if at < others.len() {
                set[others[at] as usize] = true;
            }
            at += 1;
        }
        Class(set)
    }

    const fn and_non_ascii(mut self) -> Class {
        self.0.split_at_mut(128).1.copy_from_slice(&[true; 128]);
        self
    }

    pub fn has(&self, byte: u8) -> bool {
        self.0[usize::from(byte)]
    }

    pub fn covers(&self, text: &[u8]) -> bool {
        self.end(text, 0) == text.len()
    }

    /// The end of the run that starts at `at`.
    pub fn end(&self, text: &[u8], at: usize) -> usize {
        at + text[at..].iter().take_while(|byte| self.has(**byte)).count()
    }

    /// The start of the run that ends at `at`, at most `limit` bytes back.
    pub fn start(&self, text: &[u8], at: usize, limit: usize) -> usize {
        at - text[..at].iter().rev().take(limit).take_while(|byte| self.has(**byte)).count()
    }

    /// The runs of at least `least` bytes. Probing backwards from where a run would end skips most of a text.
    pub fn runs(&self, text: &[u8], within: Range<usize>, least: usize) -> impl Iterator<Item = Range<usize>> {
        let text = &text[..within.end];
        let mut at = within.start;
        std::iter::from_fn(move || {
            while let Some(other) = text.get(at..at + least)?.iter().rposition(|byte| !self.has(*byte)) {
                at += other + 1;
            }
            let run = at..self.end(text, at + least);
            at = run.end;
            Some(run)
        })
    }
}

pub fn is_quote(byte: u8) -> bool {
    matches!(byte, b'"' | b'\'' | b'`')
}

/// At most `length` bytes from the start of a text.
pub fn head(text: &[u8], length: usize) -> &[u8] {
    &text[..text.len().min(length)]
}

/// The start of the line, if it is within reach.
pub fn line_start(text: &[u8], at: usize) -> usize {
    let from = at.saturating_sub(REACH);
    memchr::memrchr(b'\n', &text[from..at]).map_or(from, |newline| from + newline + 1)
}

/// The end of the line, if it is within reach.
pub fn line_end(text: &[u8], at: usize) -> usize {
    let rest = head(&text[at..], REACH);
    at + memchr::memchr(b'\n', rest).unwrap_or(rest.len())
}

/// The position after any base64 padding at `at`.
pub fn padded(text: &[u8], at: usize) -> usize {
    at + text[at..].iter().take(6).take_while(|byte| **byte == b'=').count()
}
