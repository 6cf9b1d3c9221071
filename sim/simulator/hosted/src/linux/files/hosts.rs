//! The files that configure name lookups. All names but the node's own come from its name server.

use super::provided::Tree;
use crate::addresses;
use crate::linux::Os;
use crate::outside::Random;

/// glibc sorts the addresses of an answer by their precedence in this file, and then by how similar they are to the
/// node's own. Without a precedence for each node, a client would always pick the same replica.
const PRECEDENCES: &str = "etc/gai.conf";
/// Precedences above those of glibc's table. IPv4 comes first, because most servers listen on 0.0.0.0.
const V4_PRECEDENCE: usize = 2_000_000;
const V6_PRECEDENCE: usize = 1_000_000;

impl Os {
    fn has_replicas(&self) -> bool {
        self.setup.processes.iter().any(|process| process.index > 0)
    }

    /// Whether this is a file that has other contents at each read. glibc reads it again only if its time has changed.
    pub(super) fn changes_constantly(&self, inode: u64) -> bool {
        self.provided_path(inode) == Some(PRECEDENCES) && self.has_replicas()
    }

    pub(super) fn add_hosts(&self, tree: &mut Tree) {
        let (me, name) = (self.setup.me, &self.setup.hostname);
        tree.line("etc/hosts", "127.0.0.1 localhost\n::1 localhost");
        tree.line("etc/hosts", format!("{} {name}", self.net.address));
        tree.line("etc/resolv.conf", format!("nameserver {}", self.net.name_server().ip()));
        match self.setup.container() {
            Some(_) => tree.line("etc/resolv.conf", "options ndots:0"),
            None => tree.line("etc/hosts", format!("{} {name}", addresses::v6(me))),
        }
        tree.line(PRECEDENCES, format!("precedence ::ffff:0:0/96 {V4_PRECEDENCE}"));
        if self.has_replicas() {
            self.add_precedences(tree);
        }
    }

    fn add_precedences(&self, tree: &mut Tree) {
        let mut nodes = Vec::from_iter(self.setup.processes.iter().map(|process| process.id));
        let mut random = Random(self.files.read_seed);
        nodes.sort_by_cached_key(|_| random.bits());
        tree.line(PRECEDENCES, "reload yes");
        for (rank, id) in nodes.into_iter().enumerate() {
            let (v4, v6) = (addresses::v4(id, 0), addresses::v6(id));
            tree.line(PRECEDENCES, format!("precedence ::ffff:{v4}/128 {}", V4_PRECEDENCE + rank));
            tree.line(PRECEDENCES, format!("precedence {v6}/128 {}", V6_PRECEDENCE + rank));
        }
    }
}
