//! Moves a failure to the strongest disk on which it still happens, where it is hardest to dismiss.

use super::search::Search;
use contract::internal::LinuxFs;
use kernel::internal::DiskProfile;
use kernel::{FaultKind, Profile};
use scenario::internal::Model;

/// ext4 gives all guarantees of XFS. btrfs gives others, and comes last because its syncs cover the least.
const LADDER: [LinuxFs; 3] = [LinuxFs::Ext4, LinuxFs::Xfs, LinuxFs::Btrfs];
/// What a power loss discards is random, so a short run gets this many draws on each profile.
pub(super) const DRAWS: u32 = 12;
/// Other draws use keys this far apart, so that they do not meet those of other faults.
const KEY_STEP: u32 = 1 << 8;

/// Adopts the strongest profile that fails in one of `draws` runs. Returns whether that is a stronger one than before.
pub(super) fn strengthen(search: &mut Search<'_>, draws: u32) -> bool {
    let current = search.current.clone();
    // No real disk is stronger than `strict`.
    if current.profile().base() == Profile::Strict {
        return false;
    }
    let stronger = LADDER.map(DiskProfile::Linux).into_iter().take_while(|it| *it != current.profile());
    let tries = stronger.flat_map(|profile| (0..draws).map(move |draw| (profile, draw)));
    current.cuts_power()
        && search.adopt_first(u64::MAX, tries.map(|(profile, draw)| candidate(&current, profile, draw)))
}

fn candidate(current: &Model, profile: DiskProfile, draw: u32) -> Model {
    let mut candidate = current.clone();
    candidate.set_profile(profile);
    for fault in candidate.faults.iter_mut().filter(|fault| fault.fault_kind() == Some(FaultKind::PowerLoss)) {
        fault.key = fault.key.map(|key| key.wrapping_add(draw * KEY_STEP));
    }
    candidate
}
