//! Fault kinds, and how a run requests them.

mod catalogue;

use crate::span::Span;
use catalogue::{CATALOGUE, Entry, KINDS};
use contract::NodeId;
use std::collections::BTreeSet;
use std::sync::Arc;

/// A kind of fault. The book's chapter on faults says how a correct system reacts to each.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum FaultKind {
    /// One process of the target is killed; the page cache survives. Restarts after `lasts`.
    ProcessCrash,
    /// The target loses power: unsynced data is dropped, reordered or torn by sector. Boots after `lasts`.
    PowerLoss,
    /// The target's disk is full for `lasts`: ENOSPC on write (short first), fsync, rename and create.
    DiskFull,
    /// Reads and changes on the target fail with EIO with probability `chance` for `lasts`. Half
    /// of the failed changes (writes, creations, renames, unlinks) take effect anyway.
    DiskError,
    /// fsync on the target fails with EIO with probability `chance` for `lasts`. Half of the failed syncs
    /// made the data durable anyway; after the others it stays dirty, and a later sync can still write it.
    FsyncFailure,
    /// Messages touching the target are late by `amount` with probability `chance`.
    DelayTail,
    /// Messages touching the target are lost with probability `chance`.
    Loss,
    /// Messages touching the target arrive twice with probability `chance`.
    Duplication,
    /// Messages touching the target are overtaken: held back by up to `amount` with probability `chance`.
    Reordering,
    /// Messages touching the target arrive a second time after `amount` (seconds to minutes),
    /// with probability `chance`.
    LateReplay,
    /// The target is cut off from its peers (every other node, or `peers`), both ways, for `lasts`.
    Partition,
    /// The target receives nothing from its peers, or they receive nothing from it (drawn), for `lasts`.
    OneWayPartition,
    /// The link between the target and one of its peers is cut while both reach the rest, for `lasts`.
    PartialPartition,
    /// All processes of the target are paused for `lasts` while its clocks keep running.
    Pause,
    /// The target's wall clock is off by up to `amount`, either way, for `lasts`.
    ClockSkew,
    /// The target's clocks run fast or slow by up to `chance` (a fraction) for `lasts`.
    ClockDrift,
    /// Disk calls on the target take `amount` longer, with probability `chance`, for `lasts`.
    SlowDisk,
    /// The target's file system is read-only for `lasts`: every change, and every sync with
    /// something to write, fails with EROFS.
    ReadOnly,
    /// Messages touching the target are held for the rest of the occurrence, and then arrive all at once.
    Clog,
    /// The target loses power and the contents of its disk. It returns with an empty disk after `lasts`.
    HostLoss,
    /// In each occurrence, the first fsync of each dirty file on the target fails with EIO and marks its pages
    /// clean. Later ones report success without writing them (fsyncgate). Reads still return the data until
    /// the power fails. Directories are affected too, except under the profiles of journaling file systems.
    FsyncLie,
    /// A disk call on the target hangs until the end of the occurrence, with probability `chance`.
    HungDisk,
    /// Creating a file or a directory on the target fails with ENOSPC for `lasts`, although bytes are free.
    /// (Each disk also has a limit on inodes, `DiskSettings::inodes`. Reaching it does not count as a fault.)
    InodeExhaustion,
    /// Opening a file on the target fails with EMFILE with probability `chance` for `lasts`.
    TooManyOpen,
    /// Reads and writes on the target transfer only some of the bytes, at least one, with
    /// probability `chance` for `lasts`.
    ShortIo,
    /// Flips one durable bit in each file of the target with probability `chance`. The bit stays
    /// flipped until it is overwritten. Fires when a read covers it.
    BitRot,
    /// Makes one durable sector in each file of the target unreadable with probability `chance`:
    /// reads fail with EIO until the whole sector is overwritten. Fires when a read covers it.
    LatentError,
    /// A write on the target goes, with probability `chance`, to another sector of the same file or of another file
    /// of the same process. The intended range keeps its old contents, and the file grows as if it had been written.
    MisdirectedWrite,
    /// A read on the target returns, with probability `chance`, the bytes of another sector, of
    /// the same file or of another file of the same process. Fires if they differ.
    MisdirectedRead,
    /// A write on the target never becomes durable, with probability `chance`, although fsync reports
    /// success. From that fsync on, the node counts as damaged. Fires when a power loss drops the write.
    PhantomWrite,
    /// The target and about half of all nodes are clogged one by one in the first half of the occurrence,
    /// and released in another order in the second. With a wider scope, they are chosen from its victims.
    Swizzle,
    /// Breaks the target's connections to one of its peers, or to all (drawn). Messages in flight
    /// are lost, the last one in the middle of its frame. Later messages use new connections.
    Reset,
    /// One direction of one of the target's links (drawn) is dead, and the sender notices only when the
    /// connection times out at the end of the occurrence. The first messages fill the send buffer and
    /// are lost with it. Later ones wait for the next connection and arrive stale. A one-way partition,
    /// by contrast, loses all messages of all peers, including those in flight when it begins.
    HalfOpen,
    /// Processes of the target take `amount` longer for each message. Messages that do not fit
    /// into their receive buffers meanwhile are lost.
    SlowReceiver,
    /// Like `pause`, but messages in flight from the target to other nodes are also held back
    /// until it resumes. If it dies first, they are never sent.
    Zombie,
    /// Restarts the target's processes in their other build, if they have one, on the existing
    /// files, and rolls them back at the end. Messages travel as bytes from then on.
    /// Fires for each restart, and for each message that one build refuses from the other.
    VersionSkew,
    /// The target's wall clock jumps by up to `amount`, either way, or to just before the seconds
    /// overflow 31 or 32 bits. It is corrected after `lasts`.
    ClockJump,
    /// The target's wall clock is frozen for `lasts` while its monotonic clock keeps running.
    ClockFreeze,
    /// The target's wall clock repeats one second, or smears it over the occurrence (drawn).
    LeapSecond,
    /// One of several processes of a kind on the target (`worker-0`, `worker-1`) ends and never
    /// restarts, not even after healing. The last of its kind is spared.
    ProcessLoss,
    /// The target's processes are split between two users (drawn) for `lasts`. Of another user's
    /// process, the process table shows only that it is running. Fires when a process looks one up.
    OtherUsers,
    /// A running child of one of the target's processes fails between two of its events. Its supervisor decides what follows.
    ChildCrash,
    /// All targets are missing at the start of the run. Each occurrence lets its target join, and healing lets the rest.
    NodeJoin,
    /// The target leaves with its disk and never returns, not even after healing.
    NodeLeave,
    /// The target is slow but alive: each message takes `amount` longer to handle and, with probability
    /// `chance`, so do its disk calls and the messages on its links.
    SlowMachine,
}

