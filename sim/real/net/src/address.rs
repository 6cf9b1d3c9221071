//! The address of a node: an IP address or a host name, with a port.

use std::future::poll_fn;
use std::net::{Ipv4Addr, SocketAddr, ToSocketAddrs};
use std::str::FromStr;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;
use std::{fmt, io};
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

/// DNS limits a name and each of its labels to these lengths, in bytes.
const NAME_MAX: usize = 253;
const LABEL_MAX: usize = 63;
/// Further addresses of one name are ignored.
const ADDRESSES_MAX: usize = 8;
/// A lookup may take this long, which lets the resolver give up on two name servers.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(12);
/// If a lookup takes longer than this, the previous answer is used.
const REFRESH_TIMEOUT: Duration = Duration::from_millis(200);
/// Each address of a name gets this head start over the next one.
const HEAD_START: Duration = Duration::from_millis(100);

/// `HOST:PORT`, where the host is an IP address or a name. Clones share their lookups.
#[derive(Clone, Debug)]
pub struct Address(Kind);

#[derive(Clone, Debug)]
enum Kind {
    Ip(SocketAddr),
    Name(Arc<HostName>),
}

type Resolver = fn(&str, u16) -> io::Result<Vec<SocketAddr>>;

#[derive(Debug)]
struct HostName {
    host: String,
    port: u16,
    resolver: Resolver,
    lookup: watch::Sender<Lookup>,
}

#[derive(Debug, Default)]
struct Lookup {
    is_running: bool,
    /// The latest answer outlives failed lookups, so that an outage of DNS does not become one of the cluster.
    addresses: Vec<SocketAddr>,
    error: Option<io::Error>,
}

/// The error for text that is not `HOST:PORT`.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct InvalidAddress;

impl Address {
    /// Stands for a host name in fields that only take IP addresses. Nothing can listen on its port, which is 0.
    pub const PLACEHOLDER: SocketAddr = SocketAddr::new(std::net::IpAddr::V4(Ipv4Addr::UNSPECIFIED), 0);

    fn named(host: &str, port: u16, resolver: Resolver) -> Address {
        let lookup = watch::channel(Lookup::default()).0;
        Address(Kind::Name(Arc::new(HostName { host: host.to_ascii_lowercase(), port, resolver, lookup })))
    }

    /// Returns the IP address and port, or [`Address::PLACEHOLDER`] for a host name.
    pub fn ip_or_placeholder(&self) -> SocketAddr {
        match &self.0 {
            Kind::Ip(address) => *address,
            Kind::Name(_) => Address::PLACEHOLDER,
        }
    }

    /// Returns the host as certificates name it, without brackets or a final dot.
    pub fn host(&self) -> String {
        match &self.0 {
            Kind::Ip(address) => address.ip().to_string(),
            Kind::Name(name) => name.host.trim_end_matches('.').to_owned(),
        }
    }

    /// Returns the port.
    pub fn port(&self) -> u16 {
        match &self.0 {
            Kind::Ip(address) => address.port(),
            Kind::Name(name) => name.port,
        }
    }

    /// Looks the name up anew, and returns at least one address, IPv4 first. If the lookup fails or is slow, the
    /// previous answer is returned.
    ///
    /// # Errors
    /// If the name has never resolved.
    pub async fn resolve(&self) -> io::Result<Vec<SocketAddr>> {
        let name = match &self.0 {
            Kind::Ip(address) => return Ok(vec![*address]),
            Kind::Name(name) => name,
        };
        let mut updates = name.lookup.subscribe();
        let limit = if updates.borrow().addresses.is_empty() { LOOKUP_TIMEOUT } else { REFRESH_TIMEOUT };
        name.start_lookup();
        let _ = timeout(limit, async { updates.wait_for(|lookup| !lookup.is_running).await.is_ok() }).await;
        let lookup = updates.borrow();
        if lookup.addresses.is_empty() {
            let why = lookup.error.as_ref().map_or("the lookup timed out".to_owned(), io::Error::to_string);
            return Err(io::Error::other(format!("the host name {} does not resolve ({why})", name.host)));
        }
        Ok(lookup.addresses.clone())
    }

    /// Looks the name up on this thread, for callers without a runtime.
    ///
    /// # Errors
    /// If the name does not resolve now.
    pub fn resolve_blocking(&self) -> io::Result<Vec<SocketAddr>> {
        match &self.0 {
            Kind::Ip(address) => Ok(vec![*address]),
            Kind::Name(name) => name.look_up(),
        }
    }
}

impl HostName {
    /// A lookup cannot be cancelled. On the runtime's pool, a hanging one would hold up disk work and the program's
    /// exit, so each name has at most one, on a detached thread.
    fn start_lookup(self: &Arc<Self>) {
        if !self.lookup.send_if_modified(|lookup| !std::mem::replace(&mut lookup.is_running, true)) {
            return;
        }
        let name = Arc::clone(self);
        let thread = std::thread::Builder::new().name("resolver".to_owned());
        if let Err(error) = thread.spawn(move || name.finish_lookup(name.look_up())) {
            self.finish_lookup(Err(error));
        }
    }

    fn look_up(&self) -> io::Result<Vec<SocketAddr>> {
        let mut addresses = (self.resolver)(&self.host, self.port)?;
        // A node listens on the first address that its machine has, so all sides need the same order.
        addresses.sort_unstable();
        addresses.dedup();
        addresses.truncate(ADDRESSES_MAX);
        if addresses.is_empty() { Err(io::Error::other("it has no address")) } else { Ok(addresses) }
    }

