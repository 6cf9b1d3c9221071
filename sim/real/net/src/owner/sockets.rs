//! Finds the users of a connection in Linux's tables of TCP sockets. See proc_net(5).

use super::Ends;
use std::fs::{self, File};
use std::io::{BufRead, BufReader};
use std::net::{IpAddr, SocketAddr};

const TABLE_V4: &str = "/proc/self/net/tcp";
/// This table also has the IPv4 connections of dual-stack sockets, under mapped addresses.
const TABLE_V6: &str = "/proc/self/net/tcp6";
/// The kernel lists a table in pieces, and can skip a row if other sockets close in between.
const READS_MAX: usize = 3;
/// All users that our user namespace does not map appear under this id, unless the system has configured another.
const OVERFLOW_UID: u32 = 65_534;

/// Whether this system says which user a socket belongs to.
pub fn can_tell_users() -> bool {
    fs::metadata(TABLE_V4).is_ok()
}

/// The users of the near and the far end, if programs have both open.
pub(super) fn users(ends: Ends) -> Option<[u32; 2]> {
    let mut users = [None; 2];
    for path in [TABLE_V4, TABLE_V6].repeat(READS_MAX) {
        let Ok(table) = File::open(path) else { continue };
        let [near, far] = [ends.near, ends.far].map(|address| spelling(address, path == TABLE_V6));
        for row in BufReader::new(table).lines().map_while(Result::ok) {
            users = [users[0].or_else(|| user_in(&row, &near, &far)), users[1].or_else(|| user_in(&row, &far, &near))];
            if let [Some(near), Some(far)] = users {
                return Some([near, far]);
            }
        }
    }
    None
}

/// Whether `uid` stands for a single user. In a container, one id can stand for all users outside it.
pub(super) fn is_one_user(uid: u32) -> bool {
    let overflow = fs::read_to_string("/proc/sys/kernel/overflowuid").ok().and_then(|it| it.trim().parse().ok());
    let maps_everyone = |map: String| map.split_whitespace().eq(["0", "0", "4294967295"]);
    // A kernel without user namespaces has no map.
    uid != overflow.unwrap_or(OVERFLOW_UID) || fs::read_to_string("/proc/self/uid_map").map_or(true, maps_everyone)
}

/// The tables print each 32-bit word of an address in the machine's byte order.
fn spelling(address: SocketAddr, is_in_v6_table: bool) -> String {
    let octets = match address.ip() {
        IpAddr::V4(ip) if is_in_v6_table => ip.to_ipv6_mapped().octets().to_vec(),
        IpAddr::V4(ip) => ip.octets().to_vec(),
        IpAddr::V6(ip) => ip.octets().to_vec(),
    };
    let words = octets.as_chunks().0.iter().map(|word| format!("{:08X}", u32::from_ne_bytes(*word)));
    format!("{}:{:04X}", String::from_iter(words), address.port())
}

/// The user in `row`, if it describes an open socket with these addresses.
fn user_in(row: &str, local: &str, remote: &str) -> Option<u32> {
    let mut columns = row.split_ascii_whitespace().skip(1);
    if (columns.next()?, columns.next()?) != (local, remote) {
        return None;
    }
    let (uid, inode) = (columns.nth(4)?, columns.nth(1)?);
    // A socket that its program has closed has no inode, and may be listed as root's.
    uid.parse().ok().filter(|_| inode != "0")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_open_socket_with_both_addresses_has_a_user() {
        let row = |uid, inode| format!("  7: A:1 B:2 01 0:0 00:0 00000000 {uid} 0 {inode} 1 0000 20 4 30 10 -1");
        assert_eq!(user_in(&row(1000, 55), "A:1", "B:2"), Some(1000));
        assert_eq!(user_in(&row(1000, 55), "B:2", "A:1"), None);
        assert_eq!(user_in(&row(0, 0), "A:1", "B:2"), None);
        let whole = row(1000, 55);
        for cut in 0..=whole.find("55").unwrap() {
            assert_eq!(user_in(&whole[..cut], "A:1", "B:2"), None, "cut at {cut}");
        }
    }
}
