//! Decides whether a node's disk belongs to its cluster. Real and simulated nodes follow the same rule.
//!
//! A disk gets a [`Stamp`] with a random id once it holds data. Every node keeps a [`Roster`] of all stamps that it has
//! heard of. The ids of the nodes' first disks identify the cluster, so nodes can start in any order without a registry.
//!
//! | when | a host calls |
//! |---|---|
//! | before a node's processes start | [`Cookie::admit`], then [`Cookie::renew`] if the disk holds data |
//! | before two nodes exchange messages | [`Cookie::meet`] on both |
//! | the operator replaces a disk | [`Stamp::replacement`], with an empty roster |
//! | the operator restores a backup | [`Cookie::restore`], and starts no process while [`Roster::awaited`] names a node |
//! | a client connects | [`Roster::recognise`] on [`Cookie::for_clients`] |

use crate::Wall;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// How many renewals a stamp remembers. They must fit in one block of its file.
const RENEWALS_MAX: usize = 16;
/// How many gaps a roster keeps while a peer is out of reach. They must fit in a frame.
const GAPS_MAX: usize = 1024;

/// The file that a restore leaves on the disk of every node.
pub const RESTORED: &str = "RESTORED";

/// Whether a file on a node's disk needs a stamp. Caches and [`RESTORED`] do not, because peers supply them again.
pub fn is_data(path: &str) -> bool {
    let is_exempt = |name: &str| matches!(name.rsplit_once('.').map_or(name, |(stem, _)| stem), "cache" | RESTORED);
    !path.split('/').any(is_exempt)
}

/// The identity of a disk, which is stored with its data.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stamp {
    id: u64,
    /// 0 for a node's first disk, and higher for each replacement.
    generation: u64,
    /// Ascending times in milliseconds. A counter would let an old copy catch up by restarting.
    renewals: Vec<u64>,
}

/// A stamp as peers remember it. Later versions compare as greater.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct Version {
    generation: u64,
    renewed: u64,
    id: u64,
}

/// What a node knows about the disks of its cluster, by node name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Roster {
    first_disks: BTreeMap<String, u64>,
    disks: BTreeMap<String, Version>,
    fixed: BTreeMap<String, u64>,
    restore: Option<Restore>,
    /// The versions that peers presented themselves. A third node may have accepted an old copy, and report it as newer.
    #[serde(default)]
    met: BTreeMap<String, Version>,
    /// Maps renewals of this node's own stamp to their successors. A renewal in between was made by another copy.
    #[serde(default)]
    gaps: BTreeMap<u64, u64>,
}

/// The cluster's latest restore.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Restore {
    at: i64,
    backup: Option<u64>,
    /// The nodes that had to take part.
    nodes: BTreeSet<String>,
    /// The version of each disk in the backup.
    saved: BTreeMap<String, Option<Version>>,
    /// The latest versions that any part of the backup had heard of.
    seen: BTreeMap<String, Version>,
    /// The nodes that the operator does not want to wait for.
    #[serde(default)]
    absent: BTreeSet<String>,
}

/// What a node presents to its peers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Cookie {
    /// The node's name.
    pub node: String,
    /// `None` until its disk holds data.
    pub stamp: Option<Stamp>,
    /// What it knows about the cluster.
    pub roster: Roster,
}

/// Why a node's disk does not fit a roster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Mismatch {
    /// The node had a stamped disk, and this one has no stamp.
    Missing,
    /// The node is known with another disk.
    OtherDisk,
    /// The disk is an earlier copy of the right one.
    Outdated,
    /// The two belong to different clusters.
    OtherCluster,
    /// Only one of the two took part in the latest restore.
    OtherRestore,
    /// The two were restored from different backups.
    OtherBackup,
}

/// Why a node must not run.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Rejection {
    /// What is wrong.
    pub mismatch: Mismatch,
    /// The nodes whose rosters show it.
    pub witnesses: Vec<String>,
}

impl Stamp {
    /// The stamp of a disk that supersedes all earlier disks of `node`. The date orders it after those that `known` lack.
    pub fn replacement(node: &str, random: u64, now: Wall, known: &[Cookie]) -> Stamp {
        let mut generation = millis(now).max(1);
        for cookie in known {
            if let Some(version) = cookie.roster.disks.get(node) {
                generation = generation.max(version.generation.saturating_add(1));
            }
        }
        Stamp { id: random, generation, renewals: vec![millis(now)] }
    }

    fn version(&self) -> Version {
        Version { generation: self.generation, renewed: self.renewals.last().copied().unwrap_or(0), id: self.id }
    }
}

