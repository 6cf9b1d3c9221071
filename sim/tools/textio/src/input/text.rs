//! A stream of decoded text with limits.

use crate::input::{Error, FILE_BYTES_MAX, LINE_BYTES_MAX};
use encoding_rs_io::DecodeReaderBytesBuilder;
use std::fmt::Display;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Cursor, Read, Stdin, Take};
use std::iter;
use std::path::Path;

/// The byte order mark.
const MARK: &str = "\u{feff}";
const LONE_CR: &str = "it has a carriage return (CR) without a line feed; save it with Unix or Windows line ends";

/// Text from a file or pipe.
#[derive(Debug)]
pub struct Text<R> {
    name: String,
    from: R,
    line_bytes_max: usize,
    bytes_max: Option<u64>,
}

/// A line that is not blank.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Line {
    /// From 1, counting blank lines too.
    pub number: u64,
    /// Without the line end.
    pub text: String,
}

impl Text<File> {
    /// Opens a file.
    pub fn open(path: impl AsRef<Path>) -> Result<Self, Error> {
        Ok(Text::new(path.as_ref().display(), crate::input::open(path.as_ref())?))
    }
}

impl Text<Stdin> {
    /// Standard input.
    pub fn stdin() -> Self {
        Text::new("standard input", io::stdin())
    }
}

impl<'r, R: Read + 'r> Text<R> {
    /// Decodes `from`. Errors begin with `name`.
    pub fn new(name: impl Display, from: R) -> Self {
        Text { name: name.to_string(), from, line_bytes_max: LINE_BYTES_MAX, bytes_max: None }
    }

    /// Replaces [`LINE_BYTES_MAX`].
    pub fn line_bytes_max(self, line_bytes_max: usize) -> Self {
        Text { line_bytes_max, ..self }
    }

    /// Limits the whole text, in bytes of UTF-8. By default a stream has no such limit.
    pub fn bytes_max(self, max: u64) -> Self {
        Text { bytes_max: Some(max), ..self }
    }

    /// The lines that are not blank, up to the first error. Each is returned as soon as its end is read.
    pub fn lines(self) -> impl Iterator<Item = Result<Line, Error>> {
        // Nothing is read before the first line is asked for.
        iter::once_with(|| self.decode()).flat_map(|decoder| {
            let mut next = Some(decoder);
            iter::from_fn(move || {
                let line = next.take()?.and_then(|mut decoder| {
                    let line = decoder.next_filled_line()?;
                    next = Some(Ok(decoder));
                    Ok(line)
                });
                line.transpose()
            })
        })
    }

    /// The whole text, by default up to [`FILE_BYTES_MAX`] and with no other limit on a line.
    pub fn whole(self) -> Result<String, Error> {
        let text = self.source()?;
        Ok(text.strip_prefix(MARK).map(str::to_owned).unwrap_or(text))
    }

    /// Like [`Text::whole`], but keeps the byte order mark of UTF-8, so that valid TOML has the hash of its file.
    pub fn source(self) -> Result<String, Error> {
        let max = self.bytes_max.unwrap_or(FILE_BYTES_MAX as u64);
        let mut decoder = self.bytes_max(max).line_bytes_max(usize::MAX).decode()?;
        let mut text = String::new();
        while let Some(line) = decoder.next_line()? {
            decoder.refuse_lone_cr(line.as_bytes())?;
            text += &line;
        }
        Ok(text)
    }

    /// The text as UTF-8 without the byte order mark, for a parser that handles every line end itself, even a lone CR.
    pub fn reader(self) -> Result<impl Read, Error> {
        Ok(Reader { decoder: self.decode()?, line: Cursor::default() })
    }

    fn decode(self) -> Result<Decoder<'r>, Error> {
        let mut from = BufReader::new(self.from);
        // The library waits for three bytes, which would hold back a short command on a pipe. No UTF-8 begins like this.
        let is_utf16 = matches!(from.fill_buf().map_err(|error| Error::io(&self.name, &error))?, [0xfe | 0xff, ..]);
        let from: Box<dyn BufRead> = if is_utf16 {
            Box::new(BufReader::new(DecodeReaderBytesBuilder::new().strip_bom(true).build(from)))
        } else {
            Box::new(from)
        };
        let bytes_max = self.bytes_max.unwrap_or(u64::MAX);
        let from = from.take(bytes_max.saturating_add(1));
        Ok(Decoder { name: self.name, from, is_utf16, line_bytes_max: self.line_bytes_max, bytes_max, number: 0 })
    }
}

