//! What the children of earlier runs did, and checkpoints of them. See decision 0102.
//!
//! A child is determined by its orders. So all children form one tree, whose root is the empty address space and whose
//! edges are [steps](Step). A *checkpoint* is a stopped copy of a child at one node. A child for any other node is a copy
//! of the nearest checkpoint above it that has repeated the steps in between.

#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "real time only places the checkpoints")]

use super::child::{Child, Measure, NO_CHILD};
use super::context::Context;
use super::step::Step;
use crate::outside::diverge;
use crate::shortage::Needed;
use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use xxhash_rust::xxh3::xxh3_64;

/// A history that has this many bytes of steps is replaced by an empty one.
const STEP_BYTES_MAX: usize = 256 << 20;
/// So that one long run does not fill the history, a child leaves it after this many bytes.
const PATH_BYTES_MAX: usize = STEP_BYTES_MAX / 8;
const CHECKPOINTS_MAX: usize = 64;
/// Copies share most of their pages, but each counts in full.
const CHECKPOINT_BYTES_MAX: usize = 1 << 30;
/// A child works this long between checkpoints. Each costs a few milliseconds.
const SPACING: Duration = Duration::from_millis(50);
/// Where one run has departed, the next is likely to. So that node gets a checkpoint if it took this long to reach.
const SPACING_AT_DEPARTURE: Duration = Duration::from_millis(5);
/// Starts read the same large files, so writes of this size are kept once.
const COMMON_BYTES_MIN: usize = 512;

type NodeId = usize;
const ROOT: NodeId = 0;

/// The history to which new children of a scenario add.
#[derive(Default)]
pub(super) struct Histories(Mutex<Option<Arc<History>>>);

struct History {
    root: Arc<Checkpoint>,
    /// Most starts never come again. So they get a checkpoint only where a second run has needed one.
    is_for_starts: bool,
    tree: Mutex<Tree>,
}

#[derive(Default)]
struct Tree {
    nodes: Vec<Node>,
    bytes: usize,
    /// The data of large writes, by its hash.
    written: BTreeMap<u64, Arc<[u8]>>,
    checkpoints: BTreeMap<NodeId, Kept>,
    /// Counts the checkpoints that were made.
    clock: usize,
}

#[derive(Default)]
struct Node {
    /// Its parent, and the step from there.
    edge: Option<(NodeId, Arc<Step>)>,
    children: Vec<NodeId>,
    /// Reading changes nothing, so runs that read different things still share their path.
    reads: Vec<Read>,
}

struct Read {
    from: usize,
    len: usize,
    /// Fewer than `len` if the rest is not readable.
    bytes: Box<[u8]>,
}

struct Checkpoint {
    child: Mutex<Child>,
    /// The registers at the last stop.
    context: Context,
}

struct Kept {
    checkpoint: Arc<Checkpoint>,
    bytes: usize,
    /// The checkpoint with the least value is evicted first.
    expires: usize,
}

/// The place of an address space in a history.
#[derive(Clone)]
pub(super) struct Cursor {
    history: Arc<History>,
    node: NodeId,
    /// The registers at the last stop.
    context: Context,
    /// The size of the steps and reads so far.
    path_bytes: usize,
    /// For how long its child has worked since the last checkpoint.
    worked: Duration,
}

impl Histories {
    /// The place of an empty address space.
    pub fn start(&self, is_for_starts: bool) -> io::Result<Cursor> {
        let mut current = lock(&self.0);
        if let Some(full) = current.take_if(|history| lock(&history.tree).bytes >= STEP_BYTES_MAX) {
            // Running programs may keep its steps for a while.
            lock(&full.tree).checkpoints.clear();
        }
        let history = match &*current {
            Some(history) => Arc::clone(history),
            None => Arc::clone(current.insert(Arc::new(History::new(is_for_starts)?))),
        };
        let context = history.root.context.clone();
        Ok(Cursor { history, node: ROOT, context, path_bytes: 0, worked: Duration::ZERO })
    }
}

impl History {
    fn new(is_for_starts: bool) -> io::Result<History> {
        let child = Child::spawn()?;
        Ok(History {
            root: Arc::new(Checkpoint { context: child.context(), child: Mutex::new(child) }),
            is_for_starts,
            tree: Mutex::new(Tree { nodes: vec![Node::default()], ..Tree::default() }),
        })
    }

