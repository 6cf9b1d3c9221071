//! What a hosted program needs from a simulated host, beyond what an actor does.

mod inodes;

pub use inodes::{ALL_BYTES, Attributes, InodeId, InodeMetadata, LinuxFs, Update};

use crate::address::{NodeId, ProcessId};
use crate::disk::{DiskError, File, Storage};
use crate::time::{Duration, Time};
use std::any::Any;
use std::ops::Range;

/// See [`Machine::tmpfs`].
pub const SHARED_MEMORY: &str = "dev/shm";

/// The simulated machine of a hosted program.
pub trait Machine {
    /// How programs run in this world.
    fn conditions(&self) -> Conditions;
    /// Sets the timing of this handler's further disk calls. Returns the time that was deferred since the last call.
    fn set_disk_timing(&mut self, timing: DiskTiming) -> Duration;
    /// Draws how long a write or a sync that began now would take, with the faults that slow the disk.
    fn draw_disk_time(&mut self, is_sync: bool) -> Duration;
    /// Makes only the pages with these bytes durable, and the length that they need, as `O_DSYNC` does.
    fn sync_range(&mut self, file: File, bytes: Range<u64>) -> Result<(), DiskError>;
    /// Makes a new file durable at once, with its names in this directory, and no other change.
    /// It is for the simulator's own records.
    fn keep_names(&mut self, path: &str) -> Result<(), DiskError>;
    /// A file system in memory, with the directory [`SHARED_MEMORY`]. It takes no time, meets no fault, and is lost at a reboot.
    fn tmpfs(&mut self) -> &mut dyn Storage;
    /// Whether a fault makes a name lookup fail now.
    fn fails_lookup(&mut self) -> bool;
    /// Whether a partition of the variant `unreachable` separates this node from that of `peer`.
    fn is_cut_off(&self, peer: ProcessId) -> bool;
    /// The bytes that the fault `disk_full` leaves; `u64::MAX` without one.
    fn room_left(&self) -> u64;
    /// How long ago the previous incarnation ended. `None` if there was none since the machine booted.
    fn since_last_exit(&self) -> Option<Duration>;
    /// Makes a change of a socket an effect that a crash can cut off. It happens with the first of the `sent` messages
    /// that it has just sent, or else now.
    fn note_socket_change(&mut self, _sent: u64) {}
    /// The true time of the run, which no reboot or clock fault changes. It is for reports: a program must not see it.
    fn true_time(&self) -> Option<Time> {
        None
    }
    /// Whether the faults have ended for good.
    fn is_healed(&self) -> bool {
        false
    }
    /// Lets time pass within the running handler, by the node's own clock.
    fn spend(&mut self, _time: Duration) {}
    /// How many steps this node is to take beyond its share of `limits.requests`.
    fn extra_steps(&self) -> u64 {
        0
    }
    /// How much longer a long outage will last at most; zero without one. It paces the simulator's own retries.
    fn outage_left(&self) -> Duration {
        Duration::ZERO
    }
    /// What the fault `outside_error` does to a request that has just reached this node, and for how much longer.
    fn outside_error(&mut self) -> Option<(OutsideError, Duration)> {
        None
    }
    /// Whether others wait for this node to report that it is [healthy](crate::program::HEALTHY).
    fn is_awaited(&self) -> bool {
        false
    }
    /// Replaces the node's bookmark, which says how far it has come in its steps. It outlasts every fault, but a crash
    /// undoes this call if it undoes the facts that are reported with it.
    fn set_bookmark(&mut self, numbers: &[u64]);
    /// The numbers of the latest bookmark; none before the first.
    fn bookmark(&self) -> &[u64];
    /// What this node's name server and the node itself know about a container; `None` for any other node.
    fn container(&self, process: ProcessId) -> Option<ContainerStatus>;
    /// A number that grows whenever any node changes this node's disk.
    fn disk_version(&self) -> u64;
    /// Lets the other users of this node's disk wait until its changes so far have happened, since a crash may undo them.
    fn hold_disk(&mut self);
    /// Replaces the locks that this incarnation has on files of a shared disk. Only programs know what they mean.
    fn publish_locks(&mut self, locks: &[u64]);
    /// What the other running users of the disk have published.
    fn locks_of_others(&self) -> Vec<u64>;
    /// Records something about this node for the rest of the run.
    fn claim(&mut self, claim: Claim);
    /// The nodes that have made a claim, in the order in which they did.
    fn claimants(&self, claim: Claim) -> &[ProcessId];
    /// Whoever keeps the reports of this run's programs. Reporting to it changes no event and no fingerprint.
    fn monitor(&mut self) -> Option<&mut dyn Any>;
    /// An injected fault that can have caused a symptom within the last `within`. Asking changes nothing.
    fn fault_behind(&self, symptom: Symptom, within: Duration) -> Option<FaultId>;
    /// Names a fault and its victim, as in ``the fault `pause` on web-0``.
    fn name_fault(&self, fault: FaultId) -> String;
    /// The mode, times and link count of a file.
    fn inode_metadata(&mut self, _inode: InodeId) -> InodeMetadata {
        InodeMetadata::default()
    }
    /// Stores the mode and times of a file. That takes no time and meets no fault.
    fn set_attributes(&mut self, _inode: InodeId, _attributes: Attributes, _update: Update) {}
    /// Returns the `now` of the first call on this disk, which dates the files that were there from the start.
    fn first_use_of_disk(&mut self, now: Duration) -> Duration {
        now
    }
}

