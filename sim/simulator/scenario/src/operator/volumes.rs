//! Starts nodes on the wrong volumes, and gives them their own back.

use super::backup::{Backup, must_fit};
use super::identities::{Identities, true_date};
use super::step::Step;
use super::{Job, Operator};
use crate::draw::{self, Draws, below};
use crate::file::procedure::Procedure;
use contract::admission::{Cookie, Roster};
use contract::{NodeId, mark};
use kernel::operator::Files;
use kernel::{Settings, World};
use oracles::admission::{Defect, Planted};
use rand_core::Rng;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A wrong volume for a node.
struct Volume {
    node: NodeId,
    files: Files,
    /// `None` if it has no identity.
    cookie: Option<Cookie>,
    /// Its contents in words, for reports.
    holds: &'static str,
}

impl Operator {
    /// Mounts the wrong volumes of the job's stopped nodes, and plans the steps until all run on their own again.
    pub(super) fn mount_wrong_volumes(&mut self, job: &mut Job, world: &mut World) {
        let volumes = match job.action.procedure {
            Procedure::MixedRestore => self.volumes_of_other_backup(job, world),
            _ => job.task.nodes.clone().into_iter().map(|node| self.wrong_volume(node, job, world)).collect(),
        };
        let rejected = self.reject(&volumes, job, world);
        let mut affected = rejected.clone();
        for volume in volumes {
            if affected.insert(volume.node) {
                self.mount(volume, job, world);
            }
        }
        let admitted = job.task.nodes.iter().copied().filter(|node| !rejected.contains(node)).collect();
        let affected = Vec::from_iter(affected);
        let steps = [
            Step::Stop(Vec::from_iter(rejected)),
            Step::Start(admitted),
            Step::Rest,
            Step::Stop(affected.clone()),
            Step::MountOwnVolumes,
            Step::Start(affected),
        ];
        job.has_wrong_volumes = true;
        job.steps = steps.into_iter().chain(job.steps.drain(..)).collect();
    }

    fn mount(&self, volume: Volume, job: &mut Job, world: &mut World) {
        let Volume { node, mut files, cookie, holds } = volume;
        let own = self.identities.cookie(node);
        if own.iter().chain(&cookie).all(|it| it.stamp.is_none()) {
            job.unstamped.push(node);
            files.extend(self.files_from_peers(node));
        }
        must_fit(world.mount_other_disk(node, &files));
        job.report_each(world, &[node], &mark!("operator.volume_swapped", holds = holds));
    }

    /// The nodes that the admission rule keeps from running.
    fn reject(&self, volumes: &[Volume], job: &Job, world: &mut World) -> BTreeSet<NodeId> {
        let is_restore = job.action.procedure == Procedure::MixedRestore;
        let defect = if is_restore { Defect::AnyBackup } else { Defect::AnyVolume };
        let is_planted = Planted::among(&self.scenario.defects()).is_ok_and(|planted| planted.has(defect));
        if is_planted || job.action.options.skips_admission {
            return BTreeSet::new();
        }
        let mut cookies = BTreeMap::new();
        for volume in volumes {
            let blank = || Cookie::new(&world.plan().nodes[volume.node.0 as usize].name, None, Roster::default());
            cookies.insert(volume.node, volume.cookie.clone().unwrap_or_else(blank));
        }
        // A restore covers a whole cluster, so the other nodes have no say in it.
        let cluster = if is_restore { job.task.nodes.clone() } else { self.scenario.system_nodes() };
        let rejected = self.identities.rejected(&cluster, &cookies);
        for (node, mismatch) in &rejected {
            job.report_each(world, &[*node], &mark!("operator.not_admitted", why = format!("{mismatch:?}")));
        }
        rejected.into_keys().collect()
    }

    fn wrong_volume(&mut self, node: NodeId, job: &mut Job, world: &World) -> Volume {
        if job.action.procedure == Procedure::MissingVolume {
            return Volume { node, files: Files::new(), cookie: None, holds: "nothing" };
        }
        if job.action.options.is_from_peer {
            let mut peers = self.scenario.system_nodes();
            peers.retain(|peer| *peer != node && self.scenario.group_of(*peer) == self.scenario.group_of(node));
            let peer = peers[below(&mut job.task.rng, peers.len() as u64) as usize];
            let cookie = self.identities.cookie(peer);
            return Volume { node, files: world.copy_disk(peer), cookie, holds: "a peer's data" };
        }
        let other = self.other_cluster.take().unwrap_or_else(|| self.run_other_cluster(world));
        let other = self.other_cluster.insert(other);
        let cookie = other.identities.cookie(node);
        Volume { node, files: other.disks[&node].clone(), cookie, holds: "another cluster's data" }
    }

    /// Runs the same nodes and clients for as long as this run has lasted, with another seed and no faults.
    fn run_other_cluster(&self, world: &World) -> Arc<Backup> {
        let settings =
            Settings { faults: Vec::new(), narrate: false, trace_capacity: 0, ..self.drawn.settings.clone() };
        let seed = Draws { seed: self.drawn.seed }.stream("other cluster").next_u64();
        let mut other = World::new(Arc::clone(&self.drawn.plan), &settings, seed);
        other.set_limits(draw::host_limits(&self.scenario, self.drawn.seed));
        other.set_conditions(self.scenario.conditions());
        if let Some(date) = self.scenario.date() {
            other.set_date(date);
        }
        for command in self.scenario.commands() {
            other.hold_node(command);
        }
        other.run_until(world.now());
        Backup::of(&self.scenario.system_nodes(), &other, &Identities::of_other_cluster(&self.scenario, &other))
    }

    /// At most half of the nodes get the other backup, so that oracles know which one the cluster continues from.
    /// They are neighbours in the file, which often makes them a whole role.
    fn volumes_of_other_backup(&self, job: &mut Job, world: &World) -> Vec<Volume> {
        let Some(backup) = job.other_backup.take() else { unreachable!("an earlier step took it") };
        let nodes = &job.task.nodes;
        let now = true_date(world);
        let mut identities = self.identities.clone();
        identities.restore(nodes, &backup.identities, now);
        let first = below(&mut job.task.rng, nodes.len() as u64) as usize;
        let count = 1 + below(&mut job.task.rng, nodes.len() as u64 / 2) as usize;
        let mut volumes = Vec::new();
        for &node in nodes.iter().cycle().skip(first).take(count) {
            let files = backup.restored_disk(node, now);
            volumes.push(Volume { node, files, cookie: identities.cookie(node), holds: "another backup" });
        }
        volumes
    }
}

pub(super) fn mount_own_volumes(job: &mut Job, world: &mut World) {
    job.has_wrong_volumes = false;
    for node in &job.task.nodes {
        // The volume that gets a node's first data also gets its stamp. The rule would reject the empty one.
        let first_data = (job.unstamped.contains(node) && world.has_held_data(*node)).then(|| world.copy_disk(*node));
        if world.mount_own_disk(*node) {
            if let Some(files) = first_data {
                must_fit(world.replace_disk(*node, &files));
            }
            job.report_each(world, &[*node], &mark!("operator.volume_returned"));
        }
    }
}
