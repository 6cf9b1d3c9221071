//! The directories of processes and threads in `/proc`.

use super::provided::{Provided, Tree};
use crate::abi::PAGE;
use crate::linux::Os;
use crate::linux::descriptors::Object;
use crate::linux::pending::bit;
use crate::linux::process::{Process, State};
use crate::linux::threads::ThreadId;

/// The memory that every process claims to use.
const VIRTUAL_BYTES: usize = 256 << 20;
const RESIDENT_BYTES: usize = 32 << 20;
/// The name and the unit of each limit, in the order of their numbers.
const LIMITS: &str = "cpu time:seconds,file size:bytes,data size:bytes,stack size:bytes,core file size:bytes,\
    resident set:bytes,processes:processes,open files:files,locked memory:bytes,address space:bytes,file locks:locks,\
    pending signals:signals,msgqueue size:bytes,nice priority:,realtime priority:,realtime timeout:us";

impl Os {
    /// Adds at least `/proc/name/wanted/entry`. An empty name stands for all entries of its directory.
    pub(super) fn add_processes(&self, tree: &mut Tree, [name, wanted, entry]: [&str; 3]) {
        let own = self.process().id;
        tree.link("proc/self", own.to_string());
        tree.link("proc/thread-self", format!("{own}/task/{}", self.threads[self.threads.current].number));
        for process in self.processes.iter() {
            let directory = format!("proc/{}", process.id);
            if name.is_empty() {
                // One entry is enough to make the directory appear.
                tree.line(&format!("{directory}/comm"), process.program());
            } else if name.parse() == Ok(process.id) {
                let main = self.threads.of(process.id).min_by_key(|it| self.threads[*it].number != process.id);
                tree.graft(&directory, self.task_files(process, main, process.id, wanted));
                if wanted != "stat" {
                    tree.graft(&directory, self.process_files(process, wanted, entry));
                }
            }
        }
    }

    /// The entries that a process has and its threads do not.
    fn process_files(&self, process: &Process, wanted: &str, entry: &str) -> Tree {
        let mut tree = Tree::default();
        tree.link("root", "/");
        tree.link("net", "/proc/net");
        self.add_mountinfo(&mut tree);
        tree.line("oom_score_adj", 0);
        // A listing looks up each entry, so making all of them every time would be quadratic.
        let only: Option<usize> = entry.parse().ok();
        let is_wanted = |number: usize| only.is_none_or(|only| only == number);
        let shown = |directory: &str| if wanted == directory { usize::MAX } else { wanted.is_empty().into() };
        let threads = self.threads.of(process.id).filter(|it| is_wanted(self.threads[*it].number as usize));
        for thread in threads.take(shown("task")) {
            let number = self.threads[thread].number;
            tree.graft(&format!("task/{number}"), self.task_files(process, Some(thread), number, "status"));
        }
        for (descriptor, handle) in process.descriptors.all().filter(|(it, _)| is_wanted(*it)).take(shown("fd")) {
            tree.link(&format!("fd/{descriptor}"), self.describe_object(&self.descriptors[handle].object));
        }
        tree
    }

    /// The state of a thread as a letter and a word.
    fn task_state(&self, process: &Process, thread: Option<ThreadId>) -> (char, &'static str) {
        match thread {
            _ if process.state != State::Living => ('Z', "zombie"),
            _ if process.is_stopped => ('T', "stopped"),
            Some(thread) if !self.threads.is_ready(thread) => ('S', "sleeping"),
            _ => ('R', "running"),
        }
    }

    /// The signals that are pending for the thread, pending for the process, blocked, ignored and handled.
    fn signal_sets(&self, process: &Process, thread: Option<ThreadId>) -> [u64; 5] {
        let Some(thread) = thread else { return [0; _] };
        let with = |holds: fn(usize) -> bool| {
            process.signals.actions.iter().filter(|(_, it)| holds(it.handler)).map(|(signal, _)| bit(*signal)).sum()
        };
        let (own, shared) = (&self.threads[thread].signals, process.signals.pending.set());
        [own.pending.set(), shared, own.blocked, with(|it| it == libc::SIG_IGN), with(|it| it > libc::SIG_IGN)]
    }