    /// The nearest checkpoint above a node, and the steps from there, each with the node that it leads to.
    fn path_to(&self, mut node: NodeId) -> (Arc<Checkpoint>, Vec<(NodeId, Arc<Step>)>) {
        let tree = &mut *lock(&self.tree);
        let mut path = Vec::new();
        let checkpoint = loop {
            if let Some(kept) = tree.checkpoints.get_mut(&node) {
                // Most checkpoints are never used, and must not displace one that is.
                kept.expires = tree.clock + 4 * CHECKPOINTS_MAX;
                break &kept.checkpoint;
            }
            let Some((parent, step)) = &tree.nodes[node].edge else { break &self.root };
            path.push((node, Arc::clone(step)));
            node = *parent;
        };
        path.reverse();
        (Arc::clone(checkpoint), path)
    }

    fn keep(&self, node: NodeId, child: &mut Child, context: &Context) {
        let bytes = child.resident_bytes(Measure::Whole);
        if bytes > CHECKPOINT_BYTES_MAX / 4 || !lock(&self.tree).wants_checkpoint_at(node) {
            return;
        }
        // A machine that is short of processes only loses the checkpoint.
        let Ok(copy) = child.detached_copy() else { return };
        let checkpoint = Arc::new(Checkpoint { child: Mutex::new(copy), context: context.clone() });
        // They end after the lock is released, because that takes a while.
        let _evicted = lock(&self.tree).insert(node, checkpoint, bytes);
    }
}

impl Tree {
    fn wants_checkpoint_at(&self, node: NodeId) -> bool {
        self.bytes < STEP_BYTES_MAX && !self.checkpoints.contains_key(&node)
    }

    /// Lets a write use the data of an equal one. Returns the bytes that this saves.
    fn share_data(&mut self, step: &mut Step) -> usize {
        let Step::Write { bytes, .. } = step else { return 0 };
        if bytes.len() < COMMON_BYTES_MIN {
            return 0;
        }
        let known = self.written.entry(xxh3_64(bytes)).or_insert_with(|| Arc::clone(bytes));
        if Arc::ptr_eq(known, bytes) || known != bytes {
            return 0;
        }
        *bytes = Arc::clone(known);
        bytes.len()
    }

    /// Returns the checkpoints that have made room.
    fn insert(&mut self, node: NodeId, checkpoint: Arc<Checkpoint>, bytes: usize) -> Vec<Kept> {
        let mut evicted = Vec::new();
        while self.checkpoints.len() >= CHECKPOINTS_MAX
            || self.checkpoints.values().map(|kept| kept.bytes).sum::<usize>() + bytes > CHECKPOINT_BYTES_MAX
        {
            let Some((&oldest, _)) = self.checkpoints.iter().min_by_key(|(_, kept)| kept.expires) else { break };
            evicted.extend(self.checkpoints.remove(&oldest));
        }
        self.clock += 1;
        evicted.extend(self.checkpoints.insert(node, Kept { checkpoint, bytes, expires: self.clock }));
        evicted
    }
}

impl Cursor {
    pub fn context(&self) -> &Context {
        &self.context
    }

    pub fn is_for_starts(&self) -> bool {
        self.history.is_for_starts
    }

    /// Moves on by the first step from here for which `answer` returns something. `child` moves along.
    pub fn follow<T>(&mut self, child: Option<&mut Child>, mut answer: impl FnMut(&Step) -> Option<T>) -> Option<T> {
        let (node, step, answer) = {
            let tree = lock(&self.history.tree);
            tree.nodes[self.node].children.iter().find_map(|&node| {
                let (_, step) = tree.nodes[node].edge.as_ref()?;
                answer(step).map(|answer| (node, Arc::clone(step), answer))
            })?
        };
        self.path_bytes += step.bytes();
        self.take_step(node, &step, child);
        Some(answer)
    }

    /// A real child at this place.
    pub fn restore(&mut self) -> Child {
        let (checkpoint, path) = self.history.path_to(self.node);
        let mut child = lock(&checkpoint.child).detached_copy().or_report_shortage(NO_CHILD);
        // If the run is given up on the way, this cursor must still be right.
        let mut behind = Cursor { context: checkpoint.context.clone(), worked: Duration::ZERO, ..self.clone() };
        for (node, step) in path {
            behind.take_step(node, &step, Some(&mut child));
        }
        behind.keep_checkpoint_after(SPACING_AT_DEPARTURE, &mut child);
        self.worked = behind.worked;
        child
    }

    fn take_step(&mut self, node: NodeId, step: &Step, mut child: Option<&mut Child>) {
        let began = Instant::now();
        if !step.repeat(&mut self.context, child.as_deref_mut()) {
            diverge();
        }
        self.node = node;
        if let Some(child) = child {
            self.worked += began.elapsed();
            // The paths of a parent and its fork part here, or those of two runs.
            if !self.is_for_starts() || lock(&self.history.tree).nodes[node].children.len() > 1 {
                self.keep_checkpoint_after(SPACING, child);
            }
        }
    }

