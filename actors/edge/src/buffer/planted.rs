//! What the buffer does wrong when a planted defect is switched on.

use super::drain::discard;
use super::{Buffer, Volatile};
use crate::message::{Ended, Record};
use crate::storage::DIRECTORY;
use component::Ctx;
use contract::{Duration, mark};
use log::Failure;

/// A timeout that no run reaches.
pub(super) const FOR_EVER: Duration = Duration::from_secs(1 << 32);

/// Accepts and yields the volatile records, which no file holds.
pub(super) fn yield_from_memory(buffer: &mut Buffer, ctx: &mut Ctx<'_, Buffer>) -> Result<Vec<Record>, Failure> {
    if buffer.quarantine.exists() || !buffer.active.is_sound() {
        buffer.consolidate(Vec::new(), ctx)?;
    }
    let mut records = buffer.staging.read_back(&mut ctx.disk())?;
    for (id, Volatile { record, call }) in std::mem::take(&mut buffer.volatile) {
        records.push(record);
        if let Some(call) = call {
            buffer.accept(id, call, ctx);
        }
    }
    Ok(records)
}

/// Commits a pass that has lost the gate, although staging may belong to another pass by now.
pub(super) fn commit_without_gate(buffer: &mut Buffer, ctx: &mut Ctx<'_, Buffer>) -> Ended {
    if !buffer.volatile.is_empty() || !buffer.active.is_sound() {
        ctx.mark(mark!("edge.commit_aborted", volatile = buffer.volatile.len(), flushed = true));
        buffer.nudge(ctx);
        return Ended::Aborted;
    }
    if buffer.staging.exists() {
        discard(&mut buffer.staging, &buffer.config.places, ctx);
        let _ = ctx.disk().sync_dir(DIRECTORY);
    }
    Ended::Committed
}

/// Renames the active log to staging, even if there is one.
pub(super) fn rotate_over_staging(buffer: &mut Buffer, ctx: &mut Ctx<'_, Buffer>) -> Result<(), Failure> {
    if buffer.active.exists() { buffer.rotate(ctx) } else { Ok(()) }
}
