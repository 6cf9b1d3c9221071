//! The audit's planted defects. Nothing here is correct.

use super::events::{Kind, Name};
use super::report::Verdict;
use super::state::Open;
use super::{Audit, wall_us};
use crate::fact::id;
use crate::wire::Cid;
use component::Ctx;

/// Names a commit of the relay by a text, which never equals the binary form that the mesh sends.
pub(super) fn name_by_text(name: Name) -> Name {
    Name { commit: id(&Cid::of_raw(name.commit.to_string().as_bytes())), ..name }
}

/// Calls every commit hidden whose date is older than the window, without asking anyone.
pub(super) fn hide_by_date(audit: &mut Audit, ctx: &mut Ctx<'_, Audit>) {
    let limit = wall_us(ctx).saturating_sub(audit.config.window.as_micros() as u64);
    let is_old = |open: &Open| matches!(open.event.kind, Kind::Commit { rev, .. } if rev.microseconds() < limit);
    let old: Vec<u64> = audit.state.open.iter().filter(|(_, open)| is_old(open)).map(|(id, _)| *id).collect();
    for id in old {
        audit.judge(id, Verdict::Hidden, ctx);
    }
}
