//! Catches panics inside a simulated world, so that they are reported like other failures.
//!
//! The panic hook is global. It is installed once and is silent only on threads that are inside [`caught`]. The
//! thread-local is set only during such a call, so it carries no state from one run to the next.

use crate::failure::blame::Blame;
use crate::failure::places;
use crate::failure::places::Symbols;
use crate::program;
use std::any::Any;
use std::cell::RefCell;
use std::fmt::{Display, Formatter};
use std::panic::{self, AssertUnwindSafe, Location, PanicHookInfo};
use std::path::Path;
use std::sync::Once;

/// A panic that was caught, or another failure that ends a run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Caught {
    /// The message of the panic, or the simulator's own words about the failure.
    pub message: String,
    /// The error that the program has named, in its own words. It is also in `quote`.
    pub error: Option<String>,
    /// The program's own lines, without secrets and otherwise as it wrote them.
    pub quote: Vec<String>,
    /// What the signature has in place of the message. It is not meant for reading: words may be missing.
    pub shape: Option<String>,
    /// The source file and the line, where known.
    pub place: String,
    /// The component's line that called the framework or a library, if the panic was there.
    pub caller: Option<String>,
}

/// As in `no number lies below zero (sim/actor/contract/src/context.rs:81, called from src/lib.rs:17)`, and then the quote.
impl Display for Caught {
    fn fmt(&self, f: &mut Formatter<'_>) -> std::fmt::Result {
        let Caught { message, error, quote, place, caller, .. } = self;
        let (first, rest) = message.split_at(message.find('\n').unwrap_or(message.len()));
        let named = error.as_ref().map_or_default(|error| format!(": {error}"));
        let caller = caller.as_ref().map_or_default(|caller| format!(", called from {caller}"));
        write!(f, "{first}{named}{rest} ({place}{caller})")?;
        let is_shown = quote == error.as_slice();
        quote.iter().filter(|_| !is_shown).try_for_each(|line| write!(f, "\n  | {line}"))
    }
}

impl Caught {
    /// A failure that quotes nothing.
    pub fn new(message: String, place: String) -> Caught {
        Caught { message, place, ..Caught::default() }
    }

    /// Identifies panics of the same kind: the source file, and the message without its numbers.
    pub fn signature(&self) -> String {
        let file = self.place.rsplit_once(':').map_or(&*self.place, |(file, _)| file);
        format!("panic in {file}: {}", self.shape())
    }

    /// The first line of the shape or else of the message, without its numbers.
    pub(crate) fn shape(&self) -> String {
        without_numbers(self.shape.as_ref().unwrap_or(&self.message).lines().next().unwrap_or_default())
    }
}

/// Why a handler was unwound. The code that detects the problem chooses the variant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Interruption {
    /// The run cannot go on.
    Failed(Blame),
    /// A program acted differently when its inputs were replayed.
    Diverged,
    /// The run has taken too much real time.
    Late,
}

/// The payload of a panic whose reason is known.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Unwound {
    /// Why the run was ended.
    pub reason: Interruption,
    /// The message and the place to report.
    pub caught: Caught,
}

impl Interruption {
    /// The payload with which to unwind for this reason.
    pub fn payload(self, caught: Caught) -> Box<dyn Any + Send> {
        Box::new(Unwound { reason: self, caught })
    }

    /// Ends the run on this thread. Outside a simulated run, this is an ordinary panic.
    #[cold]
    #[track_caller]
    pub fn raise(self, message: impl Display) -> ! {
        assert!(is_watched(), "{message}");
        let is_machine = self == Interruption::Failed(Blame::Machine);
        let place = if is_machine { "a limit of this machine".to_owned() } else { place(Location::caller()) };
        let caught = Caught::new(message.to_string(), place);
        panic::resume_unwind(self.payload(caught))
    }

    /// Runs `body`, and gives this reason to a panic in it that has none.
    #[inline]
    pub fn unless_stated<T>(self, body: impl FnOnce() -> T) -> T {
        panic::catch_unwind(AssertUnwindSafe(body)).unwrap_or_else(|payload| {
            WATCHED.with_borrow_mut(|watched| {
                if let Some(seen) = watched.as_mut().filter(|seen| seen.reason != Interruption::Failed(Blame::Limit)) {
                    seen.reason = self;
                }
            });
            panic::resume_unwind(payload)
        })
    }
}

