//! Turns `tracing` events with the field `fact` into facts. All events also go to the program's own subscriber,
//! and are printed if it has none.

use super::{downcast, subscriber};
use contract::{Fact, Value};
use std::any::TypeId;
use std::cell::Cell;
use std::fmt::{Debug, Write};
use std::sync::OnceLock;
use tracing::dispatcher::{self, DefaultGuard, Dispatch};
use tracing::field::{Field, Visit};
use tracing::level_filters::LevelFilter;
use tracing::span::{Attributes, Id, Record};
use tracing::subscriber::{Interest, NoSubscriber};
use tracing::{Event, Level, Metadata, Subscriber};
use tracing_core::span::Current;

/// The field that has the kind of the fact.
const FACT: &str = "fact";

static LISTENER: OnceLock<Dispatch> = OnceLock::new();
/// The only pointer to that function that a copy keeps. All others lead to [`set_scoped`].
pub static SET_DEFAULT: fn(&Dispatch) -> DefaultGuard = dispatcher::set_default;

thread_local! {
    /// Whether the subscriber that is being made is ours.
    static IS_WRAPPING: Cell<bool> = const { Cell::new(false) };
}

/// Subscribes for this thread only, so that the program can still install its global subscriber.
pub(super) fn listen() -> DefaultGuard {
    dispatcher::set_default(LISTENER.get_or_init(|| Dispatch::new(Listener { scoped: None })))
}

/// Takes the place of `set_default` in a copy, and puts a listener in front of each scoped subscriber.
pub fn set_scoped(dispatch: &Dispatch) -> DefaultGuard {
    // A direct call would be redirected too.
    let set_default = std::hint::black_box(&SET_DEFAULT);
    if dispatch.is::<Listener>() {
        return set_default(dispatch);
    }
    IS_WRAPPING.set(true);
    let listener = Dispatch::new(Listener { scoped: Some(dispatch.clone()) });
    IS_WRAPPING.set(false);
    set_default(&listener)
}

/// Link-time optimisation leaves no call of `set_default` to redirect.
fn check_is_heard(fact: &Metadata<'_>) {
    // Inside a call of a subscriber, the default appears to be none.
    let is_heard = dispatcher::get_default(|default| default.is::<Listener>() || default.is::<NoSubscriber>());
    assert!(
        is_heard,
        "a `tracing` subscriber hides the fact at {}:{}: build without `lto`, or use `hosted::report`",
        fact.file().unwrap_or_default(),
        fact.line().unwrap_or_default()
    );
}

struct Listener {
    /// `None` stands for the global subscriber.
    scoped: Option<Dispatch>,
}

fn is_fact(metadata: &Metadata<'_>) -> bool {
    metadata.is_event() && metadata.fields().field(FACT).is_some()
}

/// Does not depend on whether output is shown, because that must not change the run.
fn is_printed(metadata: &Metadata<'_>) -> bool {
    metadata.is_event() && *metadata.level() <= Level::INFO
}

impl Listener {
    /// The program's own subscriber, if it has been found.
    fn known(&self) -> Option<&Dispatch> {
        self.scoped.as_ref().or_else(|| subscriber::known())
    }

    fn forward(&self, call: impl FnOnce(&Dispatch)) {
        if let Some(own) = self.known() {
            call(own);
        }
    }
}

impl Subscriber for Listener {
    /// `tracing` asks the program's subscribers too, and calls `enabled` if any of them is interested.
    fn register_callsite(&self, metadata: &'static Metadata<'static>) -> Interest {
        if is_fact(metadata) {
            check_is_heard(metadata);
        }
        if is_fact(metadata) || is_printed(metadata) { Interest::sometimes() } else { Interest::never() }
    }

    /// `tracing` asks this whenever a subscriber is made.
    fn max_level_hint(&self) -> Option<LevelFilter> {
        if LISTENER.get().is_some() && !IS_WRAPPING.get() {
            subscriber::note_new();
        }
        None
    }

    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        let own = self.scoped.as_ref().or_else(|| subscriber::global());
        is_fact(metadata) || own.map_or_else(|| is_printed(metadata), |own| own.enabled(metadata))
    }

    fn event(&self, event: &Event<'_>) {
        let metadata = event.metadata();
        if is_fact(metadata) {
            let mut fields = Fields(Fact::new(""));
            event.record(&mut fields);
            super::handle::mark(&fields.0);
            if !self.known().is_some_and(|own| own.enabled(metadata)) {
                return;
            }
        }
        if let Some(own) = self.known() {
            return own.event(event);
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
        self.known().map_or(Id::from_u64(u64::MAX), |own| own.new_span(span))
    }
    fn record(&self, span: &Id, values: &Record<'_>) {
        self.forward(|own| own.record(span, values));
    }
    fn record_follows_from(&self, span: &Id, follows: &Id) {
        self.forward(|own| own.record_follows_from(span, follows));
    }
    fn enter(&self, span: &Id) {
        self.forward(|own| own.enter(span));
    }
    fn exit(&self, span: &Id) {
        self.forward(|own| own.exit(span));
    }
    fn clone_span(&self, span: &Id) -> Id {
        self.known().map_or_else(|| span.clone(), |own| own.clone_span(span))
    }
    fn try_close(&self, span: Id) -> bool {
        self.known().is_some_and(|own| own.try_close(span))
    }
    fn current_span(&self) -> Current {
        self.known().map_or_else(Current::none, Dispatch::current_span)
    }
    unsafe fn downcast_raw(&self, id: TypeId) -> Option<*const ()> {
        if id == TypeId::of::<Self>() {
            return Some(std::ptr::from_ref(self).cast());
        }
        downcast::find(self.scoped.as_ref().or_else(|| subscriber::global())?, id)
    }
}

struct Fields(Fact);

impl Fields {
    fn add(&mut self, field: &Field, value: Value) {
        match (field.name(), value) {
            (FACT, Value::Text(kind)) => self.0.kind = kind.into(),
            (name, value) => self.0.fields.push((name.into(), value)),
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

/// `tracing` has no lists, so `?numbers` is read back from its text. So are signed numbers.
fn parse(text: String) -> Value {
    let number = |text: &str| Value::parse_integer(text).filter(|number| number.to_string() == text);
    let list = || {
        let inside = text.strip_circumfix('[', ']')?;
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
        assert_eq!(parse("-7".into()), Value::Negative(-7));
        for text in ["-0", "007", "+7", "[a]", "[1, x]", "1.5", ""] {
            assert_eq!(parse(text.into()), Value::from(text));
        }
    }
}
