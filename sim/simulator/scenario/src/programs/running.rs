//! Connects hosted programs to the engine that is running them on this thread.
//!
//! Nothing here passes through the world, so it changes no event and no fingerprint.

use crate::failure::panics;
use crate::failure::panics::{Interruption, Unwound};
use serde::{Deserialize, Serialize};
use std::cell::RefCell;
use std::fmt::{Display, Formatter};
use std::sync::Arc;

/// Called between slices: returns whether the real time of this many runs is up. Does not affect runs that end in time.
pub type Alarm = Arc<dyn Fn(u32) -> bool + Send + Sync>;

/// The most distinct error exits that one run keeps, so that one crash loop cannot fill a summary.
const EXITS_MAX: usize = 8;

/// A server has exited with an error. That fails no run, because a fault may be a good reason to give up.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ErrorExit {
    role: String,
    /// How it ended, as in `exit code 1`.
    status: String,
    /// The lines of its output that say why, or the error that its main function returned.
    pub(crate) output: Vec<String>,
}

/// The state of the slice that is running.
struct Running {
    alarm: Option<Alarm>,
    exits: Vec<ErrorExit>,
}

thread_local! {
    static RUNNING: RefCell<Option<Running>> = const { RefCell::new(None) };
}

/// Runs handlers under an alarm, and adds the error exits of their servers to `exits`.
pub(crate) fn handlers<T>(
    alarm: Option<Alarm>,
    exits: &mut Vec<ErrorExit>,
    body: impl FnOnce() -> T,
) -> Result<T, Unwound> {
    // A handler that panicked at the refusal has left it behind.
    crate::isolation::take_blocked_call();
    let outer = RUNNING.replace(Some(Running { alarm, exits: std::mem::take(exits) }));
    let result = panics::caught_with_reason(body);
    *exits = RUNNING.replace(outer).map(|running| running.exits).unwrap_or_default();
    result
}

/// Ends the run if it has taken too long. A program may compute for minutes before its slice of virtual time ends.
pub fn check_alarm() {
    let alarm = RUNNING.with_borrow(|running| running.as_ref()?.alarm.clone());
    if alarm.is_some_and(|alarm| alarm(1)) {
        Interruption::Late.raise("the run has taken too long");
    }
}

impl ErrorExit {
    /// Adds an exit to the result of the run on this thread.
    pub fn report(role: &str, status: &str, output: Vec<String>) {
        RUNNING.with_borrow_mut(|running| {
            if let Some(running) = running {
                ErrorExit { role: role.to_owned(), status: status.to_owned(), output }.add_to(&mut running.exits);
            }
        });
    }

    /// Identifies exits of the same kind, which differ only in the numbers, ids and paths that they printed.
    pub fn signature(&self) -> String {
        let words = self.output.iter().flat_map(|line| line.split(' ')).filter(|word| !word.starts_with("'/"));
        let words = words.flat_map(|word| word.split(|c: char| !c.is_alphanumeric()));
        let words: String = words.filter(|word| !word.contains(|c: char| c.is_ascii_digit())).collect();
        format!("{} {} {words}", self.role, self.status)
    }

    pub(crate) fn add_to(self, exits: &mut Vec<ErrorExit>) {
        let signature = self.signature();
        if exits.len() < EXITS_MAX && exits.iter().all(|known| known.signature() != signature) {
            exits.push(self);
        }
    }
}

/// A line such as `shop: exit code 1`, and then the output.
impl Display for ErrorExit {
    fn fmt(&self, f: &mut Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}: {}", self.role, self.status)?;
        self.output.iter().try_for_each(|line| write!(f, "\n{line}"))
    }
}
