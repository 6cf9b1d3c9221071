//! All nodes of a cluster inside one program, for tests, tools and small installations.

use crate::monitor::Monitor;
use crate::{Catalog, Cluster, ExitStatus, run};
use contract::Duration;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Instant;
use tokio::sync::watch;
use tokio::task::JoinSet;

/// How long all nodes together may take to become ready.
const START_PATIENCE: Duration = Duration::from_secs(30);
/// How often to look whether they are.
const LOOK_EVERY: Duration = Duration::from_millis(10);

/// Running nodes. They have threads of their own, and stop when this is dropped.
pub struct Embedded {
    stop: watch::Sender<bool>,
    thread: Option<JoinHandle<ExitStatus>>,
    monitors: Vec<Arc<Monitor>>,
}

impl Embedded {
    /// Starts all nodes of a cluster and waits until they are ready. Blocks.
    ///
    /// # Errors
    /// Why a node ended, or which nodes did not become ready.
    pub fn start(cluster: Cluster, catalog: &Catalog) -> Result<Embedded, ExitStatus> {
        let all: Vec<usize> = (0..cluster.nodes.len()).collect();
        Embedded::start_nodes(cluster, &all, catalog)
    }

    /// The same for some of its nodes, by their indexes.
    ///
    /// # Errors
    /// See [`Embedded::start`].
    pub fn start_nodes(cluster: Cluster, nodes: &[usize], catalog: &Catalog) -> Result<Embedded, ExitStatus> {
        let monitors: Vec<_> = nodes.iter().map(|node| Monitor::for_node(&cluster, *node, catalog)).collect();
        let (stop, nodes) = (watch::Sender::new(false), nodes.iter().copied().zip(monitors.clone()).collect());
        let for_thread = stop.clone();
        let thread = std::thread::Builder::new()
            .name("nodes".to_owned())
            .spawn(move || actix::System::new().block_on(run_together(Arc::new(cluster), nodes, for_thread)));
        let thread = thread.map_err(|error| ExitStatus::CouldNotStart(format!("no thread: {error}")))?;
        let mut embedded = Embedded { stop, thread: Some(thread), monitors };
        let started = Instant::now();
        while !embedded.is_ready() {
            if embedded.has_ended() {
                return Err(embedded.end());
            }
            if started.elapsed() > START_PATIENCE {
                let late = embedded.monitors.iter().filter(|monitor| !monitor.is_ready());
                let late: Vec<String> =
                    late.map(|monitor| format!("{} ({})", monitor.node, monitor.status().says)).collect();
                return Err(ExitStatus::CouldNotStart(format!("not ready in {START_PATIENCE:?}: {}", late.join(", "))));
            }
            std::thread::sleep(LOOK_EVERY);
        }
        Ok(embedded)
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
        self.end()
    }

    fn end(&mut self) -> ExitStatus {
        self.stop.send_replace(true);
        let Some(thread) = self.thread.take() else { return ExitStatus::Stopped };
        thread.join().unwrap_or_else(|_| ExitStatus::Panicked("the thread of the nodes".to_owned()))
    }
}

impl Drop for Embedded {
    fn drop(&mut self) {
        self.end();
    }
}

/// Runs nodes of a cluster in the current actix system until `stop` is true. If one ends by itself, the others stop too.
/// The status is that of the node that ended first.
pub(crate) async fn run_together(
    cluster: Arc<Cluster>,
    nodes: Vec<(usize, Arc<Monitor>)>,
    stop: watch::Sender<bool>,
) -> ExitStatus {
    let mut running = JoinSet::new();
    for (node, monitor) in nodes {
        let (cluster, stopped) = (Arc::clone(&cluster), stop.subscribe());
        running.spawn_local(async move { run(&cluster, node, monitor, stopped).await });
    }
    let mut first = ExitStatus::Stopped;
    while let Some(ended) = running.join_next().await {
        let status = ended.unwrap_or_else(|error| ExitStatus::Panicked(error.to_string()));
        if first == ExitStatus::Stopped {
            first = status;
        }
        stop.send_replace(true);
    }
    first
}
