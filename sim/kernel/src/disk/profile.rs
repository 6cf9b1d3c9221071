//! The values of `disk.profile`. The released [`Profile`] cannot gain variants.

use crate::settings::Profile;
use contract::internal::LinuxFs;

/// What a disk guarantees when the power fails.
/// Internal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiskProfile {
    /// The model of a real file system.
    Linux(LinuxFs),
    /// A set of rules under which only syncs make changes durable.
    Abstract(Profile),
}

impl DiskProfile {
    /// Every profile, with its name in scenario files.
    pub fn all() -> impl Iterator<Item = (&'static str, DiskProfile)> {
        let linux = LinuxFs::ALL.map(|it| (it.name(), DiskProfile::Linux(it)));
        Profile::ALL.map(|(name, it)| (name, DiskProfile::Abstract(it))).into_iter().chain(linux)
    }

    pub fn name(self) -> &'static str {
        DiskProfile::all().find(|(_, it)| *it == self).map_or("", |(name, _)| name)
    }

    /// The released profile to which this one adds guarantees. Each Linux file system has a different one.
    pub fn base(self) -> Profile {
        match self {
            DiskProfile::Linux(LinuxFs::Ext4) => Profile::Ext4Ordered,
            DiskProfile::Linux(LinuxFs::Xfs) => Profile::Ext4Noauto,
            DiskProfile::Linux(LinuxFs::Btrfs) => Profile::BtrfsLike,
            DiskProfile::Abstract(profile) => profile,
        }
    }

    pub fn linux(self) -> Option<LinuxFs> {
        if let DiskProfile::Linux(linux) = self { Some(linux) } else { None }
    }

    /// Whether this profile gives every guarantee of `other`, so that code that is correct there is correct here.
    pub fn is_at_least(self, other: DiskProfile) -> bool {
        let has_base = self.base() == other.base()
            || matches!(
                (self.base(), other.base()),
                (_, Profile::PosixMin) | (Profile::Ext4Ordered, Profile::Ext4Noauto)
            );
        has_base && (self.linux().is_some() || other.linux().is_none())
    }
}
