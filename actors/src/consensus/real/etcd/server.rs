//! The port: connections, TLS and HTTP/2, each with its limits.

use super::memory::Counted;
use super::{Gateway, calls};
use crate::consensus::real::Cluster;
use client::Credentials;
use contract::Duration;
use host::owner::{self, User};
use hyper::server::conn::http2;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::thread::JoinHandle;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::sync::{Semaphore, oneshot};
use tokio::time::{sleep, timeout};

/// Connections that may wait to be accepted.
const BACKLOG: u32 = 1_024;
/// The pause after a failed `accept`, which usually means that no file descriptor is left.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);
/// The length of what an HTTP/2 client sends first.
const PREFACE_BYTES: usize = 24;
const NOT_OWNER: &str = "this port admits only the owner of the cluster's data folder and root: run the client as one of \
                         them, or set `tls` in the cluster file and give it a certificate";

/// Configuration of a server.
#[derive(Clone, Debug)]
pub struct Config {
    /// The cluster whose routing service it offers.
    pub cluster: Cluster,
    /// The node that it runs on, for example `rcs-0`.
    pub node: String,
    /// Where the server of each node listens, including this one.
    pub addresses: BTreeMap<String, SocketAddr>,
    /// With this, it accepts only TLS, from clients whose certificate lets them ask the routing service.
    pub tls: Option<Credentials>,
    /// With this folder and without TLS, it serves only the folder's owner, its own user and root.
    pub owner: Option<PathBuf>,
    /// Limits on the resources that clients use.
    pub limits: Limits,
}

/// Limits of one server.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// Open connections; further ones are closed.
    pub connections: usize,
    /// Open calls of one connection; its client lets further ones wait.
    pub streams: u32,
    /// Open calls of all connections; further ones are refused.
    pub calls: usize,
    /// The size of a request, in bytes.
    pub request_bytes: usize,
    /// The size of the keys and values that are held for all responses together, in bytes.
    pub response_bytes: usize,
    /// How long a client may take for a handshake or to send a request. After twice as long a silent client is pinged, and
    /// has that long again to answer.
    #[doc(alias = "timeout")]
    pub patience: Duration,
}

impl Default for Limits {
    fn default() -> Limits {
        Limits {
            connections: 512,
            streams: 1_024,
            calls: 8_192,
            request_bytes: consensus::rcs::limits::WIDE_VALUE_BYTES,
            // As in etcd, whose limit is that of a protobuf message.
            response_bytes: i32::MAX as usize,
            patience: Duration::from_secs(5),
        }
    }
}

/// A running server. It has a thread of its own, so that busy clients do not delay the node's heartbeats. Dropping it
/// closes its port and its connections.
#[derive(Debug)]
pub struct Server(Option<(oneshot::Sender<()>, JoinHandle<()>)>);

impl Server {
    /// Starts to listen. Does not wait for the routing service. Clients cannot change the keys of the cluster's components.
    ///
    /// # Errors
    /// If the node is unknown, or its address cannot be used.
    pub fn start(config: Config) -> Result<Server, String> {
        Server::launch(config, true)
    }

    /// Like [`Server::start`], but clients can change every key.
    ///
    /// # Errors
    /// The same.
    pub fn start_unguarded(config: Config) -> Result<Server, String> {
        Server::launch(config, false)
    }

