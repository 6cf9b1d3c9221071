//! The network interfaces of a node, and the requests of netdevice(7). Netlink, `/proc` and `/sys` show the same table.

use super::Net;
use crate::abi::syscall::InterfaceCall;
use crate::addresses::{self, ETHERNET, ETHERNET_INDEX, LOOPBACK, LOOPBACK_INDEX};
use crate::linux::call::{Reply, Stop, errno};
use libc::{IFF_BROADCAST, IFF_LOOPBACK, IFF_LOWER_UP, IFF_MULTICAST, IFF_RUNNING, IFF_UP, IFNAMSIZ};
use std::net::{Ipv4Addr, Ipv6Addr};

/// Both IPv4 networks have a prefix of this length.
pub const V4_PREFIX: u8 = 8;
pub const V4_MASK: Ipv4Addr = Ipv4Addr::from_bits(!(u32::MAX >> V4_PREFIX));
pub const QUEUE_PACKETS: u32 = 1_000;
const REQUEST_BYTES: usize = size_of::<libc::ifreq>();

pub(crate) struct Interface {
    pub index: u32,
    pub name: &'static str,
    pub flags: u32,
    /// The type of its hardware, such as `ARPHRD_ETHER`.
    pub hardware: u16,
    pub mac: [u8; 6],
    pub mtu: u32,
    pub v4: Ipv4Addr,
    pub broadcast: Option<Ipv4Addr>,
    pub v6: Ipv6Addr,
    pub v6_prefix: u8,
}

impl Net {
    pub fn interfaces(&self) -> [Interface; 2] {
        const UP: i32 = IFF_UP | IFF_RUNNING | IFF_LOWER_UP;
        let [a, b, c, d] = self.address.octets();
        let loopback = Interface {
            index: LOOPBACK_INDEX,
            name: LOOPBACK.to_str().expect("the name is ASCII"),
            flags: (UP | IFF_LOOPBACK) as u32,
            hardware: libc::ARPHRD_LOOPBACK,
            mac: [0; 6],
            mtu: 65_536,
            v4: Ipv4Addr::LOCALHOST,
            broadcast: None,
            v6: Ipv6Addr::LOCALHOST,
            v6_prefix: 128,
        };
        let ethernet = Interface {
            index: ETHERNET_INDEX,
            name: ETHERNET.to_str().expect("the name is ASCII"),
            flags: (UP | IFF_BROADCAST | IFF_MULTICAST) as u32,
            hardware: libc::ARPHRD_ETHER,
            // Servers derive their ids from this address, so each node has its own. It is locally administered.
            mac: [2, 0, a, b, c, d],
            mtu: self.profile.payload_bytes.min(65_535) as u32,
            v4: self.address,
            broadcast: Some(addresses::BROADCAST),
            v6: addresses::v6(self.me),
            v6_prefix: 64,
        };
        [loopback, ethernet]
    }

    pub fn interface_call(&self, request: libc::Ioctl, operation: InterfaceCall<'_>) -> Reply {
        match operation {
            InterfaceCall::List { into, len } => {
                let into = into?;
                let mut bytes = self.interfaces().map(|it| it.list_entry()).concat();
                // Without a buffer, the program asks for the size that it needs.
                if !into.is_null() {
                    bytes.truncate(into.len() / REQUEST_BYTES * REQUEST_BYTES);
                    into.write_at(0, &bytes)?;
                }
                len.write(bytes.len() as i32)?;
            }
            InterfaceCall::Property { name, into } => {
                let name = name.to_vec()?;
                let found = self.interfaces().into_iter().find(|it| it.name.as_bytes() == name);
                into.write_at(0, &found.ok_or(Stop::Errno(libc::ENODEV))?.property(request)?)?;
            }
        }
        Ok(0)
    }
}

impl Interface {
    fn list_entry(&self) -> Vec<u8> {
        let mut entry = format!("{:\0<IFNAMSIZ$}", self.name).into_bytes();
        entry.extend(addresses::encode((self.v4, 0).into()));
        entry.resize(REQUEST_BYTES, 0);
        entry
    }

    fn property(&self, request: libc::Ioctl) -> Result<Vec<u8>, Stop> {
        let address = |ip: Ipv4Addr| addresses::encode((ip, 0).into());
        Ok(match request {
            libc::SIOCGIFFLAGS => (self.flags as u16).to_ne_bytes().into(),
            libc::SIOCGIFADDR | libc::SIOCGIFDSTADDR => address(self.v4),
            libc::SIOCGIFBRDADDR => address(self.broadcast.unwrap_or(Ipv4Addr::UNSPECIFIED)),
            libc::SIOCGIFNETMASK => address(V4_MASK),
            libc::SIOCGIFHWADDR => [&self.hardware.to_ne_bytes()[..], &self.mac].concat(),
            libc::SIOCGIFMETRIC => 0_u32.to_ne_bytes().into(),
            libc::SIOCGIFMTU => self.mtu.to_ne_bytes().into(),
            libc::SIOCGIFTXQLEN => QUEUE_PACKETS.to_ne_bytes().into(),
            _ => return errno(libc::ENOTTY),
        })
    }
}
