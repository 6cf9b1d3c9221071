//! Mutual TLS: who may connect to a node, and as whom.
//!
//! Rights are DNS names in certificates. In the cluster `demo`, `rcs-0.demo` may speak as the processes of that node, and
//! `client.rcs.demo` may ask the nodes of that role from outside. Only TLS 1.3 is spoken, and no session is resumed, so every
//! connection shows its certificate and none can be replayed.

use crate::stats::End;
use crate::wire::{self, ReadHalf, WriteHalf};
use contract::ProcessId;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::server::danger::ClientCertVerifier;
use rustls::server::{NoServerSessionStorage, ParsedCertificate, ResolvesServerCertUsingSni, WebPkiClientVerifier};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{CertificateError, ClientConfig, RootCertStore, ServerConfig};
use std::collections::BTreeMap;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use std::{fmt, io};
use textio::input;
use tokio::net::TcpStream;
use tokio_rustls::{TlsAcceptor, TlsConnector, client, rustls, server};

/// The cryptography for all TLS. Callers name it, because rustls has no default in a program that links two providers.
#[allow(deprecated, reason = "the other provider, aws-lc, is a large C build")]
pub fn provider() -> CryptoProvider {
    rustls::crypto::ring::default_provider()
}

/// A certificate with its key, and the authorities that it trusts. Its `Debug` shows only names.
#[derive(Clone)]
pub struct Credentials {
    cluster: String,
    holder: String,
    expires: u64,
    key: Arc<CertifiedKey>,
    client: Arc<ClientConfig>,
    server: Arc<ServerConfig>,
}

/// The credentials and names with which a node checks its peers.
#[derive(Clone)]
pub struct Trust {
    credentials: Credentials,
    /// Answers only those who ask for this node by name, so that strangers do not even see its certificate.
    acceptor: TlsAcceptor,
    role: String,
    nodes: BTreeMap<ProcessId, String>,
}

/// The name in the certificate of a node.
pub fn node_name(node: &str, cluster: &str) -> String {
    format!("{node}.{cluster}")
}

/// The name in the certificate of a program that may ask the nodes of a role.
pub fn client_name(role: &str, cluster: &str) -> String {
    format!("client.{role}.{cluster}")
}

impl Credentials {
    /// Reads `ca.pem`, `HOLDER.pem` and `HOLDER.key` in `folder`.
    ///
    /// # Errors
    /// Which file cannot be used, and what to do. Never quotes a file.
    pub fn load(folder: &Path, cluster: &str, holder: &str) -> Result<Credentials, String> {
        let file = folder.join(format!("{holder}.pem"));
        let authorities = certificates(&folder.join("ca.pem"))?;
        let chain = certificates(&file)?;
        let key = private_key(&file.with_extension("key"))?;
        let unusable = |error: &dyn fmt::Display| {
            format!("{} cannot be used with its key and ca.pem ({error}): issue it again", file.display())
        };
        let mut roots = RootCertStore::empty();
        authorities.into_iter().try_for_each(|authority| roots.add(authority)).map_err(|error| unusable(&error))?;
        let roots = Arc::new(roots);
        let provider = Arc::new(provider());
        let verifier = WebPkiClientVerifier::builder_with_provider(Arc::clone(&roots), Arc::clone(&provider));
        let verifier = verifier.clear_root_hint_subjects().build().map_err(|error| unusable(&error))?;
        let build = || -> Result<Credentials, rustls::Error> {
            // Peers would refuse an expired or foreign certificate, too, but they cannot say which file it is.
            verifier.verify_client_cert(&chain[0], &chain[1..], UnixTime::now())?;
            let expires = expiry(&*verifier, &chain);
            let key = Arc::new(CertifiedKey::from_der(chain, key, &provider)?);
            let own = Arc::new(SingleCertAndKey::from(Arc::clone(&key)));
            let versions = &[&rustls::version::TLS13];
            let client = ClientConfig::builder_with_provider(Arc::clone(&provider)).with_protocol_versions(versions)?;
            let client = Arc::new(client.with_root_certificates(roots).with_client_cert_resolver(own.clone()));
            let server = ServerConfig::builder_with_provider(provider).with_protocol_versions(versions)?;
            let mut server = server.with_client_cert_verifier(verifier).with_cert_resolver(own);
            (server.session_storage, server.send_tls13_tickets) = (Arc::new(NoServerSessionStorage {}), 0);
            Ok(Credentials {
                cluster: cluster.to_owned(),
                holder: holder.to_owned(),
                expires,
                key,
                client,
                server: Arc::new(server),
            })
        };
        build().map_err(|error| unusable(&error))
    }

    /// The credentials of a program outside the cluster: those that `STORMPROOF_IDENTITY` names, or else `client`.
    ///
    /// # Errors
    /// See [`Credentials::load`].
    pub fn of_program(folder: &Path, cluster: &str) -> Result<Credentials, String> {
        Credentials::load(folder, cluster, std::env::var("STORMPROOF_IDENTITY").as_deref().unwrap_or("client"))
    }

    /// The last second in which the certificate and its intermediates are valid, counted from 1970.
    pub fn expires(&self) -> u64 {
        self.expires
    }

    /// Secures a connection whose other end must be `node`.
    ///
    /// # Errors
    /// If it is somebody else, or the connection ends.
    pub async fn connect(&self, node: &str, stream: TcpStream) -> io::Result<client::TlsStream<TcpStream>> {
        let name = ServerName::try_from(node_name(node, &self.cluster)).map_err(io::Error::other)?;
        TlsConnector::from(Arc::clone(&self.client)).connect(name, stream).await
    }

