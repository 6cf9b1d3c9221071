//! Connections to other machines, plain or with TLS.
//!
//! Addresses come from strangers: accounts name their servers themselves. So by default, connections lead only to public addresses,
//! and never into the network in which this program runs.

use super::admission::Waits;
use anyhow::{Error, anyhow, ensure};
use host::gateway::access::Tls;
use hyper::Uri;
use hyper::rt::{Read, ReadBufCursor, Write};
use hyper_util::client::legacy::connect::{Connected, Connection};
use hyper_util::rt::TokioIo;
use std::future::Future;
use std::io::{self, IoSlice};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_rustls::rustls::pki_types::ServerName;
use tokio_util::either::Either;

/// How long a connection may take.
const TIMEOUT: Duration = Duration::from_secs(10);

/// A connection. TLS needs much more memory than TCP alone, so it has a place of its own.
pub type Stream = Either<TcpStream, Box<TlsStream<TcpStream>>>;

/// Which addresses connections may lead to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reach {
    /// Only those that everybody can reach.
    Public,
    /// All, this machine included: for tests and closed networks.
    Everywhere,
}

/// Makes connections.
#[derive(Clone)]
pub struct Dialer {
    tls: TlsConnector,
    reach: Reach,
    private: Option<Arc<Private>>,
    /// The pauses that servers have asked for when they refused a WebSocket.
    pub(crate) stream_waits: Waits,
}

/// A service that the operator has named, with its own settings for TLS. It may be at any address.
struct Private {
    target: Target,
    tls: Tls,
}

/// Where a URL leads.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Target {
    host: String,
    port: u16,
    is_secure: bool,
}

impl Target {
    /// Reads host and port of a URL with one of the schemes `http`, `https`, `ws` and `wss`.
    ///
    /// # Errors
    /// If the address is malformed. The text shows the expected form.
    pub fn of(url: &Uri) -> Result<Target, String> {
        let wrong = || format!("{url}: write https://HOST or http://HOST:PORT");
        let is_secure = match url.scheme_str() {
            Some("https" | "wss") => true,
            Some("http" | "ws") => false,
            _ => return Err(wrong()),
        };
        let host = url.host().filter(|host| !host.is_empty()).ok_or_else(wrong)?;
        let port = url.port_u16().unwrap_or(if is_secure { 443 } else { 80 });
        Ok(Target { host: host.trim_matches(['[', ']']).to_owned(), port, is_secure })
    }
}

impl Dialer {
    /// Trusts the certificates that this machine trusts. `SSL_CERT_FILE` names others.
    ///
    /// # Errors
    /// If there are none.
    pub fn new(reach: Reach) -> Result<Dialer, String> {
        let untrusting = |_| "this machine trusts no certificates: install ca-certificates, or set SSL_CERT_FILE";
        let config =
            if reach == Reach::Public { Tls::default().config().map_err(untrusting)? } else { Tls::fallback()? };
        Ok(Dialer { tls: TlsConnector::from(Arc::new(config)), reach, private: None, stream_waits: Waits::default() })
    }

    pub(crate) fn with_private(self, target: Target, tls: Tls) -> Dialer {
        Dialer { private: Some(Arc::new(Private { target, tls })), ..self }
    }

    /// Connects.
    ///
    /// # Errors
    /// Why that is not possible, or not allowed.
    pub async fn dial(&self, target: &Target) -> Result<Stream, String> {
        let dialled = timeout(TIMEOUT, self.connect(target)).await;
        let dialled = dialled.unwrap_or_else(|_| Err(anyhow!("no connection within {} s", TIMEOUT.as_secs())));
        dialled.map_err(|why| format!("{}:{}: {why:#}", target.host, target.port))
    }

    async fn connect(&self, target: &Target) -> anyhow::Result<Stream> {
        let Target { host, port, is_secure } = target;
        let (reach, tls) = match self.private.as_ref().filter(|private| private.target == *target) {
            Some(private) => {
                (Reach::Everywhere, TlsConnector::from(Arc::new(private.tls.config().map_err(Error::msg)?)))
            }
            None => (self.reach, self.tls.clone()),
        };
        let found = tokio::net::lookup_host((&**host, *port)).await?;
        // The name is looked up once: a second answer could be another one.
        let allowed: Vec<SocketAddr> = found.filter(|at| reach == Reach::Everywhere || is_public(at.ip())).collect();
        ensure!(!allowed.is_empty(), "it has no public address");
        let stream = TcpStream::connect(&*allowed).await?;
        stream.set_nodelay(true)?;
        if !is_secure {
            return Ok(Either::Left(stream));
        }
        let name = ServerName::try_from(host.clone())?;
        Ok(Either::Right(Box::new(tls.connect(name, stream).await?)))
    }
}

