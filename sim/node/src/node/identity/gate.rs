//! The cookie of a running node, which checks its connections and is stored in the background.

use super::first_file::FirstFile;
use super::stored::{self, StampFile};
use crate::node::Cluster;
use contract::admission::{Cookie, Mismatch, Roster, Stamp};
use contract::{ProcessId, Wall, codec};
use host::gate::Gate;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

#[derive(Debug)]
pub(super) struct NodeGate {
    pub(super) folder: PathBuf,
    pub(super) first_file: Arc<FirstFile>,
    state: Mutex<State>,
    /// This lock is held during writes, so the network never takes it.
    stored: Mutex<Stored>,
    peers: Vec<Peer>,
    /// The index in `peers` for each process.
    peer_of: Vec<usize>,
}

#[derive(Debug)]
pub(super) struct State {
    pub(super) cookie: Cookie,
    /// The restore that the running actors know of.
    pub(super) booted_after: Option<Wall>,
    /// A peer was rejected, so this node must check whether its own disk is the wrong one.
    pub(super) disputed: bool,
    /// A peer that knows a later state of this node. It may be able to connect although it cannot be asked.
    pub(super) witness: Option<Cookie>,
}

#[derive(Debug, Default)]
struct Stored {
    roster: Roster,
    /// A renewal that was still queued must not undo the record of a clean stop.
    closed: bool,
    /// The renewal whose write has failed. It may be on the disk all the same, so the next attempt repeats it.
    pending: Option<Renewal>,
}

/// The arguments of [`Cookie::renew`].
#[derive(Clone, Copy, Debug)]
struct Renewal {
    random: u64,
    at: Wall,
}

/// Stores a stamp in a node's folder.
type WriteStamp = fn(&Path, &StampFile) -> io::Result<()>;

impl Renewal {
    fn stamp_for(self, mut cookie: Cookie) -> Option<Stamp> {
        cookie.renew(self.random, self.at);
        cookie.stamp
    }
}

#[derive(Debug)]
struct Peer {
    name: String,
    rejected: AtomicBool,
}

impl State {
    /// The mismatch of this node's disk, if the cookie of `peer` alone proves it.
    pub(super) fn proven_by(&self, peer: &Cookie) -> Option<Mismatch> {
        let mismatch = self.cookie.mismatch(&peer.roster);
        mismatch.filter(|it| matches!(it, Mismatch::Missing | Mismatch::OtherDisk | Mismatch::Outdated))
    }

    pub(super) fn missed_restore(&self) -> bool {
        self.cookie.roster.restored_at() != self.booted_after
    }
}

impl NodeGate {
    pub(super) fn new(cluster: &Cluster, folder: PathBuf, cookie: Cookie) -> NodeGate {
        let peers = cluster.nodes.iter().map(|node| Peer { name: node.name.clone(), rejected: AtomicBool::new(false) });
        let first_file = Arc::new(FirstFile::default());
        if cookie.stamp.is_some() {
            first_file.allow();
        }
        NodeGate {
            folder,
            first_file,
            state: Mutex::new(State { cookie, booted_after: None, disputed: false, witness: None }),
            stored: Mutex::default(),
            peers: peers.collect(),
            peer_of: cluster.plan.processes.iter().map(|process| process.node.0 as usize).collect(),
        }
    }

    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Detects a volume that was unmounted or swapped while the node ran. Blocks.
    pub(super) fn disk_mismatch(&self) -> io::Result<Option<Mismatch>> {
        self.compare_disk(&self.stored())
    }

    fn compare_disk(&self, stored: &Stored) -> io::Result<Option<Mismatch>> {
        let mut cookie = self.state().cookie.clone();
        let found = stored::read_stamp(&self.folder).map_err(io::Error::other)?.map(|file| file.stamp);
        let pending = stored.pending.and_then(|renewal| renewal.stamp_for(cookie.clone()));
        if cookie.stamp.is_none() && found.is_some() && found != pending {
            return Ok(Some(Mismatch::OtherDisk));
        }
        cookie.stamp = found;
        Ok(cookie.own_mismatch())
    }

    /// The identity of another volume must not be overwritten.
    fn check_disk(&self, stored: &Stored) -> io::Result<()> {
        match self.compare_disk(stored)? {
            Some(_) => Err(io::Error::other("the disk was removed or swapped")),
            None => Ok(()),
        }
    }

