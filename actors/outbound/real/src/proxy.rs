//! Connects to destinations, through `HTTPS_PROXY` unless `NO_PROXY` names them. TLS runs inside the tunnel.

use hyper::Uri;
use hyper::header::HeaderValue;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::client::legacy::connect::proxy::Tunnel;
use hyper_util::rt::TokioIo;
use std::error::Error;
use std::net::IpAddr;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::net::TcpStream;
use tower_service::Service;

/// How long a connection to a destination may take.
const CONNECT_PATIENCE: Duration = Duration::from_secs(10);
const HTTPS_PORT: u16 = 443;

#[derive(Clone)]
pub(super) struct Connector {
    direct: HttpConnector,
    tunnel: Option<Tunnel<HttpConnector>>,
    /// `NO_PROXY`.
    exempt: String,
}

impl Connector {
    pub fn from_environment() -> Result<Connector, String> {
        let mut direct = HttpConnector::new();
        direct.enforce_http(false);
        direct.set_nodelay(true);
        direct.set_connect_timeout(Some(CONNECT_PATIENCE));
        // The value is not quoted, because it may hold a password.
        let unusable = "HTTPS_PROXY cannot be used: write http://HOST:PORT or http://USER:PASSWORD@HOST:PORT";
        let tunnel = variable("https_proxy").map(|url| tunnel(url.trim(), direct.clone()).ok_or(unusable));
        Ok(Connector { tunnel: tunnel.transpose()?, direct, exempt: variable("no_proxy").unwrap_or_default() })
    }
}

/// The name in lower case comes first.
fn variable(name: &str) -> Option<String> {
    let read = |name: &str| std::env::var(name).ok().filter(|value| !value.trim().is_empty());
    read(name).or_else(|| read(&name.to_ascii_uppercase()))
}

fn tunnel(url: &str, direct: HttpConnector) -> Option<Tunnel<HttpConnector>> {
    let (scheme, rest) = url.split_once("://").unwrap_or(("http", url));
    let (login, address) = rest.rsplit_once('@').unwrap_or(("", rest));
    let uri: Uri = format!("http://{address}").parse().ok().filter(|_| scheme.eq_ignore_ascii_case("http"))?;
    // An invalid port would silently become 80.
    if uri.port().is_none() && uri.host()? != uri.authority()?.as_str() {
        return None;
    }
    let tunnel = Tunnel::new(uri, direct);
    if login.is_empty() {
        return Some(tunnel);
    }
    let (user, password) = login.split_once(':').unwrap_or((login, ""));
    let login = Vec::from_iter(percent_encoding::percent_decode_str(&format!("{user}:{password}")));
    Some(tunnel.with_auth(HeaderValue::try_from(format!("Basic {}", data_encoding::BASE64.encode(&login))).ok()?))
}

fn is_exempt(list: &str, destination: &Uri) -> bool {
    let host = destination.host().unwrap_or_default().trim_matches(['[', ']', '.']).to_ascii_lowercase();
    let port = format!(":{}", destination.port_u16().unwrap_or(HTTPS_PORT));
    for entry in list.to_ascii_lowercase().split([',', ' ']) {
        let name = entry.strip_suffix(&port).unwrap_or(entry).trim_matches(['[', ']', '*', '.']);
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
    type Response = TokioIo<TcpStream>;
    type Error = Box<dyn Error + Send + Sync>;
    type Future = Pin<Box<dyn Future<Output = Result<Self::Response, Self::Error>> + Send>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Self::Error>> {
        self.direct.poll_ready(cx).map_err(Into::into)
    }

    fn call(&mut self, destination: Uri) -> Self::Future {
        let is_proxied = destination.scheme_str() == Some("https") && !is_exempt(&self.exempt, &destination);
        let Some(tunnel) = self.tunnel.as_mut().filter(|_| is_proxied) else {
            let connecting = self.direct.call(destination);
            return Box::pin(async { Ok(connecting.await?) });
        };
        let connecting = tokio::time::timeout(CONNECT_PATIENCE, tunnel.call(destination));
        Box::pin(async {
            let why = match connecting.await {
                Ok(Ok(stream)) => return Ok(stream),
                Ok(Err(error)) => super::gateway::cause(&error).to_string(),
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
        for url in ["socks5://a.test", "https://a.test", "http://", "a.test:port", "a b"] {
            assert!(tunnel(url, HttpConnector::new()).is_none(), "{url}");
        }
        assert!(tunnel("a.test:3128", HttpConnector::new()).is_some());
    }
}