    /// The directory of a process or a thread: at least the entry `wanted`, or all if that is empty.
    fn task_files(&self, owner: &Process, thread: Option<ThreadId>, number: u32, wanted: &str) -> Tree {
        let mut tree = Tree::default();
        let parent = owner.shown_parent();
        let &Process { id: process, group, session, ref command, ref limits, .. } = owner;
        let niceness = thread.map_or(0, |thread| self.threads[thread].niceness);
        let name = thread.map(|thread| self.thread_name(thread));
        let name = name.unwrap_or_else(|| owner.program().chars().take(15).collect());
        let (letter, state) = self.task_state(owner, thread);
        let threads = self.threads.of(process).count();
        let resident = RESIDENT_BYTES / PAGE;
        let started = (self.monotonic() - self.outside.now.since(self.files.first_read.unwrap_or(self.outside.now)))
            .as_millis()
            / 10;
        let identity = format!("{number} ({name}) {letter} {parent} {group} {session} 0 -1");
        let sizes =
            format!("{} {niceness} {threads} 0 {started} {VIRTUAL_BYTES} {resident} {}", 20 + niceness, u64::MAX);
        tree.line("stat", format_args!("{identity}{} {sizes}{}", " 0".repeat(9), " 0".repeat(27)));
        // Redis reads it ten times a second.
        if wanted == "stat" {
            return tree;
        }
        tree.link("exe", &command.path);
        // glibc finds the main thread's stack here.
        if let Some(stack) = &self.setup.capabilities.main_stack {
            tree.line("maps", format!("{:x}-{:x} rw-p 00000000 00:00 0 [stack]", stack.start, stack.end));
        }
        tree.link("cwd", format!("/{}", owner.working.path));
        let [mut cmdline, environ] = [&command.args, &command.env]
            .map(|texts| Vec::from_iter(texts.iter().flat_map(|text| text.as_bytes_with_nul()).copied()));
        if wanted == "cmdline" {
            cmdline = title(owner, cmdline.len(), environ.len()).unwrap_or(cmdline);
        }
        tree.0
            .extend([("cmdline".to_owned(), Provided::File(cmdline)), ("environ".to_owned(), Provided::File(environ))]);
        tree.line("comm", &name);
        self.add_mounts(&mut tree, "mounts");
        tree.line("statm", format!("{} {resident} 0 0 0 {resident} 0", VIRTUAL_BYTES / PAGE));
        if tree.0.contains_key(wanted) {
            return tree;
        }
        tree.line("status", format!("Name:\t{name}\nState:\t{letter} ({state})\nTgid:\t{process}\nPid:\t{number}"));
        tree.line("status", format!("PPid:\t{parent}"));
        let credentials = &owner.credentials;
        tree.line("status", "TracerPid:\t0");
        for (name, [real, effective, saved]) in [("Uid", credentials.users), ("Gid", credentials.groups)] {
            tree.line("status", format!("{name}:\t{real}\t{effective}\t{saved}\t{effective}"));
        }
        let groups = Vec::from_iter(credentials.supplementary.iter().map(u32::to_string));
        tree.line("status", format!("FDSize:\t64\nGroups:\t{}", groups.join(" ")));
        tree.line("status", format!("VmPeak:\t{0:>8} kB\nVmSize:\t{0:>8} kB", VIRTUAL_BYTES >> 10));
        tree.line("status", format!("VmHWM:\t{0:>8} kB\nVmRSS:\t{0:>8} kB", RESIDENT_BYTES >> 10));
        tree.line("status", format!("Threads:\t{threads}\nSigQ:\t0/0"));
        let sets = ["SigPnd", "ShdPnd", "SigBlk", "SigIgn", "SigCgt", "CapInh", "CapPrm", "CapEff", "CapBnd", "CapAmb"];
        let capabilities =
            [credentials.inheritable, credentials.permitted, credentials.effective, credentials.bounding, 0];
        for (set, bits) in sets.into_iter().zip(self.signal_sets(owner, thread).into_iter().chain(capabilities)) {
            tree.line("status", format!("{set}:\t{bits:016x}"));
        }
        if wanted == "status" {
            return tree;
        }
        tree.line("limits", format!("{:<26}{:<21}{:<21}{:<10}", "Limit", "Soft Limit", "Hard Limit", "Units"));
        for (resource, (name, unit)) in LIMITS.split(',').filter_map(|row| row.split_once(':')).enumerate() {
            let limit = limits[resource];
            let shown = |value: u64| if value == libc::RLIM_INFINITY { "unlimited".into() } else { value.to_string() };
            let [soft, hard] = [limit.rlim_cur, limit.rlim_max].map(shown);
            tree.line("limits", format!("Max {name:<22}{soft:<21}{hard:<21}{unit:<10}"));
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
            Object::Fifo { inode } => format!("/{}", self.files.fifo(*inode).path),
            Object::Output => "/dev/stdout".to_owned(),
            Object::Facts(dialect) => dialect.device().to_owned(),
            Object::Healed => "/dev/healed".to_owned(),
            Object::Feed(_) => format!("/{}", crate::abi::FEED),
            Object::Null => "/dev/null".to_owned(),
            Object::Zero => "/dev/zero".to_owned(),
            Object::Random => "/dev/urandom".to_owned(),
            Object::Inotify => "anon_inode:inotify".to_owned(),
            Object::Netlink => "socket:[0]".to_owned(),
            Object::Epoll(_) => "anon_inode:[eventpoll]".to_owned(),
            Object::Signals { .. } => "anon_inode:[signalfd]".to_owned(),
            Object::Timer(_) => "anon_inode:[timerfd]".to_owned(),
            Object::Counter { .. } => "anon_inode:[eventfd]".to_owned(),
        }
    }
}

/// What `cmdline` has now. As on Linux, a title that covers the end of the arguments may go on into the variables.
fn title(process: &Process, arguments_len: usize, variables_len: usize) -> Option<Vec<u8>> {
    let arguments = process.arguments.as_ref().filter(|_| process.state == State::Living)?;
    let mut bytes = vec![0; arguments_len + variables_len.min(PAGE)];
    (arguments.memory.upgrade()?.read(arguments.address, &mut bytes) == bytes.len()).then_some(())?;
    let is_overwritten = *bytes.get(arguments_len.checked_sub(1)?)? != 0;
    let end = if is_overwritten {
        bytes.iter().position(|byte| *byte == 0).map_or(bytes.len(), |at| at + 1)
    } else {
        arguments_len
    };
    bytes.truncate(end);
    Some(bytes)
}
