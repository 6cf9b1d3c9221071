//! Exports histories as EDN, one operation per line, for Jepsen's checkers (Elle, Knossos).
//!
//! ```text
//! {:index 0, :type :invoke, :process 0, :f :read, :value ["k" nil], :time 1000000}
//! {:index 1, :type :ok, :process 0, :f :read, :value ["k" 17], :time 2000000}
//! ```
//!
//! - A client may have several operations open. A Jepsen process has only one, and none after an
//!   unknown outcome. So each line's `:process` is a number that is used for one operation at a time.
//! - Register operations have the value `[key value]`, as Jepsen's `independent` expects. A
//!   `cas` has `[key [expected new]]`, and is a `:fail` if it did not swap. "No value" is `nil`.
//! - A `txn` is a list of `[:append key value]` and `[:r key list]`, as Elle's list-append
//!   expects. A read with an unknown result has `nil`.
//! - For other actions, the invocation has the input and the completion has the output.
//! - An operation that never completed gets an `:info` when its client ends, or at the end of the history.
//! - A history with transactions records healing as an operation `:system.healed` of `:nemesis`.

use crate::panel::HEALED;
use component::facts::read;
use component::history::{History, Operation, Operations};
use component::oracle::Violation;
use contract::history::Outcome;
use contract::{Observed, Time, Value};
use std::collections::BTreeSet;
use std::fmt;
use std::io::{self, Write};

/// Why a history could not be exported.
#[derive(Debug)]
pub enum EdnError {
    /// The line could not be written: try again.
    Io(io::Error),
    /// The history is malformed.
    Facts(Violation),
}

/// Writes the client operations in `facts`; skips everything else.
pub fn write_edn(out: &mut dyn Write, facts: &[Observed]) -> Result<(), EdnError> {
    let mut export = Export {
        out,
        index: 0,
        operations: Operations::default(),
        free: BTreeSet::new(),
        processes: 0,
        has_transactions: false,
    };
    for seen in facts {
        export.take(seen)?;
    }
    let end = facts.last().map_or(Time(0), |seen| seen.at);
    export.leave_open(end, |_| true)
}

/// An open operation, and its number as a Jepsen process.
#[derive(Clone, Debug)]
struct Asked {
    process: u64,
    action: String,
    input: Value,
}

struct Export<'w> {
    out: &'w mut dyn Write,
    index: u64,
    operations: Operations<Asked>,
    /// Process numbers that have no open operation.
    free: BTreeSet<u64>,
    processes: u64,
    has_transactions: bool,
}

impl Export<'_> {
    fn take(&mut self, seen: &Observed) -> Result<(), EdnError> {
        if seen.mark.kind == "system.exit" {
            self.leave_open(seen.at, |operation| operation.client == seen.process)?;
            self.operations.abandon(seen.process);
        }
        if seen.mark.kind == HEALED && self.has_transactions {
            let fields = format!(":type :info, :process :nemesis, :f :{HEALED}, :value nil");
            writeln!(self.out, "{{:index {}, {fields}, :time {}}}", self.index, seen.at.0)?;
            self.index += 1;
        }
        match read("edn", seen)? {
            Some(History::Invoke { id, action, input }) => {
                self.has_transactions |= action == "txn";
                let process = self.free.pop_first().unwrap_or(self.processes);
                self.processes = self.processes.max(process + 1);
                let asked = Asked { process, action, input };
                self.line("invoke", &asked, &invocation_value(&asked), seen.at)?;
                Ok(self.operations.invoke("edn", id, asked, seen)?)
            }
            Some(History::Complete { id, outcome, output }) => {
                let operation = self.operations.complete("edn", id, seen)?;
                self.complete(&operation.note, outcome, &output, seen.at)
            }
            _ => Ok(()),
        }
    }

    fn complete(&mut self, asked: &Asked, outcome: Outcome, output: &Value, at: Time) -> Result<(), EdnError> {
        let unswapped = asked.action == "cas" && *output == Value::Flag(false);
        let kind = match outcome {
            Outcome::Unknown => return Ok(self.line("info", asked, &invocation_value(asked), at)?),
            Outcome::Failed => "fail",
            Outcome::Ok if unswapped => "fail",
            Outcome::Ok => "ok",
        };
        let value = if kind == "ok" { completion_value(asked, output) } else { invocation_value(asked) };
        self.free.insert(asked.process);
        Ok(self.line(kind, asked, &value, at)?)
    }

    /// Writes an `:info` for the open operations that `whose` selects: their outcome will never be known.
    fn leave_open(&mut self, at: Time, whose: impl Fn(&Operation<Asked>) -> bool) -> Result<(), EdnError> {
        let open = self.operations.open().filter(|(_, operation)| whose(operation));
        let open: Vec<Asked> = open.map(|(_, operation)| operation.note.clone()).collect();
        open.iter().try_for_each(|asked| Ok(self.line("info", asked, &invocation_value(asked), at)?))
    }

    fn line(&mut self, kind: &str, asked: &Asked, value: &str, at: Time) -> io::Result<()> {
        let Asked { process, action, .. } = asked;
        let index = self.index;
        let time = at.0;
        self.index += 1;
        let f = keyword(action);
        writeln!(
            self.out,
            "{{:index {index}, :type :{kind}, :process {process}, :f {f}, :value {value}, :time {time}}}"
        )
    }
}

