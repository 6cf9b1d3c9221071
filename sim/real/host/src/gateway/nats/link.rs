//! The connection to the server.
//!
//! The client library would reconnect by itself, but with the first secret and certificates, and without saying why it
//! fails. So a call that fails drops its connection, and the next call connects and checks the server anew.

use super::address::Address;
use super::streams::{Streams, is_full};
use super::{CALL_MAX, lock};
use async_nats::connection::State as Connection;
use async_nats::jetstream::{self, Context};
use async_nats::{Client, ConnectError, ConnectErrorKind, Event, ServerAddr, ServerError};
use std::error::Error as _;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::time::Instant;

/// Bytes of a message beside its body.
const OVERHEAD: usize = 4_096;

/// Connects when needed.
pub(super) struct Link {
    pub address: Address,
    state: tokio::sync::Mutex<State>,
    room: AtomicUsize,
}

#[derive(Default)]
struct State {
    session: Option<Arc<Session>>,
    failure: Option<Failure>,
    /// The members of the server's cluster, which are tried when it is down.
    members: Vec<ServerAddr>,
}

/// The last attempt to connect that failed.
struct Failure {
    why: String,
    ended: Instant,
}

/// One connection to a server that has passed the checks.
pub(super) struct Session {
    pub context: Context,
    pub streams: Streams,
    complaint: Complaint,
}

/// The server's last error. It reports a missing permission apart from the request, which just times out.
type Complaint = Arc<Mutex<Option<String>>>;

impl Link {
    pub fn new(address: Address) -> Link {
        Link { address, state: tokio::sync::Mutex::default(), room: AtomicUsize::new(0) }
    }

    /// Bytes that a body could have on the last connection.
    pub fn room(&self) -> usize {
        self.room.load(Relaxed)
    }

    /// Makes requests. An error gives the cause and the remedy.
    pub async fn call<T>(
        self: &Arc<Self>,
        requests: impl AsyncFnOnce(&Session) -> Result<T, async_nats::Error>,
    ) -> Result<T, String> {
        let session = self.session().await?;
        let error = match requests(&session).await {
            Ok(answer) => return Ok(answer),
            Err(error) => error,
        };
        // Whoever holds the lock is replacing the connection, or will use it and fail too.
        if let Ok(mut state) = self.state.try_lock() {
            state.session.take_if(|current| Arc::ptr_eq(current, &session));
        }
        Err(self.said(&explain(&error, &session.context.client(), &session.complaint)))
    }

    /// The present connection, or a new one.
    pub async fn session(self: &Arc<Self>) -> Result<Arc<Session>, String> {
        // The caller may be a thread that simulates, and so cannot open a socket. The runtime's own thread can.
        let link = Arc::clone(self);
        let session = tokio::spawn(async move { link.find_session().await });
        session.await.map_err(|error| self.said(&error.to_string()))?
    }

    async fn find_session(&self) -> Result<Arc<Session>, String> {
        let asked = Instant::now();
        let mut state = self.state.lock().await;
        state.session.take_if(|session| session.context.client().connection_state() != Connection::Connected);
        if let Some(session) = &state.session {
            return Ok(Arc::clone(session));
        }
        // Threads that waited for an attempt share its result, or the last would wait for all their timeouts.
        if let Some(failure) = state.failure.as_ref().filter(|failure| failure.ended >= asked) {
            return Err(failure.why.clone());
        }
        let connected = self.connect_any(&state.members).await.map_err(|why| self.said(&why));
        let session =
            connected.inspect_err(|why| state.failure = Some(Failure { why: why.clone(), ended: Instant::now() }))?;
        let info = session.context.client().server_info();
        state.members = info.connect_urls.iter().filter_map(|url| url.parse().ok()).collect();
        self.room.store(info.max_payload.min(session.streams.result_bytes_max()).saturating_sub(OVERHEAD), Relaxed);
        Ok(Arc::clone(state.session.insert(Arc::new(session))))
    }

