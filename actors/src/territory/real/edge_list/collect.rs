//! Turns rows into edges. Memory grows with distinct edges and names, not with rows.

use super::header::Header;
use super::rows::{Row, trim};
use super::{EdgeList, Options, ReadError, name, quoted, weight};
use crate::territory::real::{Edge, NAME_BYTES_MAX, NamedEdges};
use std::collections::HashMap;

/// Exact identifiers all end in this many zeros, in total, in one small file of a thousand.
const SUSPICIOUS_ZEROS: usize = 3;
const KEEP_TEXT: &str = "export the original data with the column as text, or accept the names with --verbatim";
const NO_MEMORY: &str = "the graph does not fit into memory; split the file, keeping the rows of an edge together";

pub(super) struct Collector<'a> {
    header: &'a Header,
    options: &'a Options,
    vertices: HashMap<Box<str>, Vertex>,
    edges: Vec<Edge>,
    counts: Counts,
}

/// A name where it first appears.
struct Vertex {
    index: u32,
    line: u64,
    is_escaped: bool,
}

/// Numbers of rows that the user should know about.
#[derive(Default)]
struct Counts {
    titles: usize,
    headers: usize,
    repeats: usize,
    multiline: usize,
}

impl<'a> Collector<'a> {
    pub(super) fn new(header: &'a Header, options: &'a Options) -> Self {
        Collector { header, options, vertices: HashMap::new(), edges: Vec::new(), counts: Counts::default() }
    }

    pub(super) fn add(&mut self, row: &Row) -> Result<(), ReadError> {
        if row.line < self.header.line {
            self.counts.titles += 1;
        } else if self.header.is_repeated_by(row) {
            self.counts.headers += usize::from(row.line > self.header.line);
        } else {
            let edge = self.edge(row).map_err(|error| error.on_line(row.line))?;
            if self.edges.len() == self.edges.capacity() {
                self.merge()?;
                self.edges.try_reserve_exact(self.edges.len().max(1024)).map_err(|_| ReadError::new(NO_MEMORY))?;
            }
            self.edges.push(edge);
            self.counts.multiline += usize::from(row.spans_lines);
        }
        Ok(())
    }

    fn edge(&mut self, row: &Row) -> Result<Edge, ReadError> {
        let found = row.cells.len();
        let expected = self.header.names.len();
        if found != expected {
            let separator = char::from(self.header.separator.byte());
            let remedy = if found > expected {
                format!("quote names and numbers that contain {separator:?}")
            } else {
                format!("separate its cells with {separator:?}, or remove it if it is a footer")
            };
            let start = quoted(&row.cells[0]);
            return Err(ReadError::new(format!(
                "the table has {expected} columns, but the row at {start} has {found}; {remedy}"
            )));
        }
        let from = self.vertex(row, self.header.from)?;
        let to = self.vertex(row, self.header.to)?;
        let parse = |column: usize| weight::parse(trim(&row.cells[column]), self.options.decimal);
        Ok(Edge { from, to, weight: self.header.weight.map_or(Ok(1), parse)? })
    }

    fn vertex(&mut self, row: &Row, column: usize) -> Result<u32, ReadError> {
        let cell = &row.cells[column];
        let escaped = name::unescape(cell).filter(|_| !self.options.verbatim);
        let name = escaped.unwrap_or_else(|| trim(cell));
        if let Some(known) = self.vertices.get(name) {
            return Ok(known.index);
        }
        if name.is_empty() {
            return Err(ReadError::new(format!(
                "an edge needs two vertices, but column {} is empty; fill it, or remove the row if it has totals or units",
                quoted(&self.header.label(column))
            )));
        }
        if name.len() > NAME_BYTES_MAX {
            return Err(ReadError::new(format!(
                "the name {} is longer than {NAME_BYTES_MAX} bytes; shorten it",
                quoted(name)
            )));
        }
        if escaped.is_none() && !self.options.verbatim && name::has_exponent(name) {
            return Err(ReadError::new(format!(
                "the name {} looks rounded by a spreadsheet; {KEEP_TEXT}",
                quoted(name)
            )));
        }
        let index = u32::try_from(self.vertices.len()).map_err(|_| ReadError::new(NO_MEMORY))?;
        let mut owned = String::new();
        self.vertices
            .try_reserve(1)
            .and_then(|()| owned.try_reserve_exact(name.len()))
            .map_err(|_| ReadError::new(NO_MEMORY))?;
        owned.push_str(name);
        self.vertices.insert(owned.into(), Vertex { index, line: row.line, is_escaped: escaped.is_some() });
        Ok(index)
    }

