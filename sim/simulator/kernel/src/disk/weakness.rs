//! The ways in which a power loss can damage files, and the file systems that allow each.
//!
//! The models of ext4, XFS and btrfs enforce this table, and reports quote it, so the two cannot disagree.
//! `book/src/reference/disks.md` gives the source of each row, and `tests/all/real_disks` checks it against a kernel.

use contract::machine::LinuxFs::{self, Btrfs, Ext4, Xfs};

macro_rules! weaknesses {
    ($($variant:ident, $name:literal, [$($linux:ident),*], $about:literal, $remedy:literal;)*) => {
        /// One thing that a power loss may do. Those that fewer file systems allow come first.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        #[non_exhaustive]
        pub enum Weakness {
            $(#[doc = $about] $variant,)*
        }

        impl Weakness {
            /// Every weakness.
            pub const ALL: &[Weakness] = &[$(Weakness::$variant),*];

            /// The name in JSON and in the book.
            pub const fn name(self) -> &'static str {
                match self { $(Weakness::$variant => $name,)* }
            }

            /// The file systems whose models have this weakness.
            pub const fn file_systems(self) -> &'static [LinuxFs] {
                match self { $(Weakness::$variant => &[$($linux),*],)* }
            }

            /// What happens, as a clause.
            pub const fn about(self) -> &'static str {
                match self { $(Weakness::$variant => $about,)* }
            }

            /// What a program does to withstand it.
            pub const fn remedy(self) -> &'static str {
                match self { $(Weakness::$variant => $remedy,)* }
            }
        }
    };
}

weaknesses! {
    GarbageSector, "garbage-sector", [],
        "a sector that was being written holds garbage", "verify checksums, and never overwrite the only copy";
    HalfRename, "half-rename", [],
        "only one half of a rename between directories survives", "link the new name and sync it before removing the old one";
    NameOfSyncedFile, "name-of-synced-file", [],
        "the name of a synced file or directory is lost", "sync the directory that holds the name";
    NoWriteBack, "no-write-back", [],
        "a change is lost that Linux would have written back by then", "sync the change instead of waiting";
    ReorderedWithoutSync, "reordered-without-sync", [],
        "a change of a name or size is lost although a later one survives, which no sync has followed", "sync between the two changes";
    MixedSector, "mixed-sector", [],
        "a sector has a later write without an earlier one", "sync between the two writes";
    NameAfterFdatasync, "name-after-fdatasync", [Ext4],
        "a file loses its new name although `fdatasync` was called on it", "call `fsync`, or sync the directory";
    TwoNames, "two-names", [Btrfs],
        "a file that was moved between directories also keeps its old name", "sync the file, or both directories";
    ReorderedNames, "reordered-names", [Btrfs],
        "a change of a name or size is lost although a later one survives", "sync between the two changes";
    NameBeforeSync, "name-before-sync", [Btrfs],
        "a change of a name or size is lost although something else was synced after it", "sync the directory or file that changed";
    SlowCommit, "slow-commit", [Xfs, Btrfs],
        "a change is lost that ext4 would have committed by then", "sync the change instead of waiting";
    TornAppend, "torn-append", [Ext4, Btrfs],
        "an append leaves zeros, or breaks off", "verify checksums, and discard a damaged tail";
    TornTruncation, "torn-truncation", [Ext4, Xfs],
        "a truncation is lost, but leaves zeros in the rest of its page", "sync after truncating, and expect zeros there until then";
    OverwriteBeforeName, "overwrite-before-name", [Ext4, Xfs],
        "an overwrite survives without an earlier change of a name or size", "sync that change before overwriting";
    TornPage, "torn-page", [Ext4, Xfs],
        "an overwritten page has both old and new sectors", "verify checksums, and never overwrite the only copy";
    RenameBeforeData, "rename-before-data", [Ext4, Xfs, Btrfs],
        "a rename replaces a file before the new data is durable", "sync the new file before renaming it";
    UnsyncedName, "unsynced-name", [Ext4, Xfs, Btrfs],
        "an unsynced creation, rename or removal is lost", "sync the directory before relying on the change";
    UnsyncedData, "unsynced-data", [Ext4, Xfs, Btrfs],
        "unsynced data is lost", "sync the file before relying on its contents";
    UnsyncedAttributes, "unsynced-attributes", [Ext4, Xfs, Btrfs],
        "an unsynced mode or time is lost", "sync the file after setting it";
}

impl Weakness {
    /// Whether it only says that something unsynced is lost, which holds for every loss.
    pub const fn is_basic(self) -> bool {
        matches!(self, Weakness::UnsyncedName | Weakness::UnsyncedData | Weakness::UnsyncedAttributes)
    }

    /// Whether every file system has this weakness.
    pub const fn is_universal(self) -> bool {
        self.file_systems().len() == LinuxFs::ALL.len()
    }
}

/// A set of weaknesses.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Weaknesses(u32);

impl Weaknesses {
    /// The weaknesses that a file system does not have.
    pub fn absent_from(linux: LinuxFs) -> Weaknesses {
        let absent = Weakness::ALL.iter().copied().filter(|it| !it.file_systems().contains(&linux));
        absent.fold(Weaknesses::default(), Weaknesses::with)
    }

    /// This set with one more weakness.
    pub fn with(self, weakness: Weakness) -> Weaknesses {
        Weaknesses(self.0 | 1 << weakness as u32)
    }

    /// The weaknesses of both sets.
    pub fn union(self, other: Weaknesses) -> Weaknesses {
        Weaknesses(self.0 | other.0)
    }

    /// Whether the set has this weakness.
    pub fn contains(self, weakness: Weakness) -> bool {
        self.with(weakness) == self
    }
}
