//! How the hosted programs of a role are started.

use std::collections::BTreeMap;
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