impl Unwound {
    fn by_program(caught: Caught) -> Unwound {
        Unwound { reason: Interruption::Failed(Blame::Program), caught }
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
    static WATCHED: RefCell<Option<Unwound>> = const { RefCell::new(None) };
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
pub fn caught<T>(body: impl FnOnce() -> T) -> Result<T, Box<Caught>> {
    caught_with_reason(body).map_err(|unwound| Box::new(unwound.caught))
}

/// Like [`caught`], and also says why the body was unwound.
pub(crate) fn caught_with_reason<T>(body: impl FnOnce() -> T) -> Result<T, Box<Unwound>> {
    HOOK.call_once(install);
    let unknown = || Unwound::by_program(Caught::default());
    WATCHED.set(Some(unknown()));
    let result = panic::catch_unwind(AssertUnwindSafe(body));
    let seen = WATCHED.take();
    // A payload that describes itself has bypassed the hook.
    result.map_err(|payload| match payload.downcast::<Unwound>() {
        Ok(unwound) => unwound,
        Err(other) => {
            Box::new(other.downcast().map_or_else(|_| seen.unwrap_or_else(unknown), |it| Unwound::by_program(*it)))
        }
    })
}

fn install() {
    let usual = panic::take_hook();
    panic::set_hook(Box::new(move |info| match is_watched() {
        true => WATCHED.with(|watched| *watched.borrow_mut() = Some(describe(info))),
        false => usual(info),
    }));
}

fn describe(info: &PanicHookInfo<'_>) -> Unwound {
    let message = info.payload_as_str().unwrap_or("a panic without a message").to_owned();
    let place = info.location().map_or_default(place);
    let own = info.location().is_none_or(|at| places::is_own(Path::new(at.file())));
    // A traced rerun meets thousands of panics, and nobody reads them.
    let caught =
        Caught { caller: if own || program::is_twin() { None } else { caller() }, ..Caught::new(message, place) };
    let blame = info.location().map_or(Blame::Program, |at| places::blame_for_panic(Path::new(at.file())));
    // Our own line would only suggest a bug of the simulator.
    let place = if blame == Blame::Limit { "a limit of the simulator".to_owned() } else { caught.place };
    Unwound { reason: Interruption::Failed(blame), caught: Caught { place, ..caught } }
}

fn place(at: &Location<'_>) -> String {
    format!("{}:{}", at.file().replace('\\', "/"), at.line())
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
    fn a_panic_keeps_the_reason_that_its_origin_gave_it() {
        let [program, simulator, machine] =
            [Blame::Program, Blame::Simulator, Blame::Machine].map(Interruption::Failed);
        let reason = |body: &dyn Fn()| caught_with_reason(body).unwrap_err().reason;
        assert_eq!(reason(&|| simulator.unless_stated(|| panic!("a bug"))), simulator);
        assert_eq!(reason(&|| simulator.unless_stated(|| machine.raise("no memory"))), machine);
        assert_eq!(reason(&|| panic!("a bug")), program);
        let blame = |name| places::blame_for_panic(format!("sim/simulator/kernel/src/{name}.rs").as_ref());
        assert_eq!(["queue", "misuse", "oversize"].map(blame), [Blame::Simulator, Blame::Program, Blame::Limit]);
        assert_eq!(places::blame_for_panic("src/oversize.rs".as_ref()), Blame::Program);
    }

    #[test]
    fn only_the_signature_lacks_the_numbers_of_a_quote() {
        let error = "Assertion `seen == 4000' failed.".to_owned();
        let mut caught = Caught::new("the program aborted".to_owned(), "count".to_owned());
        caught.shape = Some("the program aborted: Assertion `seen == failed.".to_owned());
        (caught.error, caught.quote) = (Some(error.clone()), vec![error.clone()]);
        assert_eq!(caught.to_string(), format!("the program aborted: {error} (count)"));
        assert_eq!(caught.signature(), "panic in count: the program aborted: Assertion `seen == failed.");
        caught.quote.insert(0, "2 threads".to_owned());
        assert!(caught.to_string().ends_with(&format!("(count)\n  | 2 threads\n  | {error}")));
    }

    #[test]
    fn a_panic_is_caught_with_its_message_and_place_and_grouped_without_numbers() {
        let caught = caught(|| -> u32 { panic!("record 17 of 23 is gone") }).unwrap_err();
        assert_eq!(caught.message, "record 17 of 23 is gone");
        assert!(caught.place.contains("panics.rs:"), "{}", caught.place);
        assert!(caught.signature().ends_with("panics.rs: record # of # is gone"), "{}", caught.signature());
    }
}
