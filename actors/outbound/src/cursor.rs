//! Reads valid JSON token by token, without a tree, so memory does not grow with the number of fields.

use super::edit::Edit;
use serde::de::IgnoredAny;
use std::borrow::Cow;

/// A position in a JSON text that `serde_json` has validated.
#[derive(Clone, Copy, Debug)]
pub struct Cursor<'j> {
    json: &'j str,
    /// The offset of the next byte.
    pub at: usize,
}

/// A JSON string.
#[derive(Debug)]
pub struct Literal<'j> {
    /// The text with its escapes resolved.
    pub value: Cow<'j, str>,
    raw: &'j str,
    start: usize,
}

impl<'j> Cursor<'j> {
    /// `None` if the text is not JSON.
    pub fn new(json: &'j [u8]) -> Option<Self> {
        let json = str::from_utf8(json).ok()?;
        serde_json::from_str::<IgnoredAny>(json).ok().map(|_| Cursor { json, at: 0 })
    }

    /// A cursor at another offset.
    pub fn to(self, at: usize) -> Self {
        Cursor { at, ..self }
    }

    /// Moves over separators, and returns the first byte of the next token.
    pub fn peek(&mut self) -> u8 {
        self.skip_while(|byte| byte.is_ascii_whitespace() || matches!(byte, b',' | b':'));
        self.json.as_bytes()[self.at]
    }

    fn skip_while(&mut self, is_skipped: impl Fn(u8) -> bool) {
        self.at += self.json[self.at..].bytes().take_while(|byte| is_skipped(*byte)).count();
    }

    /// Moves over a value, and reports where each string in it starts.
    pub fn skip(&mut self, mut on_string: impl FnMut(Self)) {
        let mut depth = 0_usize;
        loop {
            match self.peek() {
                b'"' => {
                    on_string(*self);
                    self.raw_string();
                }
                b'[' | b'{' => {
                    depth += 1;
                    self.at += 1;
                }
                b']' | b'}' => {
                    depth -= 1;
                    self.at += 1;
                }
                _ => self.skip_while(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'+' | b'-' | b'.')),
            }
            if depth == 0 {
                return;
            }
        }
    }

    /// The text from `start` up to here.
    pub fn since(&self, start: usize) -> &'j str {
        &self.json[start..self.at]
    }

    /// Whether the string that was just read is the name of a field.
    pub fn is_after_name(&self) -> bool {
        self.json[self.at..].trim_ascii_start().starts_with(':')
    }

    fn raw_string(&mut self) -> &'j str {
        let rest = &self.json[self.at + 1..];
        let is_closing = |quote: &usize| rest[..*quote].bytes().rev().take_while(|it| *it == b'\\').count() % 2 == 0;
        let end = memchr::memchr_iter(b'"', rest.as_bytes()).find(is_closing);
        let end = end.unwrap_or_else(|| unreachable!("valid JSON closes its strings"));
        self.at += end + 2;
        &rest[..end]
    }

    /// Reads the string that starts here.
    pub fn string(&mut self) -> Literal<'j> {
        let start = self.at + 1;
        let raw = self.raw_string();
        let mut value = String::new();
        let mut rest = raw;
        while let Some(at) = memchr::memchr(b'\\', rest.as_bytes()) {
            let Escape { character, length } = Escape::read(&rest[at..]);
            value.reserve(rest.len());
            value.push_str(&rest[..at]);
            value.push(character);
            rest = &rest[at + length..];
        }
        Literal { value: if value.is_empty() { raw.into() } else { (value + rest).into() }, raw, start }
    }
}

impl Literal<'_> {
    /// Turns edits of the value into edits of the JSON text, so that the rest of the string keeps its escapes.
    /// The new texts must need no escaping, except for quotes and backslashes.
    pub fn locate(&self, edits: &mut [Edit]) {
        edits.sort_by_key(|(range, _)| range.start);
        let mut in_value = 0;
        let mut in_raw = 0;
        let mut advance = |to: usize| {
            while in_value < to || !self.raw.is_char_boundary(in_raw) {
                let escape = (self.raw.as_bytes()[in_raw] == b'\\').then(|| Escape::read(&self.raw[in_raw..]));
                in_value += escape.as_ref().map_or(1, |it| it.character.len_utf8());
                in_raw += escape.map_or(1, |it| it.length);
            }
            self.start + in_raw
        };
        let mut start = 0;
        let mut covered = 0;
        for (range, text) in edits {
            if text.contains('"') {
                *text = text.replace('\\', "\\\\").replace('"', "\\\"");
            }
            // Edits that overlap must still overlap afterwards.
            if range.start >= covered {
                start = advance(range.start);
            }
            covered = covered.max(range.end);
            *range = start..advance(range.end);
        }
    }
}

struct Escape {
    character: char,
    length: usize,
}

impl Escape {
    fn read(text: &str) -> Escape {
        let character = match text.as_bytes()[1] {
            b'b' => '\x08',
            b'f' => '\x0c',
            b'n' => '\n',
            b'r' => '\r',
            b't' => '\t',
            b'u' => {
                let unit = |at: usize| u16::from_str_radix(text.get(at..at + 6)?.strip_prefix("\\u")?, 16).ok();
                let decoded = char::decode_utf16([0, 6].into_iter().map_while(unit)).next().and_then(Result::ok);
                // JavaScript clients send half a surrogate pair when they cut a string.
                let character = decoded.unwrap_or(char::REPLACEMENT_CHARACTER);
                return Escape { character, length: 6 * character.len_utf16() };
            }
            plain => plain.into(),
        };
        Escape { character, length: 2 }
    }
}
