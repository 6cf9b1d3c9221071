//! Splits text into numbered lines.

use crate::encoding::MARK;
use crate::text::{Position, is_line_end};
use crate::{Error, Text};
use std::io::Read;

/// A line that is not blank.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Line {
    /// From 1, counting blank lines too.
    pub number: u64,
    /// Without the line end.
    pub text: String,
}

/// The lines of a [`Text`], up to the first error. Each is returned as soon as its end is read.
#[derive(Debug)]
pub struct Lines<R> {
    text: Text<R>,
    position: Position,
    ended: bool,
}

impl<R: Read> Lines<R> {
    pub(crate) fn new(text: Text<R>) -> Self {
        Lines { text, position: Position::default(), ended: false }
    }

    fn next_line(&mut self) -> Result<Option<Line>, Error> {
        let mut bytes = Vec::new();
        while !self.ended {
            let number = self.position.line();
            let piece = self.text.fill()?;
            self.ended = piece.is_empty();
            let used = take_line(piece, &mut bytes, &mut self.position);
            let is_whole = piece[..used].last().is_some_and(|byte| is_line_end(*byte));
            self.text.consume(used);
            if is_whole || self.ended {
                let line = String::from_utf8_lossy(&bytes);
                // Concatenated files have a byte order mark where each of them began.
                let text = line.trim_start_matches(MARK);
                if !text.trim_start().is_empty() {
                    return Ok(Some(Line { number, text: text.to_owned() }));
                }
                bytes.clear();
            }
        }
        Ok(None)
    }
}

/// Adds the text before the next line end to `line`. Returns how much of `piece` is used, with the blank lines that follow.
fn take_line(piece: &[u8], line: &mut Vec<u8>, position: &mut Position) -> usize {
    let (text, rest) = piece.split_at(piece.iter().position(|byte| is_line_end(*byte)).unwrap_or(piece.len()));
    let blank = &rest[..rest.len() - rest.trim_ascii_start().len()];
    let used = text.len() + blank.iter().rposition(|byte| is_line_end(*byte)).map_or(0, |last| last + 1);
    line.extend_from_slice(text);
    for byte in &piece[..used] {
        position.advance(*byte);
    }
    used
}

impl<R: Read> Iterator for Lines<R> {
    type Item = Result<Line, Error>;

    fn next(&mut self) -> Option<Self::Item> {
        self.next_line().inspect_err(|_| self.ended = true).transpose()
    }
}
