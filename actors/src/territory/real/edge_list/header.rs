//! Finds the separator, the header, and the columns that make an edge.

use super::rows::{Row, Rows, trim};
use super::{Options, ReadError, Separator, quoted};
use std::fmt::{self, Display};

/// How many rows are searched for the header.
const SEARCHED_ROWS: usize = 100;
const COLUMNS_MAX: usize = 16_384;
/// How many ignored columns are listed in text.
const LISTED_MAX: usize = 20;
/// Names for the two ends of an edge, as [`key`] spells them. The second group counts only without the first.
const ENDS: [&[[&str; 2]]; 2] = [
    &[["from", "to"], ["pre", "post"], ["source", "target"]],
    &[["src", "dst"], ["prerootid", "postrootid"], ["preptrootid", "postptrootid"], ["bodyidpre", "bodyidpost"]],
];
/// Names for the weight, grouped likewise.
const WEIGHTS: [&[&str]; 2] = [&["weight"], &["weights", "syncount", "synapsecount", "synapses"]];

/// The use of each column. A column without a name goes by its number.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Columns {
    /// Where edges begin.
    pub from: String,
    /// Where edges end.
    pub to: String,
    /// Without it, each row has the weight 1.
    pub weight: Option<String>,
    /// All others.
    pub ignored: Vec<String>,
}

impl Display for Columns {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let weight = self.weight.as_deref().map_or_else(|| "1 for each row".to_owned(), quoted);
        let ignored: Vec<_> = self.ignored.iter().take(LISTED_MAX).map(|name| quoted(name)).collect();
        let ignored = if ignored.is_empty() { "none".to_owned() } else { ignored.join(", ") };
        let more = if self.ignored.len() > LISTED_MAX { ", ..." } else { "" };
        write!(out, "from {}, to {}, weight {weight}; ignored: {ignored}{more}", quoted(&self.from), quoted(&self.to))
    }
}

pub(super) struct Header {
    pub(super) separator: Separator,
    /// Its line, or that of the first edge if the file has no header.
    pub(super) line: u64,
    pub(super) names: Vec<String>,
    pub(super) from: usize,
    pub(super) to: usize,
    pub(super) weight: Option<usize>,
}

impl Header {
    /// Takes the first row in `start` that has both ends of an edge under some separator.
    pub(super) fn find(start: &[u8], options: &Options) -> Result<Header, ReadError> {
        let separators = options.separator.as_ref().map_or(&Separator::DETECTED[..], std::slice::from_ref);
        let mut found: Vec<_> = separators.iter().filter_map(|it| Candidate::first(start, *it, options)).collect();
        found.sort_by_key(|it| it.line);
        match &found[..] {
            [] => Err(missing(start, options)),
            [first, second, ..] if first.line == second.line => {
                Err(ReadError::at(first.line, "the separator is ambiguous; name it with --separator"))
            }
            [first, ..] => first.resolve().map_err(|error| error.on_line(first.line)),
        }
    }

    pub(super) fn label(&self, column: usize) -> String {
        if self.names[column].is_empty() { (column + 1).to_string() } else { self.names[column].clone() }
    }

    pub(super) fn columns(&self) -> Columns {
        let is_ignored = |it: &usize| *it != self.from && *it != self.to && Some(*it) != self.weight;
        Columns {
            from: self.label(self.from),
            to: self.label(self.to),
            weight: self.weight.map(|it| self.label(it)),
            ignored: (0..self.names.len()).filter(is_ignored).map(|it| self.label(it)).collect(),
        }
    }

    /// Whether `row` is the header again, as in concatenated files.
    pub(super) fn is_repeated_by(&self, row: &Row) -> bool {
        row.cells.len() == self.names.len()
            && row.cells.iter().zip(&self.names).all(|(cell, name)| trim(cell).eq_ignore_ascii_case(name))
    }
}

/// A column's name without letter case and word separators.
fn key(name: &str) -> String {
    name.trim_start_matches('#').replace([' ', '_', '-'], "").to_lowercase()
}

fn missing(start: &[u8], options: &Options) -> ReadError {
    let text = String::from_utf8_lossy(start);
    let Some(first) = text.split(['\r', '\n']).find(|line| !line.trim().is_empty()) else {
        return ReadError::new(
            "it is empty, or begins with empty lines only; it needs a header such as from,to,weight",
        );
    };
    let from = quoted(options.from_column.as_deref().unwrap_or("from"));
    let to = quoted(options.to_column.as_deref().unwrap_or("to"));
    let problem = if options.no_header {
        "no row has the columns of an edge; check --separator, and give columns by number".to_owned()
    } else {
        format!(
            "there is no header with the columns {from} and {to}; name them with --from-column and --to-column, \
             or use --no-header or --separator"
        )
    };
    ReadError::new(format!("{problem} (the file begins with {})", quoted(first)))
}