/// What a fault strikes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Family {
    /// Processes and machines.
    Process,
    /// Disks and file systems.
    Storage,
    /// Links and messages.
    Network,
    /// Clocks.
    Clock,
}

/// Which nodes one occurrence strikes. All of them get the same random draws.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Scope {
    /// The drawn target.
    #[default]
    Node,
    /// Every target in the drawn target's zone.
    Zone,
    /// Every target.
    All,
}

/// A request for one fault. Each occurrence draws from its own random stream.
#[derive(Clone, Debug, PartialEq)]
pub struct FaultSpec {
    /// The kind of fault.
    pub kind: FaultKind,
    /// The possible targets. Each occurrence draws one.
    pub targets: Vec<NodeId>,
    /// Whether an occurrence also strikes other targets.
    pub scope: Scope,
    /// The other ends of a link fault; empty means all other nodes.
    pub peers: Vec<NodeId>,
    /// Time from the start of the run, or the end of the previous occurrence, to the next.
    pub every: Span,
    /// If set, a fault that is due waits for the next mark of this kind by a target and strikes
    /// right after it. `every` then counts from the start of the previous occurrence, so that the
    /// fault can strike again during the restart after a crash.
    pub after: Option<Arc<str>>,
    /// How long an occurrence lasts.
    pub lasts: Span,
    /// Probability per message or disk operation inside an occurrence, in parts per million.
    pub chance_ppm: u32,
    /// The size of the effect, if it has one (delays, offsets).
    pub amount: Span,
    /// At most this many occurrences.
    pub limit: u32,
    /// Keys the random draws of this slot instead of its index, so that they stay the same when a
    /// scenario drops other faults.
    pub key: Option<u32>,
    /// If set, only these occurrences strike, counted from 1; the others are skipped.
    pub occurrences: Option<Arc<BTreeSet<u32>>>,
    /// If set, only messages with these identities are affected.
    pub messages: Option<Arc<BTreeSet<u64>>>,
}

