//! The tree to which a repair brings an account: the fetched one, with the changes that the stream has brought since.

use super::spool::{Spool, invalid};
use atproto::repair::FetchError;
use atproto::wire::Cid;
use atproto::wire::mst::{MstError, Node, Tree};
use contract::Disk;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Decoded nodes that are kept. Neighbouring paths share most of their proofs.
const DECODED_MAX: usize = 256;

#[derive(Clone, Debug)]
pub(super) struct Target {
    pub spool: Spool,
    pub root: Cid,
    /// The nodes that changes have read or made.
    changed: BTreeMap<Cid, Vec<u8>>,
    decoded: BTreeMap<Cid, Arc<Node<Cid>>>,
}

impl Target {
    pub fn new(spool: Spool, root: Cid) -> Target {
        Target { spool, root, changed: BTreeMap::new(), decoded: BTreeMap::new() }
    }

    pub fn block(&self, cid: &Cid, disk: &mut Disk<'_>) -> Result<Vec<u8>, FetchError> {
        self.changed.get(cid).cloned().map_or_else(|| self.spool.block(cid, disk), Ok)
    }

    pub fn block_len(&self, cid: &Cid) -> Result<usize, FetchError> {
        self.changed.get(cid).map_or_else(|| self.spool.block_len(cid), |block| Ok(block.len()))
    }

    /// Writes or deletes a record.
    pub fn change(&mut self, path: &str, record: Option<Cid>, disk: &mut Disk<'_>) -> Result<(), FetchError> {
        // A tree borrows its blocks from memory, so each one that it misses is loaded for another attempt.
        let (tree, _) = loop {
            let tree = Tree::stored(self.root);
            let attempt = match record {
                Some(record) => tree.insert(&self.changed, path, record),
                None => tree.remove(&self.changed, path),
            };
            match attempt {
                Err(MstError::Missing(cid)) => _ = self.changed.insert(cid, self.spool.block(&cid, disk)?),
                attempt => break attempt.map_err(invalid)?,
            }
        };
        self.root = tree.seal(|cid, block| drop(self.changed.insert(cid, block.to_vec())));
        Ok(())
    }

    /// Reads a node of that height, or else the top of the tree. `None` is the empty tree.
    fn node(
        &mut self,
        cid: Cid,
        height: Option<u8>,
        disk: &mut Disk<'_>,
    ) -> Result<Option<Arc<Node<Cid>>>, FetchError> {
        if let Some(node) = self.decoded.get(&cid).filter(|node| height.is_none_or(|height| height == node.height)) {
            return Ok(Some(Arc::clone(node)));
        }
        let block = self.block(&cid, disk)?;
        let node = height.map_or_else(|| Node::decode_top(&block), |height| Node::decode(&block, height).map(Some));
        let node = node.map_err(invalid)?.map(Arc::new);
        if self.decoded.len() >= DECODED_MAX {
            self.decoded.clear();
        }
        self.decoded.extend(node.clone().map(|node| (cid, node)));
        Ok(node)
    }

    fn below(
        &mut self,
        node: &Node<Cid>,
        link: usize,
        disk: &mut Disk<'_>,
    ) -> Result<Option<Arc<Node<Cid>>>, FetchError> {
        // A node of height zero has no links, so its height is never reduced.
        node.link(link).map_or(Ok(None), |cid| self.node(*cid, Some(node.height - 1), disk))
    }

    /// The record at a path, and the nodes that [`atproto::wire::mst::proof`] names for it.
    pub fn prove(&mut self, path: &str, disk: &mut Disk<'_>) -> Result<(Option<Cid>, BTreeSet<Cid>), FetchError> {
        let mut record = None;
        let mut proof = BTreeSet::from([self.root]);
        let mut nodes = Vec::from_iter(self.node(self.root, None, disk)?);
        while let Some(node) = nodes.pop() {
            // Below the record, a search for its path leads to its neighbour on each side.
            let links = match node.find(path.as_bytes()) {
                Ok(entry) => {
                    record = Some(node.entries[entry].value);
                    entry..=entry + 1
                }
                Err(link) => link..=link,
            };
            for link in links {
                proof.extend(node.link(link));
                nodes.extend(self.below(&node, link, disk)?);
            }
        }
        Ok((record, proof))
    }
}

/// Lists the records of a tree in order, and fails unless the tree is valid.
#[derive(Clone, Debug)]
pub(super) struct Walk {
    /// The nodes that have entries left, from the top down, each with its next entry.
    nodes: Vec<(Arc<Node<Cid>>, usize)>,
}

impl Walk {
    pub fn new(target: &mut Target, disk: &mut Disk<'_>) -> Result<Walk, FetchError> {
        let mut walk = Walk { nodes: Vec::new() };
        walk.descend(target.node(target.root, None, disk)?, target, disk)?;
        Ok(walk)
    }

    fn descend(
        &mut self,
        mut next: Option<Arc<Node<Cid>>>,
        target: &mut Target,
        disk: &mut Disk<'_>,
    ) -> Result<(), FetchError> {
        while let Some(node) = next {
            next = target.below(&node, 0, disk)?;
            if !node.entries.is_empty() {
                self.nodes.push((node, 0));
            }
        }
        Ok(())
    }

    /// The current path and its record; `None` at the end.
    pub fn current(&self) -> Option<(&[u8], Cid)> {
        self.nodes.last().map(|(node, entry)| (&node.entries[*entry].key[..], node.entries[*entry].value))
    }

    pub fn advance(&mut self, target: &mut Target, disk: &mut Disk<'_>) -> Result<(), FetchError> {
        let Some((node, entry)) = self.nodes.pop() else { return Ok(()) };
        if entry + 1 < node.entries.len() {
            self.nodes.push((Arc::clone(&node), entry + 1));
        }
        self.descend(target.below(&node, entry + 1, disk)?, target, disk)?;
        // The order of paths also ends the walk if a malformed tree contains a block twice.
        let is_sorted = self.current().is_none_or(|(next, _)| *node.entries[entry].key < *next);
        if is_sorted { Ok(()) } else { Err(invalid(MstError::Order)) }
    }
}
