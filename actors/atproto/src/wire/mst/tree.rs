//! Changes to a tree whose blocks are in a store, or only those of them that a change touches.

use crate::wire::Cid;
use crate::wire::car::Store;
use crate::wire::mst::MstError;
use crate::wire::mst::key::{height, is_key};
use crate::wire::mst::node::{Entry, Node};

/// A tree with changes that have no blocks yet.
///
/// Each change takes the tree and returns it, so a tree that a failed change left incomplete cannot be used again.
///
/// Changes read only the nodes that they need, and each node once. They do not hash the keys that they pass to check
/// their place: if the tree was valid before, it is valid after them.
#[derive(Clone, Debug)]
pub struct Tree {
    /// None is the empty tree.
    root: Option<Link>,
}

/// A subtree: in the store, or read from there to be changed.
#[derive(Clone, Debug)]
enum Link {
    Stored(Cid),
    Read(Box<Node<Link>>),
}

impl Tree {
    /// The tree without records.
    pub fn empty() -> Tree {
        Tree { root: None }
    }

    /// The tree with this root. Its blocks are read when a change needs them.
    pub fn stored(root: Cid) -> Tree {
        Tree { root: Some(Link::Stored(root)) }
    }

    /// Sets the record at a path. Also returns the record that was there.
    pub fn insert(self, store: &impl Store, path: &str, record: Cid) -> Result<(Tree, Option<Cid>), MstError> {
        let key = path.as_bytes();
        if !is_key(key) {
            return Err(MstError::Key);
        }
        let height = height(key);
        let mut top = match self.read_top(store)? {
            Some(top) => top,
            None => Node { height, left: None, entries: Vec::new() },
        };
        while top.height < height {
            top = Node { height: top.height + 1, left: Some(Link::from(top)), entries: Vec::new() };
        }
        let before = insert(&mut top, store, key, height, record)?;
        Ok((Tree { root: Some(Link::from(top)) }, before))
    }

    /// Removes the record at a path, and returns it.
    pub fn remove(self, store: &impl Store, path: &str) -> Result<(Tree, Option<Cid>), MstError> {
        let key = path.as_bytes();
        if !is_key(key) {
            return Err(MstError::Key);
        }
        let Some(mut top) = self.read_top(store)? else { return Ok((Tree::empty(), None)) };
        let before = remove(&mut top, store, key, height(key))?;
        Ok((Tree { root: trim(top, store)? }, before))
    }

    /// Computes the root, and passes each node that was read or changed to `keep`, subtrees first.
    pub fn seal(self, mut keep: impl FnMut(Cid, &[u8])) -> Cid {
        let root = self.root.unwrap_or_else(|| Link::from(Node { height: 0, left: None, entries: Vec::new() }));
        seal(&root, &mut Vec::new(), &mut keep)
    }

    fn read_top(self, store: &impl Store) -> Result<Option<Node<Link>>, MstError> {
        match self.root {
            Some(Link::Stored(cid)) => Node::decode_top(store.block(&cid).ok_or(MstError::Missing(cid))?),
            Some(Link::Read(top)) => Ok(Some(*top)),
            None => Ok(None),
        }
    }
}

impl From<Cid> for Link {
    fn from(cid: Cid) -> Link {
        Link::Stored(cid)
    }
}

impl From<Node<Link>> for Link {
    fn from(node: Node<Link>) -> Link {
        Link::Read(Box::new(node))
    }
}

/// Reads the subtree behind a link, which must have this height.
fn read(link: Link, store: &impl Store, height: u8) -> Result<Box<Node<Link>>, MstError> {
    match link {
        Link::Stored(cid) => {
            Node::decode_layout(store.block(&cid).ok_or(MstError::Missing(cid))?, height).map(Box::new)
        }
        Link::Read(node) => Ok(node),
    }
}

fn insert(
    node: &mut Node<Link>,
    store: &impl Store,
    key: &[u8],
    height: u8,
    record: Cid,
) -> Result<Option<Cid>, MstError> {
    let at = match node.find(key) {
        Ok(at) => return Ok(Some(std::mem::replace(&mut node.entries[at].value, record))),
        Err(at) => at,
    };
    let gap = node.link_mut(at).take();
    if node.height == height {
        let (left, right) = split(gap, store, key, height.saturating_sub(1))?;
        *node.link_mut(at) = left;
        node.entries.insert(at, Entry { key: key.to_vec(), value: record, right });
        return Ok(None);
    }
    let below = node.height - 1;
    let mut child = match gap {
        Some(link) => read(link, store, below)?,
        None => Box::new(Node { height: below, left: None, entries: Vec::new() }),
    };
    let before = insert(&mut child, store, key, height, record)?;
    *node.link_mut(at) = Some(Link::Read(child));
    Ok(before)
}

