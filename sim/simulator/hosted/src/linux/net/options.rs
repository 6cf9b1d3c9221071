//! Socket options.

use super::pair::Style;
use super::tuning::{Keepalive, LARGE, Tuning};
use super::{Kind, Net, Socket};
use crate::abi::names;
use crate::addresses::{ETHERNET_INDEX, LOOPBACK_INDEX};
use crate::linux::call::{Stop, decline, errno, lack};
use crate::linux::ids::SocketId;
use contract::{Duration, ProcessId};
use libc::{IPPROTO_IP, IPPROTO_IPV6, IPPROTO_TCP, SOL_SOCKET, SOL_UDP};
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};

/// `rmem_default` and `rmem_max`, and the same for writing.
pub const BUFFER_BYTES: usize = 212_992;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Key {
    pub level: i32,
    pub name: i32,
}

const fn key(level: i32, name: i32) -> Key {
    Key { level, name }
}

const SEND_BYTES: Key = key(SOL_SOCKET, libc::SO_SNDBUF);
const RECEIVE_BYTES: Key = key(SOL_SOCKET, libc::SO_RCVBUF);
const LOW_WATER: Key = key(SOL_SOCKET, libc::SO_RCVLOWAT);
const KEEPALIVE: Key = key(SOL_SOCKET, libc::SO_KEEPALIVE);
const KEEP_IDLE: Key = key(IPPROTO_TCP, libc::TCP_KEEPIDLE);
const KEEP_INTERVAL: Key = key(IPPROTO_TCP, libc::TCP_KEEPINTVL);
const KEEP_PROBES: Key = key(IPPROTO_TCP, libc::TCP_KEEPCNT);
const USER_TIMEOUT: Key = key(IPPROTO_TCP, libc::TCP_USER_TIMEOUT);
/// Kept as the index of the interface.
const MULTICAST_INTERFACE: Key = key(IPPROTO_IP, libc::IP_MULTICAST_IF);
/// Kept as an index into `CONGESTION_NAMES`.
const CONGESTION: Key = key(IPPROTO_TCP, libc::TCP_CONGESTION);
const CONGESTION_NAMES: [&str; 3] = ["cubic", "reno", "bbr"];
/// From netinet/tcp.h.
const TCP_CLOSE: u32 = 7;
const TCP_LISTEN: u32 = 10;

/// The values that an option with an integer takes.
#[derive(Clone, Copy)]
enum Rule {
    Flag { default: bool },
    Number { default: i32, least: i32, most: i32 },
}