    /// Counts the time that its child takes for a new step.
    pub fn time<T>(&mut self, work: impl FnOnce() -> T) -> T {
        let began = Instant::now();
        let result = work();
        self.worked += began.elapsed();
        result
    }

    fn keep_checkpoint_after(&mut self, spacing: Duration, child: &mut Child) {
        if self.worked >= spacing {
            self.worked = Duration::ZERO;
            self.history.keep(self.node, child, &self.context);
        }
    }

    /// Whether a step or a read with this much data may be added.
    pub fn has_room(&self, bytes: usize) -> bool {
        self.path_bytes + bytes <= PATH_BYTES_MAX && lock(&self.history.tree).bytes < STEP_BYTES_MAX
    }

    /// Moves on by a new step, which `child` has just taken.
    pub fn append(&mut self, child: &mut Child, mut step: Step) {
        step.repeat(&mut self.context, None);
        self.path_bytes += step.bytes();
        let mut tree = lock(&self.history.tree);
        let saved = tree.share_data(&mut step);
        tree.bytes += size_of::<Node>() + step.bytes() - saved;
        let node = tree.nodes.len();
        tree.nodes.push(Node { edge: Some((self.node, Arc::new(step))), ..Node::default() });
        tree.nodes[self.node].children.push(node);
        drop(tree);
        self.node = node;
        if !self.is_for_starts() {
            self.keep_checkpoint_after(SPACING, child);
        }
    }

    /// Repeats a read of memory that a child has answered at this place. Returns the number of bytes.
    pub fn recall(&mut self, from: usize, into: &mut [u8]) -> Option<usize> {
        let tree = lock(&self.history.tree);
        let read = tree.nodes[self.node].reads.iter().find(|read| (read.from, read.len) == (from, into.len()))?;
        into[..read.bytes.len()].copy_from_slice(&read.bytes);
        self.path_bytes += read.bytes.len();
        Some(read.bytes.len())
    }

    pub fn remember(&mut self, from: usize, len: usize, bytes: &[u8]) {
        self.path_bytes += bytes.len();
        let mut tree = lock(&self.history.tree);
        tree.bytes += size_of::<Read>() + bytes.len();
        tree.nodes[self.node].reads.push(Read { from, len, bytes: bytes.into() });
    }
}

/// A run that is given up unwinds through its locks, and leaves valid what they guard.
pub(super) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn write_of(len: usize) -> Step {
        Step::Write { to: 0, bytes: vec![0; len].into(), count: 0 }
    }

    #[test]
    fn checkpoints_are_bounded_and_one_that_is_used_outlasts_the_others() {
        let mut cursor = Histories::default().start(false).unwrap();
        let mut child = cursor.restore();
        let history = Arc::clone(&cursor.history);
        for _ in 0..CHECKPOINTS_MAX + 2 {
            cursor.append(&mut child, write_of(1));
            cursor.keep_checkpoint_after(Duration::ZERO, &mut child);
            history.path_to(1);
        }
        let mut tree = lock(&history.tree);
        assert_eq!(tree.checkpoints.len(), CHECKPOINTS_MAX);
        assert!(tree.checkpoints.contains_key(&1) && !tree.checkpoints.contains_key(&2));
        tree.insert(ROOT, Arc::clone(&history.root), CHECKPOINT_BYTES_MAX);
        assert_eq!(tree.checkpoints.len(), 1);
    }

    #[test]
    fn equal_data_is_kept_once() {
        let mut cursor = Histories::default().start(true).unwrap();
        let mut child = cursor.restore();
        for _ in 0..8 {
            cursor.append(&mut child, write_of(1 << 20));
        }
        assert_eq!(lock(&cursor.history.tree).bytes >> 20, 1);
    }

    #[test]
    fn a_long_path_ends_and_a_full_history_is_replaced() {
        let histories = Histories::default();
        let first = histories.start(false).unwrap();
        let mut child = first.clone().restore();
        for nth in 0..STEP_BYTES_MAX / PATH_BYTES_MAX {
            let mut cursor = histories.start(false).unwrap();
            assert!(Arc::ptr_eq(&cursor.history, &first.history) && cursor.has_room(PATH_BYTES_MAX));
            cursor.append(&mut child, write_of(PATH_BYTES_MAX + nth));
            assert!(!cursor.has_room(1));
        }
        assert!(!first.has_room(1));
        assert!(histories.start(false).unwrap().has_room(1));
    }
}
