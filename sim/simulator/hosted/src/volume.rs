//! Which file system of a node a path, an open file or an inode belongs to.

use contract::disk::Storage;
use contract::{File, Host};

/// The simulator's own records in memory have names that begin with this. No program can look them up.
pub const RECORDS: &str = ".stormproof-memory-";
/// Set in the numbers of open files and inodes in memory. The key of a futex has 31 bits for an inode.
const IN_MEMORY: u32 = 1 << 30;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Volume {
    Disk,
    /// `/dev/shm`, and each tmpfs of a container.
    Memory,
}

impl Volume {
    pub fn of_file(file: File) -> Volume {
        Volume::of_inode(file.0.into())
    }

    /// On a node that has both.
    pub fn of_inode(inode: u64) -> Volume {
        if inode / u64::from(IN_MEMORY) == 1 { Volume::Memory } else { Volume::Disk }
    }

    /// What is added to the numbers of its open files and inodes.
    pub fn base(self) -> u32 {
        if self == Volume::Memory { IN_MEMORY } else { 0 }
    }

    pub fn storage(self, host: &mut dyn Host) -> &mut dyn Storage {
        match self {
            Volume::Disk => host.storage(),
            Volume::Memory => host.machine().expect("only a simulated machine has it").tmpfs(),
        }
    }
}

/// Calls the file system of an open file, with its own number for that file.
pub fn on_file<T>(host: &mut dyn Host, file: File, call: impl FnOnce(&mut dyn Storage, File) -> T) -> T {
    let volume = Volume::of_file(file);
    call(volume.storage(host), File(file.0 - volume.base()))
}
