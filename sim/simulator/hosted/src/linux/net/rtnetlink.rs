//! The messages of rtnetlink(7) with which a program lists its links, addresses and routes.

use super::interfaces::{Interface, QUEUE_PACKETS, V4_MASK, V4_PREFIX};
use libc::{AF_INET, AF_INET6, RTM_GETADDR, RTM_GETLINK, RTM_GETROUTE, RTM_NEWADDR, RTM_NEWLINK, RTM_NEWROUTE};

const HEADER_BYTES: usize = size_of::<libc::nlmsghdr>();
/// The size of an `ifinfomsg`.
const LINK_BYTES: usize = 16;
const ALIGNMENT: usize = 4;

/// One message of a program.
pub struct Request<'b> {
    header: &'b [u8; HEADER_BYTES],
    pub kind: u16,
    flags: i32,
    body: &'b [u8],
}

/// Splits a datagram into its requests. Like Linux, it ignores everything from a malformed header on.
pub fn requests(mut bytes: &[u8]) -> impl Iterator<Item = Request<'_>> {
    let messages = std::iter::from_fn(move || {
        let header: &[u8; HEADER_BYTES] = bytes.first_chunk()?;
        let len = u32::from_ne_bytes(*header.first_chunk()?) as usize;
        let body = bytes.get(HEADER_BYTES..len)?;
        bytes = bytes.get(len.next_multiple_of(ALIGNMENT)..).unwrap_or_default();
        let [kind, flags] = [4, 6].map(|at| u16::from_ne_bytes([header[at], header[at + 1]]));
        Some(Request { header, kind, flags: flags.into(), body })
    });
    messages.filter(|message| message.flags & libc::NLM_F_REQUEST != 0 && message.kind >= RTM_NEWLINK)
}

impl Request<'_> {
    /// The datagrams that answer it on the socket with this port; `None` if the request is not simulated.
    pub fn answer(&self, interfaces: &[Interface], port: u32) -> Option<Vec<Vec<u8>>> {
        let families = match self.body.first().map(|family| i32::from(*family)) {
            Some(family @ (AF_INET | AF_INET6)) => vec![family],
            _ => vec![AF_INET, AF_INET6],
        };
        let pairs = families.into_iter().flat_map(|family| interfaces.iter().map(move |it| (it, family)));
        let (kind, bodies): (u16, Vec<_>) = match (self.kind, self.flags & libc::NLM_F_DUMP != 0) {
            (RTM_GETLINK, true) => (RTM_NEWLINK, interfaces.iter().map(link).collect()),
            (RTM_GETADDR, true) => (RTM_NEWADDR, pairs.map(|(it, family)| address(it, family)).collect()),
            (RTM_GETROUTE, true) => (RTM_NEWROUTE, pairs.filter_map(|(it, family)| route(it, family)).collect()),
            (RTM_GETLINK, false) => return Some(self.answer_for_one_link(interfaces, port)),
            // The types come in groups of four, and only one of each group reads.
            (kind, _) if kind % 4 != RTM_GETLINK % 4 => return Some(vec![self.error(libc::EPERM, port)]),
            _ => return None,
        };
        let parts = bodies.iter().flat_map(|body| self.reply(kind, libc::NLM_F_MULTI, port, body)).collect();
        Some(vec![parts, self.reply(libc::NLMSG_DONE as u16, libc::NLM_F_MULTI, port, &[0; 4])])
    }

    fn answer_for_one_link(&self, interfaces: &[Interface], port: u32) -> Vec<Vec<u8>> {
        let Some((fixed, attributes)) = self.body.split_at_checked(LINK_BYTES) else {
            return vec![self.error(libc::EINVAL, port)];
        };
        let name = find_attribute(attributes, libc::IFLA_IFNAME).and_then(|name| name.split(|byte| *byte == 0).next());
        let is_wanted = |it: &&Interface| fixed[4..8] == it.index.to_ne_bytes() || name == Some(it.name.as_bytes());
        let Some(found) = interfaces.iter().find(is_wanted) else { return vec![self.error(libc::ENODEV, port)] };
        let mut replies = vec![self.reply(RTM_NEWLINK, 0, port, &link(found))];
        replies.extend((self.flags & libc::NLM_F_ACK != 0).then(|| self.error(0, port)));
        replies
    }

    /// An `nlmsgerr`. The error 0 is an acknowledgement, which quotes only the header of the request.
    pub fn error(&self, error: i32, port: u32) -> Vec<u8> {
        let quoted = if error == 0 { &[] } else { self.body };
        self.reply(libc::NLMSG_ERROR as u16, 0, port, &[&(-error).to_ne_bytes()[..], self.header, quoted].concat())
    }

    fn reply(&self, kind: u16, flags: i32, port: u32, body: &[u8]) -> Vec<u8> {
        let len = ((HEADER_BYTES + body.len()) as u32).to_ne_bytes();
        let sequence = &self.header[8..12];
        padded(&[&len, &kind.to_ne_bytes(), &(flags as u16).to_ne_bytes(), sequence, &port.to_ne_bytes(), body])
    }
}