    /// Renews the stamp, and returns whether there is one. A node without data needs no identity. Blocks.
    pub(super) fn renew(&self) -> io::Result<bool> {
        self.renew_with(stored::write_stamp)
    }

    pub(super) fn renew_with(&self, write: WriteStamp) -> io::Result<bool> {
        let mut stored = self.stored();
        if stored.closed { Ok(false) } else { self.write_stamp(&mut stored, true, write) }
    }

    /// Records a clean stop. Blocks.
    pub(super) fn close(&self) -> io::Result<()> {
        self.stored().closed = true;
        self.write_stamp(&mut self.stored(), false, stored::write_stamp)?;
        self.store_roster()
    }

    fn stored(&self) -> MutexGuard<'_, Stored> {
        self.stored.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn write_stamp(&self, stored: &mut Stored, running: bool, write: WriteStamp) -> io::Result<bool> {
        let is_stamped = self.state().cookie.stamp.is_some();
        if !is_stamped && !self.first_file.is_requested() && !stored::holds_data(&self.folder.join("disk")) {
            return Ok(false);
        }
        self.check_disk(stored)?;
        let renewal = *stored.pending.get_or_insert(Renewal { random: host::random_id()?, at: super::now() });
        let cookie = self.state().cookie.clone();
        let node = cookie.node.clone();
        let Some(stamp) = renewal.stamp_for(cookie) else { return Ok(false) };
        write(&self.folder, &StampFile { node, stamp, running })?;
        // The roster and the peers learn the stamp only now that no power loss can undo it.
        stored.pending = None;
        self.state().cookie.renew(renewal.random, renewal.at);
        Ok(true)
    }

    /// Stores the roster if it has changed. Blocks.
    pub(super) fn store_roster(&self) -> io::Result<()> {
        let mut stored = self.stored();
        if self.state().cookie.roster != stored.roster {
            self.check_disk(&stored)?;
            let roster = self.state().cookie.roster.clone();
            stored::write_roster(&self.folder, &roster)?;
            stored.roster = roster;
        }
        Ok(())
    }

    /// Checks a peer's cookie, and remembers the result.
    pub(super) fn meet(&self, cookie: &Cookie) -> bool {
        let Some(peer) = self.peers.iter().find(|peer| peer.name == cookie.node) else { return false };
        let Err(mismatch) = self.state().cookie.meet(cookie) else {
            peer.rejected.store(false, Ordering::Relaxed);
            return true;
        };
        self.state().disputed = true;
        if self.state().proven_by(cookie).is_some() {
            self.state().witness = Some(cookie.clone());
            self.first_file.request.notify_one();
        }
        // News of a renewal can overtake an earlier cookie. If the disk is really wrong, its node stops by itself.
        let may_be_late = matches!(mismatch, Mismatch::Missing | Mismatch::Outdated);
        if !may_be_late && !peer.rejected.swap(true, Ordering::Relaxed) {
            tracing::error!(peer = peer.name, ?mismatch, "refused a peer: it or this node has the wrong disk");
        }
        false
    }

    pub(super) fn has_rejected(&self, node: &str) -> bool {
        self.peers.iter().any(|peer| peer.name == node && peer.rejected.load(Ordering::Relaxed))
    }

    fn peer(&self, process: ProcessId) -> Option<&Peer> {
        self.peers.get(*self.peer_of.get(process.0 as usize)?)
    }
}

impl Gate for NodeGate {
    fn cookie(&self) -> Vec<u8> {
        stored::encode(&self.state().cookie)
    }

    fn cookie_for_clients(&self) -> Vec<u8> {
        codec::encode(&self.state().cookie.for_clients()).unwrap_or_default()
    }

    fn admit(&self, peer: ProcessId, cookie: &[u8]) -> bool {
        let Some(peer) = self.peer(peer) else { return false };
        let Some(cookie) = stored::decode::<Cookie>(cookie) else { return false };
        cookie.node == peer.name && self.meet(&cookie) && !self.state().missed_restore()
    }

    fn is_rejected(&self, peer: ProcessId) -> bool {
        self.peer(peer).is_some_and(|peer| peer.rejected.load(Ordering::Relaxed))
    }
}
