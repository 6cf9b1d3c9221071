//! One server and the connection to it. Each new connection reads the certificates and the password again, and logs in.

use super::failure::Failure;
use crate::gateway::access::{Access, Tls};
use etcd_client::{Client, ConnectOptions, Identity, TlsOptions};
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};
use textio::input;

/// Silence after which a server is pinged, and again as long until it is given up. By default etcd hangs up on clients
/// that ping more often than every 5 s, or without an open call.
const PING: Duration = Duration::from_secs(10);
/// How long a failure to connect is repeated to callers. A login costs etcd a password hash.
const REDIAL: Duration = Duration::from_millis(500);

pub(super) struct Server {
    pub address: String,
    link: Mutex<Link>,
}

enum Link {
    None,
    Open(Arc<Connection>),
    Failed { failure: Failure, at: Instant },
}

pub(super) struct Connection {
    pub client: Client,
    closed: AtomicBool,
}

impl Server {
    pub fn new(address: String) -> Server {
        Server { address, link: Mutex::new(Link::None) }
    }

    /// The open connection, or a new one from `dial`. Other threads wait for that, and share its result.
    pub fn connection(&self, dial: impl FnOnce() -> Result<Client, Failure>) -> Result<Arc<Connection>, Failure> {
        // The link is only ever replaced whole.
        let mut link = self.link.lock().unwrap_or_else(PoisonError::into_inner);
        match &*link {
            Link::Open(connection) if !connection.is_closed() => return Ok(Arc::clone(connection)),
            Link::Failed { failure, at } if at.elapsed() < REDIAL => return Err(failure.clone()),
            _ => {}
        }
        let dialled = dial().map(|client| Arc::new(Connection { client, closed: AtomicBool::new(false) }));
        *link = match &dialled {
            Ok(connection) => Link::Open(Arc::clone(connection)),
            Err(failure) => Link::Failed { failure: failure.clone(), at: Instant::now() },
        };
        dialled
    }

    /// Connects, and logs in if there is a user.
    pub async fn dial(&self, access: &Access, timeout: Duration) -> Result<Client, Failure> {
        let options = self.options(access, timeout).map_err(Failure::Server)?;
        Client::connect([&self.address], Some(options)).await.map_err(|error| match Failure::of(&error) {
            // It is the login that was refused, and not the caller's request.
            Failure::Request(error) => Failure::Server(error.to_string()),
            other => other,
        })
    }

    fn options(&self, access: &Access, timeout: Duration) -> Result<ConnectOptions, String> {
        let mut options = ConnectOptions::new()
            .with_connect_timeout(timeout)
            .with_keep_alive(PING, PING)
            .with_keep_alive_while_idle(false)
            .with_require_leader(true);
        if let Some(tls) = &access.tls {
            options = options.with_tls(self.tls(tls)?);
        }
        if let (Some(user), Some(password)) = (&access.user, &access.password) {
            options = options.with_user(user, password.read()?);
        }
        Ok(options)
    }

    fn tls(&self, tls: &Tls) -> Result<TlsOptions, String> {
        // The library takes no finished configuration, and its own errors name no file.
        tls.config()?;
        let host = self.address.rsplit_once(':').map_or(&*self.address, |(host, _)| host);
        let roots = tls.roots().map_err(|why| format!("{why:#}"))?.roots;
        let options = TlsOptions::new().domain_name(host.trim_matches(['[', ']'])).trust_anchors(roots);
        let Some(identity) = &tls.identity else { return Ok(options) };
        let read = |path: &Path| input::read(path).map_err(|error| error.to_string());
        Ok(options.identity(Identity::from_pem(read(&identity.certificate)?, read(&identity.key)?)))
    }
}

impl Connection {
    /// Calls that are under way may finish. Watches end, and the next call connects again.
    pub fn close(&self) {
        self.closed.store(true, Ordering::Relaxed);
    }

    pub fn is_closed(&self) -> bool {
        self.closed.load(Ordering::Relaxed)
    }
}
