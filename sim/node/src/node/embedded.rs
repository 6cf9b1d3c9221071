//! All nodes of a cluster inside one program, for tests, tools and small installations.

use super::monitor::Monitor;
use super::supervisor::try_run;
use super::{Catalog, Cluster, ExitStatus, StartError};
use contract::Duration;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Instant;
use tokio::sync::watch;
use tokio::task::JoinSet;

/// How long all nodes together may take to become ready.
const START_TIMEOUT: Duration = Duration::from_secs(30);
/// How often to look whether they are.
const POLL_EVERY: Duration = Duration::from_millis(10);

/// Running nodes. They have threads of their own, and stop when this is dropped.
pub struct Embedded {
    stop: watch::Sender<bool>,
    thread: Option<JoinHandle<Result<ExitStatus, StartError>>>,
    monitors: Vec<Arc<Monitor>>,
    cluster: Arc<Cluster>,
}

impl Embedded {
    /// Starts all nodes of a cluster and waits until they are ready, for at most 30 s. Blocks.
    ///
    /// # Errors
    /// If a node cannot start, ends or does not become ready. The others have been stopped by then.
    pub fn launch(cluster: Cluster, catalog: &Catalog) -> Result<Embedded, StartError> {
        let all: Vec<usize> = (0..cluster.nodes.len()).collect();
        Embedded::launch_at(cluster, &all, catalog)
    }

    /// The same for the nodes with these names.
    ///
    /// # Errors
    /// See [`Embedded::launch`].
    pub fn launch_nodes(
        cluster: Cluster,
        names: &[impl AsRef<str>],
        catalog: &Catalog,
    ) -> Result<Embedded, StartError> {
        let nodes: BTreeSet<usize> =
            names.iter().map(|name| cluster.index_of(name.as_ref())).collect::<Result<_, _>>()?;
        Embedded::launch_at(cluster, &Vec::from_iter(nodes), catalog)
    }

    fn launch_at(cluster: Cluster, nodes: &[usize], catalog: &Catalog) -> Result<Embedded, StartError> {
        let monitors: Vec<_> = nodes.iter().map(|node| Monitor::for_node(&cluster, *node, catalog)).collect();
        let stop = watch::Sender::new(false);
        let nodes = nodes.iter().copied().zip(monitors.clone()).collect();
        let for_thread = stop.clone();
        let cluster = Arc::new(cluster);
        let shared = Arc::clone(&cluster);
        let thread = std::thread::Builder::new()
            .name("nodes".to_owned())
            .spawn(move || actix::System::new().block_on(run_together(shared, nodes, for_thread)));
        let thread = thread.map_err(|error| StartError::System(format!("cannot start a thread: {error}")))?;
        let mut embedded = Embedded { stop, thread: Some(thread), monitors, cluster };
        let started = Instant::now();
        while !embedded.is_ready() {
            if embedded.has_ended() {
                return Err(StartError::Ended(embedded.end()?));
            }
            if started.elapsed() > START_TIMEOUT {
                let late = embedded.monitors.iter().filter(|monitor| !monitor.is_ready());
                let late: Vec<String> =
                    late.map(|monitor| format!("{} ({})", monitor.node, monitor.status().says)).collect();
                return Err(StartError::NotReady(format!("not ready in {START_TIMEOUT:?}: {}", late.join(", "))));
            }
            std::thread::sleep(POLL_EVERY);
        }
        Ok(embedded)
    }

    /// Notes the nodes' disks beside the data directory, as `cluster up` does. A later start then refuses an older copy.
    pub fn record_disks(&self) {
        super::identity::last_run::record(&self.cluster);
    }

    /// Checks before a launch that none of these nodes has lost the disk that [`Embedded::record_disks`] has noted.
    ///
    /// # Errors
    /// If one has, as when a volume is not mounted.
    pub fn refuse_empty_disks(cluster: &Cluster, names: &[String]) -> Result<(), StartError> {
        super::identity::last_run::refuse_empty(cluster, names)
    }

    /// Whether all nodes are ready.
    pub fn is_ready(&self) -> bool {
        self.monitors.iter().all(|monitor| monitor.is_ready())
    }

    /// Whether the nodes have been given up. [`Embedded::stop`] says why.
    pub fn has_ended(&self) -> bool {
        self.thread.as_ref().is_some_and(JoinHandle::is_finished)
    }

    /// Stops all nodes and waits for them. Blocks.
    pub fn stop(mut self) -> ExitStatus {
        self.end().unwrap_or_else(ExitStatus::from)
    }

    fn end(&mut self) -> Result<ExitStatus, StartError> {
        self.stop.send_replace(true);
        let Some(thread) = self.thread.take() else { return Ok(ExitStatus::Stopped) };
        thread.join().unwrap_or_else(|_| Ok(ExitStatus::Panicked("the supervisor's thread failed".to_owned())))
    }
}

impl Drop for Embedded {
    fn drop(&mut self) {
        let _ = self.end();
    }
}

/// Runs nodes of a cluster in the current actix system until `stop` is true. If one ends by itself, the others stop too.
/// The status is that of the node that ended first.
pub(crate) async fn run_together(
    cluster: Arc<Cluster>,
    nodes: Vec<(usize, Arc<Monitor>)>,
    stop: watch::Sender<bool>,
) -> Result<ExitStatus, StartError> {
    let mut running = JoinSet::new();
    for (node, monitor) in nodes {
        let cluster = Arc::clone(&cluster);
        let stopped = stop.subscribe();
        running.spawn_local(async move { try_run(&cluster, node, monitor, stopped).await });
    }
    let mut first = Ok(ExitStatus::Stopped);
    while let Some(ended) = running.join_next().await {
        let status = ended.unwrap_or_else(|error| Ok(ExitStatus::Panicked(error.to_string())));
        if first == Ok(ExitStatus::Stopped) {
            first = status;
        }
        stop.send_replace(true);
    }
    first
}
