//! What an operator can do to a world. The procedures themselves are the runner's.

use crate::disk::footprint::FOOTPRINT_MAX;
use crate::disk::quota::Quota;
use crate::disk::{Doer, FileSystem};
use crate::event::Event;
use crate::fault::SlotKind;
use crate::process::PlannedStop;
use crate::queue::Revision;
use crate::span::FOREVER;
use crate::trace::{Record, What};
use crate::world::World;
use contract::disk::Open;
use contract::plan::Plan;
use contract::{DiskError, Fact, NodeId, ProcessId};
use rand_chacha::ChaCha8Rng;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Nanoseconds between two polls of a busy operator.
const POLL: u64 = 100_000_000;

/// Carries out the slots that are actions. It is part of the world, so that every copy has one.
pub trait Operator: Send {
    /// An occurrence is due. It stays active until [`World::finish_task`].
    fn assign(&mut self, task: Task, world: &mut World);
    /// Does what can be done now.
    fn poll(&mut self, world: &mut World);
    /// Whether it has a task, and so needs to be polled.
    fn is_busy(&self) -> bool;
    /// Sees every fact that it has not caused itself.
    fn observe(&mut self, process: ProcessId, fact: &Fact, plan: &Plan);
    /// A clone, for clones of the world.
    fn clone_box(&self) -> Box<dyn Operator>;
}

impl Clone for Box<dyn Operator> {
    fn clone(&self) -> Self {
        self.clone_box()
    }
}

/// One occurrence of an action.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Task {
    /// Its fault slot.
    pub slot: usize,
    /// The nodes to work on.
    pub nodes: Vec<NodeId>,
    /// For how many nanoseconds they stay stopped.
    pub lasts: u64,
    /// For how many nanoseconds a program may run on after it was asked to stop.
    pub grace: u64,
    /// The stream for its further draws.
    pub rng: ChaCha8Rng,
}

/// The contents of a disk by path; `None` for a directory.
pub type Files = BTreeMap<String, Option<Vec<u8>>>;

impl World {
    /// Installs the operator. Without one, actions do nothing.
    pub fn set_operator(&mut self, operator: Box<dyn Operator>) {
        self.operator = Some(operator);
    }

    /// Whether any action can occur in this run.
    pub fn needs_operator(&self) -> bool {
        self.slots.iter().any(|slot| matches!(slot.kind, SlotKind::Action { .. }) && slot.limit > 0)
    }

    /// The operator, if there is one.
    pub fn operator(&self) -> Option<&dyn Operator> {
        self.operator.as_deref()
    }

    /// Whether the world, or a core of it, was healed.
    pub fn is_healed(&self) -> bool {
        !self.faults.is_active()
    }

    /// Whether a process has started and is not about to end.
    pub fn is_up(&self, process: ProcessId) -> bool {
        self.processes[process].is_up() && self.lifecycles[process].stop.is_none()
    }

    /// Keeps a node's processes from starting until [`World::start_node`].
    pub fn hold_node(&mut self, node: NodeId) {
        self.nodes[node].held = true;
    }

    /// Holds a node, asks its programs to stop, and ends its actors after their current handlers. Returns whether all
    /// have ended.
    pub fn stop_node(&mut self, task: &Task, node: NodeId) -> bool {
        self.hold_node(node);
        let processes = Arc::clone(self.topology.on(node));
        let stop = PlannedStop { reason: "stop", grace: task.grace.min(FOREVER), down_for: None };
        for &process in processes.iter() {
            if self.ask_to_stop(process, task.slot, stop) {
                continue;
            }
            let state = &self.processes[process];
            if state.is_up() {
                let at = state.busy_until.max(self.now);
                let event = self.trace.push(self.now, Record::of_process(What::Halt, process, state.incarnation));
                self.emit_exit(process, at, event, Fact::new("system.exit").with("reason", "stop"));
                self.adopt_orphans(process, 0, event);
                self.release(process);
                self.faults.fired(task.slot);
            }
        }
        processes.iter().map(|process| &self.processes[*process]).all(|it| !it.is_up() && it.busy_until <= self.now)
    }

    /// Starts a held node, with its processes as `plan` builds them.
    pub fn start_node(&mut self, task: &Task, node: NodeId, plan: &Plan) {
        self.nodes[node].held = false;
        self.faults.fired(task.slot);
        for &process in self.topology.on(node).iter() {
            let state = &mut self.processes[process];
            state.blueprint = Arc::clone(&plan.processes[process.0 as usize].blueprint);
            self.queue.push(self.now, Event::Boot { process, after: state.incarnation });
        }
    }

    /// Whether a file was ever created on a node's disk, other than those for which a real node stamps no disk.
    pub fn has_held_data(&self, node: NodeId) -> bool {
        self.nodes[node].disk.has_held_data
    }

