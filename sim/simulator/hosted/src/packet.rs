//! The packets that travel between nodes.

use crate::addresses::is_group;
use contract::Blob;
use contract::report::{PacketKind, TcpSegment};
use scenario::Mask;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::hash::{Hash, Hasher};
use std::net::IpAddr;

/// No encoded packet is longer than its data by more than this.
pub const HEADER_BYTES: usize = 80;
/// So much of a packet's data appears in reports.
const SHOWN_BYTES: usize = 100;

/// A TCP segment, a UDP datagram, or the refusal of one.
#[derive(Clone, Serialize, Deserialize)]
pub struct Packet {
    pub(crate) ports: Ports,
    pub(crate) body: Body,
}
contract::message!(Packet = "ip.packet/1");

#[derive(Clone, Copy, Debug, Hash, Serialize, Deserialize)]
pub struct Ports {
    pub from: u16,
    pub to: u16,
}

/// IPv4 addresses are never in their mapped form.
#[derive(Clone, Copy, Debug, Hash, Serialize, Deserialize)]
pub struct Hosts {
    pub from: IpAddr,
    pub to: IpAddr,
}

/// Each end of a connection draws a random name, so that no packet of an earlier connection or incarnation reaches
/// it. This replaces initial sequence numbers and `TIME_WAIT`.
#[derive(Clone, Copy, Debug, Hash, PartialEq, Eq, Serialize, Deserialize)]
pub struct Names {
    pub from: u64,
    pub to: u64,
}

/// The name of an end that does not exist, or not yet.
pub const NAMELESS: u64 = 0;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Body {
    Syn {
        hosts: Hosts,
        name: u64,
        limit: u64,
    },
    SynAck {
        names: Names,
        limit: u64,
    },
    Segment(Segment),
    Reset(Names),
    Datagram {
        hosts: Hosts,
        data: Blob,
    },
    /// Nothing is bound to the port that a datagram was for.
    Unreachable(Hosts),
    /// A datagram whose traffic class is not 0.
    Classed {
        hosts: Hosts,
        data: Blob,
        class: u8,
    },
}

