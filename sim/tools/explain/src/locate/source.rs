//! Reads source files as far as a report needs them: where a function begins and ends.

use crate::tracer::Line;
use scenario::places::{Signature, plain};
use std::collections::BTreeMap;
use std::io;
use std::ops::Range;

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

/// How the macros of `tracing` begin. Forcing their conditions would only hide facts from the oracles.
const TRACING: [&str; 7] = ["tracing::", "debug!(", "error!(", "event!(", "info!(", "trace!(", "warn!("];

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

    /// Whether a condition at this column is not the author's: it resumes a future, tests whether one is ready, or asks
    /// whether to log.
    pub fn is_generated(&mut self, line: &Line, column: u32) -> bool {
        let start = self.function(&line.file, line.line).map(|span| span.start);
        let lines = self.lines(&line.file);
        let text = |number: u32| lines.get((number as usize).wrapping_sub(1)).map_or("", String::as_str);
        let rest: String = text(line.line).chars().skip(column.saturating_sub(1) as usize).collect();
        let word = rest.trim_start_matches('.').split(|c: char| !c.is_alphanumeric() && c != '_').next();
        let is_async = start.and_then(|start| Signature::on(text(start))).is_some_and(|it| it.is_async);
        matches!(word, Some("async" | "await"))
            || is_async && rest.starts_with('{')
            || TRACING.iter().any(|name| rest.starts_with(name))
    }

    /// Whether a line begins an assertion.
    pub fn is_assertion(&mut self, line: &Line) -> bool {
        let text = self.lines(&line.file).get((line.line as usize).wrapping_sub(1)).map_or("", String::as_str);
        ["assert!(", "assert_eq!(", "assert_ne!("].iter().any(|name| text.contains(name))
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
    Signature::on(line).is_some()
}

#[cfg(test)]
mod tests {
    use super::{Line, Sources, begins_function};

    #[test]
    fn the_jumps_of_futures_and_of_logging_are_no_conditions_of_the_author() {
        let text = "async fn a() {\n    if awaited && b(\"é\").await {\n        spawn(async { info!(c) });\n    }\n}\nfn d() {\n}";
        let mut sources = Sources { files: [("a.rs".to_owned(), text.lines().map(str::to_owned).collect())].into() };
        let mut is_generated = |(line, column)| {
            sources.is_generated(&Line { file: "a.rs".to_owned(), line, function: String::new() }, column)
        };
        assert_eq!([(1, 14), (2, 25), (2, 26), (3, 15), (3, 23)].map(&mut is_generated), [true; 5]);
        assert_eq!([(2, 8), (2, 19), (3, 29), (6, 8), (0, 0), (99, 99)].map(&mut is_generated), [false; 6]);
    }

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