impl Roster {
    /// When the cluster was last restored.
    pub fn restored_at(&self) -> Option<Wall> {
        self.restore.as_ref().map(|restore| Wall(restore.at))
    }

    /// The nodes with data that have yet to confirm that they got the same backup in the latest restore.
    ///
    /// A majority would not do: if it had the wrong backup, the next restore would discard its writes.
    pub fn awaited(&self) -> Vec<&str> {
        let mut nodes = Vec::new();
        let Some(restore) = &self.restore else { return nodes };
        for node in &restore.nodes {
            let seen = restore.seen.get(node);
            // A backup of an earlier release does not say which nodes have data.
            let has_data = seen.is_some() || restore.seen.is_empty();
            let generation = |version: Option<&Version>| version.map_or(0, |version| version.generation);
            let is_replaced = generation(self.disks.get(node)) > generation(seen);
            if has_data && !is_replaced && !restore.saved.contains_key(node) && !restore.absent.contains(node) {
                nodes.push(node.as_str());
            }
        }
        nodes
    }

    /// Lets the latest restore go on without `node`, which is still checked if it returns.
    pub fn go_on_without(&mut self, node: &str) {
        if let Some(restore) = &mut self.restore {
            restore.absent.insert(node.to_owned());
        }
    }

    /// Checks that a node belongs to the cluster that a client has met so far, and learns from it.
    ///
    /// # Errors
    /// If it belongs to another one, or has lost its disk. The roster is then unchanged.
    pub fn recognise(&mut self, node: &Cookie) -> Result<(), Mismatch> {
        let theirs = &node.roster;
        if theirs.restored_at() > self.restored_at() {
            // The backup may be older than some stamps, and those disks get new ones.
            self.clone_from(theirs);
        }
        let shares_a_disk = self.first_disks.iter().any(|(name, id)| theirs.first_disks.get(name) == Some(id));
        if !shares_a_disk && !self.disputed(theirs).is_empty() {
            return Err(Mismatch::OtherCluster);
        }
        if node.stamp.is_none() && self.first_disks.contains_key(&node.node) {
            return Err(Mismatch::Missing);
        }
        keep_greatest(&mut self.first_disks, &theirs.first_disks);
        Ok(())
    }

    /// The nodes whose first disks differ between the two rosters. Within one cluster there are none.
    pub fn disputed(&self, other: &Roster) -> Vec<&str> {
        let mut nodes = Vec::new();
        for (node, id) in &self.first_disks {
            if other.first_disks.get(node).is_some_and(|other| other != id) {
                nodes.push(node.as_str());
            }
        }
        nodes
    }

    /// Records a value that must never change, unless it has one already. Returns the recorded value.
    pub fn fix(&mut self, name: &str, value: u64) -> u64 {
        *self.fixed.entry(name.to_owned()).or_insert(value)
    }

    /// The result is the same in both directions.
    fn conflict(&self, other: &Roster) -> Option<Mismatch> {
        if !self.disputed(other).is_empty() {
            return Some(Mismatch::OtherCluster);
        }
        match (&self.restore, &other.restore) {
            (None, None) => None,
            (Some(restore), None) => other.predates(restore).then_some(Mismatch::OtherRestore),
            (None, Some(restore)) => self.predates(restore).then_some(Mismatch::OtherRestore),
            (Some(ours), Some(theirs)) if ours.at != theirs.at => Some(Mismatch::OtherRestore),
            (Some(ours), Some(theirs)) => (!ours.fits(theirs) || !theirs.fits(ours)).then_some(Mismatch::OtherBackup),
        }
    }

    /// A new or replaced node knows none of the restored disks, and may join.
    fn predates(&self, restore: &Restore) -> bool {
        self.first_disks.keys().any(|node| restore.nodes.contains(node))
    }

    fn merge(&mut self, other: &Roster) {
        assert!(self.conflict(other).is_none(), "only rosters of one history are merged");
        keep_greatest(&mut self.first_disks, &other.first_disks);
        keep_greatest(&mut self.disks, &other.disks);
        for (name, value) in &other.fixed {
            self.fix(name, *value);
        }
        if let Some(theirs) = &other.restore {
            let ours = self.restore.get_or_insert_with(|| theirs.clone());
            ours.backup = ours.backup.or(theirs.backup);
            keep_greatest(&mut ours.saved, &theirs.saved);
            keep_greatest(&mut ours.seen, &theirs.seen);
            ours.absent.extend(theirs.absent.iter().cloned());
        }
    }
}

