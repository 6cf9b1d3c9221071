//! Moves a failure to the most usual disk on which it still happens, where it is hardest to dismiss.

use contract::machine::LinuxFs;
use kernel::{FaultKind, Profile};
use scenario::Scenario;

/// None has all guarantees of another, so the most common comes first. The syncs of btrfs cover the least.
const LADDER: [LinuxFs; 3] = [LinuxFs::Ext4, LinuxFs::Xfs, LinuxFs::Btrfs];
/// The exact moment of a power loss and what it discards are random, so a short run gets this many draws on each profile.
pub(super) const DRAWS: u32 = 12;
/// Other draws use keys this far apart, so that they do not meet those of other faults.
const KEY_STEP: u32 = 1 << 8;

/// The scenario on each more usual profile, in that order, with `draws` variants of its power losses.
/// The envelope rejects those profiles that lack a guarantee of the one that the user has stated.
pub(super) fn stronger(current: &Scenario, draws: u32) -> Vec<Scenario> {
    // No real disk is stronger than `strict`.
    if !current.cuts_power() || current.profile() == Profile::Strict {
        return Vec::new();
    }
    let profiles = LADDER.map(Profile::Linux).into_iter().take_while(|it| *it != current.profile());
    profiles.flat_map(|profile| (0..draws).map(move |draw| candidate(current, profile, draw))).collect()
}

fn candidate(current: &Scenario, profile: Profile, draw: u32) -> Scenario {
    let mut candidate = current.clone();
    candidate.set_profile(profile);
    for fault in candidate.faults.iter_mut().filter(|fault| fault.fault_kind() == Some(FaultKind::PowerLoss)) {
        fault.key = fault.key.map(|key| key.wrapping_add(draw * KEY_STEP));
    }
    candidate
}
