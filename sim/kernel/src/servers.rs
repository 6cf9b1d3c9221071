//! What a world does for servers that are executables: it prepares their disks, and slows their restart loops down.
//!
//! A start may cost a processor second, and a server with a wrong option would start hundreds of times. But a server may
//! also fail only until a peer is up or a port is free, so it is never given up. It waits ever longer instead.

use crate::disk::FileSystem;
use crate::work::is_success;
use crate::world::World;
use contract::machine::Notice;
use contract::time::nanos;
use contract::{Duration, Mark, NodeId, Payload, ProcessId, Wall};
use std::collections::BTreeMap;
use std::sync::Arc;

/// A server that runs for this long has started.
const START_TIME: Duration = Duration::from_secs(10);
/// A server waits much longer after this many failures that neither a peer nor a fault can have caused.
const ISOLATED_FAILURES: u32 = 5;
/// Any server waits a little longer after this many failures.
const FAILURES: u32 = 16;

/// The files that each new disk of a node begins with.
pub type DiskTemplates = BTreeMap<NodeId, Arc<FileSystem>>;

#[derive(Clone, Default)]
pub(crate) struct Servers {
    pub templates: DiskTemplates,
    /// Only the servers that back off have an entry.
    loops: BTreeMap<ProcessId, RestartLoop>,
    /// The length of the liveness phase, and its end once that is known.
    liveness: u64,
    deadline: Option<u64>,
}

/// The consecutive failed starts of one server.
#[derive(Clone, Copy, Default)]
struct RestartLoop {
    failures: u32,
    /// The failures since it last talked to another node, without those during a fault of its own node.
    isolated_failures: u32,
    /// Whether the current incarnation has talked to another node.
    has_talked: bool,
    /// The sum of its waits in this phase of the run.
    waited: u64,
}

impl Servers {
    /// Healing may have removed the cause, so the waits begin short again.
    pub fn heal(&mut self, now: u64) {
        self.deadline = Some(now.saturating_add(self.liveness));
        for it in self.loops.values_mut() {
            it.waited = 0;
        }
    }

    /// Servers that take part in successful work are in no restart loop, however often they exit.
    pub fn follow_mark(&mut self, process: ProcessId, mark: &Mark) {
        if is_success(mark) || mark.kind == "delivery.received" {
            for (_, it) in self.loops.iter_mut().filter(|(id, it)| **id == process || it.isolated_failures == 0) {
                *it = RestartLoop { has_talked: it.has_talked, ..RestartLoop::default() };
            }
        }
    }

    fn backoff(&self, it: RestartLoop, now: u64) -> u64 {
        let is_isolated = it.isolated_failures >= ISOLATED_FAILURES;
        let grown = if is_isolated { it.waited.saturating_mul(3) } else { it.waited / 4 };
        match self.deadline {
            _ if !is_isolated && it.failures < FAILURES => 0,
            None => grown,
            // The waits shrink towards the deadline, so that a server that recovers late has time to serve.
            Some(deadline) => {
                grown.clamp(self.liveness / 64, (deadline.saturating_sub(now) / 2).max(self.liveness / 16))
            }
        }
    }
}

impl World {
    fn restart_loop(&mut self, process: ProcessId) -> Option<&mut RestartLoop> {
        self.servers.as_mut()?.loops.get_mut(&process)
    }

    fn has_started(&self, process: ProcessId, at: u64) -> bool {
        at.saturating_sub(self.processes[process].started) >= nanos(START_TIME)
    }

    #[cold]
    pub(crate) fn follow_packet(&mut self, from: ProcessId, to: ProcessId, packet: &dyn Payload) {
        if from == to || self.restart_loop(from).is_none_or(|it| it.has_talked) {
            return;
        }
        // A node refuses connections without its program knowing, and such a refusal is a packet that gets no answer.
        let is_talk = self.plan.processes[from.0 as usize].blueprint.answer_while_down(packet.clone_box()).is_some();
        if is_talk && let Some(it) = self.restart_loop(from) {
            (it.has_talked, it.isolated_failures) = (true, 0);
        }
    }

    /// Counts the end of an incarnation, whatever its cause.
    pub(crate) fn follow_exit(&mut self, process: ProcessId, at: u64, has_failed: bool) {
        let has_started = self.has_started(process, at);
        let node = self.topology.node_of(process);
        let is_stricken = self.faults.active().any(|victims| victims.contains(&node));
        let Some(it) = self.restart_loop(process) else { return };
        let has_talked = std::mem::take(&mut it.has_talked);
        if has_started {
            *it = RestartLoop::default();
        } else if has_failed {
            it.failures += 1;
            it.isolated_failures += u32::from(!has_talked && !is_stricken);
        }
    }

    /// How long a process waits after a failure, if the supervisor's usual wait is `usual`.
    pub(crate) fn back_off(&mut self, process: ProcessId, usual: u64) -> u64 {
        let Some(servers) = &mut self.servers else { return usual };
        let Some(&it) = servers.loops.get(&process) else { return usual };
        let wait = usual.max(servers.backoff(it, self.now));
        servers.loops.insert(process, RestartLoop { waited: it.waited.saturating_add(wait), ..it });
        wait
    }
}

/// Lets the servers on these nodes wait ever longer while they fail to start. Call it before the first event.
pub fn back_off_restarts(world: &mut World, nodes: &[NodeId], liveness: Duration) {
    for node in nodes {
        let servers = world.servers.get_or_insert_default();
        servers.liveness = nanos(liveness);
        servers.loops.extend(world.topology.on(*node).iter().map(|process| (*process, RestartLoop::default())));
    }
}

/// The servers that are in a restart loop now, each with the number of its consecutive failures.
pub fn restart_loops(world: &World) -> Vec<(ProcessId, u32)> {
    let all = world.servers.iter().flat_map(|servers| &servers.loops);
    let failing = all.filter(|(id, it)| {
        it.failures >= ISOLATED_FAILURES && !(world.is_up(**id) && world.has_started(**id, world.now))
    });
    failing.map(|(id, it)| (*id, it.failures)).collect()
}

/// Sets what new disks begin with. Call it before the first event.
pub fn set_disk_templates(world: &mut World, templates: DiskTemplates) {
    world.servers.get_or_insert_default().templates = templates;
}

/// The files that a node has now, as a template for new disks.
pub fn disk_template(world: &World, node: NodeId) -> Arc<FileSystem> {
    Arc::new(world.nodes[node].disk.to_template())
}

/// Moves the date back, at most to 1970. Call it before the first event.
pub fn backdate(world: &mut World, by: Duration) {
    for node in world.nodes.iter_mut() {
        node.clock.begin_at(Wall(node.clock.wall(0).0.saturating_sub_unsigned(nanos(by)).max(0)));
    }
}

/// Sends a program `SIGTERM`, and keeps it from starting again. Returns whether it handles that signal.
pub fn shut_down(world: &mut World, process: ProcessId) -> bool {
    world.hold_node(world.topology.node_of(process));
    world.notify(process, Notice::Terminate);
    world.wants(process, Notice::Terminate)
}