impl Restore {
    /// Parts are from one moment if none has heard of a later version of another.
    fn fits(&self, other: &Restore) -> bool {
        let same_id = self.backup.zip(other.backup).is_none_or(|(ours, theirs)| ours == theirs);
        same_id && self.saved.iter().all(|(node, saved)| other.seen.get(node) <= saved.as_ref())
    }
}

impl Cookie {
    /// The cookie of a node, from what it has stored.
    pub fn new(node: &str, stamp: Option<Stamp>, roster: Roster) -> Cookie {
        let mut cookie = Cookie { node: node.to_owned(), stamp, roster };
        // The stamp is stored first, so the roster may lag behind it.
        if cookie.own_mismatch().is_none() {
            cookie.list_own_disk();
        }
        cookie
    }

    /// Stamps the disk, or renews its stamp, which outdates all earlier copies. Store the stamp before a peer sees it.
    pub fn renew(&mut self, random: u64, now: Wall) {
        let stamp = self.stamp.get_or_insert(Stamp { id: random, generation: 0, renewals: Vec::new() });
        stamp.renewals.push(millis(now).max(stamp.version().renewed.saturating_add(1)));
        if stamp.renewals.len() > RENEWALS_MAX {
            stamp.renewals.remove(0);
        }
        self.list_own_disk();
    }

    /// Turns the cookie in a backup into that of the restored node. `nodes` are all nodes of the cluster.
    /// `backup` is the id of a backup that holds all of them.
    pub fn restore(&mut self, at: Wall, backup: Option<u64>, nodes: BTreeSet<String>) {
        let saved = BTreeMap::from([(self.node.clone(), self.stamp.as_ref().map(Stamp::version))]);
        let seen = self.roster.disks.clone();
        self.roster.restore = Some(Restore { at: at.0, backup, nodes, saved, seen, absent: BTreeSet::new() });
    }

    /// Shortens the cookie. Call it when all other nodes have accepted this disk, so that none knows another copy.
    pub fn confirm(&mut self) {
        self.roster.gaps.clear();
    }

    /// The part that [`Roster::recognise`] needs.
    #[must_use]
    pub fn for_clients(&self) -> Cookie {
        let restore = self.roster.restored_at().map(|at| Restore { at: at.0, ..Restore::default() });
        let roster = Roster { first_disks: self.roster.first_disks.clone(), restore, ..Roster::default() };
        Cookie { node: self.node.clone(), stamp: self.stamp.clone(), roster }
    }

    /// Checks a peer, and learns what it knows.
    ///
    /// # Errors
    /// If either disk does not fit the other's roster. The two must then exchange no messages.
    pub fn meet(&mut self, peer: &Cookie) -> Result<(), Mismatch> {
        let mismatch = self.mismatch(&peer.roster).or_else(|| peer.mismatch(&self.roster));
        if let Some(mismatch) = mismatch.or_else(|| peer.own_mismatch()) {
            return Err(mismatch);
        }
        self.roster.merge(&peer.roster);
        if let Some(stamp) = &peer.stamp {
            self.roster.met.insert(peer.node.clone(), stamp.version());
        }
        Ok(())
    }

    /// Decides whether the node may run, given the cookies of the other nodes within reach, and learns from them.
    ///
    /// One witness proves that a disk is missing, replaced or outdated. Between two clusters or two restores, the
    /// smaller side gives way, so that one stray node cannot stop a cluster.
    ///
    /// # Errors
    /// If it must not run. The cookie is then unchanged.
    pub fn admit(&mut self, peers: &[Cookie]) -> Result<(), Rejection> {
        if let Some(mismatch) = self.own_mismatch() {
            return Err(Rejection { mismatch, witnesses: vec![self.node.clone()] });
        }
        let mut joined = self.clone();
        for peer in self.largest_side_first(peers) {
            if joined.roster.conflict(&peer.roster).is_none()
                && let Some(mismatch) = joined.disk_mismatch(&peer.roster)
            {
                return Err(joined.rejection(mismatch, peers));
            }
            // A conflict is counted below, and a peer with a wrong disk rejects itself.
            let _ = joined.meet(peer);
        }
        if let Some(mismatch) = joined.outvoted(peers) {
            return Err(joined.rejection(mismatch, peers));
        }
        *self = joined;
        Ok(())
    }

    /// Why this node does not fit `roster`, if it does not.
    pub fn mismatch(&self, roster: &Roster) -> Option<Mismatch> {
        self.roster.conflict(roster).or_else(|| self.disk_mismatch(roster))
    }

