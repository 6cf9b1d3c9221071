//! Reads what a program prints: which lines report a problem or a panic, and where a traceback points.

mod error_lines;
mod panics;

pub use error_lines::{cause_shape, error_lines, error_shape, fatal_error, without_values};
pub use panics::{Panic, panic_in};

/// The level of a log line comes within this many characters, after its date.
const LEVEL_WITHIN: usize = 60;
/// A frame with one of these is not in the application's own code.
const LIBRARIES: [&str; 6] = ["-packages/", "node_modules/", "node:", "/lib/", "<frozen", "<anonymous>"];

/// Whether a line of output reports a problem.
pub fn is_warning(line: &str) -> bool {
    let start = line.chars().take(LEVEL_WITHIN).collect::<String>().to_lowercase();
    let is_level = |word: &str| {
        matches!(word, "warn" | "warning" | "fatal" | "panic" | "panicked")
            || word.ends_with("error")
            || word.ends_with("exception")
    };
    !line.starts_with("    ") && frame(line).is_none() && start.split(|c: char| !c.is_alphabetic()).any(is_level)
}

/// Whether a line is part of a traceback, other than its message.
pub fn is_detail(line: &str) -> bool {
    line.trim().is_empty()
        || line.starts_with("  ") && !is_warning(line)
        || line.starts_with('\t')
        || line.starts_with("Traceback (")
}

/// The innermost line of the application in the traceback whose message is `lines[at]`.
/// Python prints the frames before the message, and JavaScript and Java after it.
pub fn raised_at(lines: &[&str], at: usize) -> Option<String> {
    let before = lines[..at].iter().rev().take_while(|line| is_detail(line)).filter(|line| line.contains("File \""));
    let after = lines[at + 1..].iter().take_while(|line| is_detail(line)).filter(|line| !line.contains("File \""));
    let mut places = before.chain(after).filter_map(|line| frame(line));
    places.find(|place| LIBRARIES.iter().all(|library| !place.contains(library)) || place.starts_with("lib/"))
}

fn frame(line: &str) -> Option<String> {
    let place = if let Some(python) = line.strip_prefix("  File \"") {
        let (file, rest) = python.split_once("\", line ")?;
        format!("{file}:{}", rest.split(',').next()?)
    } else {
        let call = line.strip_prefix(char::is_whitespace)?.trim_start().strip_prefix("at ")?;
        call.trim_end_matches([')', ' ', '{']).rsplit(['(', ' ']).next()?.to_owned()
    };
    Some(place.trim_prefix("file://").trim_prefix("/app/").to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn levels_and_exceptions_are_warnings() {
        assert!(
            ["2026-01-01T00:00:00Z  WARN db: slow", "Error: no space", "TypeError: None"].into_iter().all(is_warning)
        );
        assert!(!["INFO db: 0 errors", "    raise KeyError"].into_iter().any(is_warning));
    }

    #[test]
    fn a_traceback_points_at_the_innermost_line_of_the_application() {
        let python = [
            "  File \"/app/a.py\", line 1, in f",
            "  File \"/app/b.py\", line 2, in g",
            "    g()",
            "  File \"/usr/lib/c.py\", line 3, in h",
            "KeyError: 7",
        ];
        assert_eq!(raised_at(&python, 4).unwrap(), "b.py:2");
        let node = ["Error: gone", "    at f (/app/node_modules/a.js:1:1)", "    at async g (/app/b.js:2:5)", "next"];
        assert_eq!([0, 3].map(|at| raised_at(&node, at)), [Some("b.js:2:5".to_owned()), None]);
    }
}
