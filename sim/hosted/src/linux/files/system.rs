//! The files of `/etc`, `/proc`, `/sys` and `/usr` that libraries read.
//!
//! There are none about control groups, overcommitment or huge pages. Runtimes and allocators look for those at every
//! start, and do without them.

use super::provided::Provided;
use crate::abi::{PAGE, PROCESSORS};
use crate::addresses;
use crate::linux::Os;
use crate::linux::descriptors::Object;
use crate::linux::process::Process;
use crate::linux::system::{FREE_BYTES, MEMORY_BYTES};
use scenario::internal::Behaviour;
use std::collections::BTreeMap;

/// The memory that every process claims to use.
const VIRTUAL_BYTES: usize = 256 << 20;
const RESIDENT_BYTES: usize = 32 << 20;
const CONSTANT: &[(&str, &str)] = &[
    ("etc/group", "root:x:0:\nuser:x:1000:"),
    ("etc/nsswitch.conf", "passwd: files\ngroup: files\nhosts: files dns"),
    ("etc/os-release", "NAME=\"Linux\"\nPRETTY_NAME=\"Linux\"\nID=linux\nVERSION_ID=\"1\""),
    ("etc/passwd", "root:x:0:0::/root:/bin/sh\nuser:x:1000:1000::/:/bin/sh"),
    // Nothing answers there. A library with its own resolver finds all names in `/etc/hosts`.
    ("etc/resolv.conf", "nameserver 127.0.0.53"),
    ("proc/sys/fs/file-max", "9223372036854775807"),
    ("proc/sys/fs/nr_open", "1048576"),
    ("proc/sys/kernel/osrelease", "6.1.0"),
    ("proc/sys/kernel/ostype", "Linux"),
    ("proc/sys/kernel/pid_max", "4194304"),
    ("proc/sys/net/core/rmem_max", "212992"),
    ("proc/sys/net/core/somaxconn", "4096"),
    ("proc/sys/net/core/wmem_max", "212992"),
    ("proc/sys/net/ipv4/ip_local_port_range", "32768\t60999"),
    ("proc/sys/vm/max_map_count", "65530"),
    ("proc/version", "Linux version 6.1.0"),
];
/// The name and the unit of each limit, in the order of their numbers.
const LIMITS: &str = "cpu time:seconds,file size:bytes,data size:bytes,stack size:bytes,core file size:bytes,\
    resident set:bytes,processes:processes,open files:files,locked memory:bytes,address space:bytes,file locks:locks,\
    pending signals:signals,msgqueue size:bytes,nice priority:,realtime priority:,realtime timeout:us";

#[derive(Default)]
struct Tree(BTreeMap<String, Provided>);

impl Tree {
    /// Appends a line to a file, which it creates if necessary.
    fn line(&mut self, path: &str, text: impl std::fmt::Display) {
        if let Provided::File(bytes) = self.0.entry(path.to_owned()).or_insert(Provided::File(Vec::new())) {
            bytes.extend(format!("{text}\n").bytes());
        }
    }

    fn link(&mut self, path: &str, target: impl Into<String>) {
        self.0.insert(path.to_owned(), Provided::Link(target.into()));
    }
}

