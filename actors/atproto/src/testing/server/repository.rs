//! An account's records, as its server keeps them.

use crate::identity::key::SigningKey;
use crate::identity::syntax::Tid;
use crate::wire::car::{Store, write_car};
use crate::wire::frame::{Action, CommitEvent, NoBlobs, RecordOp, SyncEvent};
use crate::wire::mst::{MstError, Tree, entries, get, proof};
use crate::wire::{Blocks, Cid, Commit, Frame};
use contract::Blob;
use serde::{Deserialize, Serialize};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

/// All blocks that the repository ever had, and its last commit.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Repository {
    blocks: BTreeMap<Cid, Blob>,
    commit: Cid,
    data: Cid,
    rev: Tid,
}

/// The fields of an event that do not come from its repository.
#[derive(Clone, Copy, Debug)]
pub struct Envelope<'a> {
    /// Its number.
    pub seq: u64,
    /// The account.
    pub did: &'a str,
    /// The date.
    pub time: &'a str,
}

/// Records to write, and those without a value to delete, by their paths.
pub type Writes = BTreeMap<String, Option<Vec<u8>>>;

impl Repository {
    /// An empty repository and its first commit.
    pub fn new(did: &str, rev: Tid, key: &SigningKey) -> Repository {
        let mut blocks = BTreeMap::new();
        let data = Tree::empty().seal(|cid, block| drop(blocks.insert(cid, Blob::from(block))));
        let block = Commit::sign(did, &rev.to_string(), &data, key);
        let commit = Cid::of_cbor(&block);
        blocks.insert(commit, Blob::from(block));
        Repository { blocks, commit, data, rev }
    }

    /// The last revision.
    pub fn rev(&self) -> Tid {
        self.rev
    }

    /// The last commit.
    pub fn commit(&self) -> Cid {
        self.commit
    }

    /// The root of the tree of records.
    pub fn data(&self) -> Cid {
        self.data
    }

    /// All blocks that it ever had.
    pub fn blocks(&self) -> &BTreeMap<Cid, Blob> {
        &self.blocks
    }

    /// The event of a commit with these writes, and how many records it changes. The repository stays as it is until it
    /// takes the event in.
    ///
    /// # Errors
    /// A path is invalid.
    pub fn prepare(
        &self,
        writes: &Writes,
        rev: Tid,
        key: &SigningKey,
        envelope: Envelope<'_>,
    ) -> Result<(Vec<u8>, usize), MstError> {
        let mut tree = Tree::stored(self.data);
        let mut new = BTreeMap::new();
        let mut ops = Vec::new();
        for (path, record) in writes {
            let cid = record.as_ref().map(|record| Cid::of_cbor(record));
            let prev = get(&self.blocks, &self.data, path)?;
            let action = match (prev, cid) {
                (None, None) => continue,
                (Some(prev), Some(cid)) if prev == cid => continue,
                (None, Some(_)) => Action::Create,
                (Some(_), Some(_)) => Action::Update,
                (Some(_), None) => Action::Delete,
            };
            (tree, _) = match cid {
                Some(cid) => tree.insert(&self.blocks, path, cid)?,
                None => tree.remove(&self.blocks, path)?,
            };
            new.extend(cid.zip(record.as_ref().map(|record| Blob::from(&record[..]))));
            ops.push(RecordOp { action, path, cid, prev });
        }
        let data = tree.seal(|cid, block| drop(new.insert(cid, Blob::from(block))));
        // The event carries what a consumer needs to undo the changes. All new nodes are part of that.
        let mut carried: BTreeSet<Cid> = ops.iter().filter_map(|op| op.cid).collect();
        for op in &ops {
            proof(&Both(&new, &self.blocks), &data, op.path, &mut carried)?;
        }
        let block = Commit::sign(envelope.did, &rev.to_string(), &data, key);
        let commit = Cid::of_cbor(&block);
        new.insert(commit, Blob::from(block));
        carried.insert(commit);
        let blocks = Both(&new, &self.blocks);
        let changes = ops.len();
        let archive = write_car(&commit, carried.iter().filter_map(|cid| Some((cid, blocks.block(cid)?))));
        Ok((event(envelope, rev, commit, Some(self), &archive, ops), changes))
    }

