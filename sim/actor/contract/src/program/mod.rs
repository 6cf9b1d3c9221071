//! How the hosted programs of a role are started.

mod application;
mod checkpoints;
mod image;
mod start;
mod test_template;

pub use application::{Application, FIRST_STEP_ID, FinalCheck, Main, OutsideService, QUIET, Ticks, WORKING};
pub use checkpoints::Checkpoints;
pub use image::{Backing, Container, Image, Inode, Mount, MountBase};
pub use start::{HEALTHY, RECREATED, Start};
pub use test_template::{Script, ScriptKind, TestTemplate};

use crate::plan::{Core, Role, RoleKind};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

/// The table `[program.ROLE]` of a scenario. Its texts still have their placeholders.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ProgramSpec {
    /// The arguments after the program's name.
    pub args: Vec<String>,
    /// The environment variables.
    pub env: BTreeMap<String, String>,
    /// The files by their paths on the disk, which have no leading slash.
    pub files: BTreeMap<String, Contents>,
    /// What the nodes run, if that is no function of this program.
    pub executable: Option<Arc<Executable>>,
    /// The texts that reports must hide, longest first. Only the programs of a plan have them.
    pub secrets: Vec<String>,
}

/// What the nodes of a role run. Relative paths count from the current folder.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the keys of the same names say it")]
#[non_exhaustive]
pub struct Executable {
    pub kind: RoleKind,
    pub path: PathBuf,
    /// What they run during the fault `version_skew`.
    pub other_path: Option<PathBuf>,
    pub other_command: Option<String>,
    /// The key `other_image`.
    pub other_container: Option<Container>,
    /// Further files and folders of this machine, by their paths on a node, which have no leading slash.
    pub mounts: BTreeMap<String, PathBuf>,
    /// The numbers of each step, with their bounds.
    pub draws: BTreeMap<String, u64>,
    pub core: Core,
    /// Where its `files` were copied from, by their paths on a node.
    pub sources: BTreeMap<String, PathBuf>,
    pub application: Application,
    /// The key `image`. With it, `path` is not a file of this machine.
    pub container: Option<Container>,
    pub start: Start,
    pub aliases: Vec<String>,
    pub checkpoints: Checkpoints,
}

impl Executable {
    /// An executable without mounts or draws.
    pub fn new(role: &Role, path: PathBuf) -> Executable {
        Executable {
            kind: role.kind,
            core: role.core,
            path,
            other_path: None,
            other_command: None,
            other_container: None,
            mounts: BTreeMap::new(),
            draws: BTreeMap::new(),
            sources: BTreeMap::new(),
            application: Application::default(),
            container: None,
            start: Start::default(),
            aliases: Vec::new(),
            checkpoints: Checkpoints::default(),
        }
    }

    /// What the nodes run during the fault `version_skew`.
    #[must_use]
    pub fn other_build(&self) -> Executable {
        let mut other = self.clone();
        other.path = other.other_path.take().unwrap_or(other.path);
        other.container = other.other_container.take().or(other.container);
        other.application.main = other.other_command.take().map_or(other.application.main, Main::Command);
        other
    }
}

/// What a file of a [`ProgramSpec`] holds.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Contents {
    /// Text with placeholders.
    Template(String),
    /// The same bytes on every node.
    Bytes(Arc<[u8]>),
}

impl Contents {
    /// Its bytes, with any placeholders.
    pub fn as_bytes(&self) -> &[u8] {
        match self {
            Contents::Template(text) => text.as_bytes(),
            Contents::Bytes(bytes) => bytes,
        }
    }
}

/// The files that a program finds on a new disk, by their paths there.
pub type InitialFiles = BTreeMap<String, Arc<[u8]>>;

/// The directories above a path of the disk, outermost first.
pub fn directories_above(path: &str) -> impl Iterator<Item = &str> {
    path.match_indices('/').map(|(end, _)| &path[..end])
}