impl Os {
    /// The present files and links at and below `path`, and some others.
    pub(super) fn system_files(&self, path: &str) -> BTreeMap<String, Provided> {
        let [top, second, third] = std::array::from_fn(|nth| path.split('/').nth(nth).unwrap_or_default());
        let mut tree = Tree::default();
        match top {
            "etc" => self.add_settings(&mut tree),
            "proc" => {
                let process = self.process().id.to_string();
                if second != process && second != "self" {
                    self.add_machine(&mut tree);
                }
                if second == process || second.is_empty() {
                    for (name, provided) in self.process_files(third).0 {
                        tree.0.insert(format!("proc/{process}/{name}"), provided);
                    }
                }
                tree.link("proc/self", process);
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
        for (path, text) in CONSTANT.iter().filter(|(known, _)| known.starts_with(path)) {
            tree.line(path, text);
        }
        tree.0
    }

    /// Call it before one of these files is read.
    pub(super) fn note_system_times(&mut self) {
        self.files.first_read.get_or_insert(self.outside.now);
        self.files.booted = self.clock(libc::CLOCK_REALTIME).saturating_sub(self.monotonic());
        self.files.boot_id.get_or_insert(self.files.booted.as_millis() as u64);
    }

    fn add_settings(&self, tree: &mut Tree) {
        tree.line("etc/hostname", &self.setup.name);
        let id = (u128::from(self.setup.me.0) + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835);
        tree.line("etc/machine-id", format!("{id:032x}"));
        tree.line("etc/hosts", "127.0.0.1 localhost\n::1 localhost");
        for process in &self.setup.processes {
            let names = format!("{0}-{1} {0}", process.role, process.index);
            tree.line("etc/hosts", format!("{} {names}", addresses::v4(process.id)));
            tree.line("etc/hosts", format!("{} {names}", addresses::v6(process.id)));
        }
        // Without these files, chrono assumes UTC in fewer calls, which gives another run.
        if self.outside.behaves_as(Behaviour::TIME_ZONE) {
            tree.link("etc/localtime", "/usr/share/zoneinfo/UTC");
            tree.line("etc/timezone", "UTC");
        }
    }

    fn root_mount(&self) -> String {
        format!("/dev/sda / {} rw,relatime 0 0", self.linux_fs().name())
    }

    fn add_machine(&self, tree: &mut Tree) {
        tree.line("proc/mounts", self.root_mount());
        tree.line("proc/sys/kernel/hostname", &self.setup.name);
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

    /// The contents of `/proc/self`: at least the entry `wanted`, or all if that is empty.
    fn process_files(&self, wanted: &str) -> Tree {
        let mut tree = Tree::default();
        let &Process { id: process, parent, group, session, ref command, ref limits, .. } = self.process();
        let niceness = self.threads.of(process).next().map_or(0, |main| self.threads[main].niceness);
        let name: String = command.path.rsplit('/').next().unwrap_or_default().chars().take(15).collect();
        let threads = self.threads.of(process).count();
        let resident = RESIDENT_BYTES / PAGE;
        let started = (self.monotonic() - self.outside.now.since(self.files.first_read.unwrap_or(self.outside.now)))
            .as_millis()
            / 10;
        tree.link("exe", &command.path);
        // glibc finds the main thread's stack here.
        if let Some(stack) = &self.setup.capabilities.main_stack {
            tree.line("maps", format!("{:x}-{:x} rw-p 00000000 00:00 0 [stack]", stack.start, stack.end));
        }
        tree.link("cwd", format!("/{}", self.process().working.path));
        for (file, texts) in [("cmdline", &command.args), ("environ", &command.env)] {
            let bytes = texts.iter().flat_map(|text| text.as_bytes_with_nul()).copied().collect();
            tree.0.insert(file.to_owned(), Provided::File(bytes));
        }
        tree.line("comm", &name);
        tree.line("mounts", self.root_mount());
        let identity = format!("{process} ({name}) R {parent} {group} {session} 0 -1");
        let sizes =
            format!("{} {niceness} {threads} 0 {started} {VIRTUAL_BYTES} {resident} {}", 20 + niceness, u64::MAX);
        tree.line("stat", format!("{identity}{} {sizes}{}", " 0".repeat(9), " 0".repeat(27)));
        tree.line("statm", format!("{} {resident} 0 0 0 {resident} 0", VIRTUAL_BYTES / PAGE));
        if tree.0.contains_key(wanted) {
            return tree;
        }
        tree.line("status", format!("Name:\t{name}\nState:\tR (running)\nTgid:\t{process}\nPid:\t{process}"));
        tree.line("status", format!("PPid:\t{parent}"));
        tree.line("status", format!("TracerPid:\t0\nUid:{0}\nGid:{0}\nFDSize:\t64\nGroups:\t1000", "\t1000".repeat(4)));
        tree.line("status", format!("VmPeak:\t{0:>8} kB\nVmSize:\t{0:>8} kB", VIRTUAL_BYTES >> 10));
        tree.line("status", format!("VmHWM:\t{0:>8} kB\nVmRSS:\t{0:>8} kB", RESIDENT_BYTES >> 10));
        tree.line("status", format!("Threads:\t{threads}\nSigQ:\t0/0"));
        for set in ["SigPnd", "ShdPnd", "SigBlk", "SigIgn", "SigCgt", "CapInh", "CapPrm", "CapEff"] {
            tree.line("status", format!("{set}:\t0000000000000000"));
        }
        tree.line("limits", format!("{:<26}{:<21}{:<21}{:<10}", "Limit", "Soft Limit", "Hard Limit", "Units"));
        for (resource, (name, unit)) in LIMITS.split(',').filter_map(|row| row.split_once(':')).enumerate() {
            let limit = limits[resource];
            let shown = |value: u64| if value == libc::RLIM_INFINITY { "unlimited".into() } else { value.to_string() };
            let [soft, hard] = [limit.rlim_cur, limit.rlim_max].map(shown);
            tree.line("limits", format!("Max {name:<22}{soft:<21}{hard:<21}{unit:<10}"));
        }
        for (descriptor, handle) in self.process().descriptors.all() {
            tree.link(&format!("fd/{descriptor}"), self.describe_object(&self.descriptors[handle].object));
        }
        tree
    }

    fn describe_object(&self, object: &Object) -> String {
        match object {
            Object::File(id) => {
                let location = &self.files[*id].location;
                format!("/{}{}", location.path, if location.is_removed { " (deleted)" } else { "" })
            }
            Object::Socket(id) => format!("{}:[{}]", if self.net.is_pipe(*id) { "pipe" } else { "socket" }, id.0 + 1),
            Object::Fifo { inode } => format!("/{}", self.fifos[inode].path),
            Object::Output => "/dev/stdout".to_owned(),
            Object::Facts(_) => "/dev/facts".to_owned(),
            Object::Steps(_) => "/dev/steps".to_owned(),
            Object::Null => "/dev/null".to_owned(),
            Object::Zero => "/dev/zero".to_owned(),
            Object::Random => "/dev/urandom".to_owned(),
            Object::Epoll(_) => "anon_inode:[eventpoll]".to_owned(),
            Object::Signals { .. } => "anon_inode:[signalfd]".to_owned(),
            Object::Timer(_) => "anon_inode:[timerfd]".to_owned(),
            Object::Counter { .. } => "anon_inode:[eventfd]".to_owned(),
        }
    }
}

/// A zone in the format TZif 2, with no transitions and one type of local time.
fn utc() -> Vec<u8> {
    let counts = [0, 0, 0, 0, 1, 4].map(u32::to_be_bytes).concat();
    let block = [&b"TZif2"[..], &[0; 15], &counts, &[0; 6], b"UTC\0"].concat();
    [&block[..], &block, b"\nUTC0\n"].concat()
}
