//! Reads source files as far as a report needs them: where a function begins and ends.

use scenario::places::plain;
use std::collections::BTreeMap;
use std::io;
use std::ops::Range;
use trail::Line;

/// Two places at most this many lines apart are reported as one.
pub const NEAR: u32 = 5;

/// Functions that are usually derived or trivial.
const ROUTINE: [&str; 12] = [
    "clone",
    "cmp",
    "config",
    "default",
    "deserialize",
    "drop",
    "encode",
    "eq",
    "fmt",
    "hash",
    "partial_cmp",
    "serialize",
];

/// Caches the files that were read.
#[derive(Default)]
pub struct Sources {
    files: BTreeMap<String, Vec<String>>,
}

impl Sources {
    fn lines(&mut self, file: &str) -> &[String] {
        #[allow(clippy::disallowed_methods, reason = "a report shows the sources of whoever asks for it")]
        let read = || std::fs::read_to_string(file).unwrap_or_default().lines().map(str::to_owned).collect();
        if !self.files.contains_key(file) {
            self.files.insert(file.to_owned(), read());
        }
        &self.files[file]
    }

    /// Fails if tracing has led to no file that can be read. The experiments then had nothing to try.
    pub fn check(&self) -> io::Result<()> {
        let why = match self.files.keys().next() {
            _ if self.files.values().any(|lines| !lines.is_empty()) => return Ok(()),
            Some(file) => format!("its sources cannot be read, such as {file}"),
            None => "no line of a handler was seen; build the actors with `debug = \"line-tables-only\"`".to_owned(),
        };
        Err(io::Error::other(why))
    }

    /// The lines of the function around a line, found by rustfmt's indentation. `None` outside of functions, as in
    /// derived code, and for a lone closing brace.
    pub fn function(&mut self, file: &str, line: u32) -> Option<Range<u32>> {
        let lines = self.lines(file);
        let at = (line as usize).checked_sub(1).filter(|at| lines.get(*at).is_some_and(|line| line.trim() != "}"))?;
        let start = (0..=at).rev().find(|nth| begins_function(&lines[*nth]))?;
        let indent = lines[start].len() - lines[start].trim_start().len();
        let closes = |text: &String| text.trim_end().len() == indent + 1 && text.ends_with('}');
        let one_line = lines[start].ends_with('}');
        let end = if one_line { start } else { start + lines[start..].iter().position(closes)? };
        (at <= end).then(|| start as u32 + 1..end as u32 + 2)
    }

    /// Whether a line is in a function that somebody has written, and that is no routine.
    pub fn is_own(&mut self, line: &Line) -> bool {
        self.function(&line.file, line.line).is_some() && !ROUTINE.contains(&&*plain(&line.function))
    }

    /// Whether two lines count as one place: they are in one function, or in one excerpt.
    pub fn is_one_place(&mut self, one: &Line, other: &Line) -> bool {
        one.file == other.file
            && (one.line.abs_diff(other.line) <= NEAR
                || self.function(&one.file, one.line).is_some_and(|span| span.contains(&other.line)))
    }

    /// How many places these lines are in.
    pub fn places<'l>(&mut self, lines: impl Iterator<Item = &'l Line>) -> usize {
        let mut firsts: Vec<&Line> = Vec::new();
        for line in lines {
            if !firsts.iter().any(|first| self.is_one_place(first, line)) {
                firsts.push(line);
            }
        }
        firsts.len()
    }
}

fn begins_function(line: &str) -> bool {
    let mut words = line.split_whitespace();
    words.find(|word| !matches!(*word, "const" | "async" | "unsafe") && !word.starts_with("pub")) == Some("fn")
}

#[cfg(test)]
mod tests {
    use super::{Sources, begins_function};

    #[test]
    fn a_function_reaches_from_its_name_to_its_brace() {
        assert!(
            ["fn a() {", "pub fn a() {", "    pub(super) const fn a() {", "async fn a() {"]
                .iter()
                .all(|it| begins_function(it))
        );
        assert!(!["struct A;", "    let fn_ = 1;", "// fn a", "pub struct A {"].iter().any(|it| begins_function(it)));
        let text = "struct A;\nfn a() {\n    if b {\n    }\n}\nfn b() {}\n\nstruct C;\n";
        let lines = text.lines().map(str::to_owned).collect();
        let mut sources = Sources { files: [("a.rs".to_owned(), lines)].into() };
        let of = |line| sources.function("a.rs", line);
        assert_eq!([1, 2, 3, 5, 6, 8, 99].map(of), [None, Some(2..6), Some(2..6), None, Some(6..7), None, None]);
    }
}
