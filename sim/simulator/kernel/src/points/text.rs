//! Reads messages and paths without knowing their protocol.

use contract::cell::Blueprint;
use contract::{Payload, ProcessId};
use std::io::Write;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// A shape is made of this many words, among this many bytes. That covers `INSERT INTO payments VALUES`.
const WORDS: usize = 4;
const SHAPE_BYTES: usize = 256;
/// Shorter words are mostly the tags and lengths of binary protocols.
const LETTERS_LEAST: usize = 3;
/// An id has at least this many digits, and nearly always exactly as many.
const ID_DIGITS: usize = 7;

/// What a message says, and where.
pub(crate) struct Said {
    /// The connection, or else the peer.
    pub channel: u64,
    pub text: Vec<u8>,
}

/// Reads a message between a process and its peer; `None` for a TCP packet without data.
pub(crate) fn of_message(blueprint: &dyn Blueprint, peer: ProcessId, message: &dyn Payload) -> Option<Said> {
    if let Some(segment) = blueprint.tcp_segment(message) {
        return Some(Said { channel: segment.from ^ segment.to, text: segment.data }).filter(|it| !it.text.is_empty());
    }
    let mut text = [0; SHAPE_BYTES];
    // The error of a full buffer ends the formatting of a long message early.
    let _ = write!(&mut text[..], "{message:?}");
    Some(Said { channel: peer.0.into(), text: text.to_vec() })
}

/// A hash of the first words. A word with a digit is probably a value, and is left out.
pub(crate) fn shape(text: &[u8]) -> u64 {
    let words = text[..text.len().min(SHAPE_BYTES)].split(|byte| !byte.is_ascii_alphanumeric() && *byte != b'-');
    let words = words.filter(|word| word.len() >= LETTERS_LEAST && !word.iter().any(u8::is_ascii_digit));
    words.take(WORDS).fold(0, |hash, word| xxh3_64_with_seed(word, hash))
}

/// The decimal numbers in a text that are ids of steps. The digits of `%22` or `\u0022` are no part of one.
pub fn ids_in(text: &[u8], is_id: impl Fn(u64) -> bool) -> impl Iterator<Item = u64> {
    let id_of = move |digits: &[u8]| {
        let number = str::from_utf8(digits).ok().filter(|text| text.len() >= ID_DIGITS)?.parse().ok()?;
        is_id(number).then_some(number)
    };
    let mut rest = text;
    std::iter::from_fn(move || {
        loop {
            rest = &rest[rest.iter().position(|byte| matches!(byte, b'%' | b'\\' | b'0'..=b'9'))?..];
            rest = match rest {
                // As in SQL's `LIKE '%7001003%'`.
                [b'%', after @ ..] if digits(after) == ID_DIGITS && id_of(&after[..ID_DIGITS]).is_some() => after,
                [b'%', high, low, after @ ..] if high.is_ascii_hexdigit() && low.is_ascii_hexdigit() => after,
                [b'\\', b'u', _, _, _, _, after @ ..] => after,
                [b'%' | b'\\', after @ ..] => after,
                _ => match id_of(rest.split_off(..digits(rest))?) {
                    None => rest,
                    id => return id,
                },
            };
        }
    })
}

fn digits(text: &[u8]) -> usize {
    text.iter().take_while(|byte| byte.is_ascii_digit()).count()
}

#[cfg(test)]
mod tests {
    use super::shape;
    use crate::points::Steps;

    #[test]
    fn a_step_is_recognised_behind_an_escape() {
        let mut steps = Steps::default();
        steps.begin(Some(7_001_003));
        for (text, is_named) in [("o=%227001003%22", true), ("LIKE '%7001003%'", true), ("at 17001003", false)] {
            assert_eq!(steps.named_in(text.as_bytes()).is_some(), is_named, "{text}");
        }
    }

    #[test]
    fn a_shape_ignores_values_and_tells_commands_apart() {
        for (one, other, is_same) in [
            ("POST /orders/7001003 HTTP/1.1", "POST /orders/7016003 HTTP/1.1", true),
            ("GET job:6f1c2a9e-beef-4c1d-9a7b-0d5e", "GET job:0a1b2c3d-face-4aaa-8bbb-1c2d", true),
            ("*3\r\n$4\r\nSADD\r\n$5\r\nknown", "*3\r\n$4\r\nSADD\r\n$5\r\nmails", false),
            ("INSERT INTO payments VALUES (1)", "INSERT INTO done VALUES (1)", false),
        ] {
            assert_eq!(shape(one.as_bytes()) == shape(other.as_bytes()), is_same, "{one}");
        }
    }
}
