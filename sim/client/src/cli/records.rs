//! The records that a command takes from its arguments or from standard input.

use clap::{Args, ValueEnum};
use serde::Deserialize;
use serde::de::IgnoredAny;
use std::io::{self, BufRead, Read};
use textio::input;
use textio::input::{Error, Line, Text};

const STDIN: &str = "standard input";
/// JSON spells a byte with up to six characters, and needs room for the other members.
const JSON_GROWTH: usize = 7;
const KEPT_CR: &str =
    "the record keeps a carriage return (CR); pass --input text for Windows line ends, or --input bytes";
const KEPT_BYTES: &str = "the record is not UTF-8 text, and is kept as it is; pass --input text or --input bytes";

/// The arguments of a command that takes records.
#[derive(Args, Clone, Debug)]
#[group(skip)]
pub struct Records {
    /// The records.
    records: Vec<String>,
    /// The format of standard input. By default text if it begins with a byte order mark, and otherwise bytes.
    #[arg(long, value_name = "FORMAT", conflicts_with = "records")]
    input: Option<Format>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Format {
    /// A record is exactly the bytes before each LF.
    Bytes,
    /// UTF-8 or UTF-16 with any line ends; blank lines are skipped.
    Text,
    /// What `log read --json` prints.
    Json,
}

/// A line of `log read --json`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Exported {
    #[serde(default, rename = "lsn")]
    _lsn: IgnoredAny,
    record: Option<String>,
    record_hex: Option<String>,
}

/// Takes a record and the number of its line, and returns whether more are wanted.
type Sink<'s> = &'s mut dyn FnMut(u64, Vec<u8>) -> bool;

impl Records {
    pub(crate) fn are_arguments(&self) -> bool {
        !self.records.is_empty()
    }

    /// Passes the records to `sink`. Arguments are numbered like lines.
    pub(crate) fn feed(self, longest: usize, json: bool, sink: Sink<'_>) -> Result<(), Error> {
        if !self.are_arguments() {
            return split(io::stdin().lock(), self.input, longest, json, sink);
        }
        (1..).zip(self.records).all(|(number, record)| sink(number, record.into_bytes()));
        Ok(())
    }
}

fn split(
    mut from: impl BufRead,
    format: Option<Format>,
    longest: usize,
    json: bool,
    sink: Sink<'_>,
) -> Result<(), Error> {
    let start = first_bytes(&mut from).map_err(|error| Error::at(STDIN, 1, error))?;
    if start.is_empty() {
        return Ok(());
    }
    let from = start.chain(from);
    let format = format.or(input::is_marked_text(&start).then_some(Format::Text));
    let line_max = match format {
        None => return split_bytes(from, longest, Some(&|doubt| crate::cli::warn(doubt, json)), sink),
        Some(Format::Bytes) => return split_bytes(from, longest, None, sink),
        Some(Format::Text) => longest,
        Some(Format::Json) => longest.saturating_mul(JSON_GROWTH),
    };
    for line in Text::new(STDIN, from).line_bytes_max(line_max).lines() {
        let line = line?;
        if !sink(line.number, if format == Some(Format::Json) { exported(&line)? } else { line.text.into_bytes() }) {
            break;
        }
    }
    Ok(())
}

/// Enough to recognise a byte order mark, without waiting for the line after a short one.
fn first_bytes(from: impl BufRead) -> io::Result<Vec<u8>> {
    let mut from = from.take(4);
    let mut start = Vec::new();
    from.read_until(b'\n', &mut start)?;
    if start == b"\xff\xfe\n" {
        from.read_to_end(&mut start)?;
    }
    Ok(start)
}

fn split_bytes(
    mut from: impl BufRead,
    longest: usize,
    mut warn_once: Option<&dyn Fn(Error)>,
    sink: Sink<'_>,
) -> Result<(), Error> {
    for number in 1_u64.. {
        let mut line = Vec::new();
        let read = from.by_ref().take(longest as u64 + 1).read_until(b'\n', &mut line);
        if read.map_err(|error| Error::at(STDIN, number, error))? == 0 {
            break;
        }
        line.pop_if(|last| *last == b'\n');
        if let Some(warn) = warn_once
            && let Some(doubt) = doubt(&line)
        {
            warn(Error::at(STDIN, number, doubt));
            warn_once = None;
        }
        if line.len() > longest {
            return Err(Error::at(STDIN, number, format!("it is longer than {longest} bytes; split the record")));
        }
        if !sink(number, line) {
            break;
        }
    }
    Ok(())
}

/// Why the exact bytes of a line may not be what its author meant.
fn doubt(line: &[u8]) -> Option<&'static str> {
    if line.contains(&0) || std::str::from_utf8(line).is_err() {
        return Some(KEPT_BYTES);
    }
    line.contains(&b'\r').then_some(KEPT_CR)
}

fn exported(line: &Line) -> Result<Vec<u8>, Error> {
    let wrong = |why: &str| Error::at(STDIN, line.number, format!("{why}; pass what `log read --json` prints"));
    match serde_json::from_str(&line.text).map_err(|error| wrong(&error.to_string().replace("at line 1 ", "at ")))? {
        Exported { record: Some(text), record_hex: None, .. } => Ok(text.into_bytes()),
        Exported { record: None, record_hex: Some(hex), .. } => {
            from_hex(&hex).ok_or_else(|| wrong("`record_hex` needs two hexadecimal digits per byte"))
        }
        _ => Err(wrong("it needs either `record` or `record_hex`")),
    }
}

fn from_hex(hex: &str) -> Option<Vec<u8>> {
    let (pairs, []) = hex.as_bytes().as_chunks() else { return None };
    let digit = |byte| char::from(byte).to_digit(16);
    pairs.iter().map(|&[high, low]| u8::try_from(digit(high)? * 16 + digit(low)?).ok()).collect()
}
