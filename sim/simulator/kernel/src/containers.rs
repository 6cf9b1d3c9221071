//! Nodes that are containers: their restart policies, their recreation and their late starts.
//!
//! A policy says what follows when a program fails by itself. After a fault has stopped it, an operator starts it again,
//! and keeps trying until it stays up.

use crate::event::Event;
use crate::process::GRACE;
use crate::servers::Container;
use crate::world::World;
use contract::machine::ContainerStatus;
use contract::program::RECREATED;
use contract::time::nanos;
use contract::{Duration, Fact, NodeId, ProcessId};

impl World {
    /// Makes a node a container. Call it before the first event.
    pub fn add_container(&mut self, node: NodeId, grace: Duration, restarts_max: Option<u32>) {
        let container =
            Container { grace: nanos(grace).min(crate::span::FOREVER), restarts_max, ..Container::default() };
        self.servers.get_or_insert_default().containers.insert(node, container);
    }

    /// Lets a container start without its program, and spares it from faults. Call it before the first event.
    pub fn finish_container(&mut self, node: NodeId) {
        if let Some(container) = self.container_mut(node) {
            container.status.is_finished = true;
        }
    }

    pub(crate) fn container(&self, node: NodeId) -> Option<&Container> {
        self.servers.as_ref()?.containers.get(&node)
    }

    fn container_mut(&mut self, node: NodeId) -> Option<&mut Container> {
        self.servers.as_mut()?.containers.get_mut(&node)
    }

    /// The time from a node's stop signal to the kill.
    pub fn grace_of(&self, node: NodeId) -> Duration {
        Duration::from_nanos(self.container(node).map_or(GRACE, |it| it.grace))
    }

    /// Whether a fault could test anything on this node.
    pub(crate) fn has_program(&self, node: NodeId) -> bool {
        self.container(node).is_none_or(|it| !it.status.is_finished && !it.is_given_up)
    }

    /// Whether a server has failed, and its restart policy leaves it down.
    pub fn is_given_up(&self, process: ProcessId) -> bool {
        self.container(self.topology.node_of(process)).is_some_and(|it| it.is_given_up)
    }

    pub(crate) fn container_status(&self, asker: ProcessId, process: ProcessId) -> Option<ContainerStatus> {
        let node = self.topology.find(process)?;
        let Container { status, late_until, .. } = *self.container(node)?;
        let is_started = match &self.processes[process] {
            // The asker's cell is out of its slot while its handler runs.
            _ if process == asker => true,
            // Compose starts a container before those that depend on it, but may start it after all others.
            state if state.incarnation == 0 => {
                late_until <= self.now || self.starts_after(self.topology.node_of(asker), node)
            }
            state => state.is_up() && !status.is_finished,
        };
        Some(ContainerStatus { is_started, ..status })
    }

    /// Applies the restart policy to a process that has just ended. `has_failed` says that it did so by itself.
    pub(crate) fn apply_policy(&mut self, process: ProcessId, has_failed: bool, has_stayed_up: bool, at: u64) {
        let node = self.topology.node_of(process);
        // Whoever repairs a disk also starts its services.
        let has_broken_disk = !self.nodes[node].disk_faults.is_empty();
        let Some(container) = self.container_mut(node) else { return };
        if !has_failed || has_broken_disk {
            (container.is_tended, container.restarts) = (true, 0);
        } else if has_stayed_up || !container.is_tended {
            container.is_given_up = container.restarts_max.is_some_and(|most| container.restarts >= most);
            (container.is_tended, container.restarts) = (false, container.restarts + 1);
        }
        if container.is_given_up {
            self.stop_awaiting(node, at);
        }
    }

    /// Lets the next start of a node be that of a new container.
    pub(crate) fn recreate(&mut self, node: NodeId) {
        if let Some(container) = self.container_mut(node) {
            container.is_due_for_recreation = true;
        }
    }

    /// Keeps the program of a container from its first start for this many nanoseconds.
    pub(crate) fn start_late(&mut self, slot: usize, node: NodeId, lasts: u64) {
        let until = self.now + lasts;
        let has_begun = self.topology.on(node).iter().any(|process| self.processes[*process].incarnation > 0);
        if let Some(container) = self.container_mut(node).filter(|it| !has_begun && !it.status.is_finished) {
            container.late_until = until;
            self.faults.fired(slot);
        }
    }

    /// Ends that wait.
    pub(crate) fn end_late_start(&mut self, node: NodeId) {
        let now = self.now;
        if self.container_mut(node).is_some_and(|it| std::mem::take(&mut it.late_until) > now) {
            for &process in self.topology.on(node).iter() {
                self.queue.push(now, Event::Boot { process, after: 0 });
            }
        }
    }

    /// Gives a container that starts now empty memory, and a new identity if it is due for one.
    #[cold]
    pub(crate) fn start_container(&mut self, process: ProcessId, event: u64) {
        let node = self.topology.node_of(process);
        let Some(Container { status, is_due_for_recreation, .. }) = self.container_mut(node) else { return };
        status.is_recreated = std::mem::take(is_due_for_recreation);
        if status.is_recreated {
            status.generation += 1;
            self.add_fact(process, self.now, event, Fact::new(RECREATED));
        }
        self.nodes[node].tmpfs = None;
    }
}