fn remove(node: &mut Node<Link>, store: &impl Store, key: &[u8], height: u8) -> Result<Option<Cid>, MstError> {
    let below = node.height.saturating_sub(1);
    match node.find(key) {
        Ok(_) if node.height != height => Err(MstError::Height),
        Ok(at) => {
            let entry = node.entries.remove(at);
            let left = node.link_mut(at).take();
            *node.link_mut(at) = join(left, entry.right, store, key, below)?;
            Ok(Some(entry.value))
        }
        Err(_) if node.height <= height => Ok(None),
        Err(at) => {
            let Some(link) = node.link_mut(at).take() else { return Ok(None) };
            let mut child = read(link, store, below)?;
            let before = remove(&mut child, store, key, height)?;
            *node.link_mut(at) = unless_empty(*child);
            Ok(before)
        }
    }
}

/// Divides a subtree of this height into the keys before and after one that it does not contain.
fn split(
    link: Option<Link>,
    store: &impl Store,
    key: &[u8],
    height: u8,
) -> Result<(Option<Link>, Option<Link>), MstError> {
    let Some(link) = link else { return Ok((None, None)) };
    let mut node = *read(link, store, height)?;
    // Only a malformed tree has the key on a lower level than its height demands.
    let at = node.find(key).err().ok_or(MstError::Height)?;
    let gap = node.link_mut(at).take();
    let (left, right) = split(gap, store, key, height.saturating_sub(1))?;
    let after = Node { height, left: right, entries: node.entries.split_off(at) };
    *node.link_mut(at) = left;
    Ok((unless_empty(node), unless_empty(after)))
}

/// Makes one subtree out of the two of this height between which a key was removed.
fn join(
    left: Option<Link>,
    right: Option<Link>,
    store: &impl Store,
    key: &[u8],
    height: u8,
) -> Result<Option<Link>, MstError> {
    let (left, right) = match (left, right) {
        (Some(left), Some(right)) => (left, right),
        (left, right) => return Ok(left.or(right)),
    };
    let mut node = read(left, store, height)?;
    let right = read(right, store, height)?;
    let is_between = node.entries.last().is_none_or(|last| *last.key < *key)
        && right.entries.first().is_none_or(|first| *first.key > *key);
    if !is_between {
        return Err(MstError::Order);
    }
    let last = node.entries.len();
    let seam = node.link_mut(last).take();
    *node.link_mut(last) = join(seam, right.left, store, key, height.saturating_sub(1))?;
    node.entries.extend(right.entries);
    Ok(Some(Link::Read(node)))
}

/// Removes nodes without entries from the top.
fn trim(mut top: Node<Link>, store: &impl Store) -> Result<Option<Link>, MstError> {
    while top.entries.is_empty() {
        top = match top.left {
            Some(Link::Read(node)) => *node,
            Some(Link::Stored(cid)) => match store.block(&cid) {
                Some(block) => Node::decode_layout(block, top.height - 1)?,
                // Nodes without entries are only above the top of an older tree. A commit of the newer tree contains
                // them, but may lack the older top, which it has not changed.
                None => return Ok(Some(Link::Stored(cid))),
            },
            None => return Ok(None),
        }
    }
    Ok(Some(Link::from(top)))
}

fn unless_empty(node: Node<Link>) -> Option<Link> {
    let empty = node.entries.is_empty() && node.left.is_none();
    (!empty).then(|| Link::from(node))
}

/// Writes a subtree's blocks at the end of `out`, one after the other, and removes them again.
fn seal(link: &Link, out: &mut Vec<u8>, keep: &mut impl FnMut(Cid, &[u8])) -> Cid {
    let node = match link {
        Link::Stored(cid) => return *cid,
        Link::Read(node) => node,
    };
    let start = out.len();
    node.encode(out, |link, out| seal(link, out, keep));
    let cid = Cid::of_cbor(&out[start..]);
    keep(cid, &out[start..]);
    out.truncate(start);
    cid
}