    /// Why the node's disk does not fit its own roster, if it does not.
    pub fn own_mismatch(&self) -> Option<Mismatch> {
        let known = self.roster.disks.get(&self.node)?;
        match &self.stamp {
            Some(stamp) if stamp.id != known.id => Some(Mismatch::OtherDisk),
            _ => self.disk_mismatch(&self.roster),
        }
    }

    /// Whether `roster` knows a later state of this very disk.
    pub fn is_behind(&self, roster: &Roster) -> bool {
        let (Some(stamp), Some(known)) = (&self.stamp, roster.disks.get(&self.node)) else { return false };
        let (ours, theirs) = (self.roster.restored_at(), roster.restored_at());
        stamp.id == known.id && (ours < theirs || (ours == theirs && self.is_outdated(stamp, roster)))
    }

    fn is_outdated(&self, stamp: &Stamp, roster: &Roster) -> bool {
        let mut known = roster.disks.get(&self.node).into_iter().chain(roster.met.get(&self.node));
        known.any(|known| known.id == stamp.id && !self.descends_from(stamp, known.renewed))
    }

    fn descends_from(&self, stamp: &Stamp, renewed: u64) -> bool {
        if stamp.renewals.first().is_none_or(|oldest| renewed >= *oldest) {
            return stamp.renewals.contains(&renewed);
        }
        self.roster.gaps.range(..renewed).next_back().is_none_or(|(_, next)| *next <= renewed)
    }

    fn disk_mismatch(&self, roster: &Roster) -> Option<Mismatch> {
        let known = roster.disks.get(&self.node)?;
        match &self.stamp {
            None => Some(Mismatch::Missing),
            Some(stamp) if stamp.generation > known.generation => None,
            Some(stamp) if stamp.id != known.id => Some(Mismatch::OtherDisk),
            Some(stamp) => self.is_outdated(stamp, roster).then_some(Mismatch::Outdated),
        }
    }

    /// A node that knows no cluster yet joins the first one that it meets.
    fn largest_side_first<'a>(&self, peers: &'a [Cookie]) -> Vec<&'a Cookie> {
        let mut sorted = Vec::from_iter(peers);
        if self.roster.first_disks.is_empty() {
            let opponents = |peer: &Cookie| peers.iter().filter_map(|it| it.roster.conflict(&peer.roster)).count();
            sorted.sort_by_cached_key(|peer| opponents(peer));
        }
        sorted
    }

    fn outvoted(&self, peers: &[Cookie]) -> Option<Mismatch> {
        let (mut ours, mut theirs, mut loses_tie, mut found) = (1, 0, false, None);
        for peer in peers {
            if let Some(mismatch) = self.roster.conflict(&peer.roster) {
                theirs += 1;
                loses_tie |= mismatch != Mismatch::OtherCluster || self.disk_mismatch(&peer.roster).is_some();
                found = Some(mismatch);
            } else if !peer.roster.disks.is_empty() || peer.roster.restore.is_some() {
                ours += 1;
            }
        }
        found.filter(|_| theirs > ours || (theirs == ours && loses_tie))
    }

    fn rejection(&self, mismatch: Mismatch, peers: &[Cookie]) -> Rejection {
        let witnesses = peers.iter().filter(|peer| self.mismatch(&peer.roster) == Some(mismatch));
        Rejection { mismatch, witnesses: witnesses.map(|peer| peer.node.clone()).collect() }
    }

    fn list_own_disk(&mut self) {
        let Some(stamp) = &self.stamp else { return };
        self.roster.disks.insert(self.node.clone(), stamp.version());
        if stamp.generation == 0 {
            self.roster.first_disks.insert(self.node.clone(), stamp.id);
        }
        let gaps = &mut self.roster.gaps;
        for pair in stamp.renewals.windows(2) {
            gaps.insert(pair[0], pair[1]);
        }
        // The gap of an old copy is as long as the copy is old, so restarts do not displace it. Of equal gaps the latest goes.
        while gaps.len() > GAPS_MAX
            && let Some((&shortest, _)) = gaps.iter().rev().min_by_key(|(from, to)| to.saturating_sub(**from))
        {
            gaps.remove(&shortest);
        }
    }
}

fn keep_greatest<T: Copy + Ord>(ours: &mut BTreeMap<String, T>, theirs: &BTreeMap<String, T>) {
    for (node, value) in theirs {
        match ours.get_mut(node) {
            Some(known) => *known = (*known).max(*value),
            None => _ = ours.insert(node.clone(), *value),
        }
    }
}

fn millis(time: Wall) -> u64 {
    u64::try_from(time.0 / 1_000_000).unwrap_or(0)
}
