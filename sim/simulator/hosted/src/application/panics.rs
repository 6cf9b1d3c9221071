//! Fails the run when a server's runtime reports a failed assertion or a panic, unless an injected fault excuses it.

use super::excuses::{Excuses, Failing};
use super::{Context, blame, endings, quotes};
use contract::plan::RoleKind;
use scenario::application_readers::traceback::{Panic, panic_in, without_values};
use scenario::panics::Caught;

/// `lines` are the latest of the current process.
pub(super) fn examine(cx: &mut Context<'_>, excuses: &mut Excuses, lines: &[String]) {
    if cx.setup.kind != RoleKind::System || cx.linux.process().is_auxiliary {
        return;
    }
    let Some(Panic { is_assertion, message }) = panic_in(lines) else { return };
    if excuses.excuse(cx, Failing::Panic) {
        return;
    }
    let what = if is_assertion { "a server has broken an assertion" } else { "a server has panicked" };
    let (mask, printed) = (&cx.setup.mask, lines.join("\n"));
    let shape = format!("{what}: {}", quotes::shape(mask, message.as_bytes(), without_values).unwrap_or_default());
    if cx.linux.outside().expects_panic(&format!("{shape}\n{printed}")) {
        return;
    }
    let mut caught = Caught {
        error: Some(quotes::line(&mask.applied_to(message))),
        quote: quotes::last_lines(&mask.applied_to(printed)),
        shape: Some(shape),
        ..Caught::new(what.to_owned(), cx.setup.role.to_owned())
    };
    let blame = endings::blame_for_death(cx, excuses, &mut caught);
    blame::fail(&mut cx.linux, blame, caught);
}