    /// The error is that of the servers which the URL names.
    async fn connect_any(&self, members: &[ServerAddr]) -> Result<Session, String> {
        let named = &self.address.servers;
        let mut causes = Vec::new();
        for server in named.iter().chain(members.iter().filter(|member| !named.contains(member))) {
            match self.connect(server).await {
                Ok(session) => return Ok(session),
                Err(why) if named.contains(server) && !causes.contains(&why) => causes.push(why),
                Err(_) => {}
            }
        }
        Err(causes.join("; "))
    }

    async fn connect(&self, server: &ServerAddr) -> Result<Session, String> {
        let complaint = Complaint::default();
        let heard = Arc::clone(&complaint);
        let options = self.address.options(server)?.name("stormproof").connection_timeout(CALL_MAX);
        // The least that the library allows: 0 means no limit.
        let options = options.max_reconnects(1).ignore_discovered_servers().event_callback(move |event| {
            if let Event::ServerError(ServerError::Other(why)) = event {
                *lock(&heard) = Some(why);
            }
            std::future::ready(())
        });
        let client = options.connect(server.clone()).await.map_err(|error| self.refusal(&error))?;
        if !client.is_server_compatible(2, 9, 0) {
            return Err(format!("it is NATS {}: upgrade to 2.9 or later", client.server_info().version));
        }
        let context = jetstream::new(client.clone());
        let streams = Streams::open(&context, &self.address.name).await;
        let streams = streams.map_err(|error| explain(&error, &client, &complaint))?;
        Ok(Session { context, streams, complaint })
    }

    /// Why no connection was made.
    fn refusal(&self, error: &ConnectError) -> String {
        let cause = error.source().and_then(|source| source.downcast_ref::<std::io::Error>());
        let tls = cause.and_then(|cause| cause.get_ref()?.downcast_ref::<rustls::Error>());
        match (error.kind(), tls) {
            (ConnectErrorKind::AuthorizationViolation, _) if self.address.has_login() => {
                "it refuses the login: check the user and password, or the token".to_owned()
            }
            (ConnectErrorKind::AuthorizationViolation, _) => {
                "it demands a login: add `user=NAME&password=file:PATH` or `token=file:PATH` to the URL".to_owned()
            }
            (_, Some(why @ rustls::Error::InvalidCertificate(_))) => {
                format!("{why}: name its authority with `ca=PATH`, and use a host name that its certificate has")
            }
            (_, Some(why @ rustls::Error::AlertReceived(_))) => {
                format!("{why}: it may demand a client certificate; check `cert=PATH&key=PATH`")
            }
            (_, Some(why)) if self.address.is_tls_first => {
                format!("{why}: remove `tls_first`, unless the server has TLS with `handshake_first`")
            }
            (_, Some(why)) => format!("{why}: check that the server has TLS"),
            (ConnectErrorKind::TimedOut, _) => {
                let hint =
                    if self.address.is_tls_first { "" } else { ", or add `tls_first=true` for `handshake_first`" };
                format!("no answer within {} s: check the server and the network{hint}", CALL_MAX.as_secs())
            }
            (ConnectErrorKind::Tls, _) => format!("{error}: check that the server has TLS"),
            (ConnectErrorKind::Configuration, _) => format!("{error}: check the URL"),
            (ConnectErrorKind::Dns, _) => format!("{error}: check the host name"),
            _ => format!("{error} (is it running? `nats-server -js` starts one)"),
        }
    }

    fn said(&self, why: &str) -> String {
        format!("cannot use the queue at {}: {why}", self.address.host)
    }
}

/// Why a request failed.
fn explain(error: &async_nats::Error, client: &Client, complaint: &Complaint) -> String {
    match &*lock(complaint) {
        Some(why) if why.starts_with("Permissions Violation") => format!("{why}: allow the user this subject"),
        Some(why) => format!("{why}: see the server's log"),
        None if client.connection_state() != Connection::Connected => "the connection broke".to_owned(),
        None if is_full(error) => {
            format!("{error}: its store is full; raise `max_file_store`, or the limit of the account or stream")
        }
        None => error.to_string(),
    }
}
