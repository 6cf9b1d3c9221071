//! The values of `disk.profile`.

use contract::machine::LinuxFs;

/// Which file system a disk imitates when the power fails. Under every profile, a sync makes earlier
/// changes of its file or directory durable, and any other change may be lost. [`Profile::PosixMin`] allows
/// every state that another profile allows, so code that is correct under it is correct under all of them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Profile {
    /// The weakest guarantees of POSIX and the measured file systems. Any subset of the changes
    /// survives, and any subset of their 512-byte sectors, with garbage in some. Sizes can
    /// survive without data, and directory changes in any order.
    #[default]
    PosixMin,
    /// ext4 with `nodioread_nolock`. Directory changes of the whole file system survive in order, as a prefix, and
    /// syncing one makes the earlier ones durable too; a rename between two directories is one change. A file's
    /// size never survives without its data. Changes of the size survive in order, the last one perhaps only up
    /// to the end of a page. Only data that is overwritten in place is torn, by sector and with garbage. A
    /// rename over an existing file also makes the renamed file's earlier data durable (`auto_da_alloc`).
    Ext4Ordered,
    /// That with `noauto_da_alloc`: like [`Profile::Ext4Ordered`], but a rename may survive while the renamed
    /// file is still empty.
    Ext4Noauto,
    /// btrfs: copy on write, so that a page of 4,096 bytes survives as it was at one moment and never holds
    /// garbage. Sizes behave as with ext4. Directory changes survive in any order, each rename as one.
    BtrfsLike,
    /// Changes of the whole disk survive in order, as a prefix, and nothing is torn. A sync makes
    /// everything durable up to the last change of the file or directory that it syncs.
    Strict,
    /// The model of a real file system, which also makes changes durable as time passes.
    Linux(LinuxFs),
}

impl Profile {
    /// The profiles under which only syncs make changes durable. Seeds draw from this list, so its order is fixed.
    pub const ABSTRACT: [Profile; 5] =
        [Profile::PosixMin, Profile::Ext4Ordered, Profile::Ext4Noauto, Profile::BtrfsLike, Profile::Strict];

    /// Every profile.
    pub fn all() -> impl Iterator<Item = Profile> {
        Profile::ABSTRACT.into_iter().chain(LinuxFs::ALL.map(Profile::Linux))
    }

    /// Its name in scenario files.
    pub fn name(self) -> &'static str {
        match self {
            Profile::PosixMin => "posix-min",
            Profile::Ext4Ordered => "ext4-ordered",
            Profile::Ext4Noauto => "ext4-noauto",
            Profile::BtrfsLike => "btrfs-like",
            Profile::Strict => "strict",
            Profile::Linux(linux) => linux.name(),
        }
    }

    /// The real file system that it models, if it models one.
    pub fn linux(self) -> Option<LinuxFs> {
        if let Profile::Linux(linux) = self { Some(linux) } else { None }
    }

    /// Whether this profile gives every guarantee of `other`, so that code that is correct there is correct here.
    pub fn is_at_least(self, other: Profile) -> bool {
        self == other || matches!((self, other), (_, Profile::PosixMin) | (Profile::Ext4Ordered, Profile::Ext4Noauto))
    }
}
