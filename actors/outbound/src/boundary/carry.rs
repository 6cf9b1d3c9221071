//! Carries a boundary's evidence across a restore.

use super::LOG;
use super::salvage::{FILE_BYTES, salvage};
use crate::BATCH;
use crate::evidence::Piece;
use contract::{Disk, Halt};
use log::Log;
use std::collections::BTreeSet;

/// Adds the readable evidence of the `present` disk to the `restored` one, and returns the number of new pieces. The next
/// start offers all of them to custody, and the ledger drops those that it has.
///
/// # Errors
/// If the restored log is damaged, or a disk refuses.
pub fn carry(present: &mut Disk<'_>, restored: &mut Disk<'_>, random: u64) -> Result<u64, Halt> {
    let mut known = BTreeSet::new();
    let mut log =
        Log::recover((LOG, FILE_BYTES), random, restored, |_, piece: Piece| _ = known.insert(piece.record().id))?;
    let mut pieces = Vec::from_iter(salvage::<Piece>(LOG, present)?.into_values());
    pieces.retain(|piece| known.insert(piece.record().id));
    for batch in pieces.chunks(BATCH) {
        log.append_all(batch, restored)?;
    }
    Ok(pieces.len() as u64)
}
