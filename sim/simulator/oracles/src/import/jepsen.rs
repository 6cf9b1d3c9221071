//! Turns the operations of a Jepsen history into facts. It is the inverse of [`crate::edn`].

use super::ImportError;
use super::syntax::{Content, Form, Parser};
use crate::keyed::pair;
use crate::linearizability::register::nothing;
use crate::panel::{HEALED, healing};
use component::Facts;
use component::history::History;
use contract::history::Outcome;
use contract::{Observed, ProcessId, Time, Value};
use std::collections::BTreeMap;

/// The key of all operations in a history that has no keys.
const ONLY_KEY: &str = "x";

/// One map of a history.
struct Entry {
    line: u64,
    process: u32,
    /// An invocation has no outcome.
    outcome: Option<Outcome>,
    function: String,
    value: Value,
    time: Option<Time>,
}

/// How a history's functions and values are to be understood.
struct Dialect {
    /// The actions that `:read` and `:add` stand for.
    read: &'static str,
    add: &'static str,
    /// Whether values have the form `[key value]`, as with Jepsen's `independent`.
    has_keys: bool,
}

/// Reads a sequence of maps, or one list of them. Each fact's event is its line.
///
/// Registers, sets and counters all use `:read`, so the names of the `oracles` say which of them is meant.
pub fn read_edn(text: &str, oracles: &[&str]) -> Result<Vec<Observed>, ImportError> {
    let entries = entries(text)?;
    let dialect = Dialect::of(&entries, oracles);
    let mut open: BTreeMap<u32, (u64, String)> = BTreeMap::new();
    let mut facts = Vec::new();
    let mut at = Time::ZERO;
    for (id, entry) in (0..).zip(entries) {
        let Entry { line, process, outcome, function, value, time } = entry;
        if function == HEALED {
            at = at.max(time.unwrap_or(at));
            facts.push(Observed { event: line, ..healing(at) });
            continue;
        }
        let fact = if let Some(outcome) = outcome {
            let Some((id, function)) = open.remove(&process) else {
                if outcome == Outcome::Unknown {
                    continue; // Jepsen also uses `:info` for remarks that belong to no operation.
                }
                return Err(ImportError::new(
                    line,
                    format!("process {process} has no open operation: add its :invoke"),
                ));
            };
            History::Complete { id, outcome, output: dialect.output(&function, value) }
        } else {
            let (action, input) = dialect.request(&function, value);
            let action = action.to_owned();
            open.insert(process, (id, function));
            History::Invoke { id, action, input }
        };
        at = at.max(time.unwrap_or_else(|| super::time_of(line)));
        facts.push(Observed { at, process: ProcessId(process), incarnation: 1, event: line, mark: fact.into_fact() });
    }
    Ok(facts)
}

fn entries(text: &str) -> Result<Vec<Entry>, ImportError> {
    let mut parser = Parser::new(text);
    let mut entries = Vec::new();
    while let Some(form) = parser.next_form()? {
        let maps = if let Content::Sequence(maps) = form.content { maps } else { vec![form] };
        for map in maps {
            entries.extend(entry(map)?);
        }
    }
    Ok(entries)
}

/// Reads one map. The nemesis injects faults and is no client, so its maps give `None`, except that of healing.
fn entry(Form { line, content }: Form) -> Result<Option<Entry>, ImportError> {
    let error = |problem| Err(ImportError::new(line, problem));
    let Content::Map(items) = content else {
        return error("an operation is a map, such as {:process 0, :type :invoke, :f :read, :value nil}");
    };
    // Elle's examples leave out the process and the function.
    let mut entry = Entry { line, process: 0, outcome: None, function: "txn".to_owned(), value: nothing(), time: None };
    let mut kind = String::new();
    let items = Vec::from_iter(items.into_iter().map(Form::into_value));
    let is_healing = items.iter().any(|item| matches!(item, Value::Text(word) if word == HEALED));
    let mut items = items.into_iter();
    while let Some((key, value)) = items.next().zip(items.next()) {
        let Value::Text(key) = key else { continue };
        match (&*key, value) {
            ("process", Value::Text(_)) if is_healing => {}
            ("process", Value::Text(name)) if name == "nemesis" => return Ok(None),
            ("process", Value::Number(number)) if number <= u32::MAX.into() => entry.process = number as u32,
            ("process", _) => return error(":process must be a 32-bit number or :nemesis"),
            ("type", Value::Text(word)) => kind = word,
            ("f", Value::Text(word)) => entry.function = word,
            ("time", Value::Number(nanos)) => entry.time = Some(Time(nanos)),
            ("value", value) => entry.value = value,
            _ => {}
        }
    }
    entry.outcome = match &*kind {
        "invoke" => None,
        "ok" => Some(Outcome::Ok),
        "fail" => Some(Outcome::Failed),
        "info" => Some(Outcome::Unknown),
        _ => return error(":type must be :invoke, :ok, :fail or :info"),
    };
    Ok(Some(entry))
}

impl Dialect {
    fn of(entries: &[Entry], oracles: &[&str]) -> Self {
        // Our own exports name the reads of each model differently, and may mix models.
        let is_ours = entries.iter().any(|entry| matches!(&*entry.function, "members" | "sum"));
        let (read, add) = match (is_ours, oracles.contains(&"set"), oracles.contains(&"counter")) {
            (false, true, _) => ("members", "insert"),
            (false, false, true) => ("sum", "add"),
            _ => ("read", "add"),
        };
        let has_keys = entries.iter().all(|entry| match (&*entry.function, entry.outcome) {
            ("cas", None) => pair(&entry.value).is_some_and(|(_, values)| pair(values).is_some()),
            ("add", None) if read == "read" => true,
            ("read" | "write" | "add", None) | ("read", Some(Outcome::Ok)) => pair(&entry.value).is_some(),
            _ => true,
        });
        Dialect { read, add, has_keys }
    }

    /// The action and the input of an invocation.
    fn request<'f>(&self, function: &'f str, value: Value) -> (&'f str, Value) {
        let (key, argument) = self.split(&value);
        let held = Value::Flag(true);
        match (function, pair(argument)) {
            ("read", _) => (self.read, key),
            ("write", _) => ("write", Value::List(vec![key, argument.clone()])),
            ("add", _) => (self.add, Value::List(vec![key, argument.clone()])),
            ("cas", Some((old, new))) => ("cas", Value::List(vec![key, old.clone(), new.clone()])),
            ("acquire", _) if *argument == nothing() => ("cas", Value::List(vec![key, nothing(), held])),
            ("release", _) if *argument == nothing() => ("cas", Value::List(vec![key, held, nothing()])),
            _ => (function, value),
        }
    }

    fn output(&self, function: &str, value: Value) -> Value {
        match function {
            "read" => self.split(&value).1.clone(),
            // Jepsen reports a `cas` that did not swap as a failure, whose output is ignored.
            "cas" | "acquire" | "release" => Value::Flag(true),
            _ => value,
        }
    }

    fn split<'v>(&self, value: &'v Value) -> (Value, &'v Value) {
        match pair(value) {
            Some((key, argument)) if self.has_keys => (key.clone(), argument),
            _ => (ONLY_KEY.into(), value),
        }
    }
}
