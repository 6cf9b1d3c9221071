//! The audit's planted defects. Nothing here is correct.

use super::{Audit, Cid, OpenCommit};
use component::Ctx;

/// Names a commit by its text, which never equals the binary form that the relay sends.
pub(super) fn name_by_text(commit: Cid) -> Cid {
    Cid::of_raw(commit.to_string().as_bytes())
}

/// Calls every commit hidden whose date is older than the window, without asking anyone.
pub(super) fn hide_by_date(audit: &mut Audit, ctx: &mut Ctx<'_, Audit>) {
    let now = u64::try_from(ctx.wall().0 / 1_000).unwrap_or(0);
    let window = audit.config.window.as_micros() as u64;
    let is_old = |event: &OpenCommit| event.sighting.rev.microseconds() + window < now;
    let old: Vec<Cid> = audit.open.iter().filter(|(_, event)| is_old(event)).map(|(name, _)| *name).collect();
    for name in old {
        audit.end(name, "hidden", ctx);
    }
}