/// The options that are kept as numbers. Those that only tune Linux have no effect.
fn rule(Key { level, name }: Key) -> Result<Rule, Stop> {
    let number = |default, least, most| Rule::Number { default, least, most };
    Ok(match (level, name) {
        (SOL_SOCKET, libc::SO_KEEPALIVE | libc::SO_BROADCAST) => Rule::Flag { default: false },
        (SOL_SOCKET, libc::SO_RCVLOWAT) => number(1, 1, i32::MAX),
        (SOL_SOCKET, libc::SO_PRIORITY) => number(0, 0, 6),
        (IPPROTO_TCP, libc::TCP_NODELAY | libc::TCP_CORK) => Rule::Flag { default: false },
        (IPPROTO_TCP, libc::TCP_QUICKACK) => Rule::Flag { default: true },
        (IPPROTO_TCP, libc::TCP_KEEPIDLE) => number(7_200, 1, 32_767),
        (IPPROTO_TCP, libc::TCP_KEEPINTVL) => number(75, 1, 32_767),
        (IPPROTO_TCP, libc::TCP_KEEPCNT) => number(9, 1, 127),
        (IPPROTO_TCP, libc::TCP_USER_TIMEOUT) => number(0, 0, i32::MAX),
        (IPPROTO_IP, libc::IP_TTL) | (IPPROTO_IPV6, libc::IPV6_UNICAST_HOPS) => number(64, 1, 255),
        (IPPROTO_IP, libc::IP_TOS) | (IPPROTO_IPV6, libc::IPV6_TCLASS) => number(0, 0, 255),
        (
            SOL_SOCKET,
            libc::SO_TIMESTAMP | libc::SO_TIMESTAMPNS | libc::SO_RXQ_OVFL | libc::SO_OOBINLINE | libc::SO_DONTROUTE,
        )
        | (IPPROTO_TCP, libc::TCP_FASTOPEN_CONNECT | libc::TCP_THIN_LINEAR_TIMEOUTS)
        | (SOL_UDP, libc::UDP_GRO)
        | (IPPROTO_IP, libc::IP_PKTINFO | libc::IP_RECVTOS | libc::IP_RECVTTL | libc::IP_RECVERR)
        | (IPPROTO_IP, libc::IP_FREEBIND | libc::IP_BIND_ADDRESS_NO_PORT)
        | (IPPROTO_IPV6, libc::IPV6_RECVPKTINFO | libc::IPV6_RECVTCLASS | libc::IPV6_RECVHOPLIMIT)
        | (IPPROTO_IPV6, libc::IPV6_RECVERR | libc::IPV6_DONTFRAG | libc::IPV6_FREEBIND) => {
            Rule::Flag { default: false }
        }
        (SOL_SOCKET, libc::SO_MARK | libc::SO_BUSY_POLL)
        | (
            IPPROTO_TCP,
            libc::TCP_FASTOPEN | libc::TCP_DEFER_ACCEPT | libc::TCP_NOTSENT_LOWAT | libc::TCP_WINDOW_CLAMP,
        ) => number(0, 0, i32::MAX),
        (SOL_SOCKET, libc::SO_INCOMING_CPU | libc::SO_MAX_PACING_RATE) => number(-1, i32::MIN, i32::MAX),
        (IPPROTO_TCP, libc::TCP_MAXSEG) => number(536, 88, 32_767),
        (IPPROTO_TCP, libc::TCP_CONGESTION) => number(0, 0, CONGESTION_NAMES.len() as i32 - 1),
        (IPPROTO_TCP, libc::TCP_SYNCNT) => number(6, 1, 127),
        (IPPROTO_TCP, libc::TCP_LINGER2) => number(60, -1, i32::MAX),
        (SOL_UDP, libc::UDP_SEGMENT) => number(0, 0, 65_535),
        (IPPROTO_IP, libc::IP_MTU_DISCOVER) | (IPPROTO_IPV6, libc::IPV6_MTU_DISCOVER) => number(1, 0, 5),
        (IPPROTO_IP, libc::IP_MULTICAST_TTL) | (IPPROTO_IPV6, libc::IPV6_MULTICAST_HOPS) => number(1, 0, 255),
        (IPPROTO_IP, libc::IP_MULTICAST_IF) | (IPPROTO_IPV6, libc::IPV6_MULTICAST_IF) => {
            number(0, 0, ETHERNET_INDEX as i32)
        }
        (IPPROTO_IP, libc::IP_MULTICAST_LOOP | libc::IP_MULTICAST_ALL)
        | (IPPROTO_IPV6, libc::IPV6_MULTICAST_LOOP | libc::IPV6_MULTICAST_ALL) => Rule::Flag { default: true },
        // What an older Linux answers. Programs try these, and can do without.
        (SOL_SOCKET, libc::SO_ZEROCOPY | libc::SO_TXTIME | libc::SO_TIMESTAMPING | libc::SO_PEERSEC)
        | (IPPROTO_TCP, libc::TCP_ULP)
        | (IPPROTO_IP, libc::SO_ORIGINAL_DST) => {
            return decline(libc::ENOPROTOOPT, format!("the socket option {}", names::socket_option(level, name)));
        }
        _ => return lack(libc::ENOPROTOOPT, format!("the socket option {}", names::socket_option(level, name))),
    })
}

/// An accepted connection inherits those of its listener.
#[derive(Clone, Default)]
pub struct Options {
    pub reuses_address: bool,
    pub reuses_port: bool,
    pub is_v6_only: bool,
    pub read_timeout: Option<Duration>,
    pub write_timeout: Option<Duration>,
    linger_seconds: Option<i32>,
    numbers: BTreeMap<Key, i32>,
}

impl Options {
    /// Whether closing resets the connection.
    pub fn is_abortive(&self) -> bool {
        self.linger_seconds == Some(0)
    }

    /// How long `close` waits for the peer. A negative time has no limit.
    pub fn linger(&self) -> Option<Duration> {
        self.linger_seconds.filter(|it| *it != 0).map(|it| Duration::from_secs(it.cast_unsigned().into()))
    }

    /// How long a listener keeps a connection without data out of its queue.
    pub fn accept_deferral(&self) -> Duration {
        Duration::from_secs(self.value(IPPROTO_TCP, libc::TCP_DEFER_ACCEPT) as u64)
    }

