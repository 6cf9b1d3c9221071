//! A whole repository, as `com.atproto.sync.getRepo` returns it.

use super::FetchError;
use crate::identity::key::PublicKey;
use crate::identity::syntax::Tid;
use crate::stream::is_in_future;
use crate::wire::frame::SYNC_BLOCKS_BYTES_MAX;
use crate::wire::mst::entries;
use crate::wire::{Blocks, Cid, Commit};
use contract::Wall;

/// A repository whose tree is valid and complete.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Export<'a> {
    /// All blocks. Their root is the commit.
    pub blocks: Blocks<'a>,
    /// The commit. [`Export::verify`] checks its signature.
    pub commit: Commit<'a>,
    /// Its revision.
    pub rev: Tid,
}

impl<'a> Export<'a> {
    /// Reads the repository of an account. Every error is transient, because a download may have been cut off.
    pub fn read(car: &'a [u8], did: &str) -> Result<Export<'a>, FetchError> {
        let export = Export::read_commit(car, did)?;
        for (_, record) in entries(&export.blocks, &export.commit.data).map_err(invalid)? {
            block(&export.blocks, &record)?;
        }
        Ok(export)
    }

    /// Reads only the commit, for callers that do not need the tree.
    pub fn read_commit(car: &'a [u8], did: &str) -> Result<Export<'a>, FetchError> {
        let blocks = Blocks::read(car).map_err(invalid)?;
        let root = block(&blocks, &blocks.root())?;
        let commit = Commit::read(root).map_err(invalid)?;
        if root.len() > SYNC_BLOCKS_BYTES_MAX / 2 {
            return Err(invalid("its commit is too long"));
        }
        if commit.did != did {
            return Err(invalid("it belongs to another account"));
        }
        Ok(Export { rev: Tid::parse(commit.rev).map_err(invalid)?, blocks, commit })
    }

    /// Checks that this `did:key` has signed it, and that its revision would not block later commits.
    pub fn verify(&self, key: &str, now: Wall) -> Result<(), FetchError> {
        if is_in_future(self.rev, now) {
            return Err(invalid("its revision is in the future"));
        }
        self.commit.verify(&PublicKey::from_did_key(key).map_err(invalid)?).map_err(invalid)
    }
}

fn block<'a>(blocks: &Blocks<'a>, cid: &Cid) -> Result<&'a [u8], FetchError> {
    blocks.get(cid).ok_or_else(|| invalid(format!("the block {cid} is missing")))
}

pub(crate) fn invalid(why: impl std::fmt::Display) -> FetchError {
    FetchError::Transient(format!("the repository is invalid: {why}"))
}
