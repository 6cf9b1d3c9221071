//! The disk's own account of what a power loss discarded.

use super::change::Writeback;
use super::fates::{Fate, Sector};
use super::loss::Loss;
use super::{FileSystem, Ino, ROOT};
use contract::Time;
use rand_core::Rng;

/// A change that a power loss undid, wholly or in part.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Discarded {
    /// The position of the change among all changes of its disk.
    pub order: u64,
    /// When the change was made.
    pub at: Time,
    /// Whether only a part of the write was lost, or the file grew without the data.
    pub is_torn: bool,
    /// Why the change was not durable.
    pub exposure: Exposure,
}

/// Why a change was not durable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exposure {
    /// No finished sync covered the change.
    NotSynced,
    /// A failed sync marked its pages clean, so later syncs skipped them.
    SyncFailed,
    /// The device accepted the write and never made it.
    PhantomWrite,
}

impl FileSystem {
    /// The position that the next change will have.
    pub(crate) fn upcoming_order(&self) -> u64 {
        self.changes + 1
    }

    /// Does the same as [`FileSystem::power_loss`], and also lists the discarded changes, oldest first.
    #[cold]
    pub(crate) fn narrated_power_loss(&mut self, at: u64, rng: &mut impl Rng) -> (Loss, Vec<Discarded>) {
        let fates = self.draw_fates(at, rng);
        let mut all = Vec::new();
        for (ino, fates) in &fates {
            for (pending, fate) in self.pending_of(*ino).iter().zip(fates) {
                let is_torn = match fate {
                    Fate::Dropped => false,
                    Fate::Torn(tear) if tear.sectors.iter().any(|sector| *sector != Sector::Kept) => {
                        tear.grown_to > 0 || tear.sectors.iter().any(|sector| *sector != Sector::Lost)
                    }
                    Fate::Torn(_) | Fate::Kept => continue,
                };
                let exposure = match pending.writeback {
                    Writeback::Usual => Exposure::NotSynced,
                    Writeback::Abandoned => Exposure::SyncFailed,
                    Writeback::Phantom(_) => Exposure::PhantomWrite,
                };
                let change = Discarded { order: pending.order, at: Time(pending.stamp), is_torn, exposure };
                all.push((*ino, self.has_name(*ino), change));
            }
        }
        let loss = self.leave(at, &fates);
        // Nobody misses the contents of a removed file, unless the power loss has brought its name back.
        all.retain(|(ino, had_name, _)| *had_name || self.has_name(*ino));
        all.sort_by_key(|(.., change)| change.order);
        (loss, all.into_iter().map(|(.., change)| change).collect())
    }

    fn has_name(&self, ino: Ino) -> bool {
        ino == ROOT || self.inode(ino).is_ok_and(|inode| inode.links > 0)
    }
}