    /// The least number of bytes for which a read from a stream waits.
    #[inline]
    pub fn low_water(&self) -> usize {
        self.bytes(LOW_WATER, 1)
    }

    pub fn is_on(&self, level: i32, name: i32) -> bool {
        self.value(level, name) != 0
    }

    pub fn binds_freely(&self) -> bool {
        self.is_on(IPPROTO_IP, libc::IP_FREEBIND) || self.is_on(IPPROTO_IPV6, libc::IPV6_FREEBIND)
    }

    pub fn multicasts_on_loopback(&self) -> bool {
        let chosen = [self.value(IPPROTO_IP, libc::IP_MULTICAST_IF), self.value(IPPROTO_IPV6, libc::IPV6_MULTICAST_IF)];
        chosen.contains(&(LOOPBACK_INDEX as i32))
    }

    /// The traffic class of datagrams to this address.
    pub fn class(&self, to: IpAddr) -> u8 {
        match to {
            IpAddr::V4(_) => self.value(IPPROTO_IP, libc::IP_TOS) as u8,
            IpAddr::V6(_) => self.value(IPPROTO_IPV6, libc::IPV6_TCLASS) as u8,
        }
    }

    pub fn segment_bytes(&self) -> u16 {
        self.value(SOL_UDP, libc::UDP_SEGMENT) as u16
    }

    fn value(&self, level: i32, name: i32) -> i32 {
        self.number(key(level, name)).expect("it has a rule")
    }

    pub fn datagram_bytes(&self) -> usize {
        self.bytes(RECEIVE_BYTES, BUFFER_BYTES)
    }

    fn bytes(&self, key: Key, default: usize) -> usize {
        self.numbers.get(&key).map_or(default, |bytes| *bytes as usize)
    }

    fn number(&self, key: Key) -> Result<i32, Stop> {
        let default = match rule(key)? {
            Rule::Flag { default } => default.into(),
            Rule::Number { default, .. } => default,
        };
        Ok(self.numbers.get(&key).copied().unwrap_or(default))
    }
}

impl Socket {
    fn check_level(&self, level: i32, error: i32) -> Result<(), Stop> {
        match (level, &self.kind) {
            (SOL_SOCKET, _) => Ok(()),
            (_, Kind::Pair(_)) => errno(libc::EOPNOTSUPP),
            (IPPROTO_TCP, Kind::Udp(_)) => errno(error),
            (SOL_UDP, _) if !self.is_datagram() => errno(error),
            (IPPROTO_IPV6, _) if self.family != libc::AF_INET6 => errno(error),
            _ => Ok(()),
        }
    }

    fn is_listening(&self) -> bool {
        matches!(&self.kind, Kind::Listener(_)) || matches!(&self.kind, Kind::Pair(end) if end.is_listening())
    }

    /// The `ucred` of `SO_PEERCRED`, which names nobody unless a Unix socket has a peer.
    fn peer_credentials(&self) -> [u32; 3] {
        let known = if let Kind::Pair(end) = &self.kind { end.peer_identity } else { None };
        known.unwrap_or([0, u32::MAX, u32::MAX])
    }

    fn tcp_info(&self) -> [u32; 26] {
        if let Kind::Connection(connection) = &self.kind {
            return connection.info();
        }
        let mut words = [0; _];
        words[0] = if self.is_listening() { TCP_LISTEN } else { TCP_CLOSE };
        words
    }

    pub(super) fn take_error(&mut self) -> Option<i32> {
        match &mut self.kind {
            Kind::Connection(connection) => connection.error.take(),
            Kind::Udp(udp) => udp.error.take(),
            Kind::Pair(end) => end.error.take(),
            Kind::Unconnected | Kind::Listener(_) => None,
        }
    }

    pub(super) fn is_datagram(&self) -> bool {
        matches!(&self.kind, Kind::Udp(_)) || matches!(&self.kind, Kind::Pair(end) if end.style == Style::Datagram)
    }
}

/// The `nth` field of an option's value.
fn field<const N: usize>(value: &[u8], nth: usize) -> Result<[u8; N], Stop> {
    value.as_chunks().0.get(nth).copied().ok_or(Stop::Errno(libc::EINVAL))
}

