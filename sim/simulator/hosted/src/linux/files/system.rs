//! The files of `/etc`, `/proc`, `/sys` and `/usr` that libraries read.
//!
//! There are none about control groups or huge pages. Runtimes and allocators look for those at every
//! start, and do without them.

use super::provided::{Provided, Tree};
use super::{defaults, network, watches};
use crate::abi::{MAPPINGS_MAX, PROCESSORS, THREADS_MAX};
use crate::linux::Os;
use crate::linux::system::{FREE_BYTES, MEMORY_BYTES};
use crate::outside::Random;
use crate::volume::Volume;
use std::collections::BTreeMap;

impl Os {
    /// The present files and links at and below `path`, and some others.
    pub(super) fn system_files(&self, path: &str) -> BTreeMap<String, Provided> {
        let [top, second, third, fourth] = std::array::from_fn(|nth| path.split('/').nth(nth).unwrap_or_default());
        let mut tree = Tree::default();
        match top {
            "etc" | "usr" if self.setup.container().is_some() => {
                self.add_names(&mut tree);
                return tree.0;
            }
            "etc" => self.add_settings(&mut tree),
            ".dockerenv" if self.setup.container().is_some() => {
                _ = tree.0.insert(top.into(), Provided::File(Vec::new()));
            }
            "dev" if self.setup.capabilities.has_stream_paths => {
                tree.link("dev/fd", "/proc/self/fd");
                return tree.0;
            }
            "proc" => {
                if second != "self" && second.parse::<u32>().is_err() {
                    self.add_machine(&mut tree);
                }
                self.add_processes(&mut tree, [second, third, fourth]);
            }
            "sys" => {
                for name in ["online", "possible", "present"] {
                    tree.line(&format!("sys/devices/system/cpu/{name}"), format!("0-{}", PROCESSORS - 1));
                }
            }
            "usr" => {
                if !self.setup.capabilities.has_loader {
                    tree.0.insert(format!("usr/bin/{}", self.setup.role), Provided::File(Vec::new()));
                }
                tree.0.insert("usr/share/zoneinfo/UTC".to_owned(), Provided::File(utc()));
            }
            _ => return tree.0,
        }
        self.add_kernel_files(&mut tree, top, second);
        for (path, text) in defaults::FILES.iter().filter(|(known, _)| known.starts_with(path)) {
            tree.line(path, text);
        }
        tree.0
    }

    /// Call it before one of these files is read.
    pub(super) fn note_system_times(&mut self) {
        self.files.first_read.get_or_insert(self.outside.now);
        self.files.booted = self.clock(libc::CLOCK_REALTIME).saturating_sub(self.monotonic());
        self.files.boot_id.get_or_insert(self.files.booted.as_millis() as u64);
        self.files.read_seed = self.random_word();
    }

    /// The files that a node makes even if it has an image.
    fn add_names(&self, tree: &mut Tree) {
        tree.line("etc/hostname", &self.setup.hostname);
        self.add_hosts(tree);
        tree.link("etc/mtab", "/proc/mounts");
    }

    fn add_settings(&self, tree: &mut Tree) {
        self.add_names(tree);
        let id = (u128::from(self.setup.me.0) + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835);
        tree.line("etc/machine-id", format!("{id:032x}"));
        tree.link("etc/localtime", "/usr/share/zoneinfo/UTC");
        tree.line("etc/timezone", "UTC");
    }

    /// Adds the files at and below `/top/second` that describe the network and the limits of the kernel.
    fn add_kernel_files(&self, tree: &mut Tree, top: &str, second: &str) {
        match (top, second) {
            ("proc", "" | "net") => {
                network::add_tables(tree, &self.net.interfaces());
                network::add_sockets(tree, &self.net.listed_sockets(), self.usual_owner()[0]);
            }
            ("proc", "sys") => {
                tree.line("proc/sys/fs/inotify/max_queued_events", watches::QUEUED_MAX);
                tree.line("proc/sys/fs/inotify/max_user_instances", watches::INSTANCES_MAX);
                tree.line("proc/sys/fs/inotify/max_user_watches", watches::WATCHES_MAX);
                tree.line("proc/sys/kernel/random/uuid", uuid(Random(self.files.read_seed)));
                tree.line("proc/sys/kernel/threads-max", THREADS_MAX);
                tree.line("proc/sys/vm/max_map_count", MAPPINGS_MAX);
            }
            ("sys", _) => network::add_devices(tree, &self.net.interfaces()),
            _ => {}
        }
    }

