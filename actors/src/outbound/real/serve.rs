//! `stormproof outbound serve`: starts the nodes, accepts connections, reloads the policy, and stops in order.

use super::cluster_file::Search;
use super::gateway::Gateway;
use super::permits::Permits;
use super::proxy::Connector;
use super::vault::Vault;
use super::write_timeout::WriteTimeout;
use super::{admission, failure, headers, now, read_policy};
use client::cli::{Failure, USAGE};
use contract::NodeId;
use hyper::header::{CONNECTION, HeaderValue};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use outbound::policy::Policy;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;
use stormproof_node::node::log::LogFormat;
use stormproof_node::node::{Catalog, Cluster, Embedded, ExitStatus};
use tokio::net::{TcpListener, TcpStream};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};
use tokio::time::{interval, sleep};

/// Connections at a time; more wait. Each may need a second socket, and the nodes must still be able to open
/// their files under the usual limit of 1,024.
const CONNECTIONS: usize = 400;
/// How often the policy file is read.
const RELOAD_EVERY: Duration = Duration::from_millis(500);
/// How often expired values are deleted.
const EXPIRE_EVERY: Duration = Duration::from_secs(3_600);
/// How long open requests may go on after a node has failed. Until they end, no supervisor restarts the gateway.
const DRAIN_AFTER_FAILURE: Duration = Duration::from_secs(30);
/// How long a client may leave a reply unread.
const WRITE_TIMEOUT: Duration = Duration::from_secs(60);
/// The wait after a failed accept, and for the last outcomes to be written.
const PAUSE: Duration = Duration::from_millis(100);

#[derive(clap::Args)]
pub(super) struct Arguments {
    /// The policy. It is reloaded when its version rises.
    #[arg(long, value_name = "FILE")]
    policy: PathBuf,
    /// Where clients connect, with plain HTTP. Beyond loopback, the policy needs senders or `open = true`.
    #[arg(long, value_name = "IP:PORT", default_value = "127.0.0.1:8787")]
    listen: SocketAddr,
    /// The cluster file; by default, cluster.toml in the working directory or beside the policy.
    #[arg(long, value_name = "FILE", env = "STORMPROOF_CLUSTER")]
    cluster: Option<PathBuf>,
    /// The nodes that run in this process, with exactly one boundary among them; by default, all.
    #[arg(long, value_name = "NODE,...", value_delimiter = ',')]
    nodes: Vec<String>,
    /// Connections at a time; more wait. Before you raise it, allow two open files for each.
    #[arg(long, value_name = "N", default_value_t = CONNECTIONS)]
    connections: usize,
    /// How long open requests may go on after SIGTERM or Ctrl-C.
    #[arg(long, value_name = "SECONDS", default_value_t = 3_600)]
    drain: u32,
    /// The form of the log lines on standard error.
    #[arg(long, value_enum, default_value = "text", env = "STORMPROOF_LOG_FORMAT")]
    log_format: LogFormat,
}

pub(super) fn run(args: &Arguments, catalog: &Catalog) -> Result<ExitCode, Failure> {
    stormproof_node::node::log::start(args.log_format).map_err(|error| failure(USAGE, error, ""))?;
    let ended = |status: ExitStatus| failure(status.code(), status, "");
    let unable = |why: String| ended(ExitStatus::CouldNotStart(why));
    let policy = watch::Sender::new(Arc::new(load(&args.policy, args.listen)?));
    let permits = Arc::new(Permits::default());
    let runtime = tokio::runtime::Runtime::new().map_err(|error| unable(error.to_string()))?;
    let listener = runtime.block_on(TcpListener::bind(args.listen));
    let listener = listener.map_err(|error| unable(host::node::cannot_listen(args.listen, &error)))?;
    let (cluster, nodes) = cluster(args, policy.borrow().version, catalog, Arc::clone(&permits))?;
    // An empty purse would grant the whole budget again.
    Embedded::refuse_empty_disks(&cluster, &nodes).map_err(|error| ended(error.into()))?;
    let vault = Vault::open(&cluster.data).map_err(|error| unable(error.to_string()))?;
    let gateway = Gateway::new(policy.subscribe(), permits, vault, Connector::from_environment());
    let gateway = gateway.map_err(|error| unable(format!("{error}: install ca-certificates, or set SSL_CERT_FILE")))?;
    let nodes = Embedded::launch_nodes(cluster, &nodes, catalog).map_err(|error| ended(error.into()))?;
    nodes.record_disks();
    let served = runtime.block_on(serve(args, listener, Arc::new(gateway), &policy, &nodes));
    served.map_err(|error| unable(error.to_string()))?;
    // Requests that are still open report their outcomes as they are dropped.
    drop(runtime);
    std::thread::sleep(PAUSE);
    nodes.record_disks();
    match nodes.stop() {
        ExitStatus::Stopped => Ok(ExitCode::SUCCESS),
        status => Err(ended(status)),
    }
}