/// See [`Machine::container`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ContainerStatus {
    /// How often it has been recreated.
    pub generation: u32,
    /// Whether its running incarnation is the first since then.
    pub is_recreated: bool,
    /// Whether its names resolve.
    pub is_started: bool,
    /// Whether its program has done its work in the set-up, and does not run again.
    pub is_finished: bool,
}

/// What the simulated Linux of one node tells those of the others.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Claim {
    /// A program has bound this TCP port.
    Port(u16),
    /// It has bound the port for all addresses.
    OpenPort(u16),
    /// It has reached another node through this port of `localhost`.
    BorrowedPort(u16),
    /// It has reported `setup_complete`, as the Antithesis SDKs do.
    SetupComplete,
    /// It has tried to connect to this node.
    CallerOf(ProcessId),
    /// A program has bound a Unix socket to this inode of a shared disk.
    Socket(u64),
}

/// How an outside service fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OutsideError {
    /// It answers with 503, and nothing takes effect.
    Unavailable,
    /// It answers with 429, and nothing takes effect.
    RateLimited,
    /// The request takes effect, and gets 500.
    FailsAfterEffect,
    /// The request takes effect, and its reply waits for the end of the fault.
    HoldsReply,
}

impl OutsideError {
    /// In the order of the variants.
    pub const ALL: [OutsideError; 4] = [Self::Unavailable, Self::RateLimited, Self::FailsAfterEffect, Self::HoldsReply];
}

/// What a program has met, and a fault may have caused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Symptom {
    /// The disk of this node has refused a call.
    DiskError(ProcessId),
    /// A call to the program's own disk does not return.
    HungDisk,
    /// Its name server has failed.
    FailedLookup,
    /// Its own node has stood still.
    Pause,
    /// A process of this peer has gone away.
    Exit(ProcessId),
    /// This peer is unreachable, slow or out of service, perhaps because of a node that it calls in turn.
    Outage(ProcessId),
}

/// A fault and one of its victims.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FaultId {
    /// Its place among the faults of the run.
    pub slot: u32,
    /// The node that it has struck.
    pub victim: NodeId,
}

/// What the seed may vary in a program.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Conditions {
    /// The seed of the run, which selects the addresses of its programs.
    pub seed: u64,
    /// `swarm.preempt`. Each preemption draws a number below 32, and happens only if that bit is set.
    pub preemptions: u32,
    /// `swarm.quirks`: spurious wake-ups, late timers, `EINTR` and ports in `TIME_WAIT`.
    pub has_quirks: bool,
    /// `swarm.overlap`: other threads run while one waits for the disk.
    pub overlaps_disk_calls: bool,
    /// `swarm.rests`: the client of an executable may have to wait for its next step.
    pub has_rests: bool,
    /// `swarm.omit`: the steps of an executable may never draw some of their values.
    pub omits_values: bool,
    /// `swarm.starts`: until it first talks, this incarnation depends only on its node, its disk and the time.
    pub shares_start: bool,
    /// These hold for actors too.
    pub disk: DiskGuarantees,
}

/// What disks guarantee on top of their profile.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct DiskGuarantees {
    /// `disk.sync_new_names`: the sync of a new file or directory also makes its name durable.
    pub syncs_new_names: bool,
    /// `disk.atomic_sectors`: a power loss leaves no garbage in a sector.
    pub has_atomic_sectors: bool,
    /// The file system whose guarantees the disk has, if `disk.profile` is that of a real one.
    pub linux: Option<LinuxFs>,
}

/// How the time of a disk call passes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum DiskTiming {
    /// The whole process waits for it.
    #[default]
    Blocking,
    /// The call takes effect at once, and the caller lets its thread wait afterwards.
    Deferred,
    /// The call takes effect at once, because its thread has already waited.
    Prepaid,
    /// An access to a mapped file. It takes no time, so a crash undoes all adjacent ones or none. It is never short, and
    /// fails only for lack of space or on a damaged sector.
    Cached,
    /// The same, for the simulator's own records. Reports do not show it, and no crash is aimed at it.
    Hidden,
}

/// What a machine tells a running program.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Notice {
    /// A planned stop begins, as with `SIGTERM`. The process halts when it is done, or is killed later.
    Terminate,
    /// A pause has ended, as with `SIGCONT`.
    Continued,
    /// The wall clock has jumped.
    ClockSet,
    /// Healing has repaired a hung disk, so the threads that wait for their disk calls go on now.
    DiskRecovered,
    /// The faults have ended for good.
    Healed,
    /// The node should run its command `finally`, for the first time or again.
    FinalCheck,
    /// [`Machine::extra_steps`] has grown.
    ExtraStep,
    /// The faults in force have ended before their time.
    Relieved,
    /// A child process is killed, as by the kernel for lack of memory.
    KillChild,
}
