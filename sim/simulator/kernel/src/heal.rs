//! Healing: faults end, and what they broke is repaired, or stays broken for good.

use crate::event::Event;
use crate::process::{Node, Process};
use crate::queue::Revision;
use crate::span::FOREVER;
use crate::world::World;
use contract::NodeId;
use contract::machine::Notice;
use std::collections::BTreeSet;
use std::sync::Arc;

impl World {
    /// Ends every fault for good, repairs links, clocks and disks, and resumes or restarts all
    /// processes. The same as [`World::heal_core`] with every node.
    pub fn heal(&mut self) {
        self.heal_core(&self.node_ids().collect::<Vec<_>>());
    }

    /// Ends all faults for good. Among the nodes of `core`, links, clocks and disks are repaired,
    /// paused and stopped processes run again, and latencies are at their minimum. Whatever is now
    /// broken outside the core stays broken forever, so that the system cannot rely on it: links
    /// stay cut or slow, disks stay faulty, and processes stay down or paused. A crash that is
    /// still pending happens first, and nothing breaks after that.
    pub fn heal_core(&mut self, core: &[NodeId]) {
        let in_core: Vec<bool> = self.node_ids().map(|node| core.contains(&node)).collect();
        self.run_all_pending_crashes();
        self.faults.heal(self.now, &in_core);
        self.net.heal(&in_core, self.now);
        if let Some(servers) = &mut self.servers {
            servers.heal(self.now);
        }
        self.make_faults_permanent(&in_core);
        self.complete_upgrades(core);
        for node in core {
            self.repair(*node);
        }
        self.work.is_healed = true;
        self.cut_effects();
        for process in 0..self.plan.processes.len() as u32 {
            self.notify(contract::ProcessId(process), Notice::Healed);
        }
    }

    /// After [`World::heal_core`]: whether nothing stays broken, so that the events are those after [`World::heal`].
    pub fn is_whole_around(&self, core: &BTreeSet<NodeId>) -> bool {
        let now = self.now;
        let is_whole = |node: &Node| {
            let is_on = !node.absent && node.off_until <= now && node.paused_until <= now;
            let is_faulty = !node.disk_faults.is_empty() || !node.users.is_empty() || node.skewed_by.is_some();
            is_on && !is_faulty && node.clock.is_right()
        };
        let runs = |process: &Process| process.is_up() && process.hung_until <= now;
        self.net.is_quiet()
            && !self.net.is_slow()
            && self.stricken().is_empty()
            && (core.len() == self.nodes.len() || self.lasting_upgrades().next().is_none())
            && self.node_ids().all(|node| core.contains(&node) || is_whole(&self.nodes[node]))
            && self.processes.iter().all(|it| core.contains(&it.node) || runs(it))
    }

    /// The nodes on which a fault is active now.
    pub fn stricken(&self) -> BTreeSet<NodeId> {
        self.faults.active().flatten().copied().collect()
    }

    /// On nodes outside the core, makes stopped processes, pauses and storage faults permanent.
    fn make_faults_permanent(&mut self, in_core: &[bool]) {
        let now = self.now;
        self.queue.revise(|_, event| match event {
            Event::Boot { process, .. } => {
                let process = &self.processes[*process];
                let node = &self.nodes[process.node];
                // A process that merely awaits its first start is not broken.
                let is_broken = process.incarnation > 0 || node.off || node.paused_until > now;
                let stranded = !in_core[process.node.0 as usize] && !process.is_up() && is_broken;
                if stranded { Revision::Drop } else { Revision::Keep }
            }
            _ => Revision::Keep,
        });
        for node in self.node_ids().filter(|node| !in_core[node.0 as usize]) {
            self.nodes[node].disk_faults.make_permanent();
            if self.nodes[node].paused_until > now {
                self.pause_forever(node);
            }
        }
    }

    /// Makes a node's pause endless.
    fn pause_forever(&mut self, node: NodeId) {
        self.nodes[node].paused_until = FOREVER;
        for &process in Arc::clone(self.topology.on(node)).iter() {
            self.processes[process].busy_until += FOREVER;
            self.shift_effects(process, FOREVER as i64);
        }
    }

    /// Repairs a node, resumes it and starts its stopped processes.
    pub(crate) fn repair(&mut self, target: NodeId) {
        // First, because a rollback ends processes, which are then started below.
        self.roll_back(None, target);
        self.lift_quotas(None, target);
        self.end_late_start(target);
        let processes = Arc::clone(self.topology.on(target));
        let node = &mut self.nodes[target];
        node.disk_faults.end_all();
        node.users.clear();
        node.absent = false;
        node.off_until = self.now;
        let now = self.now;
        self.change_clock(target, |clock| clock.heal(now));
        for &process in processes.iter() {
            let state = &self.processes[process];
            if !state.is_up() {
                let after = state.incarnation;
                self.queue.push(self.now, Event::Boot { process, after });
            }
        }
        self.resume(target);
        for &process in processes.iter() {
            self.end_hung_call(process);
            if std::mem::take(&mut self.lifecycles[process].thread_hung_until) > now {
                self.notify(process, Notice::DiskRecovered);
            }
        }
    }
}
