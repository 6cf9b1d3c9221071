//! Prepares the first start of servers that are executables, and slows their restart loops down.

use crate::disk::FileSystem;
use crate::servers::{DiskTemplates, ISOLATED_FAILURES, RestartLoop};
use crate::world::World;
use contract::machine::Notice;
use contract::time::nanos;
use contract::{Duration, Fact, HaltCause, NodeId, Payload, ProcessId, Wall};
use std::sync::Arc;

/// A server that runs for this long has started.
const START_TIME: Duration = Duration::from_secs(10);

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
    pub(crate) fn follow_exit(&mut self, process: ProcessId, at: u64, exit: &Fact) {
        let has_started = self.has_started(process, at);
        let node = self.topology.node_of(process);
        if !HaltCause::CleanExit.is_cause_of(exit) {
            self.apply_policy(process, exit.text("why").is_some(), has_started, at.max(self.now));
        }
        let is_stricken = self.faults.active().any(|victims| victims.contains(&node));
        let Some(it) = self.restart_loop(process) else { return };
        let has_talked = std::mem::take(&mut it.has_talked);
        if has_started {
            *it = RestartLoop::default();
        } else if HaltCause::CleanExit.is_cause_of(exit) {
            *it = RestartLoop { clean_exits: it.clean_exits + 1, ..RestartLoop::default() };
        } else if exit.text("why").is_some() {
            it.failures += 1;
            it.isolated_failures += u32::from(!has_talked && !is_stricken);
        }
    }

    /// How long a process waits after a failure, if the supervisor's usual wait is `usual`.
    pub(crate) fn back_off(&mut self, process: ProcessId, usual: u64) -> u64 {
        let outage_left = self.long_outage_left();
        let Some(servers) = &mut self.servers else { return usual };
        let Some(&it) = servers.loops.get(&process) else { return usual };
        let wait = usual.max(servers.backoff(it, self.now, outage_left));
        servers.loops.insert(process, RestartLoop { waited: it.waited.saturating_add(wait), ..it });
        wait
    }

    /// Lets the servers on these nodes wait ever longer while they fail to start. Call it before the first event.
    pub fn back_off_restarts(&mut self, nodes: &[NodeId], liveness: Duration) {
        for node in nodes {
            let servers = self.servers.get_or_insert_default();
            servers.liveness = nanos(liveness);
            servers.loops.extend(self.topology.on(*node).iter().map(|process| (*process, RestartLoop::default())));
        }
    }

    /// Asks a program to run its final check, unless it is down or has one under way.
    pub fn request_final_check(&mut self, process: ProcessId) {
        self.notify(process, Notice::FinalCheck);
    }

    /// The servers that are in a restart loop now or stay down, each with the number of its consecutive failures.
    pub fn restart_loops(&self) -> Vec<(ProcessId, u32)> {
        let all = self.servers.iter().flat_map(|servers| &servers.loops);
        let failing = all
            .filter(|(id, it)| it.failures >= ISOLATED_FAILURES && !self.has_stayed_up(**id) || self.is_given_up(**id));
        failing.map(|(id, it)| (*id, it.failures)).collect()
    }

    /// Whether a server has failed, and has not shown since that it can stay up.
    pub fn is_any_server_failing(&self) -> bool {
        let mut all = self.servers.iter().flat_map(|servers| &servers.loops);
        all.any(|(id, it)| {
            (it.failures > 0 || self.is_given_up(*id)) && !self.processes[*id].lost && !self.has_stayed_up(*id)
        })
    }

    fn has_stayed_up(&self, process: ProcessId) -> bool {
        self.is_up(process) && self.has_started(process, self.now)
    }

    /// Sets what new disks begin with. Call it before the first event.
    pub fn set_disk_templates(&mut self, templates: DiskTemplates) {
        self.servers.get_or_insert_default().templates = templates;
    }

    /// The files that a node has now, as a template for new disks.
    pub fn disk_template(&self, node: NodeId) -> Arc<FileSystem> {
        Arc::new(self.disk_of(node).to_template())
    }

    /// Moves the date back, at most to 1970. Call it before the first event.
    pub fn backdate(&mut self, by: Duration) {
        for node in self.nodes.iter_mut() {
            node.clock.begin_at(Wall(node.clock.wall(0).0.saturating_sub_unsigned(nanos(by)).max(0)));
        }
    }

    /// Sends a program `SIGTERM`, and keeps it from starting again. Returns whether it handles that signal.
    pub fn shut_down(&mut self, process: ProcessId) -> bool {
        self.hold_node(self.topology.node_of(process));
        self.notify(process, Notice::Terminate);
        self.wants(process, Notice::Terminate)
    }
}