/// From a `timeval`, in which zero means no limit.
fn timeout(value: &[u8]) -> Result<Option<Duration>, Stop> {
    let seconds = i64::from_ne_bytes(field(value, 0)?);
    let micros = i64::from_ne_bytes(field(value, 1)?);
    Ok(match (u32::try_from(seconds), micros) {
        (_, ..0 | 1_000_000..) => return errno(libc::EDOM),
        _ if seconds < 0 => Some(Duration::ZERO),
        (Ok(0), 0) | (Err(_), _) => None,
        (Ok(seconds), _) => Some(Duration::new(seconds.into(), micros as u32 * 1_000)),
    })
}

fn timeval(timeout: Option<Duration>) -> Vec<u8> {
    let timeout = timeout.unwrap_or_default();
    [timeout.as_secs(), timeout.subsec_micros().into()].map(u64::to_ne_bytes).concat()
}

impl Net {
    pub(super) fn tuning(&self, id: SocketId, peer: ProcessId) -> Tuning {
        let options = &self[id].options;
        let sizes = if peer == self.me { LARGE } else { self.profile.sizes };
        let number = |key| options.number(key).expect("it has a rule") as u32;
        let seconds = |key| Duration::from_secs(number(key).into());
        let keepalive =
            || Keepalive { idle: seconds(KEEP_IDLE), interval: seconds(KEEP_INTERVAL), probes: number(KEEP_PROBES) };
        let receive_bytes = options.bytes(RECEIVE_BYTES, sizes.receive_bytes);
        Tuning {
            send_bytes: options.bytes(SEND_BYTES, sizes.send_bytes),
            receive_bytes,
            low_water: options.low_water().min(receive_bytes / 2),
            segment_bytes: sizes.segment_bytes.min(self.profile.payload_bytes),
            keepalive: (number(KEEPALIVE) != 0).then(keepalive),
            user_timeout: Some(Duration::from_millis(number(USER_TIMEOUT).into())).filter(|span| !span.is_zero()),
        }
    }

    pub(super) fn set_option(&mut self, id: SocketId, key: Key, value: &[u8]) -> Result<(), Stop> {
        self[id].check_level(key.level, libc::ENOPROTOOPT)?;
        let number = match (key.level, key.name) {
            (IPPROTO_IP, libc::IP_ADD_MEMBERSHIP) | (IPPROTO_IPV6, libc::IPV6_ADD_MEMBERSHIP) => {
                return self.set_membership(id, key.level, true, value);
            }
            (IPPROTO_IP, libc::IP_DROP_MEMBERSHIP) | (IPPROTO_IPV6, libc::IPV6_DROP_MEMBERSHIP) => {
                return self.set_membership(id, key.level, false, value);
            }
            _ if key == MULTICAST_INTERFACE => self.selected_interface(value).or(errno(libc::EADDRNOTAVAIL))? as i32,
            _ if key == CONGESTION => {
                let name = value.split(|byte| *byte == 0).next();
                CONGESTION_NAMES
                    .iter()
                    .position(|known| Some(known.as_bytes()) == name)
                    .map_or(errno(libc::ENOENT), Ok)? as i32
            }
            (IPPROTO_IP, _) if (1..4).contains(&value.len()) => value[0].into(),
            _ => i32::from_ne_bytes(field(value, 0)?),
        };
        let Socket { options, bound, .. } = &mut self[id];
        match (key.level, key.name) {
            // The process has no privileges.
            (SOL_SOCKET, libc::SO_MARK | libc::SO_RCVBUFFORCE | libc::SO_SNDBUFFORCE)
            | (IPPROTO_IP, libc::IP_TRANSPARENT) => return errno(libc::EPERM),
            (SOL_SOCKET, libc::SO_REUSEADDR) => options.reuses_address = number != 0,
            (SOL_SOCKET, libc::SO_REUSEPORT) => options.reuses_port = number != 0,
            (SOL_SOCKET, libc::SO_RCVTIMEO) => options.read_timeout = timeout(value)?,
            (SOL_SOCKET, libc::SO_SNDTIMEO) => options.write_timeout = timeout(value)?,
            (SOL_SOCKET, libc::SO_LINGER) => {
                options.linger_seconds = (number != 0).then_some(i32::from_ne_bytes(field(value, 1)?));
            }
            // Linux doubles the size, to allow for its bookkeeping.
            (SOL_SOCKET, libc::SO_SNDBUF | libc::SO_RCVBUF) => {
                let least = if key == SEND_BYTES { 4_608 } else { 2_304 };
                options.numbers.insert(key, (2 * BUFFER_BYTES.min(number as usize)).max(least) as i32);
            }
            (SOL_SOCKET, libc::SO_RCVLOWAT) => {
                options.numbers.insert(key, if number < 0 { i32::MAX } else { number.max(1) });
            }
            (IPPROTO_IPV6, libc::IPV6_V6ONLY) if bound.is_some() => return errno(libc::EINVAL),
            (IPPROTO_IPV6, libc::IPV6_V6ONLY) => options.is_v6_only = number != 0,
            _ => {
                let kept = match rule(key)? {
                    Rule::Flag { .. } => (number != 0).into(),
                    Rule::Number { least, most, .. } if (least..=most).contains(&number) => number,
                    Rule::Number { .. } => return errno(libc::EINVAL),
                };
                options.numbers.insert(key, kept);
            }
        }
        if let Kind::Connection(connection) = &self[id].kind {
            self.connection(id).tuning = self.tuning(id, connection.path.peer);
            self.settle(id);
        }
        Ok(())
    }

