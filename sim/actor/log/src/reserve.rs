//! Keeps a part of the disk free, because freeing space needs space.

use contract::{Actor, Context, Disk, mark};

/// The reserve is one part in this many of the disk.
const PARTS: u64 = 8;
/// The largest reserve.
const BYTES_MAX: u64 = 64 << 20;
/// Shorter files would save nothing, since each takes at least a block.
const FILE_BYTES_MIN: u64 = 4_096;

/// Refuses writes before they use the last eighth of the disk, or its last 64 MiB if that is less.
///
/// Call [`Reserve::admits`] before each write that adds data. Writes that free space or keep the service running do not
/// ask, and so may use the reserve. Other programs can use it too, so any write can still find the disk full.
#[derive(Clone, Debug, Default)]
pub struct Reserve {
    is_full: bool,
}

impl Reserve {
    /// Whether `bytes` more fit without using the reserve. Facts `disk.full` when it begins to refuse, and
    /// `disk.has_room` when it admits a write again.
    pub fn admits<A: Actor>(&mut self, bytes: u64, ctx: &mut Context<'_, A>) -> bool {
        let room = Reserve::room(&mut ctx.disk());
        let is_full = room < bytes.max(1);
        if is_full && !self.is_full {
            let free = ctx.disk().space().map_or(0, |space| space.free);
            let needed = bytes.saturating_add(Reserve::size(&mut ctx.disk()));
            ctx.mark(mark!("disk.full", free = free, needed = needed));
        } else if !is_full && self.is_full {
            ctx.mark(mark!("disk.has_room"));
        }
        self.is_full = is_full;
        !is_full
    }

    /// Whether the last write was refused.
    pub fn is_full(&self) -> bool {
        self.is_full
    }

    /// The free bytes beyond the reserve; `u64::MAX` if the host cannot tell.
    pub fn room(disk: &mut Disk<'_>) -> u64 {
        disk.space().map_or(u64::MAX, |space| space.free.saturating_sub(share_of(space.total)))
    }

    /// The size of the reserve in bytes.
    pub fn size(disk: &mut Disk<'_>) -> u64 {
        disk.space().map_or(BYTES_MAX, |space| share_of(space.total))
    }
}

fn share_of(total: u64) -> u64 {
    (total / PARTS).min(BYTES_MAX)
}

/// A log frees space file by file, so a small disk needs short files.
pub(crate) fn file_bytes_max(disk: &mut Disk<'_>) -> u64 {
    disk.space().map_or(u64::MAX, |space| (space.total / PARTS / 2).max(FILE_BYTES_MIN))
}