    /// Takes in a commit that [`Repository::prepare`] has made.
    pub fn take(&mut self, event: &CommitEvent<'_>) {
        let found = Blocks::read(event.blocks).ok().and_then(|blocks| {
            let commit = Commit::read(blocks.get(&event.commit)?).ok()?;
            Some((commit.data, Tid::parse(commit.rev).ok()?, blocks))
        });
        let Some((data, rev, blocks)) = found else { unreachable!("a server's own events are valid") };
        assert!(rev > self.rev, "revisions only grow");
        self.blocks.extend(blocks.iter().map(|(cid, block)| (cid, Blob::from(block))));
        self.commit = event.commit;
        self.data = data;
        self.rev = rev;
    }

    /// The current commit, tree and records, as `getRepo` returns them.
    pub fn export(&self) -> Vec<u8> {
        let visited = Visited { blocks: &self.blocks, cids: RefCell::new([self.commit].into()) };
        let records =
            entries(&visited, &self.data).unwrap_or_else(|error| unreachable!("its own tree is whole: {error}"));
        let mut cids = visited.cids.into_inner();
        cids.extend(records.into_iter().map(|(_, cid)| cid));
        write_car(&self.commit, cids.iter().map(|cid| (cid, &self.blocks[cid][..])))
    }

    /// The event of the first commit, which has nothing before it.
    pub fn first(&self, envelope: Envelope<'_>) -> Vec<u8> {
        let archive = write_car(&self.commit, self.blocks.iter().map(|(cid, block)| (cid, &block[..])));
        event(envelope, self.rev, self.commit, None, &archive, Vec::new())
    }

    /// The event that says where the repository is now, for consumers who may have missed something.
    pub fn sync(&self, Envelope { seq, did, time }: Envelope<'_>) -> Vec<u8> {
        let block = &self.blocks[&self.commit];
        let blocks = write_car(&self.commit, [(&self.commit, &block[..])]);
        Frame::Sync(SyncEvent { seq, did, blocks: &blocks, rev: &self.rev.to_string(), time }).encode()
    }
}

/// A `#commit`; `before` is the repository without it.
fn event(
    Envelope { seq, did, time }: Envelope<'_>,
    rev: Tid,
    commit: Cid,
    before: Option<&Repository>,
    blocks: &[u8],
    ops: Vec<RecordOp<'_>>,
) -> Vec<u8> {
    let since = before.map(|before| before.rev.to_string());
    let event = CommitEvent {
        seq,
        repo: did,
        rev: &rev.to_string(),
        since: since.as_deref(),
        commit,
        blocks,
        ops,
        prev_data: before.map(Repository::data),
        time,
        too_big: false,
        rebase: false,
        blobs: NoBlobs,
    };
    Frame::Commit(event).encode()
}

/// Blocks that are about to be stored, and those that are.
struct Both<'a>(&'a BTreeMap<Cid, Blob>, &'a BTreeMap<Cid, Blob>);

impl Store for Both<'_> {
    fn block(&self, cid: &Cid) -> Option<&[u8]> {
        self.0.get(cid).or_else(|| self.1.get(cid)).map(|block| &block[..])
    }
}

/// Notes the blocks that are read.
struct Visited<'a> {
    blocks: &'a BTreeMap<Cid, Blob>,
    cids: RefCell<BTreeSet<Cid>>,
}

impl Store for Visited<'_> {
    fn block(&self, cid: &Cid) -> Option<&[u8]> {
        self.cids.borrow_mut().insert(*cid);
        self.blocks.block(cid)
    }
}