    /// The source, the path, the type and the access of each mount.
    fn mounts(&self) -> Vec<[String; 4]> {
        let (layout, disk) = (&self.outside.layout, self.linux_fs().name());
        let paths = std::iter::once("").chain(layout.mounts().iter().map(|mount| &*mount.target));
        let row = |path: &str| {
            let (source, kind) =
                if layout.volume(path) == Volume::Memory { ("tmpfs", "tmpfs") } else { ("/dev/sda", disk) };
            let shown = format!("/{}", path.replace(' ', "\\040"));
            [source, &shown, kind, if layout.is_read_only(path) { "ro" } else { "rw" }].map(str::to_owned)
        };
        paths.map(row).collect()
    }

    /// Adds the file `mounts` at this path.
    pub(super) fn add_mounts(&self, tree: &mut Tree, file: &str) {
        for [source, path, kind, access] in self.mounts() {
            tree.line(file, format!("{source} {path} {kind} {access},relatime 0 0"));
        }
    }

    pub(super) fn add_mountinfo(&self, tree: &mut Tree) {
        for (nth, [source, path, kind, access]) in self.mounts().into_iter().enumerate() {
            let (id, parent, major) = (nth + 2, if nth == 0 { 1 } else { 2 }, if kind == "tmpfs" { 0 } else { 8 });
            let line = format!("{id} {parent} {major}:{nth} / {path} {access},relatime - {kind} {source} {access}");
            tree.line("mountinfo", line);
        }
    }

    fn add_machine(&self, tree: &mut Tree) {
        self.add_mounts(tree, "proc/mounts");
        tree.line("proc/sys/kernel/hostname", &self.setup.hostname);
        let boot_id = format!("{:08x}-0000-4000-8000-{:012x}", self.setup.me.0, self.files.boot_id.unwrap_or(0));
        tree.line("proc/sys/kernel/random/boot_id", boot_id);
        tree.line("proc/loadavg", format!("0.00 0.00 0.00 1/{} {}", self.threads.count(), self.process().id));
        // Computing takes no virtual time, so the processors have always been idle.
        let uptime = self.monotonic().as_secs_f64();
        let ticks = (uptime * 100.0) as usize;
        tree.line("proc/uptime", format!("{uptime:.2} {:.2}", uptime * PROCESSORS as f64));
        tree.line("proc/stat", format!("cpu  0 0 0 {} 0 0 0 0 0 0", ticks * PROCESSORS));
        for nth in 0..PROCESSORS {
            tree.line("proc/stat", format!("cpu{nth} 0 0 0 {ticks} 0 0 0 0 0 0"));
            tree.line("proc/cpuinfo", format!("processor\t: {nth}\nvendor_id\t: unknown\nmodel name\t: x86-64"));
            tree.line("proc/cpuinfo", format!("cpu MHz\t\t: 2000.000\nphysical id\t: 0\ncore id\t\t: {nth}"));
            tree.line("proc/cpuinfo", format!("cpu cores\t: {PROCESSORS}\nflags\t\t: fpu sse sse2\n"));
        }
        let booted = self.files.booted.as_secs();
        tree.line("proc/stat", format!("ctxt 0\nbtime {booted}\nprocesses 1\nprocs_running 1\nprocs_blocked 0"));
        let unused = "Buffers Cached SwapCached Active Inactive SwapTotal SwapFree Dirty Writeback Mapped Shmem Slab \
            SReclaimable Committed_AS VmallocTotal VmallocUsed VmallocChunk";
        let sizes = [("MemTotal", MEMORY_BYTES), ("MemFree", FREE_BYTES), ("MemAvailable", FREE_BYTES)];
        for (name, bytes) in sizes.into_iter().chain(unused.split(' ').map(|name| (name, 0))) {
            tree.line("proc/meminfo", format!("{:<16}{:>8} kB", format!("{name}:"), bytes >> 10));
        }
    }
}

/// A UUID of version 4.
fn uuid(mut random: Random) -> String {
    let [a, b, c, d, e] = [32, 16, 12, 12, 48].map(|bits| random.bits() >> (64 - bits));
    format!("{a:08x}-{b:04x}-4{c:03x}-8{d:03x}-{e:012x}")
}

/// A zone in the format TZif 2, with no transitions and one type of local time.
fn utc() -> Vec<u8> {
    let counts = [0, 0, 0, 0, 1, 4].map(u32::to_be_bytes).concat();
    let block = [&b"TZif2"[..], &[0; 15], &counts, &[0; 6], b"UTC\0"].concat();
    [&block[..], &block, b"\nUTC0\n"].concat()
}
