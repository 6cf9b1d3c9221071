//! Admits a node, and keeps its identity current while it runs.

use super::first_file::FirstFile;
use super::gate::NodeGate;
use super::{explain, first_start, last_run, peers, rejoin, stored};
use crate::node::{Cluster, Monitor, StartError, Store, backup, folder};
use component::operator::{RESTORED, restore_record};
use contract::admission::{Cookie, Mismatch};
use contract::{Duration, NodeId};
use host::gate::Gate;
use host::node::cannot_listen;
use host::storage::{FileHook, Mapping};
use host::{Limits, Network, Security};
use std::io;
use std::os::fd::OwnedFd;
use std::sync::Arc;
use std::time::Instant;
use tokio::net::TcpListener;
use tokio::task::spawn_blocking;
use tokio::time::timeout;

/// How often the roster is stored if it has changed, and an unstamped disk is checked for data.
const STORE_EVERY: Duration = Duration::from_millis(100);
/// A copy of a running node is recognised as outdated after this time.
const RENEW_EVERY: Duration = Duration::from_secs(600);
/// How often the peers are asked while one of them is rejected.
const DISPUTE_EVERY: Duration = Duration::from_secs(1);
/// A hanging disk must not keep the node from stopping.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);

/// The identity of a node that was admitted.
#[derive(Clone)]
pub(crate) struct Keeper<'a> {
    cluster: &'a Cluster,
    node: usize,
    security: Security,
    gate: Arc<NodeGate>,
}

/// What a node does when its actors open a file.
#[derive(Debug)]
struct Files {
    first_file: Arc<FirstFile>,
    store: Store,
}

impl FileHook for Files {
    fn before_create(&self, path: &str) {
        self.first_file.before_create(path);
    }

    fn map(&self, path: &str, file: &OwnedFd) -> Option<Box<dyn Mapping>> {
        let (_, map) = self.store.mapped.filter(|(prefix, _)| path.starts_with(prefix))?;
        map(file.try_clone().ok()?.into()).ok()
    }
}

/// Why a node's actors must stop.
pub(crate) enum Interruption {
    /// A peer that was out of reach at the start shows that the disk is wrong.
    Rejected(StartError),
    /// The cluster was restored before this node joined it, and actors read that only when they boot.
    MissedRestore,
}

impl<'a> Keeper<'a> {
    /// Checks the node's folder, which the caller has locked. Writes nothing to a folder that it refuses.
    pub(crate) async fn admit(cluster: &'a Cluster, node: usize, security: Security) -> Result<Self, StartError> {
        let described = &cluster.nodes[node];
        let path = cluster.folder(described);
        let replace = explain::replace_command(cluster, described);
        if path.join(folder::BACKUP).exists() {
            let remedy = "use `cluster restore`, which keeps revisions and fencing tokens from repeating";
            return Err(StartError::Invalid(format!("{} was copied from a backup by hand: {remedy}", path.display())));
        }
        let mut cookie = stored::read_cookie(&path, &described.name).map_err(|why| {
            let keep = "if the data is this node's latest, keep it with";
            StartError::Invalid(format!("{why}: mount the right volume; {keep} `{replace} --keep-data`"))
        })?;
        let last = last_run::read(cluster);
        // Once an edge has joined a later restore, its last run no longer shows that its disk is an old copy.
        let was_behind = cookie.roster.restored_at() == last.restored_at() && cookie.is_behind(&last);
        let voters = rejoin::reconcile(cluster, &mut cookie, &peers::all(cluster, node, security.clone()).await);
        if was_behind || cookie.is_behind(&last) {
            return Err(explain::rejection(cluster, described, Mismatch::Outdated, &last_run::witnesses(cluster)));
        }
        let admitted = cookie.admit(&voters);
        admitted.map_err(|it| explain::rejection(cluster, described, it.mismatch, &it.witnesses))?;
        last_run::refuse_empty(cluster, std::slice::from_ref(&described.name))?;
        first_start::check(cluster, node)?;
        check_size(cluster, node, &mut cookie)?;
        stored::make_stamp_durable(&path, &described.name).map_err(|error| {
            let remedy = "check the disk and its owner, and start the node again";
            StartError::System(format!("cannot write to {}/disk ({error}): {remedy}", path.display()))
        })?;
        Ok(Keeper { cluster, node, security, gate: Arc::new(NodeGate::new(cluster, path, cookie)) })
    }