fn load(path: &Path, listen: SocketAddr) -> Result<Policy, Failure> {
    let policy = read_policy(path)?;
    admission::check_listener(&policy, listen)
        .map_err(|why| failure(USAGE, format!("{}: {why}", path.display()), ""))?;
    for rules in policy.destinations.values() {
        if let Some(name) = &rules.key_env
            && headers::own_key(name).is_none()
        {
            let why = format!("the environment variable {name} has no key: set it, or remove `key_env`");
            return Err(failure(USAGE, format!("{}: {why}", path.display()), ""));
        }
    }
    Ok(policy)
}

/// The cluster, with the gateway attached to its boundary, and the nodes to run.
fn cluster(
    args: &Arguments,
    policy_version: u64,
    catalog: &Catalog,
    permits: Arc<Permits>,
) -> Result<(Cluster, Vec<String>), Failure> {
    let may_create = args.nodes.is_empty();
    let search = Search { named: args.cluster.as_deref(), policy: &args.policy, policy_version, may_create };
    let (path, mut cluster) = search.load(catalog)?;
    if !cluster.data.exists() {
        tracing::info!("{} is new: the nodes in it start without evidence or spending", cluster.data.display());
    }
    let named: Result<Vec<usize>, _> = args.nodes.iter().map(|name| cluster.index_of(name)).collect();
    let named = named.map_err(|why| failure(USAGE, why, ""))?;
    let nodes: Vec<usize> = (0..cluster.nodes.len()).filter(|node| named.is_empty() || named.contains(node)).collect();
    let boundaries = nodes.iter().filter(|node| cluster.plan.nodes[**node].role == "boundary");
    let [boundary] = boundaries.flat_map(|node| cluster.plan.on_node(NodeId(*node as u32))).collect::<Vec<_>>()[..]
    else {
        let error = format!("a gateway runs exactly one boundary node of {}", path.display());
        return Err(failure(
            USAGE,
            error,
            "choose one, as in --nodes boundary-0,edge-0, or name a new file with --cluster",
        ));
    };
    cluster.attach(boundary, move || permits.handle());
    let names = nodes.iter().map(|node| cluster.nodes[*node].name.clone()).collect();
    Ok((cluster, names))
}

