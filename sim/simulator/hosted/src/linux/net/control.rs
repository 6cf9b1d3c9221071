//! The control messages of `sendmsg` and `recvmsg`.

use super::queue::Envelope;
use crate::abi::memory::In;
use crate::addresses::{self, ETHERNET_INDEX, LOOPBACK_INDEX};
use crate::linux::Os;
use crate::linux::call::{Stop, errno, lack};
use crate::linux::ids::SocketId;
use libc::{IPPROTO_IP, IPPROTO_IPV6, SOL_SOCKET, SOL_UDP};
use std::net::IpAddr;

const HEADER_BYTES: usize = size_of::<libc::cmsghdr>();
const ALIGNMENT: usize = align_of::<libc::cmsghdr>();
/// `optmem_max`.
const CONTROL_BYTES_MAX: usize = 20_480;
/// `SCM_MAX_FD`.
const PASSED_MAX: usize = 253;
/// Packets carry no hop limit, so each arrives with the usual one.
const HOPS: i32 = 64;

/// What the control messages of one call ask for.
#[derive(Default)]
pub(crate) struct Control {
    pub class: Option<u8>,
    pub source: Option<IpAddr>,
    pub segment_bytes: Option<u16>,
    pub has_hop_limit: bool,
    /// Only a Unix socket passes them on.
    pub descriptors: Vec<i32>,
}

/// The control messages for a receiver.
#[derive(Default)]
pub struct Report {
    pub bytes: Vec<u8>,
    pub is_truncated: bool,
    room: usize,
}

fn exactly<const N: usize>(bytes: &[u8]) -> Result<[u8; N], Stop> {
    bytes.try_into().or(errno(libc::EINVAL))
}

impl Control {
    pub fn decode(messages: In<'_, u8>) -> Result<Control, Stop> {
        if messages.len() > CONTROL_BYTES_MAX {
            return errno(libc::ENOBUFS);
        }
        let bytes = messages.to_vec()?;
        let mut rest = &bytes[..];
        let mut control = Control::default();
        while let Some(header) = rest.get(..HEADER_BYTES) {
            let len = usize::from_ne_bytes(exactly(&header[..8])?);
            let Some(data) = rest.get(HEADER_BYTES..len) else { return errno(libc::EINVAL) };
            control.add(
                i32::from_ne_bytes(exactly(&header[8..12])?),
                i32::from_ne_bytes(exactly(&header[12..])?),
                data,
            )?;
            rest = rest.get(len.next_multiple_of(ALIGNMENT)..).unwrap_or_default();
        }
        Ok(control)
    }

    fn add(&mut self, level: i32, kind: i32, data: &[u8]) -> Result<(), Stop> {
        let specified = |ip: IpAddr| Some(ip.to_canonical()).filter(|ip| !ip.is_unspecified());
        match (level, kind, data.len()) {
            (IPPROTO_IP, libc::IP_TOS, 1) => self.class = Some(data[0]),
            (IPPROTO_IPV6, libc::IPV6_TCLASS, _) if data == (-1_i32).to_ne_bytes() => {}
            (IPPROTO_IP, libc::IP_TOS, _) | (IPPROTO_IPV6, libc::IPV6_TCLASS, _) => {
                self.class = Some(i32::from_ne_bytes(exactly(data)?).try_into().or(errno(libc::EINVAL))?);
            }
            (IPPROTO_IP, libc::IP_PKTINFO, 12) => self.source = specified(exactly::<4>(&data[4..8])?.into()),
            (IPPROTO_IPV6, libc::IPV6_PKTINFO, 20) => self.source = specified(exactly::<16>(&data[..16])?.into()),
            (SOL_UDP, libc::UDP_SEGMENT, _) => self.segment_bytes = Some(u16::from_ne_bytes(exactly(data)?)),
            (IPPROTO_IP, libc::IP_TTL, 4) | (IPPROTO_IPV6, libc::IPV6_HOPLIMIT, 4) => self.has_hop_limit = true,
            // No datagram is ever fragmented.
            (IPPROTO_IPV6, libc::IPV6_DONTFRAG, 4) => {}
            (SOL_SOCKET, libc::SCM_RIGHTS, _) => {
                self.descriptors.extend(data.as_chunks().0.iter().copied().map(i32::from_ne_bytes));
                if self.descriptors.len() > PASSED_MAX {
                    return errno(libc::EINVAL);
                }
            }
            (SOL_SOCKET, libc::SCM_CREDENTIALS, _) => {
                return lack(libc::EINVAL, "passing credentials");
            }
            _ => return errno(libc::EINVAL),
        }
        Ok(())
    }
}

