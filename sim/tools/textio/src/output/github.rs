//! Keeps text from being executed by GitHub Actions.
//!
//! Its runner treats a line of the log as a workflow command if it starts with `::` after any white space, or contains
//! `##[`. The last character of these markers is written as a `\u` escape, which leaves the value of a JSON string or
//! a TOML basic string unchanged.

use std::io::{self, Write};

/// Whether this process runs in a job of GitHub Actions.
pub fn is_github_job() -> bool {
    std::env::var_os("GITHUB_ACTIONS").is_some_and(|value| value == "true")
}

/// A writer that escapes workflow commands, even if they are split over several writes.
#[derive(Debug)]
pub struct Escaped<W> {
    inner: W,
    enabled: bool,
    seen: Seen,
}

/// How much of a marker the current line ends with.
#[derive(Clone, Copy, Debug)]
enum Seen {
    Indentation,
    Colon,
    Hash,
    TwoHashes,
    Text,
}

impl Seen {
    fn then(self, byte: u8) -> Seen {
        match (self, byte) {
            (_, b'\n' | b'\r') => Seen::Indentation,
            // Any byte outside ASCII may belong to a Unicode space.
            (Seen::Indentation | Seen::Colon, _) if !byte.is_ascii_graphic() => self,
            (Seen::Indentation, b':') => Seen::Colon,
            (Seen::Hash | Seen::TwoHashes, b'#') => Seen::TwoHashes,
            (_, b'#') => Seen::Hash,
            _ => Seen::Text,
        }
    }
}

impl<W> Escaped<W> {
    /// Wraps `inner`. Unless `enabled`, all bytes pass through unchanged.
    pub fn new(inner: W, enabled: bool) -> Self {
        Escaped { inner, enabled, seen: Seen::Indentation }
    }
}

impl<W: Write> Write for Escaped<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if !self.enabled {
            return self.inner.write_all(bytes).map(|()| bytes.len());
        }
        let mut escaped = Vec::with_capacity(bytes.len());
        for &byte in bytes {
            match (self.seen, byte) {
                (Seen::Colon, b':') | (Seen::TwoHashes, b'[') => write!(escaped, "\\u{byte:04x}")?,
                _ => escaped.push(byte),
            }
            self.seen = self.seen.then(byte);
        }
        self.inner.write_all(&escaped).map(|()| bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.inner.flush()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_markers_are_escaped_however_the_text_is_split() {
        let text = "::a\n \u{a0}::b\r::c ###[d] e::f #[g]";
        let expected = ":~003aa\n \u{a0}:~003ab\r:~003ac ###~005bd] e::f #[g]".replace('~', "\\u");
        for size in 1..=text.len() {
            let mut log = Escaped::new(Vec::new(), true);
            for chunk in text.as_bytes().chunks(size) {
                log.write_all(chunk).unwrap();
            }
            assert_eq!(String::from_utf8(log.inner).unwrap(), expected);
        }
    }
}
