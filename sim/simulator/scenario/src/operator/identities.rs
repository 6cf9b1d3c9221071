//! Runs the admission rule of real nodes whenever the operator starts a node.
//!
//! Cookies are kept beside the simulated disks, and exchanged without messages. The rule therefore changes no event of
//! a run unless it rejects a node.

use crate::file::Scenario;
use contract::admission::{Cookie, Mismatch, Roster, Stamp};
use contract::{NodeId, Wall};
use kernel::World;
use std::collections::{BTreeMap, BTreeSet};

/// The cookie of each system node's own disk. The default has no nodes, and admits everything.
#[derive(Clone, Default)]
pub(super) struct Identities {
    cookies: BTreeMap<NodeId, Cookie>,
    /// Stands in for the random ids of real disks.
    last_id: u64,
}

impl Identities {
    pub fn new(scenario: &Scenario) -> Identities {
        let names = scenario.node_names();
        let mut identities = Identities::default();
        for node in scenario.system_nodes() {
            identities.cookies.insert(node, Cookie::new(&names[node.0 as usize], None, Roster::default()));
        }
        identities
    }

    /// Those of another cluster with the same node names.
    pub fn of_other_cluster(scenario: &Scenario, world: &World) -> Identities {
        let mut identities = Identities { last_id: u64::MAX / 2, ..Identities::new(scenario) };
        identities.catch_up(world);
        identities
    }

    pub fn cookie(&self, node: NodeId) -> Option<Cookie> {
        self.cookies.get(&node).cloned()
    }

    /// Stamps the disks that have got their first data, and tells every node of all stamps.
    pub fn catch_up(&mut self, world: &World) {
        for (node, cookie) in &mut self.cookies {
            if cookie.stamp.is_none() && world.has_held_data(*node) {
                self.last_id += 1;
                cookie.renew(self.last_id, true_date(world));
            }
        }
        let mut cookies: Vec<&mut Cookie> = self.cookies.values_mut().collect();
        let Some((hub, others)) = cookies.split_first_mut() else { return };
        // A mismatch shows when the node next starts.
        for other in others.iter() {
            let _ = hub.meet(other);
        }
        for other in others {
            let _ = other.meet(hub);
        }
    }

    /// Admits a node on its own disk.
    pub fn start(&mut self, node: NodeId, now: Wall) -> Result<(), Mismatch> {
        let peers = peers_of(node, &self.cookies);
        let Some(cookie) = self.cookies.get_mut(&node) else { return Ok(()) };
        cookie.admit(&peers).map_err(|rejection| rejection.mismatch)?;
        if cookie.stamp.is_some() {
            cookie.renew(self.last_id, now);
        }
        Ok(())
    }

    /// As `cluster replace` does.
    pub fn replace(&mut self, node: NodeId, now: Wall) {
        let peers = peers_of(node, &self.cookies);
        let Some(cookie) = self.cookies.get_mut(&node) else { return };
        self.last_id += 1;
        let stamp = Stamp::replacement(&cookie.node, self.last_id, now, &peers);
        *cookie = Cookie::new(&cookie.node, Some(stamp), Roster::default());
    }

    /// As `cluster restore` does. The other nodes stand for systems outside the cluster, so they join it anew.
    pub fn restore(&mut self, nodes: &[NodeId], backup: &Identities, now: Wall) {
        let names: BTreeSet<String> = nodes.iter().filter_map(|node| Some(backup.cookie(*node)?.node)).collect();
        for (node, cookie) in &mut self.cookies {
            if nodes.contains(node) {
                cookie.clone_from(&backup.cookies[node]);
                cookie.restore(now, None, names.clone());
            } else {
                *cookie = Cookie::new(&cookie.node, cookie.stamp.take(), Roster::default());
            }
        }
    }

    /// The nodes of `cluster` that must not run while some present the cookies of `wrong` disks.
    /// These may outvote the others.
    pub fn rejected(&self, cluster: &[NodeId], wrong: &BTreeMap<NodeId, Cookie>) -> BTreeMap<NodeId, Mismatch> {
        let mut present = self.cookies.clone();
        present.retain(|node, _| cluster.contains(node));
        present.extend(wrong.clone());
        let mut rejected = BTreeMap::new();
        let others = cluster.iter().filter(|node| !wrong.contains_key(node));
        for node in wrong.keys().chain(others) {
            let name = &self.cookies[node].node;
            let found = present[node].clone();
            // A real node's stamp file names its owner.
            let admitted = if found.stamp.is_some() && found.node != *name {
                Err(Mismatch::OtherDisk)
            } else {
                Cookie::new(name, found.stamp, found.roster).admit(&peers_of(*node, &present)).map_err(|it| it.mismatch)
            };
            if let Err(mismatch) = admitted {
                present.remove(node);
                rejected.insert(*node, mismatch);
            }
        }
        rejected
    }
}

fn peers_of(node: NodeId, cookies: &BTreeMap<NodeId, Cookie>) -> Vec<Cookie> {
    cookies.iter().filter(|(peer, _)| **peer != node).map(|(_, cookie)| cookie.clone()).collect()
}

/// The operator's clock, which no fault affects.
pub(super) fn true_date(world: &World) -> Wall {
    world.clocks(NodeId(0)).map_or(Wall(0), |clocks| Wall(clocks.wall.0 - clocks.wall_ahead))
}
