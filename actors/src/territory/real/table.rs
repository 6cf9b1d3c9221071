//! Files of edges: comma-separated values with a header, as connectomes are published.
//!
//! ```csv
//! pre,post,weight
//! ADAL,ADAR,3
//! ```
//!
//! The columns of an edge's beginning and end are called `pre` and `post`, `from` and `to`, or `source` and `target`; `weight`
//! may be missing. Other columns are ignored. The weights of repeated edges are added up.
//!
//! This module hashes names, which may collide. [`edge_list`](super::edge_list) keeps them, and reads more forms.

use super::Edge;
use std::collections::BTreeMap;
use std::fmt;
use std::io::{Read, Write};
use xxhash_rust::xxh3::xxh3_64;

/// Vertices with names have numbers from here on.
const NAMED: u32 = 1 << 31;
/// How the columns may be called.
const BEGINS: [&str; 3] = ["pre", "from", "source"];
const ENDS: [&str; 3] = ["post", "to", "target"];

/// The contents of a file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Table {
    /// The edges, sorted.
    pub edges: Vec<Edge>,
    /// The names of vertices that have one.
    pub names: BTreeMap<u32, String>,
}

/// Why a file cannot be used.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TableError {
    /// The line, from 1.
    pub line: u64,
    /// Cause and remedy.
    pub message: String,
}

impl fmt::Display for TableError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {}: {}", self.line, self.message)
    }
}

impl std::error::Error for TableError {}

/// The number of a vertex. Small numbers are their own, and a name always has the same one.
pub fn vertex(name: &str) -> u32 {
    let number = name.parse().ok().filter(|number| *number < NAMED);
    number.unwrap_or_else(|| NAMED | xxh3_64(name.as_bytes()) as u32)
}

/// Reads a file.
///
/// # Errors
/// The first line that cannot be used.
pub fn read(input: impl Read) -> Result<Table, TableError> {
    let mut reader = csv::ReaderBuilder::new().trim(csv::Trim::All).from_reader(input);
    let header = reader.headers().map_err(|error| broken(&error))?.clone();
    let column = |names: &[&str]| header.iter().position(|name| names.contains(&name.to_lowercase().as_str()));
    let (Some(begin), Some(end)) = (column(&BEGINS), column(&ENDS)) else {
        let message = "the header needs a column `from` and a column `to`, and may have `weight`".to_owned();
        return Err(TableError { line: 1, message });
    };
    let weight = column(&["weight"]);
    let (mut weights, mut names) = (BTreeMap::<(u32, u32), u32>::new(), BTreeMap::new());
    for row in reader.records() {
        let row = row.map_err(|error| broken(&error))?;
        let line = row.position().map_or(0, csv::Position::line);
        let mut number = |column: usize| {
            let name = row.get(column).unwrap_or_default();
            let number = vertex(name);
            let known = if number < NAMED { name } else { names.entry(number).or_insert_with(|| name.to_owned()) };
            match name {
                "" => Err(TableError { line, message: "an edge needs two vertices".to_owned() }),
                _ if known != name => {
                    let message = format!("{name} and {known} would have the same number: rename one of them");
                    Err(TableError { line, message })
                }
                _ => Ok(number),
            }
        };
        let ends = (number(begin)?, number(end)?);
        let text = weight.and_then(|column| row.get(column)).unwrap_or("1");
        let more = text.parse().ok().filter(|weight| *weight > 0).ok_or_else(|| {
            let message = format!("the weight {text:?} is not a whole number from 1 to {}", u32::MAX);
            TableError { line, message }
        })?;
        let sum = weights.entry(ends).or_default();
        *sum = u32::saturating_add(*sum, more);
    }
    let edges = weights.into_iter().map(|((from, to), weight)| Edge { from, to, weight }).collect();
    Ok(Table { edges, names })
}

/// Writes edges so that [`read`] reads them.
///
/// # Errors
/// If the file cannot be written.
pub fn write(edges: &[Edge], names: &BTreeMap<u32, String>, output: impl Write) -> std::io::Result<()> {
    let mut writer = csv::Writer::from_writer(output);
    writer.write_record(["from", "to", "weight"])?;
    for Edge { from, to, weight } in edges {
        writer.write_record([name(*from, names), name(*to, names), weight.to_string()])?;
    }
    writer.flush()
}

/// The name of a vertex, or its number.
pub fn name(vertex: u32, names: &BTreeMap<u32, String>) -> String {
    names.get(&vertex).cloned().unwrap_or_else(|| vertex.to_string())
}

fn broken(error: &csv::Error) -> TableError {
    let line = error.position().map_or(1, csv::Position::line);
    let message = match error.kind() {
        csv::ErrorKind::UnequalLengths { expected_len, len, .. } => {
            format!("it has {len} columns, and the header has {expected_len}")
        }
        csv::ErrorKind::Utf8 { .. } => "it is not UTF-8".to_owned(),
        _ => error.to_string(),
    };
    TableError { line, message }
}

#[cfg(test)]
mod tests {
    use super::{Table, read, vertex, write};
    use proptest::{prop_assert_eq, proptest};

    #[test]
    fn edges_of_published_connectomes_are_read() {
        let table =
            read("pre,post,weight,type\nADAL,AD AR,3,electrical\n 29, 7 ,5,\nADAL,AD AR,4,chemical\n".as_bytes())
                .unwrap();
        let edges: Vec<_> = table.edges.iter().map(|edge| (edge.ends(), edge.weight)).collect();
        assert_eq!(edges, [((29, 7), 5), ((vertex("ADAL"), vertex("AD AR")), 7)]);
        let mut written = Vec::new();
        write(&table.edges, &table.names, &mut written).unwrap();
        assert_eq!(read(&written[..]).unwrap(), table);
    }

    #[test]
    fn an_error_names_the_line_and_the_remedy() {
        for (text, line, part) in [
            ("a,b\n1,2", 1, "column `from`"),
            ("from,to,weight\n1,2,3\n1,2,heavy", 3, "\"heavy\" is not a whole number"),
            ("from,to,weight\n1,2,0", 2, "from 1"),
            ("from,to\n1,2\n1", 3, "1 columns"),
            ("from,to\n1,", 2, "two vertices"),
        ] {
            let error = read(text.as_bytes()).unwrap_err();
            assert!(error.line == line && error.message.contains(part), "{text:?}: {error}");
        }
    }

    proptest! {
        #[test]
        fn no_file_makes_it_panic(bytes: Vec<u8>) {
            let _ = read(&bytes[..]);
            let _ = read(&[b"from,to,weight\n", &bytes[..]].concat()[..]);
        }

        #[test]
        fn what_is_written_is_read(rows: Vec<(u16, String, u32)>) {
            let line = |(from, _, weight): &(u16, String, u32)| format!("{from},{},{}", from / 3, weight / 2 + 1);
            let text = ["from,to,weight".to_owned()].into_iter().chain(rows.iter().map(line)).collect::<Vec<_>>().join("\n");
            let table: Table = read(text.as_bytes()).unwrap();
            let mut written = Vec::new();
            write(&table.edges, &table.names, &mut written).unwrap();
            prop_assert_eq!(read(&written[..]).unwrap(), table);
        }
    }
}
