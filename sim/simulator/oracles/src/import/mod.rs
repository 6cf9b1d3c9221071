//! Reads facts that other programs wrote: JSON lines, and Jepsen's histories in EDN.

pub(crate) mod assertion;
pub(crate) mod jepsen;
pub(crate) mod json;
pub(crate) mod lenient;
mod syntax;

use contract::{Observed, ProcessId, Time};

/// A line of a history that its author must correct.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ImportError {
    /// The line, from 1.
    pub line: u64,
    /// What is wrong, and what is expected instead.
    pub problem: String,
}

impl ImportError {
    fn new(line: u64, problem: impl Into<String>) -> Self {
        ImportError { line, problem: problem.into() }
    }
}

/// Reads the lines that `stormproof history` exports, or that a program writes to `/dev/facts`. Each fact's event is
/// its line. A plain fact belongs to process 0, unless it has a number under the key `process`.
pub fn read_facts(text: &str) -> Result<Vec<Observed>, ImportError> {
    let mut facts: Vec<Observed> = Vec::new();
    for (line, json) in (1..).zip(text.lines()).filter(|(_, json)| !json.trim().is_empty()) {
        let previous = facts.last().map_or(Time::ZERO, |seen| seen.at);
        if let Ok(seen) = serde_json::from_slice::<Observed>(json.as_bytes()) {
            if seen.at < previous {
                return Err(ImportError::new(line, "this fact is older than the one above: sort the lines by `at`"));
            }
            facts.push(Observed { event: line, ..seen });
            continue;
        }
        let fact = json::parse_fact(json.as_bytes())
            .map_err(|why| ImportError::new(line, format!("this line is no fact: {why}{}", jepsen_hint(json))))?;
        let process = u32::try_from(fact.number("process").unwrap_or(0))
            .map_err(|_| ImportError::new(line, "`process` must be a 32-bit number"))?;
        let at = previous.max(time_of(line));
        facts.push(Observed { at, process: ProcessId(process), incarnation: 1, event: line, mark: fact });
    }
    Ok(facts)
}

/// elle-cli has a JSON form of Jepsen's histories, which is one list of operations.
fn jepsen_hint(line: &str) -> &'static str {
    let is_jepsen = line.trim_start().starts_with('[') || line.contains("\"type\"") && line.contains("\"process\"");
    if is_jepsen { "; a history of Jepsen is read only as EDN, from a file whose name ends in .edn" } else { "" }
}

/// A fact without a time gets its line number in milliseconds.
fn time_of(line: u64) -> Time {
    Time(line * 1_000_000)
}

/// Checks that no text makes a reader panic, and that every error names a line of the text.
pub fn fuzz_history(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    let lines = 1..=text.split('\n').count() as u64;
    for read in [read_facts(&text), jepsen::read_edn(&text, &[]), jepsen::read_edn(&text, &["set"])] {
        match read {
            Ok(facts) => assert!(facts.is_sorted_by_key(|seen| seen.at), "oracles need facts in time order"),
            Err(error) => assert!(lines.contains(&error.line), "{error:?} names no line of the text"),
        }
    }
}
