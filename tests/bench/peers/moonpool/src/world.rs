//! The simulated world with its network, and the loop that drives it.

use std::net::{IpAddr, Ipv4Addr};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use futures::FutureExt;
use futures::io::{AsyncWriteExt, WriteHalf};
use futures::lock::OwnedMutexGuard;
use moonpool_sim::executor::{self, JoinHandle, until_stalled};
use moonpool_sim::{
    ChaosConfiguration, LatencyDistribution, NetworkConfiguration, NetworkProvider, SimNetworkProvider, SimWorld,
    TcpListenerTrait, buggify_reset,
};
use stormproof_peers::pingpong::{LATENCY_MAX, LATENCY_MIN};

pub type Listener = <SimNetworkProvider as NetworkProvider>::TcpListener;
pub type Stream = <SimNetworkProvider as NetworkProvider>::TcpStream;

const PORT: u16 = 700;

/// A world with the benchmark's latency and no faults.
pub fn create(seed: u64) -> SimWorld {
    let world = SimWorld::new_with_network_config_and_seed(network(), seed);
    buggify_reset();
    world
}

/// moonpool delays only writes, so they get the entire latency.
fn network() -> NetworkConfiguration {
    let none = uniform(Duration::ZERO, Duration::ZERO);
    NetworkConfiguration {
        bind_latency: none.clone(),
        accept_latency: none.clone(),
        connect_latency: none.clone(),
        read_latency: none,
        write_latency: uniform(LATENCY_MIN, LATENCY_MAX),
        chaos: ChaosConfiguration::disabled(),
    }
}

pub fn uniform(start: Duration, end: Duration) -> LatencyDistribution {
    LatencyDistribution::Uniform { start, end }
}

pub fn ip(node: usize) -> IpAddr {
    let first = u32::from(Ipv4Addr::new(10, 0, 0, 1));
    let node = u32::try_from(node).expect("node numbers are small");
    Ipv4Addr::from(first + node).into()
}

pub fn address(node: usize) -> String {
    format!("{}:{PORT}", ip(node))
}

/// Allows one unaccepted connection per node at a time. moonpool keeps only the most recent one and silently loses
/// earlier ones, with everything sent on them.
pub struct AcceptLocks {
    accept_locks: Vec<AcceptLock>,
}

#[derive(Default)]
struct AcceptLock {
    free: Arc<futures::lock::Mutex<()>>,
    /// Held until the waiting connection is accepted.
    taken: Mutex<Option<OwnedMutexGuard<()>>>,
}

impl AcceptLocks {
    pub fn new(nodes: usize) -> Self {
        let accept_locks = (0..nodes).map(|_| AcceptLock::default()).collect();
        Self { accept_locks }
    }

    pub async fn connect(&self, target: usize, network: &SimNetworkProvider) -> Result<Stream> {
        let lock = &self.accept_locks[target];
        let guard = Arc::clone(&lock.free).lock_owned().await;
        *lock.taken.lock().expect("one thread") = Some(guard);
        Ok(network.connect(&address(target)).await?)
    }

    pub async fn accept(&self, node: usize, listener: &Listener) -> Result<Stream> {
        let (stream, _) = listener.accept().await?;
        drop(self.accept_locks[node].taken.lock().expect("one thread").take());
        Ok(stream)
    }
}

/// Errors of tasks. moonpool does not report them, so the driver checks here.
pub type Failures = Arc<Mutex<Vec<anyhow::Error>>>;

pub fn spawn(
    failures: &Failures,
    name: &str,
    task: impl Future<Output = Result<()>> + Send + 'static,
) -> JoinHandle<()> {
    let failures = Arc::clone(failures);
    executor::spawn(name, async move {
        if let Err(error) = task.await {
            failures.lock().expect("one thread").push(error);
        }
    })
}

/// Alternates between running all tasks until they wait and processing one event, until `finished` returns true.
pub async fn drive(
    world: &mut SimWorld,
    failures: &Failures,
    mut finished: impl FnMut(&SimWorld) -> bool,
) -> Result<()> {
    until_stalled().await;
    while !finished(world) {
        if let Some(error) = failures.lock().expect("one thread").pop() {
            return Err(error);
        }
        ensure!(world.has_pending_events(), "the simulation stands still before its end");
        world.step();
        until_stalled().await;
    }
    Ok(())
}

/// Writes without waiting. moonpool accepts what fits in a connection's send buffer of 64 KiB at once, and the
/// workloads have far less in flight on any connection.
pub fn write_now(stream: &mut WriteHalf<Stream>, bytes: &[u8]) -> Result<()> {
    stream.write_all(bytes).now_or_never().context("a send buffer is full")?.context("a connection is closed")
}
