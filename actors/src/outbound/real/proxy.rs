//! Connects to destinations, through `HTTPS_PROXY` unless `NO_PROXY` names them. TLS runs inside the tunnel.

use hyper::Uri;
use hyper::header::HeaderValue;
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder, MaybeHttpsStream};
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::client::legacy::connect::proxy::{SocksV5, Tunnel};
use hyper_util::rt::TokioIo;
use std::error::Error;
use std::net::IpAddr;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::net::TcpStream;
use tower_service::Service;

/// How long a connection to a destination may take.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// A call can be silent for longer than routers remember a connection. These are the values of Anthropic's own client.
const KEEPALIVE_EVERY: Duration = Duration::from_secs(60);
const KEEPALIVE_PROBES: u32 = 5;
const HTTPS_PORT: u16 = 443;
const SOCKS_PORT: u16 = 1_080;
/// The value is not quoted, because it may hold a password.
const UNUSABLE: &str = "its address is not SCHEME://[USER:PASSWORD@]HOST:PORT with the scheme http, https or socks5";

type Stream = MaybeHttpsStream<TokioIo<TcpStream>>;
type Failure = Box<dyn Error + Send + Sync>;

#[derive(Clone)]
pub(super) struct Connector {
    direct: HttpConnector,
    proxy: Option<Proxy>,
    /// `NO_PROXY`.
    exempt: String,
}

impl Connector {
    pub fn from_environment() -> Connector {
        let mut direct = HttpConnector::new();
        direct.enforce_http(false);
        direct.set_nodelay(true);
        direct.set_keepalive(Some(KEEPALIVE_EVERY));
        direct.set_keepalive_interval(Some(KEEPALIVE_EVERY));
        direct.set_keepalive_retries(Some(KEEPALIVE_PROBES));
        direct.set_connect_timeout(Some(CONNECT_TIMEOUT));
        let proxy = variable("https_proxy").map(|url| Proxy::at(url.trim(), direct.clone()).unwrap_or(Proxy::Unusable));
        if matches!(proxy, Some(Proxy::Unusable)) {
            tracing::warn!("requests that need HTTPS_PROXY will be refused: {UNUSABLE}");
        }
        Connector { proxy, direct, exempt: variable("no_proxy").unwrap_or_default() }
    }
}

/// Trusts the certificates that this machine trusts, or those in `SSL_CERT_FILE`.
pub(super) fn with_tls<C>(connector: C) -> std::io::Result<HttpsConnector<C>> {
    let tls = HttpsConnectorBuilder::new().with_provider_and_native_roots(host::tls::provider())?;
    Ok(tls.https_or_http().enable_http1().wrap_connector(connector))
}

/// The name in lower case comes first.
fn variable(name: &str) -> Option<String> {
    let read = |name: &str| std::env::var(name).ok().filter(|value| !value.trim().is_empty());
    read(name).or_else(|| read(&name.to_ascii_uppercase()))
}

#[derive(Clone)]
enum Proxy {
    Http(Tunnel<HttpsConnector<HttpConnector>>),
    Socks(SocksV5<HttpConnector>),
    /// The gateway still serves the destinations that need no proxy.
    Unusable,
}

impl Proxy {
    fn at(url: &str, direct: HttpConnector) -> Option<Proxy> {
        let (scheme, rest) = url.split_once("://").unwrap_or(("http", url));
        let (login, address) = rest.rsplit_once('@').unwrap_or(("", rest));
        let uri: Uri = format!("{}://{address}", scheme.to_ascii_lowercase()).parse().ok()?;
        // An invalid port would silently become the default.
        if uri.port().is_none() && uri.host()? != uri.authority()?.as_str() {
            return None;
        }
        let (user, password) = login.split_once(':').unwrap_or((login, ""));
        let [user, password] = [user, password].map(|it| Vec::from_iter(percent_encoding::percent_decode_str(it)));
        match uri.scheme_str()? {
            "http" | "https" => {
                let tunnel = Tunnel::new(uri, with_tls(direct).ok()?);
                let basic = format!("Basic {}", data_encoding::BASE64.encode(&[user, password].join(&b':')));
                let basic = HeaderValue::try_from(basic).ok()?;
                Some(Proxy::Http(if login.is_empty() { tunnel } else { tunnel.with_auth(basic) }))
            }
            "socks" | "socks5" | "socks5h" => {
                let uri = format!("socks5://{}:{}", uri.host()?, uri.port_u16().unwrap_or(SOCKS_PORT));
                let socks = SocksV5::new(uri.parse().ok()?, direct);
                let [user, password] = [user, password].map(|it| String::from_utf8(it).ok());
                Some(Proxy::Socks(if login.is_empty() { socks } else { socks.with_auth(user?, password?) }))
            }
            _ => None,
        }
    }