    pub(super) fn option(&mut self, id: SocketId, key: Key) -> Result<Vec<u8>, Stop> {
        let sizes = self.profile.sizes;
        let own = self.address;
        let mtu = self.profile.payload_bytes.min(65_535) as i32;
        let socket = &mut self[id];
        socket.check_level(key.level, libc::EOPNOTSUPP)?;
        let options = &socket.options;
        let is_tcp = !matches!(socket.kind, Kind::Udp(_) | Kind::Pair(_));
        let bytes = |of_tcp| options.bytes(key, if is_tcp { of_tcp } else { BUFFER_BYTES }) as i32;
        let number = match (key.level, key.name) {
            (SOL_SOCKET, libc::SO_RCVTIMEO) => return Ok(timeval(options.read_timeout)),
            (SOL_SOCKET, libc::SO_SNDTIMEO) => return Ok(timeval(options.write_timeout)),
            (SOL_SOCKET, libc::SO_LINGER) => {
                let linger = options.linger_seconds;
                return Ok([linger.is_some().into(), linger.unwrap_or(0)].map(i32::to_ne_bytes).concat());
            }
            (SOL_SOCKET, libc::SO_ERROR) => socket.take_error().unwrap_or(0),
            (SOL_SOCKET, libc::SO_REUSEADDR) => options.reuses_address.into(),
            (SOL_SOCKET, libc::SO_REUSEPORT) => options.reuses_port.into(),
            (SOL_SOCKET, libc::SO_SNDBUF) => bytes(sizes.send_bytes),
            (SOL_SOCKET, libc::SO_RCVBUF) => bytes(sizes.receive_bytes),
            (SOL_SOCKET, libc::SO_DOMAIN) => socket.family,
            (SOL_SOCKET, libc::SO_TYPE) if socket.is_datagram() => libc::SOCK_DGRAM,
            (SOL_SOCKET, libc::SO_TYPE) => libc::SOCK_STREAM,
            (SOL_SOCKET, libc::SO_PROTOCOL) if is_tcp => IPPROTO_TCP,
            (SOL_SOCKET, libc::SO_PROTOCOL) if socket.family == libc::AF_UNIX => 0,
            (SOL_SOCKET, libc::SO_PROTOCOL) => libc::IPPROTO_UDP,
            (SOL_SOCKET, libc::SO_ACCEPTCONN) => socket.is_listening().into(),
            (SOL_SOCKET, libc::SO_PEERCRED) => return Ok(socket.peer_credentials().map(u32::to_ne_bytes).concat()),
            (IPPROTO_TCP, libc::TCP_INFO) => return Ok(socket.tcp_info().map(u32::to_ne_bytes).concat()),
            _ if key == CONGESTION => {
                return Ok(format!("{:\0<16}", CONGESTION_NAMES[options.number(key)? as usize]).into_bytes());
            }
            _ if key == MULTICAST_INTERFACE => i32::from_ne_bytes(
                [Ipv4Addr::UNSPECIFIED, Ipv4Addr::LOCALHOST, own][options.number(key)? as usize].octets(),
            ),
            (IPPROTO_IP, libc::IP_MTU) | (IPPROTO_IPV6, libc::IPV6_MTU) => {
                socket.remote().map_or(errno(libc::ENOTCONN), |_| Ok(mtu))?
            }
            (IPPROTO_TCP, libc::TCP_MAXSEG) => sizes.segment_bytes as i32,
            (IPPROTO_IPV6, libc::IPV6_V6ONLY) => options.is_v6_only.into(),
            _ => options.number(key)?,
        };
        Ok(number.to_ne_bytes().to_vec())
    }
}