/// Positions count the bytes of one direction from 0. The FIN takes one position.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Segment {
    pub names: Names,
    pub seq: u64,
    pub ack: u64,
    /// The end of the receive window. It never recedes, so reordering cannot close a window.
    pub limit: u64,
    pub flag: Flag,
    pub content: Content,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Flag {
    Plain,
    /// Asks for an acknowledgement without delay.
    Prompt,
    /// Reports that a segment arrived before an earlier one.
    Gap,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Content {
    Nothing,
    Data(Blob),
    Fin,
}

impl Content {
    /// How many positions it takes.
    #[inline]
    pub fn span(&self) -> u64 {
        match self {
            Content::Nothing => 0,
            Content::Data(data) => data.len() as u64,
            Content::Fin => 1,
        }
    }
}

impl Names {
    pub fn reversed(self) -> Names {
        Names { from: self.to, to: self.from }
    }
}

impl Packet {
    /// The kind of the packet, if stories abridge it.
    pub(crate) fn kind(&self) -> Option<PacketKind> {
        let Ports { from, to } = self.ports;
        match self.body {
            Body::Syn { .. } | Body::SynAck { .. } | Body::Segment(Segment { content: Content::Nothing, .. }) => {
                Some(PacketKind::Control)
            }
            Body::Segment(Segment { content: Content::Data(_), .. }) => Some(PacketKind::Stream { from, to }),
            _ => None,
        }
    }

    pub(crate) fn has_data(&self) -> bool {
        use Body::{Classed, Datagram};
        matches!(self.body, Body::Segment(Segment { content: Content::Data(_), .. }) | Datagram { .. } | Classed { .. })
    }

    pub(crate) fn tcp_segment(&self) -> Option<TcpSegment> {
        let (Names { from, to }, offset, data) = match &self.body {
            Body::Syn { name, .. } => (Names { from: *name, to: NAMELESS }, 0, Vec::new()),
            Body::Segment(Segment { names, seq, content: Content::Data(data), .. }) => (*names, *seq, data.to_vec()),
            Body::SynAck { names, .. } | Body::Reset(names) | Body::Segment(Segment { names, .. }) => {
                (*names, 0, Vec::new())
            }
            _ => return None,
        };
        Some(TcpSegment { from, to, offset, data })
    }

    /// Overwrites a secret of which `Debug` would show only a part. The length stays, for the decoders of streams.
    pub(crate) fn without_cut_secret(mut self, mask: &Mask) -> Option<Packet> {
        let (Body::Datagram { data, .. }
        | Body::Classed { data, .. }
        | Body::Segment(Segment { content: Content::Data(data), .. })) = &mut self.body
        else {
            return None;
        };
        let secret = Some(mask.secret_around(data, SHOWN_BYTES)).filter(|secret| !secret.is_empty())?;
        let mut bytes = data.to_vec();
        bytes[secret].fill(b'*');
        *data = bytes.into();
        Some(self)
    }

    /// A machine's reply if it has no socket for this packet, as while its process is down.
    pub fn refusal(self) -> Option<Packet> {
        let body = match self.body {
            Body::Reset(_) | Body::Unreachable(_) => return None,
            Body::Syn { name, .. } => Body::Reset(Names { from: NAMELESS, to: name }),
            Body::SynAck { names, .. } | Body::Segment(Segment { names, .. }) => Body::Reset(names.reversed()),
            Body::Datagram { hosts, .. } | Body::Classed { hosts, .. } if is_group(hosts.to) => return None,
            Body::Datagram { hosts, .. } | Body::Classed { hosts, .. } => {
                Body::Unreachable(Hosts { from: hosts.to, to: hosts.from })
            }
        };
        Some(Packet { ports: Ports { from: self.ports.to, to: self.ports.from }, body })
    }
}

/// Every packet is hashed when it is sent, so the common one takes few words.
impl Hash for Packet {
    #[inline]
    fn hash<H: Hasher>(&self, state: &mut H) {
        match &self.body {
            Body::Segment(Segment { names, seq, ack, content, .. }) => {
                for word in [names.to, *seq, *ack, content.span()] {
                    state.write_u64(word);
                }
                if let Content::Data(data) = content {
                    state.write(data);
                }
            }
            Body::Syn { hosts, name, .. } => (self.ports, hosts, name).hash(state),
            Body::SynAck { names, .. } | Body::Reset(names) => names.hash(state),
            Body::Datagram { hosts, data } => (self.ports, hosts, &data[..]).hash(state),
            Body::Classed { hosts, data, class } => (self.ports, hosts, &data[..], class).hash(state),
            Body::Unreachable(hosts) => (self.ports, hosts).hash(state),
        }
    }
}

impl fmt::Debug for Packet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let is_udp = matches!(self.body, Body::Datagram { .. } | Body::Classed { .. } | Body::Unreachable(_));
        write!(f, "{} {} > {} ", if is_udp { "UDP" } else { "TCP" }, self.ports.from, self.ports.to)?;
        match &self.body {
            Body::Syn { .. } => f.write_str("SYN"),
            Body::SynAck { .. } => f.write_str("SYN ACK"),
            Body::Reset(_) => f.write_str("RST"),
            Body::Unreachable(_) => f.write_str("port unreachable"),
            Body::Datagram { data, .. }
            | Body::Classed { data, .. }
            | Body::Segment(Segment { content: Content::Data(data), .. }) => {
                write!(f, "\"{}\"", data[..data.len().min(SHOWN_BYTES)].escape_ascii())?;
                if data.len() > SHOWN_BYTES { write!(f, "... ({} bytes)", data.len()) } else { Ok(()) }
            }
            Body::Segment(Segment { content: Content::Fin, .. }) => f.write_str("FIN"),
            Body::Segment(Segment { flag: Flag::Plain, ack, .. }) => write!(f, "ACK {ack}"),
            Body::Segment(Segment { flag: Flag::Gap, ack, .. }) => write!(f, "ACK {ack}, then a gap"),
            Body::Segment(Segment { flag: Flag::Prompt, .. }) => f.write_str("probe"),
        }
    }
}
