//! Where the paths of a node are stored: in memory, on its own part of the disk, or in a volume that it shares.
//!
//! A node with a disk of its own stores each path as it is. On a shared disk, its paths lie in a folder with its name, and
//! each shared volume in a folder that all its users have in common.

use crate::volume::{RECORDS, Volume};
use contract::machine::SHARED_MEMORY;
use contract::program::{Backing, Container, Mount, MountBase};
use scenario::resolve_in;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::path::PathBuf;

/// The simulator's records have names that begin with this, and lie at the top of the disk.
pub const HIDDEN: &str = ".stormproof-";
/// Marks a stored path that this node cannot see. No path of a program has it.
const UNSEEN: char = '\0';

#[derive(Default)]
pub struct Layout {
    /// The node's folder on a shared disk.
    own_folder: Option<String>,
    /// Each comes before those inside it.
    mounts: Vec<Mount>,
    is_read_only: bool,
}

/// What follows `directory` in a path that is equal to it or lies below it.
pub fn below<'p>(path: &'p str, directory: &str) -> Option<&'p str> {
    path.strip_prefix(directory).filter(|rest| rest.is_empty() || rest.starts_with('/'))
}

impl Layout {
    /// `named` is the key `mounts`.
    pub fn of(container: &Container, named: &BTreeMap<String, PathBuf>, node: &str) -> Layout {
        let bind = |(target, source): (&String, &PathBuf)| Mount {
            target: resolve_in(&container.image.root, target),
            base: if source.is_dir() { MountBase::Folder(source.clone()) } else { MountBase::File(source.clone()) },
            backing: Backing::Own,
            is_read_only: false,
        };
        // A volume that begins with the files of `mounts` is still one mount.
        let all = named.iter().map(bind).chain(container.mounts.iter().cloned());
        let mounts = BTreeMap::from_iter(all.map(|mount| (mount.target.clone(), mount))).into_values().collect();
        Layout {
            own_folder: container.shared_disk.map(|_| node.to_owned()),
            mounts,
            is_read_only: container.is_read_only,
        }
    }

    pub fn mounts(&self) -> &[Mount] {
        &self.mounts
    }

    pub fn own_folder(&self) -> Option<&str> {
        self.own_folder.as_deref()
    }

    /// The place of the innermost mount that has this path, if one does.
    pub fn position(&self, path: &str) -> Option<usize> {
        self.mounts.iter().rposition(|mount| below(path, &mount.target).is_some())
    }

    pub fn mount_of(&self, path: &str) -> Option<&Mount> {
        Some(&self.mounts[self.position(path)?])
    }

    pub fn is_mount_point(&self, path: &str) -> bool {
        self.mount_of(path).is_some_and(|mount| mount.target == path)
    }

    pub fn is_shared(&self, path: &str) -> bool {
        matches!(self.mount_of(path), Some(Mount { backing: Backing::Shared(_), .. }))
    }

    pub fn has_read_only(&self) -> bool {
        self.is_read_only || self.mounts.iter().any(|mount| mount.is_read_only)
    }

    pub fn is_read_only(&self, path: &str) -> bool {
        let is_kernels = || matches!(path.split('/').next(), Some("dev" | "proc" | "sys"));
        self.mount_of(path).map_or_else(|| self.is_read_only && !is_kernels(), |mount| mount.is_read_only)
    }

    /// On a node that has both.
    pub fn volume(&self, path: &str) -> Volume {
        let is_in_memory = match self.mount_of(path) {
            Some(mount) => mount.backing == Backing::Memory,
            None => below(path, SHARED_MEMORY).is_some() || path.starts_with(RECORDS),
        };
        if is_in_memory { Volume::Memory } else { Volume::Disk }
    }

    /// The path in the file system of its [`Layout::volume`].
    pub fn stored<'p>(&self, path: &'p str) -> Cow<'p, str> {
        let Some(own) = &self.own_folder else { return path.into() };
        match self.mount_of(path) {
            _ if path.starts_with([UNSEEN]) => path[1..].into(),
            _ if path.starts_with(HIDDEN) || self.volume(path) == Volume::Memory => path.into(),
            Some(Mount { backing: Backing::Shared(home), target, .. }) => [home, &path[target.len()..]].concat().into(),
            _ if path.is_empty() => own.clone().into(),
            _ => format!("{own}/{path}").into(),
        }
    }

    /// Undoes [`Layout::stored`].
    pub fn shown(&self, stored: String) -> String {
        let Some(own) = &self.own_folder else { return stored };
        let shared = self.mounts.iter().filter_map(|mount| match &mount.backing {
            Backing::Shared(home) => Some([&mount.target, below(&stored, home)?].concat()),
            Backing::Memory | Backing::Own => None,
        });
        let mut paths = below(&stored, own).map(|rest| rest.trim_prefix('/').to_owned()).into_iter().chain(shared);
        paths.find(|path| self.stored(path) == stored).unwrap_or_else(|| format!("{UNSEEN}{stored}"))
    }

    /// Whether a path of [`Layout::shown`] outlasts the recreation of this node.
    pub fn is_kept(&self, path: &str) -> bool {
        path.starts_with(UNSEEN) || self.mount_of(path).is_some_and(|mount| mount.backing != Backing::Memory)
    }
}