/// The value of an invocation.
fn invocation_value(asked: &Asked) -> String {
    match (&*asked.action, &asked.input) {
        ("read", key) => format!("[{} nil]", edn(key)),
        ("txn", micros) => transaction(micros, false),
        ("write" | "cas", input) => register(input),
        (_, input) => edn(input),
    }
}

/// The value of a successful completion.
fn completion_value(asked: &Asked, output: &Value) -> String {
    match (&*asked.action, &asked.input) {
        ("read", key) => format!("[{} {}]", edn(key), or_nil(output)),
        ("txn", _) => transaction(output, true),
        ("write" | "cas", input) => register(input),
        _ => edn(output),
    }
}

fn register(input: &Value) -> String {
    match input {
        Value::List(parts) => match &parts[..] {
            [key, value] => format!("[{} {}]", edn(key), or_nil(value)),
            [key, expected, new] => format!("[{} [{} {}]]", edn(key), or_nil(expected), or_nil(new)),
            _ => edn(input),
        },
        _ => edn(input),
    }
}

fn transaction(micros: &Value, seen: bool) -> String {
    let Value::List(micros) = micros else { return edn(micros) };
    let micro = |micro: &Value| match micro {
        Value::List(parts) => match &parts[..] {
            [Value::Text(word), key, _] if word == "r" && !seen => format!("[:r {} nil]", edn(key)),
            [Value::Text(word), key, value] => format!("[{} {} {}]", keyword(word), edn(key), edn(value)),
            _ => edn(micro),
        },
        _ => edn(micro),
    };
    format!("[{}]", micros.iter().map(micro).collect::<Vec<_>>().join(" "))
}

/// The empty list means "no value" and becomes `nil`.
fn or_nil(value: &Value) -> String {
    match value {
        Value::List(values) if values.is_empty() => "nil".to_owned(),
        value => edn(value),
    }
}

/// A word as an EDN keyword, with `-` for characters that a keyword cannot have.
fn keyword(word: &str) -> String {
    let fit =
        |c: char| if c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.' | '?' | '!' | '*') { c } else { '-' };
    format!(":{}", word.chars().map(fit).collect::<String>())
}

fn edn(value: &Value) -> String {
    match value {
        Value::Flag(flag) => flag.to_string(),
        // Numbers beyond Clojure's `long` need an `N`.
        Value::Number(number) if *number > i64::MAX as u64 => format!("{number}N"),
        Value::Negative(_) | Value::Number(_) => value.to_string(),
        Value::Text(text) => quoted(text),
        Value::List(values) => format!("[{}]", values.iter().map(edn).collect::<Vec<_>>().join(" ")),
    }
}

fn quoted(text: &str) -> String {
    let mut quoted = String::from("\"");
    for c in text.chars() {
        match c {
            '"' => quoted.push_str("\\\""),
            '\\' => quoted.push_str("\\\\"),
            '\n' => quoted.push_str("\\n"),
            '\r' => quoted.push_str("\\r"),
            '\t' => quoted.push_str("\\t"),
            c if c.is_control() => quoted.push_str(&format!("\\u{:04x}", u32::from(c))),
            c => quoted.push(c),
        }
    }
    quoted.push('"');
    quoted
}

impl From<io::Error> for EdnError {
    fn from(error: io::Error) -> Self {
        EdnError::Io(error)
    }
}

impl From<Violation> for EdnError {
    fn from(violation: Violation) -> Self {
        EdnError::Facts(violation)
    }
}

impl fmt::Display for EdnError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            EdnError::Io(error) => write!(f, "{error}"),
            EdnError::Facts(violation) => write!(f, "{violation}"),
        }
    }
}

impl std::error::Error for EdnError {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        match self {
            EdnError::Io(error) => Some(error),
            EdnError::Facts(violation) => Some(violation),
        }
    }
}
