//! Fails the run when a server or a step reports a failed assertion or a panic, unless an error excuses it.

use super::excuses::{self, Excuses, Failing};
use super::jobs::Jobs;
use super::{Context, blame, endings, quotes};
use scenario::Report;
use scenario::application_readers::traceback::{Panic, panic_in, without_values};
use scenario::panics::Caught;

/// `lines` are the latest of the current process.
pub(super) fn examine(cx: &mut Context<'_>, excuses: &mut Excuses, jobs: &Jobs, lines: &[String]) {
    if !excuses::is_judged(cx) {
        return;
    }
    let Some(Panic { is_assertion, message }) = panic_in(lines) else { return };
    let who = if cx.linux.process().is_auxiliary { "a step" } else { "a server" };
    let what = format!("{who} has {}", if is_assertion { "broken an assertion" } else { "panicked" });
    let (mask, printed) = (&cx.setup.mask, lines.join("\n"));
    let shape = format!("{what}: {}", quotes::shape(mask, message.as_bytes(), without_values).unwrap_or_default());
    if cx.linux.outside().expects_panic(&format!("{shape}\n{printed}")) || is_excused(cx, excuses, jobs, Failing::Panic)
    {
        return;
    }
    let mut caught = Caught {
        error: Some(quotes::line(&mask.applied_to(message))),
        quote: quotes::last_lines(&mask.applied_to(printed)),
        shape: Some(shape),
        ..Caught::new(what, cx.setup.role.to_owned())
    };
    let blame = endings::blame_for_death(cx, excuses, &mut caught);
    blame::fail(&mut cx.linux, blame, caught);
}

/// A server needs an injected fault for an excuse. A step may give up on any error, since it is retried for that.
pub(super) fn is_excused(cx: &mut Context<'_>, excuses: &mut Excuses, jobs: &Jobs, failing: Failing) -> bool {
    let Some((attempt, is_repeated)) = jobs.attempt_at_step().filter(|_| cx.linux.process().is_auxiliary) else {
        return excuses.excuse(cx, failing);
    };
    if attempt.has_met_error(cx, is_repeated) || excuses.excuse(cx, failing) {
        return true;
    }
    let is_unclear = attempt.may_have_unread_error(cx);
    if is_unclear {
        cx.report(Report::Doubt(format!(
            "a step of {} has panicked or broken an assertion after a reply that cannot be read, and that may report \
             an outage: if it may give up like that, set `expect.panic` to a part of its message",
            cx.setup.role
        )));
    }
    is_unclear
}