async fn serve(
    args: &Arguments,
    listener: TcpListener,
    gateway: Arc<Gateway>,
    policy: &watch::Sender<Arc<Policy>>,
    nodes: &Embedded,
) -> std::io::Result<()> {
    let mut terminate = signal(SignalKind::terminate())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    let address = listener.local_addr()?;
    for (name, rules) in &policy.borrow().destinations {
        tracing::info!("http://{address}/{} leads to {}", name.0, rules.url.0);
    }
    // Each connection has a receiver.
    let stop = watch::Sender::new(());
    let slots = Arc::new(Semaphore::new(args.connections.min(Semaphore::MAX_PERMITS)));
    let mut expiries = interval(EXPIRE_EVERY);
    let mut ticks = interval(RELOAD_EVERY);
    let mut last_error = None;
    while !nodes.has_ended() {
        tokio::select! {
            accepted = accept(&listener, &slots) => match accepted {
                Ok((stream, slot)) => {
                    tokio::spawn(connection(Arc::clone(&gateway), stream, slot, stop.subscribe()));
                }
                Err(_) => sleep(PAUSE).await,
            },
            _ = expiries.tick() => {
                let gateway = Arc::clone(&gateway);
                tokio::task::spawn_blocking(move || gateway.vault.expire(now()));
            }
            _ = ticks.tick() => {
                if slots.available_permits() == 0 {
                    tracing::warn!("all connections are in use, so further clients wait: raise --connections");
                }
                let error = reload(args, policy).err().map(|failure| failure.error);
                if let Some(why) = &error && error != last_error {
                    tracing::error!("version {} of the policy stays in force: {why}", policy.borrow().version);
                }
                last_error = error;
            }
            _ = terminate.recv() => break,
            _ = interrupt.recv() => break,
        }
    }
    drop(listener);
    tracing::info!("stopping once the open requests have ended; Ctrl-C stops at once");
    stop.send_replace(());
    let drain = Duration::from_secs(args.drain.into());
    let drain = if nodes.has_ended() { drain.min(DRAIN_AFTER_FAILURE) } else { drain };
    tokio::select! {
        () = stop.closed() => {}
        () = sleep(drain) => tracing::warn!("{} connections are still open, and are cut", stop.receiver_count()),
        _ = interrupt.recv() => {}
    }
    Ok(())
}

/// Accepts a connection once there is a slot for it. Until then it waits in the kernel's backlog.
async fn accept(listener: &TcpListener, slots: &Arc<Semaphore>) -> std::io::Result<(TcpStream, OwnedSemaphorePermit)> {
    let slot = Arc::clone(slots).acquire_owned().await.map_err(std::io::Error::other)?;
    Ok((listener.accept().await?.0, slot))
}

/// Evidence names a policy by its version, so a change counts only if the version has risen.
fn reload(args: &Arguments, policy: &watch::Sender<Arc<Policy>>) -> Result<(), Failure> {
    let path = &args.policy;
    // A file that is still being written may lack its budgets.
    let age = path.metadata().and_then(|file| file.modified()).ok().and_then(|modified| modified.elapsed().ok());
    if age.is_some_and(|age| age < RELOAD_EVERY) {
        return Ok(());
    }
    let read = load(path, args.listen)?;
    let current = Arc::clone(&policy.borrow());
    if read.version > current.version {
        tracing::info!("version {} of the policy is in force", read.version);
        policy.send_replace(Arc::new(read));
    } else if read != *current {
        return Err(failure(USAGE, format!("{} has changed: raise its version", path.display()), ""));
    }
    Ok(())
}

async fn connection(
    gateway: Arc<Gateway>,
    stream: TcpStream,
    slot: OwnedSemaphorePermit,
    mut stop: watch::Receiver<()>,
) {
    // Without it, streamed events wait for those that follow.
    let _ = stream.set_nodelay(true);
    let user = gateway.user(&stream).await;
    let stream = WriteTimeout::new(stream, WRITE_TIMEOUT);
    let service = service_fn(|request| async {
        let was_crowded = slot.semaphore().available_permits() == 0;
        let mut answer = gateway.respond(request, user).await;
        // An idle connection must not keep its slot from a client that waits.
        if was_crowded || slot.semaphore().available_permits() == 0 {
            answer.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
        }
        Ok::<_, !>(answer)
    });
    // With a timer, a client has 30 seconds to send the head of a request.
    let connection = http1::Builder::new().timer(TokioTimer::new()).serve_connection(TokioIo::new(stream), service);
    let mut connection = std::pin::pin!(connection);
    // A client that breaks off has no use for an error.
    tokio::select! {
        _ = connection.as_mut() => return,
        _ = stop.changed() => connection.as_mut().graceful_shutdown(),
    }
    let _ = connection.await;
}