struct Decoder<'r> {
    name: String,
    from: Take<Box<dyn BufRead + 'r>>,
    is_utf16: bool,
    line_bytes_max: usize,
    bytes_max: u64,
    /// Of the line that was read last.
    number: u64,
}

impl Decoder<'_> {
    /// The next line with its end.
    fn next_line(&mut self) -> Result<Option<String>, Error> {
        let (mut line, max) = (Vec::new(), self.line_bytes_max);
        let room = max.saturating_add(MARK.len() + "\r\n".len()) as u64;
        self.from.by_ref().take(room).read_until(b'\n', &mut line).map_err(|error| Error::io(&self.name, &error))?;
        self.number += 1;
        if line.contains(&0) {
            return Err(self.here("it has a zero byte, so the input is binary or not UTF-8; save it as UTF-8 text"));
        }
        if self.from.limit() == 0 {
            return Err(Error::too_large(&self.name, self.bytes_max));
        }
        if without_end(line.trim_prefix(MARK.as_bytes())).len() > max {
            self.refuse_lone_cr(&line[..max])?;
            let remedy = "check that it is the right input, or split the line";
            return Err(self.here(format!("it is longer than {max} bytes; {remedy}")));
        }
        let line = String::from_utf8(line).map_err(|error| {
            let byte = error.as_bytes()[error.utf8_error().valid_up_to()];
            let cause = "the input is binary, or in a code page such as Windows-1252";
            self.here(format!("the byte {byte:#04x} is not UTF-8, so {cause}; save it as UTF-8 text"))
        })?;
        // The library replaces what it cannot decode.
        if self.is_utf16 && line.contains(char::REPLACEMENT_CHARACTER) {
            return Err(self.here("it begins as UTF-16, but has a damaged character here; save it again as UTF-8"));
        }
        Ok((!line.is_empty()).then_some(line))
    }

    fn next_filled_line(&mut self) -> Result<Option<Line>, Error> {
        while let Some(line) = self.next_line()? {
            self.refuse_lone_cr(line.as_bytes())?;
            // Concatenated files have a byte order mark where each of them began.
            let text = line.trim_start_matches(MARK).trim_end_matches(['\r', '\n']);
            if !text.trim_start().is_empty() {
                return Ok(Some(Line { number: self.number, text: text.to_owned() }));
            }
        }
        Ok(None)
    }

    /// Otherwise several lines would pass for one record, or for one comment.
    fn refuse_lone_cr(&self, line: &[u8]) -> Result<(), Error> {
        if without_end(line).contains(&b'\r') { Err(self.here(LONE_CR)) } else { Ok(()) }
    }

    fn here(&self, problem: impl Display) -> Error {
        Error::at(&self.name, self.number, problem)
    }
}

fn without_end(line: &[u8]) -> &[u8] {
    line.strip_suffix(b"\r\n").or(line.strip_suffix(b"\n")).unwrap_or(line)
}

struct Reader<'r> {
    decoder: Decoder<'r>,
    line: Cursor<String>,
}

impl Read for Reader<'_> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        if self.line.fill_buf()?.is_empty() {
            self.line = Cursor::new(self.decoder.next_line()?.unwrap_or_default());
            if self.decoder.number == 1 && self.line.get_ref().starts_with(MARK) {
                self.line.consume(MARK.len());
            }
        }
        self.line.read(into)
    }
}

/// Whether input that may also be binary begins with a byte order mark. Two bytes are weak evidence, so UTF-16 must
/// continue with a character of Latin-1.
pub fn is_marked_text(start: &[u8]) -> bool {
    matches!(start, [0xef, 0xbb, 0xbf, ..] | [0xff, 0xfe, b'\t'..=0xff, 0, ..] | [0xfe, 0xff, 0, b'\t'..=0xff, ..])
}
