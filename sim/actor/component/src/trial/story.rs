//! Histories as text: one fact per line, with the expected violation.

use crate::oracle::{DynOracle, OracleKind, Violation};
use contract::{Fact, Observed, ProcessId, Time, Value};
use std::borrow::Cow;

/// Runs a new oracle on `story`, and panics unless it reports violations exactly where the story expects them.
///
/// ```text
/// edge    custody.stored place=edge-0/active ids=[17]
/// edge#2  custody.found place=edge-0/active ids=[]      <- E1
/// ```
///
/// `edge` is a process: `edge7` would be process 7, and a name without a number gets one of its own. `edge#2` is its
/// second incarnation. `<- E1` means that this line is the first to break E1, and ends the story. A line may also be
///
/// - `pending TEXT`: the oracle waits for something, and says so with these words; `pending nothing`: it does not wait;
/// - `excuse edge`: this process stays broken for good;
/// - `finish`: the run ends here;
/// - `# ...`: a comment.
///
/// Numbers are numbers, `true` and `false` are flags, `[...]` is a list, everything else is text. Spaces or commas
/// separate the items of a list, but a comma inside a word of text belongs to it. The line number is
/// the event's number and its time in milliseconds.
#[track_caller]
pub fn check(oracle: OracleKind, story: &str) {
    let mut told = (oracle.make)();
    for (number, line) in (1..).zip(story.lines()) {
        let (line, verdict) = match line.split_once("<-") {
            Some((line, verdict)) => (line.trim(), Some(verdict.trim())),
            None => (line.trim(), None),
        };
        match (tell(&mut *told, line, number), verdict) {
            (Ok(()), None) => {}
            (Err(violation), Some(invariant)) => {
                assert_eq!(violation.invariant, invariant, "line {number}: {violation}");
                return check_evidence(&oracle, &violation, line, number);
            }
            (Err(violation), None) => {
                panic!("line {number} is legal, but the oracle rejected it: {violation}\n{story}")
            }
            (Ok(()), Some(invariant)) => {
                panic!("line {number} breaks {invariant}, but the oracle accepted it\n{story}")
            }
        }
    }
}

fn tell(oracle: &mut dyn DynOracle, line: &str, number: u64) -> Result<(), Violation> {
    match line.split_once(' ').map_or((line, ""), |(word, rest)| (word, rest.trim())) {
        ("" | "#", _) => Ok(()),
        ("finish", _) => oracle.finish(),
        ("excuse", name) => {
            oracle.excuse(process(name));
            Ok(())
        }
        ("pending", words) => {
            let pending = oracle.pending();
            let as_told = pending.as_ref().map_or(words == "nothing", |sentence| sentence.contains(words));
            assert!(as_told, "line {number}: waits for {words:?} was told, and it waits for {pending:?}");
            Ok(())
        }
        (process, fact) => oracle.observe(&parse(process, fact, number)),
    }
}

/// Checks that a violation has everything that a report needs.
fn check_evidence(oracle: &OracleKind, violation: &Violation, line: &str, number: u64) {
    assert_eq!(violation.oracle, oracle.name);
    assert!(oracle.invariants.contains(&violation.invariant), "{} is declared", violation.invariant);
    assert!(!violation.description.is_empty() && !violation.shape.is_empty());
    let digits = violation.shape.chars().any(|c| c.is_ascii_digit());
    assert!(!digits, "a shape has no identities: {}", violation.shape);
    assert!(violation.events.is_sorted(), "oldest first: {:?}", violation.events);
    if line != "finish" {
        assert_eq!(violation.events.last(), Some(&number), "the offending fact is the last of the evidence");
    }
}

/// The facts of a story that expects no violations.
pub fn observed(story: &str) -> Vec<Observed> {
    let lines = (1..).zip(story.lines().map(str::trim));
    let facts = lines.filter_map(|(number, line)| Some((number, line.split_once(' ')?)));
    facts.map(|(number, (process, fact))| parse(process, fact.trim(), number)).collect()
}

fn process(name: &str) -> ProcessId {
    let number = name.trim_start_matches(|c: char| !c.is_ascii_digit());
    let of_letters = || name.bytes().fold(0, |number: u32, letter| number.wrapping_mul(31).wrapping_add(letter.into()));
    ProcessId(number.parse().unwrap_or_else(|_| of_letters()))
}

fn parse(process: &str, fact: &str, number: u64) -> Observed {
    let (name, incarnation) = process.split_once('#').unwrap_or((process, "1"));
    let (kind, facts) = fact.split_once(' ').unwrap_or((fact, ""));
    Observed {
        at: Time(number * 1_000_000),
        process: self::process(name),
        incarnation: incarnation.parse().expect("an incarnation is a number"),
        event: number,
        mark: Fact { kind: Cow::Owned(kind.to_owned()), fields: parse_facts(facts) },
    }
}

fn parse_facts(text: &str) -> Vec<(Cow<'static, str>, Value)> {
    let mut facts = Vec::new();
    let mut rest = text.trim();
    while let Some((name, after)) = rest.split_once('=') {
        let (value, after) = parse_value(after, false);
        facts.push((Cow::Owned(name.to_owned()), value));
        rest = after;
    }
    assert!(rest.is_empty(), "not a fact: {rest}");
    facts
}

/// The value that `text` begins with, and what comes after it.
fn parse_value(text: &str, is_item: bool) -> (Value, &str) {
    if let Some(mut rest) = text.strip_prefix('[').map(str::trim_start) {
        let mut values = Vec::new();
        while !rest.starts_with(']') {
            assert!(!rest.is_empty(), "a list without an end: {text}");
            let (value, after) = parse_value(rest, true);
            values.push(value);
            rest = after.trim_prefix(',').trim_start();
        }
        return (Value::List(values), rest[1..].trim_start());
    }
    let word = &text[..text.find([' ', ']']).unwrap_or(text.len())];
    let (word, rest) = text.split_at(if is_item { first_item(word).len() } else { word.len() });
    let value = match word {
        "true" => Value::Flag(true),
        "false" => Value::Flag(false),
        word => Value::parse_integer(word).unwrap_or_else(|| word.into()),
    };
    (value, rest.trim_start())
}

/// The start of a word in a list, up to a comma that separates two items.
fn first_item(word: &str) -> &str {
    match word.split_once(',') {
        Some((item, _)) if item.parse::<u64>().is_ok() || item.parse::<bool>().is_ok() => item,
        _ => word.split_once(",[").map_or(word.trim_end_matches(','), |(item, _)| item),
    }
}
