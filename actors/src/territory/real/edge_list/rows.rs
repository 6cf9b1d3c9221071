//! Splits text into rows. The `csv` crate does not bound a record, accepts an unclosed quote and counts only LF as a line
//! end, so it is fed one line at a time by a reader that keeps track.

use super::{ReadError, Separator};
use std::io::{self, BufRead, BufReader, Chain, Read};
use textio::input;

/// The limit on a row, and on a run of empty lines.
pub(super) const BYTES_MAX: usize = input::LINE_BYTES_MAX;
const UNCLOSED: &str = "a quote in this row is not closed; close it, and double each quote inside a quoted cell";

#[derive(Clone, Default)]
pub(super) struct Row {
    /// The line on which it begins.
    pub(super) line: u64,
    pub(super) spans_lines: bool,
    pub(super) cells: csv::StringRecord,
}

/// White space, or the byte order mark of a concatenated file.
pub(super) fn is_padding(character: char) -> bool {
    character.is_whitespace() || character == '\u{feff}'
}

/// A cell without its padding. The `csv` crate leaves the quotes of `a, "b"` in place, because they follow a space.
pub(super) fn trim(cell: &str) -> &str {
    let text = cell.trim_matches(is_padding);
    let unquoted = text.strip_circumfix('"', '"');
    unquoted.filter(|inner| cell.starts_with(is_padding) && !inner.contains('"')).map_or(text, str::trim)
}

pub(super) struct Rows<R> {
    reader: csv::Reader<Feeder<R>>,
    row: Row,
}

impl<R: Read> Rows<R> {
    pub(super) fn new(text: R, separator: Separator) -> Self {
        // With a final line end, only an open quote lets a row reach the end of the text.
        let text = BufReader::new(text.chain(&b"\n"[..]));
        let feeder = Feeder { text, line: 1, last: b'\n', fed: Fed::default() };
        let reader =
            csv::ReaderBuilder::new().has_headers(false).flexible(true).delimiter(separator.byte()).from_reader(feeder);
        Rows { reader, row: Row::default() }
    }

    /// The next row that is not blank.
    pub(super) fn next_row(&mut self) -> Result<Option<&Row>, ReadError> {
        loop {
            let found = self.reader.read_record(&mut self.row.cells).map_err(|error| match error.kind() {
                csv::ErrorKind::Io(error) => ReadError::io(error),
                _ => ReadError::new(error),
            })?;
            let feeder = self.reader.get_mut();
            let fed = std::mem::take(&mut feeder.fed);
            let Some(line) = fed.first_line.filter(|_| found) else { return Ok(None) };
            self.row.line = line;
            self.row.spans_lines = feeder.line > line + 1;
            // A stray quote has swallowed the rows up to the next quoted cell.
            if self.row.spans_lines && fed.quotes % 2 == 1 {
                return Err(ReadError::at(line, UNCLOSED));
            }
            if !self.row.cells.as_slice().chars().all(is_padding) {
                return Ok(Some(&self.row));
            }
        }
    }
}

struct Feeder<R> {
    text: BufReader<Chain<R, &'static [u8]>>,
    line: u64,
    /// The last byte that was passed on.
    last: u8,
    fed: Fed,
}

/// The parser's input since the last row.
#[derive(Default)]
struct Fed {
    first_line: Option<u64>,
    bytes: usize,
    quotes: usize,
}

impl<R: Read> Read for Feeder<R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let text = self.text.fill_buf()?;
        let (full, refuse) = (self.fed.bytes > BYTES_MAX, |line, why| Err(io::Error::other(ReadError::at(line, why))));
        match self.fed.first_line {
            Some(line) if full => return refuse(line, format!("the row exceeds {BYTES_MAX} bytes, so {UNCLOSED}")),
            Some(line) if text.is_empty() => return refuse(line, UNCLOSED.to_owned()),
            None if full => return refuse(self.line, format!("over {BYTES_MAX} bytes of empty lines; remove them")),
            None if !matches!(text, [] | [b'\r' | b'\n', ..]) => {
                self.fed = Fed { first_line: Some(self.line), ..Fed::default() };
            }
            _ => {}
        }
        let is_line_end = |byte: &u8| matches!(byte, b'\r' | b'\n');
        // Empty lines end no row, so they are passed on together.
        let end = if is_line_end(&self.last) && text.first().is_some_and(is_line_end) {
            text.iter().position(|byte| !is_line_end(byte))
        } else {
            text.iter().position(is_line_end).map(|at| at + 1)
        };
        let length = (&text[..end.unwrap_or(text.len())]).read(into)?;
        self.text.consume(length);
        self.fed.bytes += length;
        for &byte in &into[..length] {
            self.line += u64::from(byte == b'\r' || (byte == b'\n' && self.last != b'\r'));
            self.fed.quotes += usize::from(byte == b'"');
            self.last = byte;
        }
        Ok(length)
    }
}
