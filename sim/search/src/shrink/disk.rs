//! Moves a failure to the strongest disk on which it still happens, where it is hardest to dismiss.

use super::search::Search;
use contract::internal::LinuxFs;
use kernel::internal::DiskProfile::{self, Abstract, Linux};
use kernel::{FaultKind, Profile};
use scenario::internal::Model;

/// The profiles, strongest first. No real disk is `strict`, so a failure moves neither to it nor away from it.
const LADDER: [DiskProfile; 7] = [
    Linux(LinuxFs::Ext4),
    Linux(LinuxFs::Xfs),
    Linux(LinuxFs::Btrfs),
    Abstract(Profile::Ext4Ordered),
    Abstract(Profile::Ext4Noauto),
    Abstract(Profile::BtrfsLike),
    Abstract(Profile::PosixMin),
];

/// What a power loss discards is random, so a short run gets this many draws on each profile.
pub(super) const DRAWS: u32 = 12;
/// Other draws use keys this far apart, so that they do not meet those of other faults.
const KEY_STEP: u32 = 1 << 8;

/// Adopts the strongest profile that fails in one of `draws` runs. Returns whether that is a stronger one than before.
pub(super) fn strengthen(search: &mut Search<'_>, draws: u32) -> bool {
    let current = search.current.clone();
    let rank = LADDER.iter().position(|it| *it == current.profile()).unwrap_or(0);
    let tries = LADDER[..rank].iter().flat_map(|profile| (0..draws).map(move |draw| (*profile, draw)));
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