impl FaultSpec {
    /// If `after` begins with this, the slot is no fault but an operator's action, and the next word names it.
    pub const ACTION: &'static str = "operator:";

    /// The name of the operator's action, if the slot is one.
    pub fn action(&self) -> Option<&str> {
        self.after.as_deref()?.strip_prefix(Self::ACTION)?.split(' ').next()
    }

    /// The name of its action or of its kind.
    pub fn name(&self) -> &str {
        self.action().unwrap_or(self.kind.name())
    }
}

/// How often a fault of one kind occurred, and how often it had an effect.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct FaultCount {
    /// Occurrences begun.
    pub asked: u64,
    /// Effects on some process or message.
    pub fired: u64,
}

impl FaultKind {
    /// Every kind, in the order of the book's table.
    pub const ALL: [FaultKind; KINDS] = {
        let (mut all, mut next) = ([FaultKind::ProcessCrash; KINDS], 0);
        while next < KINDS {
            all[next] = CATALOGUE[next].kind;
            next += 1;
        }
        all
    };

    fn entry(self) -> &'static Entry {
        &CATALOGUE[self as usize]
    }

    /// The name in scenario files.
    pub fn name(self) -> &'static str {
        self.entry().name
    }

    /// A one-line description.
    pub fn about(self) -> &'static str {
        self.entry().about
    }

    /// What it strikes.
    pub fn family(self) -> Family {
        self.entry().family
    }

    /// Whether it destroys durable data, so that only another replica can repair it. The
    /// scenario's budget limits how many nodes of a role may suffer such faults.
    pub fn damages(self) -> bool {
        self.entry().damages
    }

    /// All kinds but those that change which machines there are, and so suit only a system with machines to spare.
    pub fn on_fixed_machines() -> impl Iterator<Item = FaultKind> {
        Self::ALL.into_iter().filter(|kind| !matches!(kind, FaultKind::NodeJoin | FaultKind::NodeLeave))
    }

    /// The kind with that name.
    pub fn from_name(name: &str) -> Option<FaultKind> {
        Self::ALL.into_iter().find(|kind| kind.name() == name)
    }

    /// A spec with this kind's usual strength, for the runner to adjust.
    pub fn usual(self, targets: Vec<NodeId>) -> FaultSpec {
        let &Entry { kind, every, lasts, chance_ppm, amount, .. } = self.entry();
        FaultSpec {
            kind,
            targets,
            scope: Scope::Node,
            peers: Vec::new(),
            every,
            after: None,
            lasts,
            chance_ppm,
            amount,
            limit: u32::MAX,
            key: None,
            occurrences: None,
            messages: None,
        }
    }
}

impl Scope {
    /// Every scope, with its name in scenario files.
    pub const ALL: [(&'static str, Scope); 3] = [("node", Scope::Node), ("zone", Scope::Zone), ("all", Scope::All)];
}