    /// Secures a connection from a client of `role` that speaks another protocol, `alpn`. The caller limits the time.
    ///
    /// # Errors
    /// If it has no such certificate, or the connection ends.
    pub async fn accept(&self, role: &str, alpn: &str, stream: TcpStream) -> io::Result<server::TlsStream<TcpStream>> {
        let mut config = ServerConfig::clone(&self.server);
        config.alpn_protocols = vec![alpn.into()];
        let stream = TlsAcceptor::from(Arc::new(config)).accept(stream).await?;
        let entitled = shown(&stream).is_some_and(|it| names(&it, &client_name(role, &self.cluster)));
        if entitled { Ok(stream) } else { Err(io::ErrorKind::PermissionDenied.into()) }
    }
}

impl Trust {
    /// For the node that holds `credentials`, which has `role`. `nodes` names the node of every process.
    ///
    /// # Errors
    /// If the certificate is not that node's.
    pub fn new(credentials: Credentials, role: &str, nodes: BTreeMap<ProcessId, String>) -> Result<Trust, String> {
        let holder = &credentials.holder;
        let mut by_name = ResolvesServerCertUsingSni::new();
        let name = node_name(holder, &credentials.cluster);
        let added = by_name.add(&name, CertifiedKey::clone(&credentials.key));
        added.map_err(|error| {
            format!("{holder}.pem is not for this node ({error}): issue one for the DNS name {name}")
        })?;
        let mut config = ServerConfig::clone(&credentials.server);
        config.cert_resolver = Arc::new(by_name);
        Ok(Trust { credentials, acceptor: Arc::new(config).into(), role: role.to_owned(), nodes })
    }

    /// The node's own credentials.
    pub fn credentials(&self) -> &Credentials {
        &self.credentials
    }

    /// The node that must answer for a process. No certificate has the name of an unknown one.
    pub(crate) fn node_of(&self, process: ProcessId) -> &str {
        self.nodes.get(&process).map_or("", String::as_str)
    }

    /// Secures an accepted connection, and returns the peer's certificate too.
    pub(crate) async fn accept(
        &self,
        stream: TcpStream,
    ) -> Result<((ReadHalf, WriteHalf), CertificateDer<'static>), End> {
        let stream = self.acceptor.accept(stream).await.map_err(|error| wire::ended(&error))?;
        let certificate = shown(&stream).ok_or(End::Tls)?;
        Ok((wire::halves(stream), certificate))
    }

    /// Whether the holder of a certificate may speak as `peer`.
    pub(crate) fn allows(&self, certificate: &CertificateDer<'_>, peer: ProcessId) -> bool {
        let cluster = &self.credentials.cluster;
        match self.nodes.get(&peer) {
            Some(node) => names(certificate, &node_name(node, cluster)),
            None => crate::clients::is_client(peer) && names(certificate, &client_name(&self.role, cluster)),
        }
    }
}

/// The verifier names the end of the first expired certificate that it meets, so each round finds an earlier one.
fn expiry(verifier: &dyn ClientCertVerifier, chain: &[CertificateDer<'_>]) -> u64 {
    let mut last = u64::MAX;
    while let Err(rustls::Error::InvalidCertificate(CertificateError::ExpiredContext { not_after, .. })) =
        verifier.verify_client_cert(&chain[0], &chain[1..], UnixTime::since_unix_epoch(Duration::from_secs(last)))
        && not_after.as_secs() < last
    {
        last = not_after.as_secs();
    }
    last
}

fn shown(stream: &server::TlsStream<TcpStream>) -> Option<CertificateDer<'static>> {
    stream.get_ref().1.peer_certificates()?.first().cloned()
}

fn names(certificate: &CertificateDer<'_>, name: &str) -> bool {
    let (Ok(parsed), Ok(name)) = (ParsedCertificate::try_from(certificate), ServerName::try_from(name)) else {
        return false;
    };
    rustls::client::verify_server_name(&parsed, &name).is_ok()
}

fn read(path: &Path) -> Result<Vec<u8>, String> {
    let remedy = "copy it here; `stormproof certs` makes certificates for development";
    let bytes = input::bytes(path, input::FILE_BYTES_MAX)
        .map_err(|error| format!("cannot read {} ({}): {remedy}", path.display(), error.reason()))?;
    // The text around PEM sections may be in any encoding.
    Ok(input::Text::new(path.display(), &bytes[..]).whole().map_or(bytes, String::into_bytes))
}

/// At least one.
fn certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, String> {
    let all = CertificateDer::pem_slice_iter(&read(path)?).collect::<Result<Vec<_>, _>>();
    all.ok().filter(|all| !all.is_empty()).ok_or_else(|| format!("{} must hold certificates as PEM", path.display()))
}

fn private_key(path: &Path) -> Result<PrivateKeyDer<'static>, String> {
    let bytes = read(path)?;
    let shown = path.display();
    if path.metadata().is_ok_and(|it| it.permissions().mode() & 0o007 != 0) {
        return Err(format!("{shown} is open to every user of this machine: chmod 600 {shown}"));
    }
    // The parser's error may quote a line of the key.
    PrivateKeyDer::from_pem_slice(&bytes)
        .map_err(|_| format!("{shown} must hold a private key as PEM, without a password"))
}

impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "credentials of {} in {}", self.holder, self.cluster)
    }
}

impl fmt::Debug for Trust {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.credentials.fmt(f)
    }
}
