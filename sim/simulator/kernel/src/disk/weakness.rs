//! The ways in which a power loss can damage files, and the file systems that allow each.
//!
//! The models of ext4, XFS and btrfs enforce this table, and reports quote it, so the two cannot disagree.
//! `book/src/reference/disks.md` gives the source of each row.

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
    ReorderedNames, "reordered-names", [],
        "a change of a name or size is lost although a later one survives", "sync between the two changes";
    TornAppend, "torn-append", [],
        "an append leaves zeros, or breaks off inside a page", "verify checksums, and discard a damaged tail";
    MixedSector, "mixed-sector", [],
        "a sector has a later write without an earlier one", "sync between the two writes";
    NameBeforeSync, "name-before-sync", [Btrfs],
        "a change of a name or size is lost although something else was synced after it", "sync the directory or file that changed";
    RenameBeforeData, "rename-before-data", [Xfs, Btrfs],
        "a rename replaces a file before the new data is durable", "sync the new file before renaming it";
    SlowCommit, "slow-commit", [Xfs, Btrfs],
        "a change of a name or size is lost after more than 5 s", "sync the directory or file that changed";
    OverwriteBeforeName, "overwrite-before-name", [Ext4, Xfs],
        "an overwrite survives without an earlier change of a name or size", "sync that change before overwriting";
    TornPage, "torn-page", [Ext4, Xfs],
        "an overwritten page has both old and new sectors", "verify checksums, and never overwrite the only copy";
    UnsyncedName, "unsynced-name", [Ext4, Xfs, Btrfs],
        "an unsynced creation, rename or removal is lost", "sync the directory before relying on the change";
    UnsyncedData, "unsynced-data", [Ext4, Xfs, Btrfs],
        "unsynced data is lost", "sync the file before relying on its contents";
    UnsyncedAttributes, "unsynced-attributes", [Ext4, Xfs, Btrfs],
        "an unsynced mode or time is lost", "sync the file after setting it";
}

impl Weakness {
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