    fn launch(config: Config, is_guarded: bool) -> Result<Server, String> {
        let address = *config.addresses.get(&config.node).ok_or_else(|| format!("{} has no address", config.node))?;
        if config.owner.is_some() && config.tls.is_none() && !owner::can_tell_users() {
            return Err(format!(
                "this system does not say which user connects to {address}: set `tls` in the cluster file, or write \
                 `open = [\"etcd\"]` there to admit every user"
            ));
        }
        let failed = move |error: io::Error| format!("cannot serve etcd's protocol on {address}: {error}");
        let (stop, stopped) = oneshot::channel();
        let (report, started) = std::sync::mpsc::channel();
        let serve = move |listening: &dyn Fn()| {
            tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(failed)?.block_on(async {
                let gateway = Arc::new(Gateway::new(config, is_guarded).map_err(|error| error.0)?);
                let listener = listen(address).map_err(failed)?;
                listening();
                tokio::spawn(Arc::clone(&gateway).follow_member());
                tokio::spawn(accept(listener, gateway));
                _ = stopped.await;
                Ok::<(), String>(())
            })
        };
        let thread = std::thread::Builder::new().name("etcd".to_owned());
        let thread = thread.spawn(move || _ = report.send(serve(&|| _ = report.send(Ok(()))))).map_err(failed)?;
        started.recv().map_err(|error| error.to_string())??;
        Ok(Server(Some((stop, thread))))
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        if let Some((stop, thread)) = self.0.take() {
            drop(stop);
            _ = thread.join();
        }
    }
}

fn listen(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    socket.listen(BACKLOG)
}

async fn accept(listener: TcpListener, gateway: Arc<Gateway>) {
    let limits = gateway.config.limits;
    let connections = Arc::new(Semaphore::new(limits.connections));
    let port = Arc::new(Port { calls: Arc::new(Semaphore::new(limits.calls)), gateway });
    loop {
        let Ok((socket, _)) = listener.accept().await else {
            sleep(ACCEPT_PAUSE).await;
            continue;
        };
        let Ok(permit) = Arc::clone(&connections).try_acquire_owned() else { continue };
        let port = Arc::clone(&port);
        // Errors of a connection concern only its client.
        tokio::spawn(async move { drop((port.connection(socket).await, permit)) });
    }
}

/// The state that all connections share.
struct Port {
    gateway: Arc<Gateway>,
    calls: Arc<Semaphore>,
}

impl Port {
    async fn connection(&self, socket: TcpStream) -> io::Result<()> {
        socket.set_nodelay(true)?;
        let Config { tls, owner: folder, limits, .. } = &self.gateway.config;
        match tls {
            Some(tls) => {
                self.http(
                    timeout(limits.patience, tls.accept(crate::consensus::real::ROLE, "h2", socket)).await??,
                    true,
                )
                .await
            }
            None if folder.is_none() || owner::user(&socket, folder.as_deref()).await == User::Owner => {
                self.http(socket, true).await
            }
            // A stranger learns why, but cannot keep a place.
            None => timeout(limits.patience, self.http(socket, false)).await?,
        }
    }

    async fn http(&self, mut socket: impl AsyncRead + AsyncWrite + Unpin, is_admitted: bool) -> io::Result<()> {
        let Limits { streams, patience, .. } = self.gateway.config.limits;
        // hyper would wait for the preface forever; its pings begin only afterwards.
        let mut preface = [0; PREFACE_BYTES];
        timeout(patience, socket.read_exact(&mut preface)).await??;
        let (reader, writer) = tokio::io::split(socket);
        let socket = TokioIo::new(tokio::io::join(io::Cursor::new(preface).chain(reader), writer));
        let service = service_fn(|request| {
            let gateway = Arc::clone(&self.gateway);
            let permit = Arc::clone(&self.calls).try_acquire_owned().ok();
            async move {
                let memory = gateway.memory.clone();
                let response = if is_admitted {
                    calls::answer(gateway, request, permit).await
                } else {
                    Err(tonic::Status::permission_denied(NOT_OWNER))
                };
                Ok::<_, !>(response.unwrap_or_else(tonic::Status::into_http).map(|body| Counted { body, memory }))
            }
        });
        let mut http = http2::Builder::new(TokioExecutor::new());
        http.timer(TokioTimer::new()).keep_alive_interval(2 * patience).keep_alive_timeout(2 * patience);
        // A client may cancel all its calls at once.
        http.max_concurrent_streams(streams).max_pending_accept_reset_streams(streams as usize).auto_date_header(false);
        http.serve_connection(socket, service).await.map_err(io::Error::other)
    }
}