/// Whether everybody can reach an address.
fn is_public(address: IpAddr) -> bool {
    match address {
        IpAddr::V4(address) => is_public_v4(address),
        IpAddr::V6(address) => match address.segments() {
            // Addresses that contain one of the other kind: mapped ones, and those of translators and tunnels.
            [0, 0, 0, 0, 0, 0xffff, ..] | [0x64, 0xff9b, 0, 0, 0, 0, ..] => is_public_v4(last_four(address)),
            [0x2002, first, second, ..] => {
                is_public_v4(Ipv4Addr::from_bits((u32::from(first) << 16) | u32::from(second)))
            }
            // The global unicast range, without documentation and the ranges of protocols.
            [0x2001, 0..0x200 | 0xdb8, ..] => false,
            [first, ..] => first >> 13 == 1,
        },
    }
}

fn last_four(address: Ipv6Addr) -> Ipv4Addr {
    let [.., a, b, c, d] = address.octets();
    Ipv4Addr::new(a, b, c, d)
}

fn is_public_v4(address: Ipv4Addr) -> bool {
    let is_special = match address.octets() {
        // This network, networks of providers, protocols, measurements, and what is reserved.
        [0, ..] | [100, 64..128, ..] | [192, 0, 0, _] | [198, 18 | 19, ..] | [240..=255, ..] => true,
        _ => address.is_private() || address.is_loopback() || address.is_link_local() || address.is_documentation(),
    };
    !is_special && !address.is_multicast()
}

impl tower_service::Service<Uri> for Dialer {
    type Response = Line;
    type Error = io::Error;
    type Future = Pin<Box<dyn Future<Output = io::Result<Line>> + Send>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, url: Uri) -> Self::Future {
        let dialer = self.clone();
        Box::pin(async move {
            let target = Target::of(&url).map_err(io::Error::other)?;
            dialer.dial(&target).await.map(|stream| Line(TokioIo::new(stream))).map_err(io::Error::other)
        })
    }
}

/// A connection for HTTP.
pub struct Line(TokioIo<Stream>);

impl Connection for Line {
    fn connected(&self) -> Connected {
        Connected::new()
    }
}

impl Read for Line {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: ReadBufCursor<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_read(cx, buf)
    }
}

impl Write for Line {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_write(cx, buf)
    }
    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_flush(cx)
    }
    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_shutdown(cx)
    }
    fn is_write_vectored(&self) -> bool {
        self.0.is_write_vectored()
    }
    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_write_vectored(cx, bufs)
    }
}

#[cfg(test)]
mod tests {
    use super::{Target, is_public};

    #[test]
    fn a_url_leads_to_a_host_and_a_port() {
        let read = |url: &str| Target::of(&url.parse().unwrap()).map(|it| (it.host, it.port, it.is_secure));
        assert_eq!(read("wss://a.test/xrpc"), Ok(("a.test".to_owned(), 443, true)));
        assert_eq!(read("http://[::1]:2583"), Ok(("::1".to_owned(), 2583, false)));
        assert!(read("ftp://a.test").unwrap_err().contains("write https://HOST"));
        assert!(read("a.test").unwrap_err().contains("write https://HOST"));
    }

    #[test]
    fn strangers_lead_nobody_into_this_network() {
        for inside in [
            "127.0.0.1",
            "10.1.2.3",
            "172.16.0.1",
            "192.168.1.1",
            "169.254.169.254",
            "0.0.0.0",
            "100.64.0.1",
            "192.0.0.8",
            "198.18.0.1",
            "224.0.0.1",
            "255.255.255.255",
            "::",
            "::1",
            "::ffff:127.0.0.1",
            "64:ff9b::a00:1",
            "2002:7f00:1::",
            "fc00::1",
            "fe80::1",
            "ff02::1",
            "2001:db8::1",
            "2001::1",
            "::7f00:1",
        ] {
            assert!(!is_public(inside.parse().unwrap()), "{inside}");
        }
        for outside in [
            "1.1.1.1",
            "172.32.0.1",
            "100.128.0.1",
            "::ffff:1.1.1.1",
            "2606:4700::1111",
            "2002:101:101::1",
            "2001:4860::8888",
        ] {
            assert!(is_public(outside.parse().unwrap()), "{outside}");
        }
    }
}