fn padded(parts: &[&[u8]]) -> Vec<u8> {
    let mut bytes = parts.concat();
    bytes.resize(bytes.len().next_multiple_of(ALIGNMENT), 0);
    bytes
}

fn attribute(kind: u16, value: &[u8]) -> Vec<u8> {
    padded(&[&(4 + value.len() as u16).to_ne_bytes(), &kind.to_ne_bytes(), value])
}

fn find_attribute(mut bytes: &[u8], kind: u16) -> Option<&[u8]> {
    loop {
        let len = usize::from(u16::from_ne_bytes(*bytes.first_chunk()?));
        let value = bytes.get(4..len)?;
        if bytes[2..4] == kind.to_ne_bytes() {
            return Some(value);
        }
        bytes = bytes.get(len.next_multiple_of(ALIGNMENT)..)?;
    }
}

/// An `ifinfomsg` with its attributes.
fn link(it: &Interface) -> Vec<u8> {
    let (broadcast, state) = if it.v4.is_loopback() { (0, libc::IF_OPER_UNKNOWN) } else { (0xff, libc::IF_OPER_UP) };
    padded(&[
        &[0, it.hardware].map(u16::to_ne_bytes).concat(),
        &[it.index, it.flags, 0].map(u32::to_ne_bytes).concat(),
        &attribute(libc::IFLA_IFNAME, format!("{}\0", it.name).as_bytes()),
        &attribute(libc::IFLA_TXQLEN, &QUEUE_PACKETS.to_ne_bytes()),
        &attribute(libc::IFLA_OPERSTATE, &[state as u8]),
        &attribute(libc::IFLA_MTU, &it.mtu.to_ne_bytes()),
        &attribute(libc::IFLA_ADDRESS, &it.mac),
        &attribute(libc::IFLA_BROADCAST, &[broadcast; 6]),
    ])
}

/// An `ifaddrmsg` with its attributes.
fn address(it: &Interface, family: i32) -> Vec<u8> {
    let scope = if it.v4.is_loopback() { libc::RT_SCOPE_HOST } else { libc::RT_SCOPE_UNIVERSE };
    let fixed = |prefix| [[family as u8, prefix, libc::IFA_F_PERMANENT as u8, scope], it.index.to_ne_bytes()].concat();
    if family == AF_INET6 {
        return [fixed(it.v6_prefix), attribute(libc::IFA_ADDRESS, &it.v6.octets())].concat();
    }
    padded(&[
        &fixed(V4_PREFIX),
        &attribute(libc::IFA_ADDRESS, &it.v4.octets()),
        &attribute(libc::IFA_LOCAL, &it.v4.octets()),
        &it.broadcast.map(|ip| attribute(libc::IFA_BROADCAST, &ip.octets())).unwrap_or_default(),
        &attribute(libc::IFA_LABEL, format!("{}\0", it.name).as_bytes()),
    ])
}

/// An `rtmsg` of the main table with its attributes. All nodes share one link, so there is no gateway.
fn route(it: &Interface, family: i32) -> Option<Vec<u8>> {
    let (prefix, network, source) = match family {
        _ if it.v4.is_loopback() => return None,
        AF_INET => (V4_PREFIX, (it.v4 & V4_MASK).octets().to_vec(), it.v4.octets().to_vec()),
        _ => {
            (it.v6_prefix, (it.v6.to_bits() & !(u128::MAX >> it.v6_prefix)).to_be_bytes().into(), it.v6.octets().into())
        }
    };
    Some(padded(&[
        &[family as u8, prefix, 0, 0, libc::RT_TABLE_MAIN, libc::RTPROT_KERNEL, libc::RT_SCOPE_LINK, libc::RTN_UNICAST],
        &[0; 4],
        &attribute(libc::RTA_DST, &network),
        &attribute(libc::RTA_PREFSRC, &source),
        &attribute(libc::RTA_OIF, &it.index.to_ne_bytes()),
    ]))
}