    /// Copies what is visible on a node's disk.
    pub fn copy_disk(&self, node: NodeId) -> Files {
        let files = self.files(node);
        if files.iter().any(|(_, len, _)| *len > FOOTPRINT_MAX as u64) {
            crate::oversize::too_large(format_args!(
                "the operator cannot copy a file above 1 GiB, and holes count: configure smaller files"
            ));
        }
        let paths = files.into_iter().map(|(path, ..)| path.trim_matches('/').to_owned());
        paths.filter(|path| !path.is_empty()).map(|path| (path.clone(), self.read_file(node, &path))).collect()
    }

    /// Gives a stopped node a new disk with these files, all durable.
    ///
    /// # Errors
    /// If the disk has too few inodes. The node then keeps its old one.
    pub fn replace_disk(&mut self, node: NodeId, files: &Files) -> Result<(), DiskError> {
        self.swap_disk(node, files).map(drop)
    }

    /// Like [`World::replace_disk`], but keeps the node's own disk for [`World::mount_own_disk`].
    ///
    /// # Errors
    /// If the disk has too few inodes.
    pub fn mount_other_disk(&mut self, node: NodeId, files: &Files) -> Result<(), DiskError> {
        let mut own = self.swap_disk(node, files)?;
        // Unmounting flushes the page cache.
        own.hand_over();
        self.nodes[node].unmounted.get_or_insert(Box::new(own));
        Ok(())
    }

    /// Gives a stopped node its own disk back. Returns whether it had another.
    pub fn mount_own_disk(&mut self, node: NodeId) -> bool {
        let node = &mut self.nodes[node];
        let Some(own) = node.unmounted.take() else { return false };
        assert!(node.held, "only a stopped node gets another disk");
        node.disk = *own;
        true
    }

    /// Leaves at most `free` bytes on the disks of a task's nodes. Unless that is permanent, the task finishes by itself.
    pub fn fill_disks(&mut self, task: &Task, free: u64, is_permanent: bool) {
        for node in &task.nodes {
            let disk = self.disk_of_mut(*node);
            disk.add_quota(Quota { slot: task.slot, bytes: disk.used().saturating_add(free), is_permanent });
        }
        self.faults.fired(task.slot);
        if !is_permanent {
            self.queue.push(self.now + task.lasts, Event::EndOccurrence(task.slot as u32));
        }
    }

    pub(crate) fn lift_quotas(&mut self, slot: Option<usize>, node: NodeId) {
        self.disk_of_mut(node).lift_quotas(slot);
        if let Some(own) = &mut self.nodes[node].unmounted {
            own.lift_quotas(slot);
        }
    }

    /// Returns the disk that the node had.
    fn swap_disk(&mut self, node: NodeId, files: &Files) -> Result<FileSystem, DiskError> {
        assert!(self.nodes[node].held, "only a stopped node gets another disk");
        let mut disk = self.empty_disk();
        let doer = Doer { process: ProcessId(u32::MAX), stamp: 0, event: 0 };
        for (path, bytes) in files {
            match bytes {
                Some(bytes) => {
                    disk.open(path, Open::Create, doer).and_then(|(ino, _)| disk.write(ino, 0, bytes, doer))?;
                }
                None => disk.mkdir(path, doer)?,
            }
        }
        disk.hand_over();
        Ok(std::mem::replace(&mut self.nodes[node].disk, disk))
    }

    /// Drops the messages in flight between these nodes, as happens when both ends of a connection are gone.
    pub fn disconnect(&mut self, nodes: &[NodeId]) {
        let is_among = |process| self.topology.find(process).is_some_and(|node| nodes.contains(&node));
        self.queue.revise(|_, event| match event {
            Event::Message(message) if is_among(message.from) && is_among(message.to) => Revision::Drop,
            _ => Revision::Keep,
        });
    }

    /// Records a step of a task, as a fact of `process`.
    pub fn report(&mut self, task: &Task, process: ProcessId, fact: Fact) {
        let node = self.topology.node_of(process);
        // No occurrence has the number 0.
        let event = self.trace.push(self.now, Record::of_slot(What::Strike, node, task.slot, 0));
        self.add_fact(process, self.now, event, fact);
    }

    /// Ends the occurrence, so that its slot can have another.
    pub fn finish_task(&mut self, task: &Task) {
        self.end_occurrence(task.slot);
    }

    pub(crate) fn assign(&mut self, task: Task) {
        let Some(mut operator) = self.operator.take() else { return };
        if !operator.is_busy() {
            self.queue.push(self.now, Event::Poll);
        }
        operator.assign(task, self);
        self.operator = Some(operator);
    }

    #[cold]
    pub(crate) fn poll_operator(&mut self) {
        let Some(mut operator) = self.operator.take() else { return };
        operator.poll(self);
        if operator.is_busy() {
            self.queue.push(self.now + POLL, Event::Poll);
        }
        self.operator = Some(operator);
    }
}
