//! A role's own root file system, and how its program starts there.

use crate::time::Duration;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

/// An unpacked image, or a plain folder that serves as one. The texts are those of its configuration, and may be empty.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Image {
    /// The value of the key `image`.
    pub written: String,
    /// The absolute path of its tree on this machine. The links in it must be followed on the node.
    pub root: PathBuf,
    /// The digest of its configuration, which covers all layers. A plain folder has none, and may change.
    pub digest: Option<String>,
    /// `Entrypoint`.
    pub entrypoint: Vec<String>,
    /// `Cmd`.
    pub cmd: Vec<String>,
    /// `Env`, each as `NAME=value`.
    pub env: Vec<String>,
    /// `User`.
    pub user: String,
    /// `WorkingDir`.
    pub workdir: String,
    /// `StopSignal`.
    pub stop_signal: String,
    /// `Healthcheck.Test`, such as `["CMD-SHELL", "pg_isready"]`.
    pub health: Vec<String>,
    /// The keys of `Volumes`.
    pub volumes: Vec<String>,
    /// `created`, in seconds since 1970.
    pub created: Option<i64>,
    /// What the unpacked tree cannot keep without privileges, by paths without a leading slash.
    pub owners: BTreeMap<String, Inode>,
}

/// The digest says all about its thousands of entries.
impl std::fmt::Debug for Image {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.debug_struct("Image").field("root", &self.root).field("digest", &self.digest).finish_non_exhaustive()
    }
}

/// The owner and the permissions of an entry of an image.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "they are those of `stat`")]
pub struct Inode {
    pub uid: u32,
    pub gid: u32,
    pub mode: u32,
}

/// An image with the keys of one role applied. Its paths have no leading slash and no links.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Container {
    /// The root file system.
    pub image: Arc<Image>,
    /// The program and its first arguments, before those of `args`. They have no placeholders.
    pub entry: Vec<String>,
    /// The user and the group.
    pub owner: [u32; 2],
    /// The supplementary groups.
    pub groups: Vec<u32>,
    /// The variables, before those of `env`.
    pub env: BTreeMap<String, String>,
    /// The working directory.
    pub workdir: String,
    /// Its volumes, bind mounts and tmpfs mounts, each before those inside it.
    pub mounts: Vec<Mount>,
    /// The first of the roles whose nodes share its disk, if they have a volume in common.
    pub shared_disk: Option<&'static str>,
    /// Whether only its mounts can be written.
    pub is_read_only: bool,
    /// Whether an init is process 1, in place of its program.
    pub has_init: bool,
    /// Its host name, unless that is the name of its node. An empty one stands for its id.
    pub hostname: Option<String>,
    /// The soft limit on the descriptors of a process, unless it is the usual one.
    pub open_files: Option<u64>,
    /// The signal of a planned stop.
    pub stop_signal: i32,
    /// The time from that signal to the kill.
    pub stop_grace: Duration,
    /// Whether it has `/bin/sh`.
    pub has_shell: bool,
}

/// A part of a container's tree that `rename` cannot leave, and that is no part of its own layer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mount {
    /// Its path in the container.
    pub target: String,
    /// What it has before any program changes it.
    pub base: MountBase,
    /// Where changes go.
    pub backing: Backing,
    /// Whether changes fail with `EROFS`.
    pub is_read_only: bool,
}

/// What a [`Mount`] begins with.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MountBase {
    /// An empty folder.
    Empty,
    /// A folder of this machine, without the databases that a developer has left in it.
    Folder(PathBuf),
    /// A file of this machine.
    File(PathBuf),
    /// What an image has at this path.
    Image(Arc<Image>, String),
}

/// Where a [`Mount`] keeps its changes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Backing {
    /// In memory, until the container stops.
    Memory,
    /// On the disk, for this node alone.
    Own,
    /// At this path of a shared disk.
    Shared(String),
}