    fn finish_lookup(&self, answer: io::Result<Vec<SocketAddr>>) {
        self.lookup.send_modify(|lookup| {
            lookup.is_running = false;
            match answer {
                Ok(addresses) => lookup.addresses = addresses,
                Err(error) => lookup.error = Some(error),
            }
        });
    }
}

/// Connects to whichever address answers first, so that one that drops packets does not use up the caller's time.
pub(crate) async fn connect_any(addresses: &[SocketAddr]) -> Option<TcpStream> {
    let attempt = |(rank, address): (u32, SocketAddr)| {
        Box::pin(async move {
            if rank > 0 {
                sleep(rank * HEAD_START).await;
            }
            TcpStream::connect(address).await
        })
    };
    let mut attempts: Vec<_> = (0..).zip(addresses.iter().copied()).map(attempt).collect();
    poll_fn(|context| {
        for index in (0..attempts.len()).rev() {
            match attempts[index].as_mut().poll(context) {
                Poll::Ready(Ok(stream)) => return Poll::Ready(Some(stream)),
                Poll::Ready(Err(_)) => drop(attempts.remove(index)),
                Poll::Pending => {}
            }
        }
        if attempts.is_empty() { Poll::Ready(None) } else { Poll::Pending }
    })
    .await
}

impl From<SocketAddr> for Address {
    fn from(address: SocketAddr) -> Address {
        Address(Kind::Ip(address))
    }
}

/// Parsing checks only the syntax, and looks nothing up.
impl FromStr for Address {
    type Err = InvalidAddress;

    fn from_str(text: &str) -> Result<Address, InvalidAddress> {
        if let Ok(address) = text.parse::<SocketAddr>() {
            return Ok(address.into());
        }
        let (host, port) = text.rsplit_once(':').filter(|(host, _)| is_host_name(host)).ok_or(InvalidAddress)?;
        let port = port.parse().map_err(|_| InvalidAddress)?;
        Ok(Address::named(host, port, |host, port| Ok((host, port).to_socket_addrs()?.collect())))
    }
}

fn is_host_name(host: &str) -> bool {
    let host = host.trim_suffix('.');
    let is_label = |label: &str| {
        let is_plain = label.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte));
        is_plain && (1..=LABEL_MAX).contains(&label.len())
    };
    // The C library would read a mistyped IP address such as 10.0.1 as another one.
    let ends_in_number = host.rsplit('.').next().is_some_and(|last| last.bytes().all(|byte| byte.is_ascii_digit()));
    host.len() <= NAME_MAX && host.split('.').all(is_label) && !ends_in_number
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            Kind::Ip(address) => address.fmt(f),
            Kind::Name(name) => f.pad(&format!("{}:{}", name.host, name.port)),
        }
    }
}

impl<'de> serde::Deserialize<'de> for Address {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Address, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(serde::de::Error::custom)
    }
}

impl fmt::Display for InvalidAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("this is not an address")
    }
}

impl std::error::Error for InvalidAddress {}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use std::sync::atomic::{AtomicU16, Ordering};

    pub(crate) fn resolved_by(resolver: Resolver) -> Address {
        Address::named("localhost", 1, resolver)
    }

    pub(crate) fn loopback(port: u16) -> SocketAddr {
        (Ipv4Addr::LOCALHOST, port).into()
    }

    #[test]
    fn names_and_ip_addresses_parse_but_typos_do_not() {
        for good in ["localhost:1", "a-1.b_c.example.:65535", "3f2a:7", "127.0.0.1:7", "[::1]:7"] {
            assert_eq!(good.parse::<Address>().unwrap().to_string(), good);
        }
        let long = format!("{}:1", "a".repeat(LABEL_MAX + 1));
        for bad in ["a", "a:", ":1", "a..b:1", "a:65536", "127.0.1:7", "127.0.0.256:7", "::1:7", "tcp://a:1", &long] {
            assert!(bad.parse::<Address>().is_err(), "{bad}");
        }
    }

    #[tokio::test]
    async fn a_name_follows_its_host_and_outlasts_a_failing_or_hanging_resolver() {
        static LOOKUPS: AtomicU16 = AtomicU16::new(0);
        let address = resolved_by(|_, _| match LOOKUPS.fetch_add(1, Ordering::Relaxed) {
            0 | 3 => Err(io::Error::other("unknown")),
            port @ (1 | 2) => Ok(vec![loopback(port)]),
            _ => loop {
                std::thread::park();
            },
        });
        assert!(address.resolve().await.unwrap_err().to_string().contains("localhost does not resolve (unknown)"));
        assert_eq!(address.resolve().await.unwrap(), [loopback(1)]);
        for _ in 0..20 {
            if LOOKUPS.load(Ordering::Relaxed) < 5 {
                address.resolve().await.unwrap();
            }
        }
        assert_eq!(address.resolve().await.unwrap(), [loopback(2)]);
        assert_eq!(LOOKUPS.load(Ordering::Relaxed), 5, "a hanging lookup is not started twice");
    }

    #[cfg(not(madsim))] // Its tokio cannot bind a socket without listening.
    #[tokio::test]
    async fn a_later_address_is_tried_if_the_first_refuses() {
        let closed = tokio::net::TcpSocket::new_v4().unwrap();
        closed.bind(loopback(0)).unwrap();
        let open = tokio::net::TcpListener::bind(loopback(0)).await.unwrap();
        let addresses = [closed.local_addr().unwrap(), open.local_addr().unwrap()];
        assert_eq!(connect_any(&addresses).await.unwrap().peer_addr().unwrap(), addresses[1]);
        assert!(connect_any(&addresses[..1]).await.is_none());
    }
}
