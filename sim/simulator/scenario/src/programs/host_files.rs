//! The files of this machine that the executables of a run have read. They are inputs, like the scenario.

use contract::Fact;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The kind of the fact that reports such a file.
pub const KIND: &str = "system.host_file";
/// The letters for each file.
pub(crate) const WIDTH: usize = 3;
const LETTERS: &[u8; 64] = b"0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz-_";

/// `path` is that on the node, and `contents` a hash.
pub fn mark(path: &str, contents: u64) -> Fact {
    let hash = xxhash_rust::xxh3::xxh3_64_with_seed(path.as_bytes(), contents);
    let digest: String = (0..WIDTH).map(|nth| char::from(LETTERS[(hash >> (6 * nth)) as usize % 64])).collect();
    Fact::new(KIND).with("path", path).with("digest", digest)
}

/// All that a run has read so far.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct HostFiles(BTreeSet<HostFile>);

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct HostFile {
    path: String,
    digest: String,
}

impl HostFiles {
    pub(crate) fn see(&mut self, fact: &Fact) {
        if let (Some(path), Some(digest)) = (fact.text("path"), fact.text("digest")) {
            self.0.insert(HostFile { path: path.to_owned(), digest: digest.to_owned() });
        }
    }

    pub(crate) fn extend(&mut self, other: &HostFiles) {
        self.0.extend(other.0.iter().cloned());
    }

    /// For a token.
    pub(crate) fn digests(&self) -> String {
        self.0.iter().map(|file| &*file.digest).collect()
    }

    /// A line for each file, with its digest and its path.
    pub fn list(&self) -> String {
        Vec::from_iter(self.0.iter().map(|file| format!("{} {}\n", file.digest, file.path.escape_debug()))).concat()
    }

    /// The digests in such a list.
    pub fn digests_in(list: &str) -> String {
        list.lines().filter_map(|line| line.get(..WIDTH)).collect()
    }

    /// The paths of those that a run with these digests did not read with the same contents.
    pub fn changed_since(&self, digests: &str) -> Vec<&str> {
        let known: BTreeSet<&[u8]> = digests.as_bytes().chunks(WIDTH).collect();
        self.0.iter().filter(|file| !known.contains(file.digest.as_bytes())).map(|file| &*file.path).collect()
    }
}
