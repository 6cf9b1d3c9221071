//! Every fault kind with its name, description and usual strength.

use super::Family;
use crate::span::Span;

/// The catalogue entry of one fault kind.
pub(super) struct Entry {
    /// The name in scenario files.
    pub name: &'static str,
    /// A one-line description.
    pub about: &'static str,
    pub family: Family,
    /// Whether it destroys durable data: see [`FaultKind::damages`].
    pub damages: bool,
    /// Time from the start of the run, or from the end of an occurrence, to the next occurrence.
    pub every: Span,
    /// How long an occurrence lasts.
    pub lasts: Span,
    /// Probability per message or call, in parts per million; 0 if it has none.
    pub chance_ppm: u32,
    /// Size of the effect, such as a delay; zero if it has none.
    pub amount: Span,
}

/// The values of the fields that a kind leaves out.
const USUAL: Entry = Entry {
    name: "",
    about: "",
    family: Family::Process,
    damages: false,
    every: Span::millis(3_000, 20_000),
    lasts: Span::millis(1_000, 10_000),
    chance_ppm: 0,
    amount: Span::millis(0, 0),
};

/// Declares the variants of [`FaultKind`] together with their entries, so that the two cannot disagree.
macro_rules! catalogue {
    ($($(#[$doc:meta])* $kind:ident($name:literal, $family:expr) { $($field:ident: $value:expr,)* })*) => {
        /// A kind of fault. The book's chapter on faults says how a correct system reacts to each.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum FaultKind {
            $($(#[$doc])* $kind,)*
        }

        const KINDS: usize = [$($name),*].len();
        static ENTRIES: [Entry; KINDS] = [$(Entry { name: $name, family: $family, $($field: $value,)* ..USUAL }),*];

        impl FaultKind {
            /// Every kind, in the order of the book's table.
            pub const ALL: [FaultKind; KINDS] = [$(FaultKind::$kind),*];

            pub(super) fn entry(self) -> &'static Entry {
                &ENTRIES[self as usize]
            }
        }
    };
}

// A fault that has the keys and defaults of one of these kinds belongs in `variant.rs`.
catalogue! {
    /// One process of the target is killed; the page cache survives. Restarts after `lasts`.
    ProcessCrash("process_crash", Family::Process) {
        about: "a process is killed; the page cache survives",
        lasts: Span::millis(50, 3_000),
    }
    /// The target loses power: unsynced data is dropped, reordered or torn by sector. Boots after `lasts`.
    PowerLoss("power_loss", Family::Process) {
        about: "a node loses power; what was not synced is dropped, reordered or torn",
        lasts: Span::millis(50, 3_000),
    }
    /// The target's disk is full for `lasts`: ENOSPC on write (short first), fsync, rename and create.
    DiskFull("disk_full", Family::Storage) {
        about: "ENOSPC on write, fsync, rename and create until the fault ends",
        lasts: Span::millis(500, 10_000),
    }
    /// Reads and changes on the target fail with EIO with probability `chance` for `lasts`. Half
    /// of the failed changes (writes, creations, renames, unlinks) take effect anyway.
    DiskError("disk_error", Family::Storage) {
        about: "EIO on reads and changes; some failed changes still take effect",
        lasts: Span::millis(100, 3_000),
        chance_ppm: 100_000,
    }
    /// fsync on the target fails with EIO with probability `chance` for `lasts`. Half of the failed syncs
    /// made the data durable anyway; after the others it stays dirty, and a later sync can still write it.
    FsyncFailure("fsync_failure", Family::Storage) {
        about: "fsync fails with EIO; the data may or may not be durable",
        lasts: Span::millis(100, 3_000),
        chance_ppm: 300_000,
    }
    /// Messages touching the target are late by `amount` with probability `chance`.
    DelayTail("delay_tail", Family::Network) {
        about: "some messages are late",
        every: Span::millis(0, 5_000),
        chance_ppm: 10_000,
        amount: Span::millis(100, 5_000),
    }
    /// Messages touching the target are lost with probability `chance`.
    Loss("loss", Family::Network) {
        about: "some messages are lost",
        every: Span::millis(0, 5_000),
        chance_ppm: 50_000,
    }
    /// Messages touching the target arrive twice with probability `chance`.
    Duplication("duplication", Family::Network) {
        about: "some messages arrive twice",
        every: Span::millis(0, 5_000),
        chance_ppm: 50_000,
    }
    /// Messages touching the target are overtaken: held back by up to `amount` with probability `chance`.
    Reordering("reordering", Family::Network) {
        about: "some messages are overtaken by later ones",
        every: Span::millis(0, 5_000),
        chance_ppm: 100_000,
        amount: Span::millis(1, 100),
    }
    /// Messages touching the target arrive a second time after `amount` (seconds to minutes),
    /// with probability `chance`.
    LateReplay("late_replay", Family::Network) {
        about: "some messages arrive again much later",
        every: Span::millis(0, 5_000),
        chance_ppm: 20_000,
        amount: Span::millis(5_000, 60_000),
    }
    /// The target is cut off from its peers (every other node, or `peers`), both ways, for `lasts`.
    Partition("partition", Family::Network) {
        about: "a node is cut off from all others",
        every: Span::millis(2_000, 20_000),
        lasts: Span::millis(200, 10_000),
    }
    /// The target receives nothing from its peers, or they receive nothing from it (drawn), for `lasts`.
    OneWayPartition("one_way_partition", Family::Network) {
        about: "a node can send but not receive, or receive but not send",
        every: Span::millis(2_000, 20_000),
        lasts: Span::millis(200, 10_000),
    }
    /// The link between the target and one of its peers is cut while both reach the rest, for `lasts`.
    PartialPartition("partial_partition", Family::Network) {
        about: "two nodes cannot reach each other while both reach the rest",
        every: Span::millis(2_000, 20_000),
        lasts: Span::millis(200, 10_000),
    }
    /// All processes of the target are paused for `lasts` while its clocks keep running.
    Pause("pause", Family::Process) {
        about: "a node is paused while time passes for the others",
        lasts: Span::millis(100, 10_000),
    }
    /// The target's wall clock is off by up to `amount`, either way, for `lasts`.
    ClockSkew("clock_skew", Family::Clock) {
        about: "a node's wall clock is wrong",
        every: Span::millis(0, 10_000),
        lasts: Span::millis(5_000, 30_000),
        amount: Span::millis(10, 60_000),
    }
    /// The target's clocks run fast or slow by up to `chance` (a fraction) for `lasts`.
    ClockDrift("clock_drift", Family::Clock) {
        about: "a node's clocks run fast or slow",
        every: Span::millis(0, 10_000),
        lasts: Span::millis(5_000, 30_000),
        chance_ppm: 50_000,
    }
    /// Disk calls on the target take `amount` longer, with probability `chance`, for `lasts`.
    SlowDisk("slow_disk", Family::Storage) {
        about: "a node's disk calls take much longer",
        lasts: Span::millis(500, 10_000),
        chance_ppm: 300_000,
        amount: Span::millis(5, 500),
    }
    /// The target's file system is read-only for `lasts`: every change, and every sync with
    /// something to write, fails with EROFS.
    ReadOnly("read_only", Family::Storage) {
        about: "a node's file system is read-only until it is remounted",
        every: Span::millis(5_000, 30_000),
        lasts: Span::millis(200, 8_000),
    }
    /// Messages touching the target are held for the rest of the occurrence, and then arrive all at once.
    Clog("clog", Family::Network) {
        about: "messages are held back and then arrive all at once",
        every: Span::millis(2_000, 20_000),
        lasts: Span::millis(200, 8_000),
    }
    /// The target loses power and the contents of its disk. It returns with an empty disk after `lasts`.
    HostLoss("host_loss", Family::Process) {
        about: "a node loses its disk and returns empty",
        damages: true,
        every: Span::millis(10_000, 40_000),
        lasts: Span::millis(500, 10_000),
    }
    /// In each occurrence, the first fsync of each dirty file on the target fails with EIO and marks its pages
    /// clean. Later ones report success without writing them (fsyncgate). Reads still return the data until
    /// the power fails. Directories are affected too, except under the profiles of journaling file systems.
    FsyncLie("fsync_lie", Family::Storage) {
        about: "fsync fails once, then reports success with the pages lost",
        lasts: Span::millis(500, 5_000),
    }
    /// A disk call on the target hangs until the end of the occurrence, with probability `chance`.
    HungDisk("hung_disk", Family::Storage) {
        about: "disk calls do not return until the fault ends",
        every: Span::millis(5_000, 30_000),
        lasts: Span::millis(500, 15_000),
        chance_ppm: 200_000,
    }
    /// Creating a file or a directory on the target fails with ENOSPC for `lasts`, although bytes are free.
    /// (Each disk also has a limit on inodes, `DiskSettings::inodes`. Reaching it does not count as a fault.)
    InodeExhaustion("inode_exhaustion", Family::Storage) {
        about: "no new file can be created while writes succeed",
        lasts: Span::millis(500, 10_000),
    }
    /// Opening a file on the target fails with EMFILE with probability `chance` for `lasts`.
    TooManyOpen("too_many_open", Family::Storage) {
        about: "opening a file fails with EMFILE",
        lasts: Span::millis(500, 8_000),
        chance_ppm: 500_000,
    }
    /// Reads and writes on the target transfer only some of the bytes, at least one, with
    /// probability `chance` for `lasts`.
    ShortIo("short_io", Family::Storage) {
        about: "reads and writes transfer fewer bytes than asked",
        every: Span::millis(0, 5_000),
        chance_ppm: 200_000,
    }
    /// Flips one durable bit in each file of the target with probability `chance`. The bit stays
    /// flipped until it is overwritten. Fires when a read covers it.
    BitRot("bit_rot", Family::Storage) {
        about: "bits of durable data flip at rest",
        damages: true,
        every: Span::millis(5_000, 30_000),
        lasts: Span::millis(500, 3_000),
        chance_ppm: 300_000,
    }
    /// Makes one durable sector in each file of the target unreadable with probability `chance`:
    /// reads fail with EIO until the whole sector is overwritten. Fires when a read covers it.
    LatentError("latent_error", Family::Storage) {
        about: "a sector cannot be read until it is written over",
        damages: true,
        every: Span::millis(5_000, 30_000),
        lasts: Span::millis(500, 3_000),
        chance_ppm: 300_000,
    }
    /// A write on the target goes, with probability `chance`, to another sector of the same file or of another file
    /// of the same process. The intended range keeps its old contents, and the file grows as if it had been written.
    MisdirectedWrite("misdirected_write", Family::Storage) {
        about: "a write lands in the wrong place and reports success",
        damages: true,
        every: Span::millis(5_000, 30_000),
        lasts: Span::millis(200, 3_000),
        chance_ppm: 50_000,
    }
    /// A read on the target returns, with probability `chance`, the bytes of another sector, of
    /// the same file or of another file of the same process. Fires if they differ.
    MisdirectedRead("misdirected_read", Family::Storage) {
        about: "a read returns data from the wrong place",
        every: Span::millis(5_000, 30_000),
        lasts: Span::millis(200, 3_000),
        chance_ppm: 50_000,
    }
    /// A write on the target never becomes durable, with probability `chance`, although fsync reports
    /// success. From that fsync on, the node counts as damaged. Fires when a power loss drops the write.
    PhantomWrite("phantom_write", Family::Storage) {
        about: "a write reports success and never reaches the disk",
        damages: true,
        every: Span::millis(5_000, 30_000),
        lasts: Span::millis(200, 3_000),
        chance_ppm: 50_000,
    }
    /// The target and about half of all nodes are clogged one by one in the first half of the occurrence,
    /// and released in another order in the second. With a wider scope, they are chosen from its victims.
    Swizzle("swizzle", Family::Network) {
        about: "several nodes are clogged one after the other and freed in another order",
        every: Span::millis(5_000, 20_000),
        lasts: Span::millis(500, 5_000),
    }
    /// Breaks the target's connections to one of its peers, or to all (drawn). Messages in flight
    /// are lost, the last one in the middle of its frame. Later messages use new connections.
    Reset("reset", Family::Network) {
        about: "a connection breaks inside a frame",
        every: Span::millis(1_000, 10_000),
        lasts: Span::millis(1, 500),
    }
    /// One direction of one of the target's links (drawn) is dead, and the sender notices only when the
    /// connection times out at the end of the occurrence. The first messages fill the send buffer and
    /// are lost with it. Later ones wait for the next connection and arrive stale. A one-way partition,
    /// by contrast, loses all messages of all peers, including those in flight when it begins.
    HalfOpen("half_open", Family::Network) {
        about: "one end of a connection is gone and the other does not know",
        lasts: Span::millis(500, 10_000),
    }
    /// Processes of the target take `amount` longer for each message. Messages that do not fit
    /// into their receive buffers meanwhile are lost.
    SlowReceiver("slow_receiver", Family::Network) {
        about: "a node reads slowly and its bounded buffers overflow",
        lasts: Span::millis(500, 5_000),
        amount: Span::millis(1, 50),
    }
    /// Like `pause`, but messages in flight from the target to other nodes are also held back
    /// until it resumes. If it dies first, they are never sent.
    Zombie("zombie", Family::Process) {
        about: "a node is paused and resumes with its queued sends intact",
        every: Span::millis(5_000, 20_000),
        lasts: Span::millis(1_000, 15_000),
    }
    /// Restarts the target's processes in their other build, if they have one, on the existing
    /// files, and rolls them back at the end, except in the variant `stays`. Messages travel as bytes from then on.
    /// Fires for each restart, and for each message that one build refuses from the other.
    VersionSkew("version_skew", Family::Process) {
        about: "a node runs another build for a while, then is rolled back",
        every: Span::millis(5_000, 20_000),
        lasts: Span::millis(1_000, 15_000),
    }
    /// The target's wall clock jumps by up to `amount`, either way, or to just before the seconds
    /// overflow 31 or 32 bits. It is corrected after `lasts`.
    ClockJump("clock_jump", Family::Clock) {
        about: "a node's wall clock jumps, in half of the cases to 2038 or 2106",
        amount: Span::millis(1_000, 86_400_000),
    }
    /// The target's wall clock is frozen for `lasts` while its monotonic clock keeps running.
    ClockFreeze("clock_freeze", Family::Clock) {
        about: "a node's wall clock is frozen",
        lasts: Span::millis(500, 10_000),
    }
    /// The target's wall clock repeats one second, or smears it over the occurrence (drawn).
    LeapSecond("leap_second", Family::Clock) {
        about: "a second is repeated or smeared",
        lasts: Span::millis(2_000, 20_000),
    }
    /// One of several processes of a kind on the target (`worker-0`, `worker-1`) ends and never
    /// restarts, not even after healing. The last of its kind is spared.
    ProcessLoss("process_loss", Family::Process) {
        about: "one of several processes of a kind ends for good while another runs on",
        every: Span::millis(3_000, 30_000),
        lasts: Span::millis(1, 1),
    }
    /// The target's processes are split between two users (drawn) for `lasts`. Of another user's
    /// process, the process table shows only that it is running. Fires when a process looks one up.
    OtherUsers("other_users", Family::Process) {
        about: "processes of one machine run as different users and cannot inspect each other",
        every: Span::millis(0, 10_000),
        lasts: Span::millis(2_000, 20_000),
    }
    /// A running child of one of the target's processes fails between two of its events. Its supervisor decides what follows.
    ChildCrash("child_crash", Family::Process) {
        about: "a child actor fails; its supervisor decides what follows",
        every: Span::millis(10, 2_000),
        lasts: Span::millis(1, 1),
    }
    /// All targets are missing at the start of the run. Each occurrence lets its target join, and healing lets the rest.
    NodeJoin("node_join", Family::Process) {
        about: "a node that was missing since the start joins",
        lasts: Span::millis(1, 1),
    }
    /// The target leaves with its disk and never returns, not even after healing.
    NodeLeave("node_leave", Family::Process) {
        about: "a node leaves for good, with its disk",
        damages: true,
        lasts: Span::millis(1, 1),
    }
    /// The target is slow but alive: each message takes `amount` longer to handle and, with probability
    /// `chance`, so do its disk calls and the messages on its links.
    SlowMachine("slow_machine", Family::Process) {
        about: "a node is slow but alive, in processor, disk and network at once",
        chance_ppm: 1_000_000,
        amount: Span::millis(1, 20),
    }
    /// The target, an outside service, fails its next request and all others for `lasts`. Each occurrence draws how.
    OutsideError("outside_error", Family::Process) {
        about: "an outside service refuses requests, fails after taking effect, or holds its replies",
        lasts: Span::millis(100, 10_000),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_order_is_that_of_the_enum_and_names_are_unique() {
        for (place, kind) in FaultKind::ALL.into_iter().enumerate() {
            let entry = kind.entry();
            assert_eq!(kind as usize, place);
            assert_eq!(FaultKind::from_name(entry.name), Some(kind));
            assert!(entry.every.least <= entry.every.most && entry.lasts.least <= entry.lasts.most);
        }
    }
}