/// A row that may be the header.
struct Candidate<'a> {
    options: &'a Options,
    separator: Separator,
    line: u64,
    names: Vec<String>,
    keys: Vec<String>,
}

impl<'a> Candidate<'a> {
    fn first(start: &[u8], separator: Separator, options: &'a Options) -> Option<Self> {
        let mut rows = Rows::new(start, separator);
        for index in 0..SEARCHED_ROWS {
            // Under a wrong separator, a sound file may be malformed.
            let Row { line, cells, .. } = rows.next_row().ok()??;
            let is_skipped = if options.no_header {
                cells[0].split(' ').next() == Some("#")
            } else {
                // `source,target,5` is an edge, and the rows above it are no title.
                index > 0 && cells.iter().any(|cell| trim(cell).parse::<f64>().is_ok())
            };
            if is_skipped || cells.as_slice().starts_with("sep=") {
                continue;
            }
            let name = |cell| if options.no_header { String::new() } else { trim(cell).to_owned() };
            let names: Vec<_> = cells.iter().take(COLUMNS_MAX + 1).map(name).collect();
            let keys = names.iter().map(|name| key(name)).collect();
            let candidate = Candidate { options, separator, line: *line, names, keys };
            if candidate.ends().is_some() {
                return Some(candidate);
            }
        }
        None
    }

    fn matching(&self, test: impl Fn(&str) -> bool) -> Vec<usize> {
        (0..self.keys.len()).filter(|it| test(&self.keys[*it])).collect()
    }

    /// The columns that a flag means: by name, or else by number.
    fn flagged(&self, flag: &str) -> Vec<usize> {
        let wanted = key(flag);
        let named = self.matching(|key| key == wanted);
        let number = flag.parse::<usize>().ok().filter(|it| (1..=self.keys.len()).contains(it));
        if named.is_empty() { number.map(|it| it - 1).into_iter().collect() } else { named }
    }

    /// The possible columns for each end, if both have one.
    fn ends(&self) -> Option<[Vec<usize>; 2]> {
        let flags = [&self.options.from_column, &self.options.to_column];
        ENDS.iter().find_map(|pairs| {
            // Beside `pre` and `post`, a lone `source` says where the data is from.
            let is_whole = |pair: &[&str; 2]| pair.iter().all(|name| self.keys.iter().any(|key| key == name));
            let whole: Vec<_> = pairs.iter().copied().filter(is_whole).collect();
            let pairs = if whole.is_empty() { pairs } else { &whole[..] };
            let ends = [0, 1].map(|end| match flags[end] {
                Some(flag) => self.flagged(flag),
                None if self.options.no_header => self.flagged(&(end + 1).to_string()),
                None => self.matching(|key| pairs.iter().any(|pair| pair[end] == key)),
            });
            ends.iter().all(|columns| !columns.is_empty()).then_some(ends)
        })
    }

    fn weights(&self) -> Option<Vec<usize>> {
        match &self.options.weight_column {
            _ if self.options.unweighted => None,
            Some(flag) => Some(self.flagged(flag)),
            None if self.options.no_header => (self.keys.len() > 2).then(|| vec![2]),
            None => WEIGHTS.iter().map(|names| self.matching(|key| names.contains(&key))).find(|it| !it.is_empty()),
        }
    }

    fn only(&self, columns: &[usize], role: &str) -> Result<usize, ReadError> {
        let show = |column: usize| format!("{} ({})", column + 1, quoted(&self.names[column]));
        match *columns {
            [column] => Ok(column),
            [] => Err(ReadError::new(format!(
                "--{role}-column names none of the columns {}",
                quoted(&self.names.join(", "))
            ))),
            [first, second, ..] => Err(ReadError::new(format!(
                "columns {} and {} could both be `{role}`; choose one with --{role}-column",
                show(first),
                show(second)
            ))),
        }
    }

    fn resolve(&self) -> Result<Header, ReadError> {
        if self.names.len() > COLUMNS_MAX {
            return Err(ReadError::new(format!("it has more than {COLUMNS_MAX} columns; write one edge in each row")));
        }
        let [from, to] = self.ends().unwrap_or_default();
        let from = self.only(&from, "from")?;
        let to = self.only(&to, "to")?;
        // Columns that are given by number would make a header of any first row.
        if self.names[from].parse::<f64>().is_ok() && self.options.from_column.as_ref() != Some(&self.names[from]) {
            return Err(ReadError::new("the header looks like an edge; if it is one, use --no-header"));
        }
        let weight = self.weights().map(|columns| self.only(&columns, "weight")).transpose()?;
        if from == to || weight == Some(from) || weight == Some(to) {
            let flags = "--from-column, --to-column, and --weight-column or --unweighted";
            return Err(ReadError::new(format!("one column would be used twice; set {flags}")));
        }
        Ok(Header { separator: self.separator, line: self.line, names: self.names.clone(), from, to, weight })
    }
}
