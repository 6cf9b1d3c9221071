//! Finds out, in steps, whether an account's stored records make up its signed tree.

use crate::budget::Budget;
use crate::store::{Holdings, Store, StoreError};
use atproto::wire::Cid;
use atproto::wire::mst::key::height;
use atproto::wire::mst::node::Entry;
use atproto::wire::mst::{Node, Tree};
use contract::Disk;

#[derive(Clone, Debug, Default)]
pub(super) struct Check {
    pub holdings: Holdings,
    phase: Phase,
}

#[derive(Clone, Debug, Default)]
enum Phase {
    #[default]
    Gathering,
    /// No messages are read while the paths move from the holdings into the tree.
    Hashing(TreeHasher),
    /// The messages that have come since are searched for one that voids the result.
    Confirming { in_step_at: Option<String> },
}

/// The result of a [`Check`].
#[derive(Debug)]
pub(super) struct Checked {
    in_step_at: Option<String>,
    pub has_commits: bool,
    /// Whether a damaged segment may have more records.
    pub is_partial: bool,
}

impl Checked {
    /// Whether the records made up the signed tree of that revision or a later one.
    pub fn is_in_step(&self, rev: &str) -> bool {
        self.in_step_at.as_deref() >= Some(rev)
    }
}

impl Check {
    /// A check that does not read these holdings again.
    pub fn resume(holdings: Holdings) -> Check {
        Check { holdings, phase: Phase::Gathering }
    }

    /// Returns `None` if the budget runs out first.
    pub fn advance(
        &mut self,
        did: &str,
        store: &mut Store,
        budget: &mut Budget,
        disk: &mut Disk<'_>,
    ) -> Result<Option<Checked>, StoreError> {
        while !budget.is_spent() {
            let holdings = &mut self.holdings;
            if let Phase::Hashing(hasher) = &mut self.phase {
                budget.spend(1);
                if let Some((path, version)) = holdings.paths.pop_first() {
                    if let Some(record) = version.record {
                        hasher.add(&path, record);
                    }
                } else {
                    let head = holdings.head.as_ref().filter(|head| head.tree == hasher.finish());
                    self.phase = Phase::Confirming { in_step_at: head.map(|head| head.rev.clone()) };
                }
            } else if !store.gather(did, holdings, budget, disk)? {
                break;
            } else if holdings.is_void {
                if holdings.release(budget) {
                    *self = Check::default();
                }
            } else if let Phase::Confirming { in_step_at } = &mut self.phase {
                let has_commits = holdings.head.is_some();
                return Ok(Some(Checked {
                    in_step_at: in_step_at.take(),
                    has_commits,
                    is_partial: holdings.is_partial,
                }));
            } else {
                self.phase = Phase::Hashing(TreeHasher::default());
            }
        }
        Ok(None)
    }
}

/// Computes the root of a tree from its records in order. It keeps only the unfinished node of each height.
#[derive(Clone, Debug, Default)]
struct TreeHasher(Vec<Node<Cid>>);

impl TreeHasher {
    fn add(&mut self, path: &str, record: Cid) {
        let height = usize::from(height(path.as_bytes()));
        while self.0.len() <= height {
            self.0.push(Node { height: self.0.len() as u8, left: None, entries: Vec::new() });
        }
        let subtree = self.close_below(height);
        let node = &mut self.0[height];
        *node.link_mut(node.entries.len()) = subtree;
        node.entries.push(Entry { key: path.into(), value: record, right: None });
    }

    fn finish(&mut self) -> Cid {
        self.close_below(self.0.len()).unwrap_or_else(|| Tree::empty().seal(|_, _| ()))
    }

    /// Finishes the nodes below a height, and returns the subtree that they make.
    fn close_below(&mut self, height: usize) -> Option<Cid> {
        self.0[..height].iter_mut().fold(None, |subtree, node| {
            if subtree.is_none() && node.entries.is_empty() {
                return None;
            }
            *node.link_mut(node.entries.len()) = subtree;
            let mut block = Vec::new();
            node.encode(&mut block, |cid, _| *cid);
            node.entries.clear();
            Some(Cid::of_cbor(&block))
        })
    }
}
