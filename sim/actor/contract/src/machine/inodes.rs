//! What the simulated disk tells a hosted program, beyond names and contents.

use crate::time::Duration;
use serde::{Deserialize, Serialize};

/// A file system of Linux, with its default mount options.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LinuxFs {
    /// ext4.
    Ext4,
    /// XFS.
    Xfs,
    /// btrfs.
    Btrfs,
}

impl LinuxFs {
    /// In the order in which seeds draw them.
    pub const ALL: [LinuxFs; 3] = [LinuxFs::Ext4, LinuxFs::Xfs, LinuxFs::Btrfs];

    /// The name in scenario files and in `/proc/mounts`.
    pub const fn name(self) -> &'static str {
        match self {
            LinuxFs::Ext4 => "ext4",
            LinuxFs::Xfs => "xfs",
            LinuxFs::Btrfs => "btrfs",
        }
    }
}

/// The range with which [`Machine::sync_range`](super::Machine::sync_range) does what `fdatasync` does.
pub const ALL_BYTES: std::ops::Range<u64> = 0..u64::MAX;

/// An inode of a node's disk or of its tmpfs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct InodeId {
    /// Its number within its file system.
    pub number: u32,
    /// Whether that is the tmpfs.
    pub is_in_memory: bool,
}

/// The mode and the owner of a file, and its times since the Unix epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Attributes {
    /// `None` stands for the default permissions.
    pub permissions: Option<u32>,
    /// The user and the group. `None` stands for those with which the node starts its programs.
    pub owner: Option<[u32; 2]>,
    /// `btime`.
    pub created: Duration,
    /// `atime`.
    pub accessed: Duration,
    /// `mtime`.
    pub modified: Duration,
    /// `ctime`.
    pub changed: Duration,
}

/// What an inode holds besides its contents.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct InodeMetadata {
    /// A file that no program has created or changed has none.
    pub attributes: Option<Attributes>,
    /// The number of its names.
    pub links: u32,
}

/// Why the attributes of a file change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Update {
    /// The program has set them, as with `chmod`.
    Explicit,
    /// They follow from the latest change of the disk, and a crash cannot separate the two.
    Implied,
}
