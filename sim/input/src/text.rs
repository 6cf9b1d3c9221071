//! A stream of decoded text with limits.

use crate::encoding::{Encoding, MARK};
use crate::{Error, FILE_BYTES_MAX, LINE_BYTES_MAX, Lines};
use std::fmt::Display;
use std::fs::File;
use std::io::{self, ErrorKind, Read, Stdin};
use std::path::Path;

const CHUNK_BYTES: usize = 16 << 10;

/// Text from a file or pipe. As a [`Read`], it yields UTF-8 without the byte order mark, with line ends unchanged.
/// The text before an error is delivered first.
#[derive(Debug)]
pub struct Text<R> {
    name: String,
    from: R,
    line_bytes_max: usize,
    bytes_max: Option<u64>,
    keeps_utf8_mark: bool,
    encoding: Option<Encoding>,
    /// Bytes that are not decoded yet.
    raw: Vec<u8>,
    /// Checked text, of which `delivered` bytes are consumed.
    decoded: String,
    delivered: usize,
    /// The end of `decoded`.
    position: Position,
    /// How the input ends after `decoded`, once that is known.
    end: Option<Result<(), Error>>,
}

/// A place in decoded text.
#[derive(Debug, Default)]
pub(crate) struct Position {
    bytes: u64,
    lines_ended: u64,
    line_bytes: usize,
    after_cr: bool,
}

impl Position {
    #[inline]
    pub(crate) fn advance(&mut self, byte: u8) {
        self.bytes += 1;
        self.lines_ended += u64::from(byte == b'\r' || (byte == b'\n' && !self.after_cr));
        self.line_bytes = if is_line_end(byte) { 0 } else { self.line_bytes + 1 };
        self.after_cr = byte == b'\r';
    }

    pub(crate) fn line(&self) -> u64 {
        self.lines_ended + 1
    }
}

#[inline]
pub(crate) fn is_line_end(byte: u8) -> bool {
    byte == b'\n' || byte == b'\r'
}

impl Text<File> {
    /// Opens a file.
    pub fn open(path: impl AsRef<Path>) -> Result<Self, Error> {
        Ok(Text::new(path.as_ref().display(), crate::open(path.as_ref())?))
    }
}

impl Text<Stdin> {
    /// Standard input.
    pub fn stdin() -> Self {
        Text::new("standard input", io::stdin())
    }
}

impl<R: Read> Text<R> {
    /// Decodes `from`. Errors begin with `name`.
    pub fn new(name: impl Display, from: R) -> Self {
        Text {
            name: name.to_string(),
            from,
            line_bytes_max: LINE_BYTES_MAX,
            bytes_max: None,
            keeps_utf8_mark: false,
            encoding: None,
            raw: Vec::new(),
            decoded: String::new(),
            delivered: 0,
            position: Position::default(),
            end: None,
        }
    }

    /// Replaces [`LINE_BYTES_MAX`].
    pub fn line_bytes_max(self, line_bytes_max: usize) -> Self {
        Text { line_bytes_max, ..self }
    }

    /// Limits the whole text, in bytes of UTF-8. By default a stream has no such limit.
    pub fn bytes_max(self, max: u64) -> Self {
        Text { bytes_max: Some(max), ..self }
    }

    /// The lines that are not blank.
    pub fn lines(self) -> Lines<R> {
        Lines::new(self)
    }

    /// The whole text, by default up to [`FILE_BYTES_MAX`] and with no other limit on a line. A CR without an LF becomes
    /// an LF, since TOML and [`str::lines`] know only LF and CRLF.
    pub fn whole(mut self) -> Result<String, Error> {
        self.bytes_max.get_or_insert(FILE_BYTES_MAX as u64);
        self.line_bytes_max = usize::MAX;
        let mut all = Vec::new();
        while let piece @ [_, ..] = self.fill()? {
            all.extend_from_slice(piece);
            self.delivered = self.decoded.len();
        }
        replace_lone_crs(&mut all);
        String::from_utf8(all).map_err(|error| Error::of(&self.name, error))
    }

    /// Like [`Text::whole`], but keeps the byte order mark of UTF-8, so that valid TOML has the hash of its file.
    pub fn source(self) -> Result<String, Error> {
        Text { keeps_utf8_mark: true, ..self }.whole()
    }

    /// The next piece of text; empty at the end.
    pub(crate) fn fill(&mut self) -> Result<&[u8], Error> {
        while self.delivered == self.decoded.len() {
            if let Some(end) = &self.end {
                return end.clone().map(|()| &[][..]);
            }
            self.decoded.clear();
            self.delivered = 0;
            if let Err(error) = self.decode_chunk() {
                self.end = Some(Err(error));
            }
        }
        Ok(&self.decoded.as_bytes()[self.delivered..])
    }

    pub(crate) fn consume(&mut self, bytes: usize) {
        self.delivered += bytes;
    }

    fn decode_chunk(&mut self) -> Result<(), Error> {
        let mut chunk = [0; CHUNK_BYTES];
        match self.from.read(&mut chunk) {
            Ok(0) => self.end = Some(Ok(())),
            Ok(length) => self.raw.extend_from_slice(&chunk[..length]),
            Err(error) if error.kind() == ErrorKind::Interrupted => return Ok(()),
            Err(error) => return Err(Error::io(&self.name, &error)),
        }
        let is_first = self.encoding.is_none();
        let ended = self.end.is_some();
        if is_first && (ended || Encoding::is_decided(&self.raw)) {
            self.encoding = Some(Encoding::detect(&self.raw).map_err(|why| Error::of(&self.name, why))?);
        }
        let Some(encoding) = self.encoding else { return Ok(()) };
        let validity = encoding.decode(&mut self.raw, ended, &mut self.decoded);
        if is_first && self.decoded.starts_with(MARK) && !(self.keeps_utf8_mark && encoding == Encoding::Utf8) {
            self.decoded.remove(0);
        }
        self.check()?;
        validity.map_err(|why| self.here(why))
    }

    /// Cuts `decoded` off at the first zero byte or exceeded limit.
    fn check(&mut self) -> Result<(), Error> {
        let line_max = self.line_bytes_max;
        let max = self.bytes_max.unwrap_or(u64::MAX);
        let Some(at) = first_refused(self.decoded.as_bytes(), &mut self.position, line_max, max) else { return Ok(()) };
        self.decoded.truncate(self.decoded.floor_char_boundary(at));
        Err(if self.position.bytes > max {
            Error::too_large(&self.name, max)
        } else if self.position.line_bytes > line_max {
            self.here(format!(
                "it is longer than {line_max} bytes; check that it is the right input, or split the line"
            ))
        } else {
            self.here("it has a zero byte, so the input is binary or mixes encodings; save it as UTF-8 text")
        })
    }

    fn here(&self, problem: impl Display) -> Error {
        Error::at(&self.name, self.position.line(), problem)
    }
}

fn replace_lone_crs(text: &mut [u8]) {
    for at in 0..text.len() {
        if text[at] == b'\r' && text.get(at + 1) != Some(&b'\n') {
            text[at] = b'\n';
        }
    }
}

/// Not generic, so that it is optimised even where its caller's crate is not.
fn first_refused(text: &[u8], position: &mut Position, line_max: usize, max: u64) -> Option<usize> {
    text.iter().position(|&byte| {
        position.advance(byte);
        byte == 0 || position.line_bytes > line_max || position.bytes > max
    })
}

impl<R: Read> Read for Text<R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let length = self.fill()?.read(into)?;
        self.consume(length);
        Ok(length)
    }
}
