//! Everything that makes a commit on the stream valid, without any other part of the repository.

use crate::identity::key::PublicKey;
use crate::wire::car::{Blocks, CarError};
use crate::wire::commit::{Commit, CommitError};
use crate::wire::frame::{Action, CommitEvent, SyncEvent};
use crate::wire::inversion::{InversionError, undo};
use crate::wire::mst::{entries, get};

/// Why a commit was rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Rejection {
    /// The event uses `tooBig` or `rebase`, which no longer exist.
    #[error("the event is of a deprecated kind without proof")]
    Deprecated,
    /// The event does not state the root before the commit, so its ops prove nothing.
    #[error("the event has no prevData")]
    PrevDataMissing,
    /// The blocks cannot be read.
    #[error(transparent)]
    Car(#[from] CarError),
    /// The archive is about another commit than the event.
    #[error("the archive's root is not the event's commit")]
    Root,
    /// The archive lacks the commit.
    #[error("the block of the commit is missing")]
    CommitMissing,
    /// The commit is malformed, or its signature is invalid.
    #[error(transparent)]
    Commit(#[from] CommitError),
    /// The commit belongs to another account than the event states.
    #[error("the commit is of another account")]
    Did,
    /// The commit has another revision than the event states.
    #[error("the commit has another revision")]
    Rev,
    /// The ops cannot be undone.
    #[error(transparent)]
    Inversion(#[from] InversionError),
    /// The ops can be undone, but do not lead to the stated root: the commit changed more than it says.
    #[error("the ops do not explain the change of the tree")]
    PrevData,
}

/// Verifies a `#commit` with the account's key.
///
/// Remember `rev` and `data` of the result for each account: the next event must name them as `since` and `prev_data`.
/// That comparison is left to the caller, who alone knows what came before. The signature takes most of the time, so it
/// is checked last.
pub fn verify_commit<'a>(event: &CommitEvent<'a>, key: &PublicKey) -> Result<Commit<'a>, Rejection> {
    let commit = read_proven(event)?;
    commit.verify(key)?;
    Ok(commit)
}

/// Does all of [`verify_commit`] but the check of the signature.
pub fn read_proven<'a>(event: &CommitEvent<'a>) -> Result<Commit<'a>, Rejection> {
    if event.too_big || event.rebase {
        return Err(Rejection::Deprecated);
    }
    let prev_data = event.prev_data.ok_or(Rejection::PrevDataMissing)?;
    let (blocks, commit) = read_root(event)?;
    if undo(&blocks, commit.data, &event.ops)? != prev_data {
        return Err(Rejection::PrevData);
    }
    Ok(commit)
}

/// Like [`read_proven`], for a `#commit` without `prevData`. The tree must bear out each op, but may have other changes too.
pub fn read_consistent<'a>(event: &CommitEvent<'a>) -> Result<Commit<'a>, Rejection> {
    if event.too_big || event.rebase {
        return Err(Rejection::Deprecated);
    }
    let (blocks, commit) = read_root(event)?;
    for op in &event.ops {
        let error = match (op.cid, get(&blocks, &commit.data, op.path).map_err(InversionError::Tree)?) {
            _ if op.cid.is_none() != (op.action == Action::Delete) => InversionError::Cids,
            (None, Some(_)) => InversionError::Present,
            (Some(cid), found) if found != Some(cid) => InversionError::Absent,
            (Some(cid), _) if blocks.get(&cid).is_none() => InversionError::Record(cid),
            _ => continue,
        };
        return Err(error.into());
    }
    Ok(commit)
}

/// Verifies only who has signed a `#commit`, and not what it changes. Servers from before 2025 give no proof of that.
pub fn verify_signer<'a>(event: &CommitEvent<'a>, key: &PublicKey) -> Result<Commit<'a>, Rejection> {
    let (_, commit) = read_root(event)?;
    commit.verify(key)?;
    Ok(commit)
}

/// Verifies the first `#commit` of an account. Servers send it without records, and with nothing before it to compare.
pub fn verify_first<'a>(event: &CommitEvent<'a>, key: &PublicKey) -> Result<Commit<'a>, Rejection> {
    let (blocks, commit) = read_root(event)?;
    if !entries(&blocks, &commit.data).is_ok_and(|entries| entries.is_empty()) {
        return Err(Rejection::PrevData);
    }
    commit.verify(key)?;
    Ok(commit)
}

/// Verifies a `#sync` with the account's key. The result says which repository the consumer must fetch.
pub fn verify_sync<'a>(event: &SyncEvent<'a>, key: &PublicKey) -> Result<Commit<'a>, Rejection> {
    let commit = read_sync(event)?;
    commit.verify(key)?;
    Ok(commit)
}

/// Does all of [`verify_sync`] but the check of the signature.
pub fn read_sync<'a>(event: &SyncEvent<'a>) -> Result<Commit<'a>, Rejection> {
    read_commit(&Blocks::read(event.blocks)?, event.did, event.rev)
}

/// Reads the blocks of an event, and the commit that it is about.
fn read_root<'a>(event: &CommitEvent<'a>) -> Result<(Blocks<'a>, Commit<'a>), Rejection> {
    let blocks = Blocks::read(event.blocks)?;
    if blocks.root() != event.commit {
        return Err(Rejection::Root);
    }
    let commit = read_commit(&blocks, event.repo, event.rev)?;
    Ok((blocks, commit))
}

fn read_commit<'a>(blocks: &Blocks<'a>, did: &str, rev: &str) -> Result<Commit<'a>, Rejection> {
    let commit = Commit::read(blocks.get(&blocks.root()).ok_or(Rejection::CommitMissing)?)?;
    if commit.did != did {
        return Err(Rejection::Did);
    }
    if commit.rev != rev {
        return Err(Rejection::Rev);
    }
    Ok(commit)
}
