//! Turns `tracing` events with the field `fact` into marks, and prints the others if output is shown.

use contract::{Mark, Value};
use std::fmt::{Debug, Write};
use std::sync::LazyLock;
use tracing::dispatcher::{self, DefaultGuard, Dispatch};
use tracing::field::{Field, Visit};
use tracing::span::{Attributes, Id, Record};
use tracing::{Event, Level, Metadata, Subscriber};

/// The field that has the kind of the mark.
const FACT: &str = "fact";

/// Subscribes for this thread only, so that the program can still install its global subscriber.
pub(super) fn listen() -> DefaultGuard {
    static LISTENER: LazyLock<Dispatch> = LazyLock::new(|| Dispatch::new(Listener));
    dispatcher::set_default(&LISTENER)
}

struct Listener;

impl Subscriber for Listener {
    /// Does not depend on whether output is shown, because that must not change the run.
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        metadata.is_event() && (*metadata.level() <= Level::INFO || metadata.fields().field(FACT).is_some())
    }

    fn event(&self, event: &Event<'_>) {
        let metadata = event.metadata();
        if metadata.fields().field(FACT).is_some() {
            let mut fields = Fields(Mark::new(""));
            event.record(&mut fields);
            return super::handle::mark(&fields.0);
        }
        let mut line = format!("{} {}:", metadata.level(), metadata.target());
        event.record(&mut |field: &Field, value: &dyn Debug| match field.name() {
            "message" => drop(write!(line, " {value:?}")),
            name => drop(write!(line, " {name}={value:?}")),
        });
        line.push('\n');
        // SAFETY: the listener exists only in a copy, and the line has that length.
        unsafe { super::call(libc::SYS_write, [2, line.as_ptr() as usize, line.len()]) };
    }

    fn new_span(&self, _: &Attributes<'_>) -> Id {
        Id::from_u64(1)
    }
    fn record(&self, _: &Id, _: &Record<'_>) {}
    fn record_follows_from(&self, _: &Id, _: &Id) {}
    fn enter(&self, _: &Id) {}
    fn exit(&self, _: &Id) {}
}

struct Fields(Mark);

impl Fields {
    fn add(&mut self, field: &Field, value: Value) {
        match (field.name(), value) {
            (FACT, Value::Text(kind)) => self.0.kind = kind.into(),
            (name, value) => self.0.facts.push((name.into(), value)),
        }
    }
}

impl Visit for Fields {
    fn record_u64(&mut self, field: &Field, value: u64) {
        self.add(field, value.into());
    }

    fn record_bool(&mut self, field: &Field, value: bool) {
        self.add(field, value.into());
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        self.add(field, value.into());
    }

    fn record_debug(&mut self, field: &Field, value: &dyn Debug) {
        self.add(field, parse(format!("{value:?}")));
    }
}

/// `tracing` has no lists, so `?numbers` is read back from its text. So are signed numbers that are not negative.
fn parse(text: String) -> Value {
    let number = |text: &str| text.parse().ok().filter(|number: &u64| number.to_string() == text).map(Value::Number);
    let list = || {
        let inside = text.strip_prefix('[')?.strip_suffix(']')?;
        inside.split_terminator(", ").map(number).collect::<Option<_>>().map(Value::List)
    };
    number(&text).or_else(list).unwrap_or(Value::Text(text))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_numbers_and_lists_of_numbers_are_read_back() {
        assert_eq!(parse("[]".into()), Value::List(Vec::new()));
        assert_eq!(parse("[1, 20]".into()), Value::from(vec![1_u64, 20]));
        assert_eq!(parse("7".into()), Value::Number(7));
        for text in ["-7", "007", "+7", "[a]", "[1, x]", "1.5", ""] {
            assert_eq!(parse(text.into()), Value::from(text));
        }
    }
}
