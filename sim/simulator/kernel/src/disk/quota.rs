//! Lowers the capacity of a disk, so that only deleting or truncating files makes room.

use super::FileSystem;

#[derive(Clone, Copy, Debug)]
pub(crate) struct Quota {
    /// The fault slot that set it.
    pub slot: usize,
    pub bytes: u64,
    /// Whether it outlasts healing.
    pub is_permanent: bool,
}

impl FileSystem {
    /// The bytes that it can hold now.
    pub(crate) fn capacity(&self) -> u64 {
        self.lowest_quota().map_or(self.capacity, |quota| quota.bytes.min(self.capacity))
    }

    pub(crate) fn lowest_quota(&self) -> Option<Quota> {
        self.quotas.iter().copied().min_by_key(|quota| quota.bytes)
    }

    pub(crate) fn add_quota(&mut self, quota: Quota) {
        self.quotas.push(quota);
    }

    /// Ends the quota of one slot, or those of all slots. Permanent ones stay.
    pub(crate) fn lift_quotas(&mut self, slot: Option<usize>) {
        self.quotas.retain(|quota| quota.is_permanent || slot.is_some_and(|slot| slot != quota.slot));
    }
}
