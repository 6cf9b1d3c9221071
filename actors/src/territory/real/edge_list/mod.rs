//! Edge lists as spreadsheets, scripts and published connectomes have them.
//!
//! [`read`] detects compression, encoding, separator and header, and refuses what is ambiguous. It reads the output of
//! [`write`](fn@write) without a change.

mod collect;
mod header;
mod name;
mod options;
mod rows;
mod source;
#[cfg(test)]
mod tests;
mod weight;

pub use header::Columns;
pub use options::{Decimal, Options, Separator};

use super::NamedEdges;
use collect::Collector;
use header::Header;
use rows::Rows;
use std::fmt::{self, Display};
use std::io::{self, Read, Write};
use std::path::Path;
use textio::input;

/// Rows between two progress reports.
const PROGRESS_ROWS: u64 = 1 << 14;

/// The edges of a file, and how it was understood.
#[derive(Debug)]
#[non_exhaustive]
pub struct EdgeList {
    /// Each edge once, with the sum of its rows' weights.
    pub graph: NamedEdges,
    /// The columns that were used and ignored.
    pub columns: Columns,
    /// Notes on what was skipped, merged or assumed, for the user.
    pub notes: Vec<String>,
}

/// Why an edge list was refused.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ReadError {
    /// The line on which the bad row begins, from 1.
    pub line: Option<u64>,
    /// Cause and remedy.
    pub message: String,
}

impl ReadError {
    fn new(message: impl Display) -> ReadError {
        ReadError { line: None, message: message.to_string() }
    }

    fn at(line: u64, message: impl Display) -> ReadError {
        ReadError::new(message).on_line(line)
    }

    fn on_line(self, line: u64) -> ReadError {
        ReadError { line: Some(line), ..self }
    }

    /// Recovers the error that a layer of readers has wrapped.
    fn io(error: &io::Error) -> ReadError {
        let Some(inner) = error.get_ref() else { return ReadError::new(error) };
        let of_text = || inner.downcast_ref().map_or_else(|| error.to_string(), input::Error::reason);
        inner.downcast_ref().cloned().unwrap_or_else(|| ReadError::new(of_text()))
    }
}

impl Display for ReadError {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.line {
            Some(line) => write!(out, "line {line}: {}", self.message),
            None => out.write_str(&self.message),
        }
    }
}

impl std::error::Error for ReadError {}

/// Like [`read`], but refuses an oversized file without reading it.
///
/// # Errors
/// As [`read`], or if the file cannot be opened.
pub fn read_file(path: &Path, options: &Options, progress: impl FnMut(u64)) -> Result<EdgeList, ReadError> {
    read(source::open(path, options).map_err(ReadError::new)?, options, progress)
}

/// Reads an edge list, and calls `progress` now and then with the number of rows so far.
///
/// # Errors
/// If it is malformed, ambiguous or beyond a limit.
pub fn read(from: impl Read, options: &Options, mut progress: impl FnMut(u64)) -> Result<EdgeList, ReadError> {
    let bytes = source::unpack(from, options).map_err(ReadError::new)?;
    let mut text = input::Text::new("", bytes).reader().map_err(|error| ReadError::new(error.reason()))?;
    let mut start = Vec::new();
    text.by_ref().take(rows::BYTES_MAX as u64 + 1).read_to_end(&mut start).map_err(|error| ReadError::io(&error))?;
    let header = Header::find(&start, options)?;
    let mut rows = Rows::new(start.as_slice().chain(text), header.separator);
    let mut collector = Collector::new(&header, options);
    let mut count = 0;
    while let Some(row) = rows.next_row()? {
        collector.add(row)?;
        count += 1;
        if count % PROGRESS_ROWS == 0 {
            progress(count);
        }
    }
    collector.finish()
}

/// Writes CSV. An apostrophe precedes each name that a spreadsheet would take for a formula, a date or another number.
///
/// # Errors
/// If writing fails, or an edge refers to a missing name.
pub fn write(graph: &NamedEdges, to: impl Write) -> io::Result<()> {
    write_cells(graph, &graph.names.iter().map(|name| name::escape(name)).collect::<Vec<_>>(), to)
}

/// Writes CSV without those apostrophes, for programs. Read it with [`Options::verbatim`].
///
/// # Errors
/// If writing fails, or an edge refers to a missing name.
pub fn write_verbatim(graph: &NamedEdges, to: impl Write) -> io::Result<()> {
    write_cells(graph, &graph.names, to)
}

fn write_cells(graph: &NamedEdges, cells: &[String], to: impl Write) -> io::Result<()> {
    // A spreadsheet may split at these too, and what follows could be a formula.
    let splits = cells.iter().any(|cell| cell.contains([';', '\t']));
    let style = if splits { csv::QuoteStyle::NonNumeric } else { csv::QuoteStyle::Necessary };
    let mut writer = csv::WriterBuilder::new().quote_style(style).from_writer(to);
    let cell = |index: u32| cells.get(index as usize).ok_or_else(|| io::Error::other("an edge has an unnamed vertex"));
    writer.write_record(["from", "to", "weight"])?;
    for edge in &graph.edges {
        writer.write_record([cell(edge.from)?, cell(edge.to)?, &edge.weight.to_string()])?;
    }
    writer.flush()
}

/// Text from the file, shortened and escaped for a message.
fn quoted(text: &str) -> String {
    let start = &text[..text.floor_char_boundary(60)];
    format!("{start:?}{}", if start.len() < text.len() { "..." } else { "" })
}
