//! Catches panics inside a simulated world, so that they are reported like other failures.
//!
//! The panic hook is global. It is installed once and is silent only on threads that are inside [`caught`]. The
//! thread-local is set only during such a call, so it carries no state from one run to the next.

use crate::places::{self, Symbols};
use crate::program;
use std::cell::RefCell;
use std::fmt::{Display, Formatter};
use std::panic::{self, AssertUnwindSafe, PanicHookInfo};
use std::path::Path;
use std::sync::Once;

/// A panic that was caught.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Caught {
    pub message: String,
    /// The source file and the line, where known.
    pub place: String,
    /// The component's line that called the framework or a library, if the panic was there.
    pub caller: Option<String>,
}

/// As in `no number lies below zero (sim/contract/src/context.rs:81, called from src/lib.rs:17)`.
impl Display for Caught {
    fn fmt(&self, f: &mut Formatter<'_>) -> std::fmt::Result {
        let Caught { message, place, caller } = self;
        match caller {
            Some(caller) => write!(f, "{message} ({place}, called from {caller})"),
            None => write!(f, "{message} ({place})"),
        }
    }
}

impl Caught {
    /// Identifies panics of the same kind: the source file, and the message without its numbers.
    pub fn signature(&self) -> String {
        let file = self.place.rsplit_once(':').map_or(&*self.place, |(file, _)| file);
        format!("panic in {file}: {}", without_numbers(self.message.lines().next().unwrap_or_default()))
    }
}

/// Replaces each number with `#`, so that failures of the same kind have the same text.
pub fn without_numbers(sentence: &str) -> String {
    let mut shape = String::new();
    for c in sentence.chars() {
        let c = if c.is_ascii_digit() { '#' } else { c };
        if !(c == '#' && shape.ends_with('#')) {
            shape.push(c);
        }
    }
    shape
}

thread_local! {
    static WATCHED: RefCell<Option<Caught>> = const { RefCell::new(None) };
    /// Finding a line takes long, and a sweep may meet the same panic thousands of times.
    static SYMBOLS: RefCell<Symbols> = RefCell::default();
}

/// Whether [`caught`] would catch a panic on this thread now. For panic hooks that do more than print.
pub fn is_watched() -> bool {
    WATCHED.with(|watched| watched.borrow().is_some())
}

static HOOK: Once = Once::new();

/// Runs `body`; a panic in it becomes an error and prints nothing.
///
/// After a panic, whatever `body` changed may be inconsistent: inspect it, but do not continue with it.
pub fn caught<T>(body: impl FnOnce() -> T) -> Result<T, Caught> {
    HOOK.call_once(install);
    let nothing = Caught::default();
    WATCHED.with(|watched| *watched.borrow_mut() = Some(nothing.clone()));
    let result = panic::catch_unwind(AssertUnwindSafe(body));
    let seen = WATCHED.with(|watched| watched.borrow_mut().take());
    // A hosted program has a panic hook of its own, and unwinds with what that found.
    result.map_err(|payload| payload.downcast().map_or_else(|_| seen.unwrap_or(nothing), |caught| *caught))
}

fn install() {
    let usual = panic::take_hook();
    panic::set_hook(Box::new(move |info| match is_watched() {
        true => WATCHED.with(|watched| *watched.borrow_mut() = Some(describe(info))),
        false => usual(info),
    }));
}

fn describe(info: &PanicHookInfo<'_>) -> Caught {
    let message = info.payload_as_str().unwrap_or("a panic without a message").to_owned();
    let place =
        info.location().map_or_else(String::new, |at| format!("{}:{}", at.file().replace('\\', "/"), at.line()));
    let own = info.location().is_none_or(|at| places::is_own(Path::new(at.file())));
    // A traced rerun meets thousands of panics, and nobody reads them.
    Caught { message, place, caller: if own || program::is_twin() { None } else { caller() } }
}

/// The innermost line of a component on the call stack.
fn caller() -> Option<String> {
    let all = SYMBOLS.with(|places| places.borrow_mut().of(&places::here()));
    all.first().map(|place| format!("{}:{}", place.file, place.line))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_panic_is_caught_with_its_message_and_place_and_grouped_without_numbers() {
        let caught = caught(|| -> u32 { panic!("record 17 of 23 is gone") }).unwrap_err();
        assert_eq!(caught.message, "record 17 of 23 is gone");
        assert!(caught.place.contains("panics.rs:"), "{}", caught.place);
        assert!(caught.signature().ends_with("panics.rs: record # of # is gone"), "{}", caught.signature());
    }
}