    pub(crate) fn gate(&self) -> Arc<dyn Gate> {
        Arc::<NodeGate>::clone(&self.gate)
    }

    pub(crate) fn hook(&self) -> Arc<dyn FileHook> {
        let store = self.cluster.store_of(&self.cluster.nodes[self.node].name);
        Arc::new(Files { first_file: Arc::clone(&self.gate.first_file), store })
    }

    /// The nodes that must confirm the latest restore before this node's actors run.
    pub(crate) fn awaited(&self) -> Vec<String> {
        let state = self.gate.state();
        let listed = state.cookie.roster.awaited().into_iter().filter(|name| self.cluster.index_of(name).is_ok());
        listed.map(str::to_owned).collect()
    }

    /// Presents this node's cookie at its address, while no actor runs.
    pub(crate) async fn serve_cookie(&self) -> Result<Network, StartError> {
        let cluster = self.cluster;
        let address = cluster.listen_address(&cluster.nodes[self.node]).await?;
        let listener = TcpListener::bind(address).await;
        let listener = listener.map_err(|it| StartError::of_listener(it.kind(), cannot_listen(address, &it)))?;
        let processes = cluster.plan.on_node(NodeId(self.node as u32)).map(|process| (process, 0));
        let mut network = Network::new(cluster.number(), processes, cluster.addresses(), Limits::default());
        network.use_names(cluster.names(self.node));
        network.secure(self.security.clone());
        // Without actors, none can have missed the restore.
        let mut state = self.gate.state();
        state.booted_after = state.cookie.roster.restored_at();
        network.guard(self.gate());
        network.serve_cookies(listener);
        Ok(network)
    }

    /// Checks the disk again, and tells the actors that are about to boot of the latest restore.
    pub(crate) fn before_boot(&self) -> Result<(), StartError> {
        let disk = self.gate.folder.join("disk");
        let failed = |error: io::Error| StartError::System(format!("cannot use {}: {error}", disk.display()));
        if let Some(mismatch) = self.gate.disk_mismatch().map_err(failed)? {
            let node = &self.cluster.nodes[self.node];
            return Err(explain::rejection(self.cluster, node, mismatch, std::slice::from_ref(&node.name)));
        }
        let restored = self.gate.state().cookie.roster.restored_at();
        if let Some(at) = restored
            && backup::last_restore(&self.gate.folder).map_err(failed)? < restored
        {
            std::fs::create_dir_all(&disk).map_err(failed)?;
            folder::replace(&disk.join(RESTORED), &restore_record(at), true).map_err(failed)?;
        }
        self.gate.state().booted_after = restored;
        Ok(())
    }

    /// Runs beside the actors. The node becomes ready only after its running peers have seen its stamp.
    pub(crate) async fn watch(&self, monitor: &Monitor) -> Interruption {
        let mut renewed_at = None;
        let mut asked_at = None;
        let is_due = |last: Option<Instant>, every| last.is_none_or(|last| last.elapsed() > every);
        let mut warned = false;
        let mut is_noted = false;
        loop {
            if let Err(error) = self.check_witness() {
                return Interruption::Rejected(error);
            }
            // Read before the renewal: a first file that is requested later must wait for the next round's stamp.
            let requested = self.gate.first_file.is_requested();
            let mut renewed = Ok(false);
            if is_due(renewed_at, RENEW_EVERY) {
                renewed = self.on_disk(NodeGate::renew).await;
            }
            if matches!(renewed, Ok(true)) {
                renewed_at = Some(Instant::now());
                // The peers must learn the new stamp in this round.
                asked_at = None;
            }
            let disputed = self.gate.state().disputed;
            if asked_at.is_none() || (disputed && is_due(asked_at, DISPUTE_EVERY)) {
                if let Err(error) = self.ask_peers(monitor, peers::TIMEOUT).await {
                    return Interruption::Rejected(error);
                }
                asked_at = Some(Instant::now());
            }
            if let Err(error) = self.on_disk(NodeGate::store_roster).await.and(renewed)
                && !std::mem::replace(&mut warned, true)
            {
                tracing::warn!(node = monitor.node, %error, "cannot store the node's identity, retrying");
            }
            if renewed_at.is_some() && !is_noted {
                is_noted = self.note_disk().await;
            }
            if self.gate.state().missed_restore() {
                return Interruption::MissedRestore;
            }
            // Only now have the running peers seen the stamp, so they would notice if this disk went missing.
            if requested || renewed_at.is_some() {
                self.gate.first_file.allow();
            }
            monitor.announced();
            let _ = timeout(STORE_EVERY, self.gate.first_file.request.notified()).await;
        }
    }