    async fn connect(self, destination: Uri) -> Result<Stream, Failure> {
        match self {
            Proxy::Http(mut tunnel) => Ok(tunnel.call(destination).await?),
            Proxy::Socks(mut socks) => Ok(Stream::Http(socks.call(destination).await?)),
            Proxy::Unusable => Err(UNUSABLE.into()),
        }
    }
}

fn is_exempt(list: &str, destination: &Uri) -> bool {
    let host = destination.host().unwrap_or_default().trim_matches(['[', ']', '.']).to_ascii_lowercase();
    let port = format!(":{}", destination.port_u16().unwrap_or(HTTPS_PORT));
    for entry in list.to_ascii_lowercase().split([',', ' ']) {
        let name = entry.trim_suffix(&port).trim_matches(['[', ']', '*', '.']);
        let matches = match host.parse() {
            Ok(address) => is_in_network(address, name) == Some(true),
            Err(_) => host.strip_suffix(name).is_some_and(|start| start.is_empty() || start.ends_with('.')),
        };
        if matches || entry == "*" {
            return true;
        }
    }
    false
}

/// `None` unless `network` is an address of the same family, perhaps with the length of a prefix.
fn is_in_network(address: IpAddr, network: &str) -> Option<bool> {
    let Some((start, length)) = network.split_once('/') else { return Some(network.parse() == Ok(address)) };
    let shared = match (address, start.parse().ok()?) {
        (IpAddr::V4(address), IpAddr::V4(start)) => (address.to_bits() ^ start.to_bits()).leading_zeros(),
        (IpAddr::V6(address), IpAddr::V6(start)) => (address.to_bits() ^ start.to_bits()).leading_zeros(),
        _ => return None,
    };
    Some(shared >= length.parse::<u32>().ok()?)
}

impl Service<Uri> for Connector {
    type Response = Stream;
    type Error = Failure;
    type Future = Pin<Box<dyn Future<Output = Result<Self::Response, Self::Error>> + Send>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Self::Error>> {
        self.direct.poll_ready(cx).map_err(Into::into)
    }

    fn call(&mut self, destination: Uri) -> Self::Future {
        let is_proxied = destination.scheme_str() == Some("https") && !is_exempt(&self.exempt, &destination);
        let Some(proxy) = self.proxy.clone().filter(|_| is_proxied) else {
            let connecting = self.direct.call(destination);
            return Box::pin(async { Ok(Stream::Http(connecting.await?)) });
        };
        let connecting = tokio::time::timeout(CONNECT_TIMEOUT, proxy.connect(destination));
        Box::pin(async {
            let why = match connecting.await {
                Ok(Ok(stream)) => return Ok(stream),
                Ok(Err(error)) => super::gateway::cause(&*error).to_string(),
                Err(_) => "no answer".to_owned(),
            };
            Err(format!("the proxy failed ({why}): check HTTPS_PROXY, or add the destination to NO_PROXY").into())
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_proxy_matches_domains_ports_and_networks() {
        let list = "A.test, .b.test,*.c.test,d.test:8443,,192.0.2.0/25,::1";
        let matches = |list, host| is_exempt(list, &format!("https://{host}/v1").parse().unwrap());
        for host in ["a.test", "x.a.test:1", "b.test", "x.c.test", "d.test:8443", "192.0.2.127", "[::1]"] {
            assert!(matches(list, host) && !matches("", host), "{host}");
        }
        for host in ["xa.test", "a.test.example", "d.test", "192.0.2.128", "[::2]"] {
            assert!(!matches(list, host) && matches("*", host), "{host}");
        }
    }

    #[test]
    fn an_unusable_proxy_is_refused() {
        for url in ["ftp://a.test", "http://", "a.test:port", "a b"] {
            assert!(Proxy::at(url, HttpConnector::new()).is_none(), "{url}");
        }
        assert!(Proxy::at("SOCKS5://a.test", HttpConnector::new()).is_some());
    }
}