impl Report {
    pub fn new(room: usize) -> Report {
        Report { room, ..Report::default() }
    }

    /// Like Linux, it stores the part of a message that fits.
    pub fn add(&mut self, level: i32, kind: i32, data: &[u8]) {
        let len = (HEADER_BYTES + data.len()).min(self.room - self.bytes.len());
        self.is_truncated |= len < HEADER_BYTES + data.len();
        if let Some(kept) = len.checked_sub(HEADER_BYTES) {
            self.bytes
                .extend([&len.to_ne_bytes()[..], &level.to_ne_bytes(), &kind.to_ne_bytes(), &data[..kept]].concat());
            self.bytes.resize(self.bytes.len().next_multiple_of(ALIGNMENT).min(self.room), 0);
        }
    }
}

impl Os {
    /// The messages that the socket's options ask for, in the order of Linux. Datagrams are never merged, so `UDP_GRO`
    /// adds none.
    pub(super) fn control_report(&mut self, id: SocketId, envelope: Envelope, room: usize) -> Report {
        let Envelope { from, to, class, arrived } = envelope;
        let mut report = Report::new(room);
        for (option, unit_nanos) in [(libc::SO_TIMESTAMP, 1_000), (libc::SO_TIMESTAMPNS, 1)] {
            if self.net[id].options.is_on(SOL_SOCKET, option) {
                let time = self.clock(libc::CLOCK_REALTIME).saturating_sub(self.outside.now.since(arrived));
                let fields = [time.as_secs(), u64::from(time.subsec_nanos()) / unit_nanos];
                report.add(SOL_SOCKET, option, &fields.map(u64::to_ne_bytes).concat());
            }
        }
        let mut offer = |level, option, kind, parts: &[&[u8]]| {
            if self.net[id].options.is_on(level, option) {
                report.add(level, kind, &parts.concat());
            }
        };
        let index = if from.ip().is_loopback() { LOOPBACK_INDEX } else { ETHERNET_INDEX }.to_ne_bytes();
        match to {
            IpAddr::V4(ip) => {
                let own = if addresses::is_group(to) { self.net.address } else { ip };
                offer(
                    IPPROTO_IPV6,
                    libc::IPV6_RECVPKTINFO,
                    libc::IPV6_PKTINFO,
                    &[&ip.to_ipv6_mapped().octets(), &index],
                );
                offer(IPPROTO_IP, libc::IP_PKTINFO, libc::IP_PKTINFO, &[&index, &own.octets(), &ip.octets()]);
                offer(IPPROTO_IP, libc::IP_RECVTTL, libc::IP_TTL, &[&HOPS.to_ne_bytes()]);
                offer(IPPROTO_IP, libc::IP_RECVTOS, libc::IP_TOS, &[&[class]]);
            }
            IpAddr::V6(ip) => {
                offer(IPPROTO_IPV6, libc::IPV6_RECVPKTINFO, libc::IPV6_PKTINFO, &[&ip.octets(), &index]);
                offer(IPPROTO_IPV6, libc::IPV6_RECVHOPLIMIT, libc::IPV6_HOPLIMIT, &[&HOPS.to_ne_bytes()]);
                offer(IPPROTO_IPV6, libc::IPV6_RECVTCLASS, libc::IPV6_TCLASS, &[&i32::from(class).to_ne_bytes()]);
            }
        }
        report
    }
}
