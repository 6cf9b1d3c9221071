//! The invariants that a program states itself, with an Antithesis SDK or as plain facts.

use component::Oracle;
use component::oracle::{OracleKind, Violation, name_of};
use contract::{Observed, Value};

/// A number with this many digits is taken for an id, and stays out of a signature.
const ID_DIGITS: usize = 3;
/// A violation quotes this much of each text. The facts keep all of it, because only whole secrets can be masked.
const TEXT_CHARS: usize = 1_000;

component::facts! {
    /// Each fact may also have the texts `place` and `details`, and `shape` if its signature is not its message.
    #[non_exhaustive]
    pub enum Assertion {
        /// The condition must hold each time.
        Always { message: String, condition: bool } = "assert.always",
        /// The condition must hold at least once in a sweep.
        Sometimes { message: String, condition: bool } = "assert.sometimes",
        /// The program contains this assertion, and some run should reach it.
        Declared { message: String } = "assert.declared",
    }
}

/// The oracle `assertions`. One run cannot refute a `sometimes`, so the sweep follows those.
#[derive(Clone, Debug, Default)]
struct Assertions;

impl Oracle for Assertions {
    type Fact = Assertion;
    const NAME: &'static str = "assertions";
    const ABOUT: &'static str = "every `always` of a program holds, and every `finally` passes; always on for programs";
    const INVARIANTS: &'static [&'static str] = &["ALWAYS", Violation::MARKS];
    const BY_ACTOR: bool = true;

    fn see(&mut self, fact: Assertion, seen: &Observed) -> Result<(), Violation> {
        let Assertion::Always { message, condition: false } = fact else { return Ok(()) };
        let message = format!("{message:.TEXT_CHARS$}");
        let place = seen.mark.text("place").map_or_default(|place| format!(" at {place:.TEXT_CHARS$}"));
        let details = seen.mark.text("details").map_or_default(|details| format!(": {details:.TEXT_CHARS$}"));
        let facts = format!("the assertion {message:?} of {} is false{place}{details}", name_of(seen.process));
        let violation = Self::broken("ALWAYS", &without_ids(seen.mark.text("shape").unwrap_or(&message)), facts);
        Err(violation.about("id", Value::from_iter(ids_in(&message).chain(ids_in(&details)))))
    }

    fn counts(&self, fact: &Assertion) -> bool {
        matches!(fact, Assertion::Always { .. })
    }
}

/// The oracle, for a runner that adds it to those of a scenario.
pub fn assertions() -> OracleKind {
    component::oracle::<Assertions>()
}

/// The words of a program's own text that have an id.
fn ids_in(text: &str) -> impl Iterator<Item = &str> {
    let words = text.split(|c: char| !c.is_alphanumeric() && !matches!(c, '-' | '_'));
    words.filter(|word| word.split(|c: char| !c.is_ascii_digit()).any(|digits| digits.len() >= ID_DIGITS))
}

fn without_ids(message: &str) -> String {
    let letters = Vec::from_iter(message.chars());
    let runs = letters.chunk_by(|one, next| one.is_ascii_digit() && next.is_ascii_digit());
    runs.flat_map(|run| if run.len() >= ID_DIGITS { &['#'] } else { run }).collect()
}
