//! Records all that a run learns about this machine's files, so that a resumed sweep can tell whether it still holds.
//!
//! A token covers only the files that were opened. But a run also depends on a file that it looked for in vain, and on the
//! names in a folder that it listed. Modification times are left out, because every fresh checkout changes them.

#![allow(clippy::disallowed_types, reason = "it reads real files")]

use serde::{Deserialize, Serialize};
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::fs::{File, Metadata};
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use xxhash_rust::xxh3::{Xxh3, xxh3_64};

/// What a run can learn about a path.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Aspect {
    /// Whether it exists, its type, its permissions and the target of a link.
    Entry,
    /// The length of a file.
    Size,
    /// The bytes of a file.
    Contents,
    /// The names in a folder.
    Listing,
}

/// One thing that a run has learned.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[non_exhaustive]
pub struct HostInput {
    /// The path is relative if it lies below the current folder, so that a project can move with its results.
    pub path: String,
    aspect: Aspect,
    digest: String,
}

thread_local! {
    static RECORDED: RefCell<Option<BTreeMap<(PathBuf, Aspect), u64>>> = const { RefCell::new(None) };
    static HAS_UNRECORDED: Cell<bool> = const { Cell::new(false) };
}

/// Notes that the work on this thread depends on something of this machine that no [`Aspect`] covers.
pub fn note_unrecorded_input() {
    HAS_UNRECORDED.set(true);
}

/// What some work has learned on behalf of many runs.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct SharedInputs {
    digests: BTreeMap<(PathBuf, Aspect), u64>,
    has_unrecorded: bool,
}

impl SharedInputs {
    /// Calls `work` apart from any run that this thread records.
    pub fn record<T>(work: impl FnOnce() -> T) -> (T, SharedInputs) {
        let outer = RECORDED.replace(Some(BTreeMap::new()));
        HAS_UNRECORDED.set(false);
        let result = work();
        let digests = RECORDED.replace(outer).unwrap_or_default();
        (result, SharedInputs { digests, has_unrecorded: HAS_UNRECORDED.get() })
    }

    pub fn are_complete(&self) -> bool {
        !self.has_unrecorded
    }

    /// Whether the same work would learn something else now.
    pub fn have_changed(&self) -> bool {
        self.digests.iter().any(|((path, aspect), digest)| aspect.digest(path) != *digest)
    }

    /// A path comes once for each of its aspects.
    pub fn paths(&self) -> impl Iterator<Item = &Path> {
        self.digests.keys().map(|(path, _)| path.as_path())
    }

    /// Notes that the run on this thread depends on all of them.
    pub fn note(&self) {
        for ((path, aspect), digest) in &self.digests {
            aspect.note_as(path, || *digest);
        }
    }
}

impl HostInput {
    /// Calls `runs`, and also returns what they have learned. That includes their copies for liveness checks.
    pub fn record<T>(runs: impl FnOnce() -> T) -> (T, Vec<HostInput>) {
        RECORDED.set(Some(BTreeMap::new()));
        let result = runs();
        let mut here = None;
        let mut inputs = Vec::new();
        for ((path, aspect), digest) in RECORDED.take().unwrap_or_default() {
            let here = here.get_or_insert_with(|| std::env::current_dir().unwrap_or_default());
            let path = Path::new(".").join(path.strip_prefix(here).unwrap_or(&path)).to_string_lossy().into_owned();
            inputs.push(HostInput { path, aspect, digest: format!("{digest:016x}") });
        }
        (result, inputs)
    }

    /// Whether a run would learn something else now.
    pub fn has_changed(&self) -> bool {
        u64::from_str_radix(&self.digest, 16) != Ok(self.aspect.digest(self.path.as_ref()))
    }
}

impl Aspect {
    /// Notes that the run on this thread depends on this aspect of a path.
    pub fn note(self, path: &Path) {
        self.note_as(path, || self.digest(path));
    }

    /// Like [`Aspect::note`], for a caller that has the digest already.
    pub fn note_as(self, path: &Path, digest: impl FnOnce() -> u64) {
        RECORDED.with_borrow_mut(|recorded| {
            if let Some(recorded) = recorded {
                recorded.entry((path.to_owned(), self)).or_insert_with(digest);
            }
        });
    }

    /// All errors have the same digest, except that a dangling link is an entry.
    fn digest(self, path: &Path) -> u64 {
        let digest = path.metadata().and_then(|metadata| match self {
            Aspect::Entry => {
                let entry = (metadata.is_dir(), metadata.is_file().then(|| mode(&metadata)), path.read_link().ok());
                Ok(xxh3_64(format!("{entry:?}").as_bytes()))
            }
            Aspect::Size => Ok(metadata.len()),
            Aspect::Contents if metadata.is_file() => hash_file(path, metadata.len()),
            // Opening a pipe would block.
            Aspect::Contents => Err(io::ErrorKind::InvalidInput.into()),
            // A sum does not depend on the order of the names.
            Aspect::Listing => path
                .read_dir()?
                .try_fold(0_u64, |sum, entry| Ok(sum.wrapping_add(xxh3_64(entry?.file_name().as_encoded_bytes())))),
        });
        let link = || path.read_link().ok().filter(|_| matches!(self, Aspect::Entry));
        digest.ok().or_else(|| Some(xxh3_64(link()?.as_os_str().as_encoded_bytes()))).unwrap_or(u64::MAX)
    }
}

/// A hash of the first `len` bytes of a file. It is the digest of [`Aspect::Contents`].
pub fn hash_file(path: &Path, len: u64) -> io::Result<u64> {
    let mut file = File::open(path)?.take(len);
    let mut hasher = Xxh3::new();
    let mut chunk = vec![0; 256 << 10];
    while let count @ 1.. = file.read(&mut chunk)? {
        hasher.update(&chunk[..count]);
    }
    Ok(hasher.digest())
}

/// The permissions that a node sees. Its mounts are read-only.
#[cfg(unix)]
fn mode(metadata: &Metadata) -> u32 {
    std::os::unix::fs::MetadataExt::mode(metadata) & 0o555
}

#[cfg(not(unix))]
fn mode(_: &Metadata) -> u32 {
    0
}
