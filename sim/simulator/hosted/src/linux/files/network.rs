//! The files of `/proc/net` and `/sys/class/net` that describe the network interfaces.

use super::provided::Tree;
use crate::linux::net::ListedSocket;
use crate::linux::net::interfaces::{Interface, V4_MASK};
use std::net::{IpAddr, SocketAddr};

pub(super) fn add_tables(tree: &mut Tree, interfaces: &[Interface]) {
    tree.line("proc/net/dev", "Inter-|   Receive |  Transmit");
    let counters = "bytes packets errs drop fifo";
    tree.line(
        "proc/net/dev",
        format!(" face |{counters} frame compressed multicast|{counters} colls carrier compressed"),
    );
    tree.line("proc/net/route", "Iface\tDestination\tGateway\tFlags\tRefCnt\tUse\tMetric\tMask\tMTU\tWindow\tIRTT");
    for Interface { name, index, v4, v6, v6_prefix, .. } in interfaces {
        tree.line("proc/net/dev", format!("{name:>6}:{}", " 0".repeat(16)));
        let scope = if v6.is_loopback() { "10" } else { "00" };
        tree.line(
            "proc/net/if_inet6",
            format!("{:032x} {index:02x} {v6_prefix:02x} {scope} 80 {name:>8}", v6.to_bits()),
        );
        if !v4.is_loopback() {
            let [network, mask] = [v4 & V4_MASK, V4_MASK].map(|ip| u32::from_ne_bytes(ip.octets()));
            tree.line("proc/net/route", format!("{name}\t{network:08X}\t00000000\t0001\t0\t0\t0\t{mask:08X}\t0\t0\t0"));
        }
    }
}

/// Adds the tables that `netstat` reads, as proc_net(5) describes them.
pub(super) fn add_sockets(tree: &mut Tree, sockets: &[ListedSocket], user: u32) {
    let shown = |address: SocketAddr| {
        let bytes = match address.ip() {
            IpAddr::V4(ip) => ip.octets().to_vec(),
            IpAddr::V6(ip) => ip.octets().to_vec(),
        };
        let words = bytes.as_chunks().0.iter().map(|word| format!("{:08X}", u32::from_ne_bytes(*word)));
        format!("{}:{:04X}", String::from_iter(words), address.port())
    };
    for (name, is_udp, is_v6) in
        [("tcp", false, false), ("tcp6", false, true), ("udp", true, false), ("udp6", true, true)]
    {
        let path = &format!("proc/net/{name}");
        tree.line(
            path,
            "  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode",
        );
        for (nth, it) in sockets.iter().filter(|it| (it.is_udp, it.local.is_ipv6()) == (is_udp, is_v6)).enumerate() {
            let (local, remote, state, inode) = (shown(it.local), shown(it.remote), it.state, it.inode);
            let idle = "00000000:00000000 00:00000000 00000000";
            tree.line(path, format!("{nth:4}: {local} {remote} {state:02X} {idle} {user:5}        0 {inode} 1 0"));
        }
    }
}

pub(super) fn add_devices(tree: &mut Tree, interfaces: &[Interface]) {
    for interface in interfaces {
        let mut device = Tree::default();
        device.line("address", interface.mac.map(|byte| format!("{byte:02x}")).join(":"));
        device.line("flags", format!("{:#x}", interface.flags as u16));
        device.line("ifindex", interface.index);
        device.line("mtu", interface.mtu);
        device.line("operstate", if interface.v4.is_loopback() { "unknown" } else { "up" });
        device.line("type", interface.hardware);
        tree.graft(&format!("sys/class/net/{}", interface.name), device);
    }
}