    /// Notes outside the data directory that this node has data. Returns `false` if that must be tried again.
    async fn note_disk(&self) -> bool {
        let (paths, data) = (last_run::paths(self.cluster), self.cluster.data.clone());
        let cookie = self.gate.state().cookie.clone();
        spawn_blocking(move || last_run::add(&paths, &data, &cookie)).await.unwrap_or(true)
    }

    /// Records a clean stop. If that fails, the folder looks as it does after a crash.
    pub(crate) async fn close(&self) {
        let _ = timeout(CLOSE_TIMEOUT, self.on_disk(NodeGate::close)).await;
    }

    /// The proof is checked again, because a peer of 0.1.1 on this machine can read a renewal before it is complete.
    fn check_witness(&self) -> Result<(), StartError> {
        let Some(witness) = self.gate.state().witness.take() else { return Ok(()) };
        let Some(mismatch) = self.gate.state().proven_by(&witness) else { return Ok(()) };
        Err(explain::rejection(self.cluster, &self.cluster.nodes[self.node], mismatch, &[witness.node]))
    }

    /// Exchanges cookies with the peers that answer within `wait_max`.
    pub(crate) async fn ask_peers(&self, monitor: &Monitor, wait_max: Duration) -> Result<(), StartError> {
        self.gate.state().disputed = false;
        let peers =
            peers::running(self.cluster, self.node, self.security.clone(), Some(self.gate.cookie()), wait_max).await;
        let voters = rejoin::reconcile(self.cluster, &mut self.gate.state().cookie, &peers);
        let admitted = self.gate.state().cookie.admit(&voters);
        let node = &self.cluster.nodes[self.node];
        admitted.map_err(|it| explain::rejection(self.cluster, node, it.mismatch, &it.witnesses))?;
        let mut refused = Vec::new();
        let mut accepted = 0;
        for peer in peers {
            if self.gate.meet(&peer) {
                accepted += 1;
            } else if self.gate.has_rejected(&peer.node) {
                refused.push(peer.node);
            }
        }
        if accepted + 1 == self.cluster.nodes.len() {
            self.gate.state().cookie.confirm();
        }
        monitor.set_refused(refused);
        Ok(())
    }

    /// Leaves this thread free for the network.
    async fn on_disk<T: Send + 'static>(&self, work: fn(&NodeGate) -> io::Result<T>) -> io::Result<T> {
        let gate = Arc::clone(&self.gate);
        spawn_blocking(move || work(&gate)).await?
    }
}

/// Refuses another number of nodes for a role that stores its membership at the first start.
fn check_size(cluster: &Cluster, node: usize, cookie: &mut Cookie) -> Result<(), StartError> {
    let plan = &cluster.plan;
    let role = cluster.plan.nodes[node].role;
    let is_fixed = plan.processes.iter().any(|it| it.node.0 as usize == node && it.blueprint.has_fixed_membership());
    if !is_fixed || cluster.has_engine(role) {
        return Ok(());
    }
    let size = plan.nodes.iter().filter(|node| node.role == role).count() as u64;
    let first = cookie.roster.fix(&format!("nodes/{role}"), size);
    if first == size {
        return Ok(());
    }
    Err(StartError::Invalid(format!(
        "the number of `{role}` nodes is {size} in {}, but it was fixed at the first start: list {first} again",
        cluster.path.display()
    )))
}
