//! Turns `tracing` events with the field `fact` into marks. All events also go to the program's own subscriber,
//! and are printed if it has none.

use super::subscriber;
use contract::{Mark, Value};
use std::fmt::{Debug, Write};
use std::sync::OnceLock;
use tracing::dispatcher::{self, DefaultGuard, Dispatch};
use tracing::field::{Field, Visit};
use tracing::level_filters::LevelFilter;
use tracing::span::{Attributes, Id, Record};
use tracing::subscriber::Interest;
use tracing::{Event, Level, Metadata, Subscriber};
use tracing_core::span::Current;

/// The field that has the kind of the mark.
const FACT: &str = "fact";

static LISTENER: OnceLock<Dispatch> = OnceLock::new();

/// Subscribes for this thread only, so that the program can still install its global subscriber.
pub(super) fn listen() -> DefaultGuard {
    dispatcher::set_default(LISTENER.get_or_init(|| Dispatch::new(Listener)))
}

struct Listener;

fn is_fact(metadata: &Metadata<'_>) -> bool {
    metadata.is_event() && metadata.fields().field(FACT).is_some()
}

/// Does not depend on whether output is shown, because that must not change the run.
fn is_printed(metadata: &Metadata<'_>) -> bool {
    metadata.is_event() && *metadata.level() <= Level::INFO
}

fn forward(call: impl FnOnce(&Dispatch)) {
    if let Some(global) = subscriber::known() {
        call(global);
    }
}

impl Subscriber for Listener {
    /// `tracing` asks the program's subscribers too, and calls `enabled` if any of them is interested.
    fn register_callsite(&self, metadata: &'static Metadata<'static>) -> Interest {
        if is_fact(metadata) || is_printed(metadata) { Interest::sometimes() } else { Interest::never() }
    }

    /// `tracing` asks this whenever a subscriber is made.
    fn max_level_hint(&self) -> Option<LevelFilter> {
        if LISTENER.get().is_some() {
            subscriber::note_new();
        }
        None
    }

    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        let global = subscriber::global();
        is_fact(metadata) || global.map_or_else(|| is_printed(metadata), |global| global.enabled(metadata))
    }

    fn event(&self, event: &Event<'_>) {
        let metadata = event.metadata();
        if is_fact(metadata) {
            let mut fields = Fields(Mark::new(""));
            event.record(&mut fields);
            super::handle::mark(&fields.0);
            if !subscriber::known().is_some_and(|global| global.enabled(metadata)) {
                return;
            }
        }
        if let Some(global) = subscriber::known() {
            return global.event(event);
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

    fn new_span(&self, span: &Attributes<'_>) -> Id {
        subscriber::known().map_or(Id::from_u64(u64::MAX), |global| global.new_span(span))
    }
    fn record(&self, span: &Id, values: &Record<'_>) {
        forward(|global| global.record(span, values));
    }
    fn record_follows_from(&self, span: &Id, follows: &Id) {
        forward(|global| global.record_follows_from(span, follows));
    }
    fn enter(&self, span: &Id) {
        forward(|global| global.enter(span));
    }
    fn exit(&self, span: &Id) {
        forward(|global| global.exit(span));
    }
    fn clone_span(&self, span: &Id) -> Id {
        subscriber::known().map_or_else(|| span.clone(), |global| global.clone_span(span))
    }
    fn try_close(&self, span: Id) -> bool {
        subscriber::known().is_some_and(|global| global.try_close(span))
    }
    fn current_span(&self) -> Current {
        subscriber::known().map_or_else(Current::none, Dispatch::current_span)
    }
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
