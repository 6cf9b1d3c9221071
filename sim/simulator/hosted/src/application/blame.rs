//! Ends a run, and says whose fault that is.

use crate::linux::{Control, End, stacks};
use crate::setup::Setup;
use scenario::panics::Caught;
use scenario::{Blame, Interruption};

pub(super) fn fail(linux: &mut Control<'_>, blame: Blame, caught: Caught) {
    linux.end(End::Unwound(Interruption::Failed(blame).payload(caught)));
}

/// Fails at the innermost line of the program itself.
pub(super) fn fail_here(linux: &mut Control<'_>, setup: &Setup, blame: Blame, message: String) {
    let place = here(linux, setup);
    fail(linux, blame, Caught::new(message, place));
}

/// The innermost line of the program itself, or else what is known of the place.
pub(super) fn here(linux: &Control<'_>, setup: &Setup) -> String {
    match linux.own_lines().first() {
        Some(line) => stacks::shown(line),
        None if setup.capabilities.has_loader => linux.process().command.path.clone(),
        None => format!("a library in {}", linux.thread_name()),
    }
}
