//! Socket options.

use super::pair::Style;
use super::ports::UNICAST;
use super::tuning::{Keepalive, LARGE, Tuning};
use super::{Kind, Net, Socket};
use crate::os::UNLISTED;
use crate::os::call::{Stop, errno, refuse};
use crate::os::ids::SocketId;
use contract::{Duration, ProcessId};
use libc::{IPPROTO_IP, IPPROTO_IPV6, IPPROTO_TCP, SOL_SOCKET};
use std::collections::BTreeMap;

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
const KEEPALIVE: Key = key(SOL_SOCKET, libc::SO_KEEPALIVE);
const KEEP_IDLE: Key = key(IPPROTO_TCP, libc::TCP_KEEPIDLE);
const KEEP_INTERVAL: Key = key(IPPROTO_TCP, libc::TCP_KEEPINTVL);
const KEEP_PROBES: Key = key(IPPROTO_TCP, libc::TCP_KEEPCNT);
const USER_TIMEOUT: Key = key(IPPROTO_TCP, libc::TCP_USER_TIMEOUT);

/// The values that an option with an integer takes.
#[derive(Clone, Copy)]
enum Rule {
    Flag { default: bool },
    Number { default: i32, least: i32, most: i32 },
}

/// The options that are kept as numbers. Those without a constant above have no effect.
fn rule(Key { level, name }: Key) -> Result<Rule, Stop> {
    let number = |default, least, most| Rule::Number { default, least, most };
    Ok(match (level, name) {
        (SOL_SOCKET, libc::SO_KEEPALIVE | libc::SO_BROADCAST) => Rule::Flag { default: false },
        (SOL_SOCKET, libc::SO_PRIORITY) => number(0, 0, 6),
        (IPPROTO_TCP, libc::TCP_NODELAY | libc::TCP_CORK) => Rule::Flag { default: false },
        (IPPROTO_TCP, libc::TCP_QUICKACK) => Rule::Flag { default: true },
        (IPPROTO_TCP, libc::TCP_KEEPIDLE) => number(7_200, 1, 32_767),
        (IPPROTO_TCP, libc::TCP_KEEPINTVL) => number(75, 1, 32_767),
        (IPPROTO_TCP, libc::TCP_KEEPCNT) => number(9, 1, 127),
        (IPPROTO_TCP, libc::TCP_USER_TIMEOUT) => number(0, 0, i32::MAX),
        (IPPROTO_IP, libc::IP_TTL) | (IPPROTO_IPV6, libc::IPV6_UNICAST_HOPS) => number(64, 1, 255),
        (IPPROTO_IP, libc::IP_TOS) | (IPPROTO_IPV6, libc::IPV6_TCLASS) => number(0, 0, 255),
        (IPPROTO_IP, libc::IP_MULTICAST_IF..=libc::IP_MULTICAST_ALL)
        | (IPPROTO_IPV6, libc::IPV6_MULTICAST_IF..=libc::IPV6_DROP_MEMBERSHIP) => return refuse("multicast", UNICAST),
        _ => {
            let level = match level {
                SOL_SOCKET => "SOL_SOCKET".to_owned(),
                IPPROTO_IP => "IPPROTO_IP".to_owned(),
                IPPROTO_IPV6 => "IPPROTO_IPV6".to_owned(),
                IPPROTO_TCP => "IPPROTO_TCP".to_owned(),
                libc::IPPROTO_UDP => "IPPROTO_UDP".to_owned(),
                level => format!("level {level}"),
            };
            return refuse(format!("the socket option {name} of {level}"), UNLISTED);
        }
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
            (IPPROTO_IPV6, _) if self.family != libc::AF_INET6 => errno(error),
            _ => Ok(()),
        }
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
        Tuning {
            send_bytes: options.bytes(SEND_BYTES, sizes.send_bytes),
            receive_bytes: options.bytes(RECEIVE_BYTES, sizes.receive_bytes),
            segment_bytes: sizes.segment_bytes.min(self.profile.payload_bytes),
            keepalive: (number(KEEPALIVE) != 0).then(keepalive),
            user_timeout: Some(Duration::from_millis(number(USER_TIMEOUT).into())).filter(|span| !span.is_zero()),
        }
    }

    pub(super) fn set_option(&mut self, id: SocketId, key: Key, value: &[u8]) -> Result<(), Stop> {
        self[id].check_level(key.level, libc::ENOPROTOOPT)?;
        let Socket { options, bound, .. } = &mut self[id];
        let number = i32::from_ne_bytes(field(value, 0)?);
        match (key.level, key.name) {
            (SOL_SOCKET, libc::SO_REUSEADDR) => options.reuses_address = number != 0,
            (SOL_SOCKET, libc::SO_REUSEPORT) => options.reuses_port = number != 0,
            (SOL_SOCKET, libc::SO_RCVTIMEO) => options.read_timeout = timeout(value)?,
            (SOL_SOCKET, libc::SO_SNDTIMEO) => options.write_timeout = timeout(value)?,
            (SOL_SOCKET, libc::SO_LINGER) => {
                options.linger_seconds = Some(i32::from_ne_bytes(field(value, 1)?)).filter(|_| number != 0);
            }
            // Linux doubles the size, to allow for its bookkeeping.
            (SOL_SOCKET, libc::SO_SNDBUF | libc::SO_RCVBUF) => {
                let least = if key == SEND_BYTES { 4_608 } else { 2_304 };
                options.numbers.insert(key, (2 * BUFFER_BYTES.min(number as usize)).max(least) as i32);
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
            (SOL_SOCKET, libc::SO_ACCEPTCONN) => matches!(socket.kind, Kind::Listener(_)).into(),
            (IPPROTO_TCP, libc::TCP_MAXSEG) => sizes.segment_bytes as i32,
            (IPPROTO_IPV6, libc::IPV6_V6ONLY) => options.is_v6_only.into(),
            _ => options.number(key)?,
        };
        Ok(number.to_ne_bytes().to_vec())
    }
}