    /// Adds up the weights of repeated edges.
    fn merge(&mut self) -> Result<(), ReadError> {
        let before = self.edges.len();
        let mut overflow = None;
        self.edges.sort_unstable_by_key(|edge| u64::from(edge.from) << 32 | u64::from(edge.to));
        self.edges.dedup_by(|next, kept| {
            let is_repeat = next.ends() == kept.ends();
            if is_repeat {
                match kept.weight.checked_add(next.weight) {
                    Some(sum) => kept.weight = sum,
                    None => overflow = Some([kept.from, kept.to]),
                }
            }
            is_repeat
        });
        self.counts.repeats += before - self.edges.len();
        let name = |index| self.vertices.iter().find(|(_, it)| it.index == index).map(|(name, _)| quoted(name));
        let Some([from, to]) = overflow.map(|ends| ends.map(|it| name(it).unwrap_or_default())) else { return Ok(()) };
        Err(ReadError::new(format!("the weights from {from} to {to} add up to more than {}; rescale them", u32::MAX)))
    }

    /// Refuses damage that shows only in all names together.
    fn check_names(&self) -> Result<(), ReadError> {
        let exposed = || self.vertices.iter().filter(|(_, vertex)| !vertex.is_escaped);
        let refuse_first = |test: &dyn Fn(&str) -> bool, cause: &str| {
            let first = exposed().filter(|(name, _)| test(name)).min_by_key(|(_, vertex)| vertex.index);
            let Some((name, vertex)) = first else { return Ok(()) };
            Err(ReadError::at(vertex.line, format!("the name {} {cause}; {KEEP_TEXT}", quoted(name))))
        };
        let tails = || exposed().filter_map(|(name, _)| name::inexact_digits(name)).flat_map(str::bytes);
        if tails().all(|digit| digit == b'0') && tails().count() >= SUSPICIOUS_ZEROS {
            let cause = format!("looks rounded by a spreadsheet: all digits after the {}th are 0", name::EXACT_DIGITS);
            refuse_first(&|name| name::inexact_digits(name).is_some(), &cause)?;
        }
        let has_integer_form =
            |name: &str| name::without_zero_fraction(name).is_some_and(|it| self.vertices.contains_key(it));
        refuse_first(&has_integer_form, "also appears without its fraction, which would be another vertex")
    }

    pub(super) fn finish(mut self) -> Result<EdgeList, ReadError> {
        self.merge()?;
        if !self.options.verbatim {
            self.check_names()?;
        }
        let counts = [
            ("rows skipped above the table", self.counts.titles),
            ("repeated headers skipped", self.counts.headers),
            ("rows added to the weight of an earlier row's edge", self.counts.repeats),
            ("rows with a line break inside quotes", self.counts.multiline),
            ("names read without their leading apostrophe", self.vertices.values().filter(|it| it.is_escaped).count()),
        ];
        let mut notes: Vec<_> =
            counts.iter().filter(|(_, count)| *count > 0).map(|(what, count)| format!("{what}: {count}")).collect();
        let columns = self.header.columns();
        if columns.weight.is_none() && !columns.ignored.is_empty() && !self.options.unweighted {
            notes.push("if an ignored column has the weights, import again with --weight-column".to_owned());
        }
        let mut names = vec![String::new(); self.vertices.len()];
        for (name, vertex) in self.vertices {
            names[vertex.index as usize] = name.into();
        }
        self.edges.shrink_to_fit();
        Ok(EdgeList { graph: NamedEdges { names, edges: self.edges }, columns, notes })
    }
}
