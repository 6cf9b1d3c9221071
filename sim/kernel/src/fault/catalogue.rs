//! Every fault kind with its name, description and usual strength.

use super::{Family, FaultKind};
use crate::span::Span;

/// The catalogue entry of one fault kind.
pub struct Entry {
    pub kind: FaultKind,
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

/// Defaults that most kinds share.
const USUAL: Entry = Entry {
    kind: FaultKind::ProcessCrash,
    name: "",
    about: "",
    family: Family::Process,
    damages: false,
    every: Span::millis(3_000, 20_000),
    lasts: Span::millis(1_000, 10_000),
    chance_ppm: 0,
    amount: Span::millis(0, 0),
};

/// How many kinds there are.
pub const KINDS: usize = 45;

/// In the order of the enum.
pub static CATALOGUE: [Entry; KINDS] = [
    Entry {
        kind: FaultKind::ProcessCrash,
        name: "process_crash",
        about: "a process is killed; the page cache survives",
        family: Family::Process,
        lasts: Span::millis(50, 3_000),
        ..USUAL
    },
    Entry {
        kind: FaultKind::PowerLoss,
        name: "power_loss",
        about: "a node loses power; what was not synced is dropped, reordered or torn",
        family: Family::Process,
        lasts: Span::millis(50, 3_000),
        ..USUAL
    },
    Entry {
        kind: FaultKind::DiskFull,
        name: "disk_full",
        about: "ENOSPC on write, fsync, rename and create until relief",
        family: Family::Storage,
        lasts: Span::millis(500, 10_000),
        ..USUAL
    },
    Entry {
        kind: FaultKind::DiskError,
        name: "disk_error",
        about: "EIO on reads and changes; some of the changes are made all the same",
        family: Family::Storage,
        lasts: Span::millis(100, 3_000),
        chance_ppm: 100_000,
        ..USUAL
    },
    Entry {
        kind: FaultKind::FsyncFailure,
        name: "fsync_failure",
        about: "fsync fails with EIO; perhaps nothing became durable",
        family: Family::Storage,
        lasts: Span::millis(100, 3_000),
        chance_ppm: 300_000,
        ..USUAL
    },
    Entry {
        kind: FaultKind::DelayTail,
        name: "delay_tail",
        about: "some messages are late",
        family: Family::Network,
        damages: false,
        every: Span::millis(0, 5_000),
        lasts: Span::millis(1_000, 10_000),
        chance_ppm: 10_000,
        amount: Span::millis(100, 5_000),
    },
    Entry {
        kind: FaultKind::Loss,
        name: "loss",
        about: "some messages are lost",
        family: Family::Network,
        every: Span::millis(0, 5_000),
        chance_ppm: 50_000,
        ..USUAL
    },
    Entry {
        kind: FaultKind::Duplication,
        name: "duplication",
        about: "some messages arrive twice",
        family: Family::Network,
        every: Span::millis(0, 5_000),
        chance_ppm: 50_000,
        ..USUAL
    },
    Entry {
        kind: FaultKind::Reordering,
        name: "reordering",
        about: "some messages are overtaken by later ones",
        family: Family::Network,
        damages: false,
        every: Span::millis(0, 5_000),
        lasts: Span::millis(1_000, 10_000),
        chance_ppm: 100_000,
        amount: Span::millis(1, 100),
    },
    Entry {
        kind: FaultKind::LateReplay,
        name: "late_replay",
        about: "some messages arrive again much later",
        family: Family::Network,
        damages: false,
        every: Span::millis(0, 5_000),
        lasts: Span::millis(1_000, 10_000),
        chance_ppm: 20_000,
        amount: Span::millis(5_000, 60_000),
    },
    Entry {
        kind: FaultKind::Partition,
        name: "partition",
        about: "a node is cut off from all others",
        family: Family::Network,
        every: Span::millis(2_000, 20_000),
        lasts: Span::millis(200, 10_000),
        ..USUAL
    },
    Entry {
        kind: FaultKind::OneWayPartition,
        name: "one_way_partition",
        about: "a node can send but not hear, or hear but not send",
        family: Family::Network,
        every: Span::millis(2_000, 20_000),
        lasts: Span::millis(200, 10_000),
        ..USUAL
    },
    Entry {
        kind: FaultKind::PartialPartition,
        name: "partial_partition",
        about: "two nodes cannot reach each other while both reach the rest",
        family: Family::Network,
        every: Span::millis(2_000, 20_000),
        lasts: Span::millis(200, 10_000),
        ..USUAL
    },
    Entry {
        kind: FaultKind::Pause,
        name: "pause",
        about: "a node stands still while time passes for the others",
        family: Family::Process,
        lasts: Span::millis(100, 10_000),
        ..USUAL
    },
    Entry {
        kind: FaultKind::ClockSkew,
        name: "clock_skew",
        about: "a node's wall clock is wrong",
        family: Family::Clock,
        every: Span::millis(0, 10_000),
        lasts: Span::millis(5_000, 30_000),
        amount: Span::millis(10, 60_000),
        ..USUAL
    },
    Entry {
        kind: FaultKind::ClockDrift,
        name: "clock_drift",
        about: "a node's clocks run fast or slow",
        family: Family::Clock,
        every: Span::millis(0, 10_000),
        lasts: Span::millis(5_000, 30_000),
        chance_ppm: 50_000,
        ..USUAL
    },
    Entry {
        kind: FaultKind::SlowDisk,
        name: "slow_disk",
        about: "a node's disk calls take much longer",
        family: Family::Storage,
        lasts: Span::millis(500, 10_000),
        chance_ppm: 300_000,
        amount: Span::millis(5, 500),
        ..USUAL
    },
    Entry {
        kind: FaultKind::ReadOnly,
        name: "read_only",
        about: "a node's file system is read-only until it is mounted anew",
        family: Family::Storage,
        every: Span::millis(5_000, 30_000),
        lasts: Span::millis(200, 8_000),
        ..USUAL
    },
    Entry {
        kind: FaultKind::Clog,
        name: "clog",
        about: "messages are held back and then arrive all at once",
        family: Family::Network,
        every: Span::millis(2_000, 20_000),
        lasts: Span::millis(200, 8_000),
        ..USUAL
    },
    Entry {
        kind: FaultKind::HostLoss,
        name: "host_loss",
        about: "a node loses its disk and returns empty",
        family: Family::Process,
        damages: true,
        every: Span::millis(10_000, 40_000),
        lasts: Span::millis(500, 10_000),
        ..USUAL
    },
    Entry {
        kind: FaultKind::FsyncLie,
        name: "fsync_lie",
        about: "fsync fails once, then reports success with the pages lost",
        family: Family::Storage,
        lasts: Span::millis(500, 5_000),
        ..USUAL
    },
    Entry {
        kind: FaultKind::HungDisk,
        name: "hung_disk",
        about: "disk calls do not return until relief",
        family: Family::Storage,
        every: Span::millis(5_000, 30_000),
        lasts: Span::millis(500, 15_000),
        chance_ppm: 200_000,
        ..USUAL
    },
    Entry {
        kind: FaultKind::InodeExhaustion,
        name: "inode_exhaustion",
        about: "no new file can be created while writes succeed",
        family: Family::Storage,
        lasts: Span::millis(500, 10_000),
        ..USUAL
    },
    Entry {
        kind: FaultKind::TooManyOpen,
        name: "too_many_open",
        about: "opening a file fails with EMFILE",
        family: Family::Storage,
        lasts: Span::millis(500, 8_000),
        chance_ppm: 500_000,
        ..USUAL
    },
    Entry {
        kind: FaultKind::ShortIo,
        name: "short_io",
        about: "reads and writes transfer fewer bytes than asked",
        family: Family::Storage,
        every: Span::millis(0, 5_000),
        chance_ppm: 200_000,
        ..USUAL
    },
    Entry {
        kind: FaultKind::BitRot,
        name: "bit_rot",
        about: "bits of durable data flip at rest",
        family: Family::Storage,
        damages: true,
        every: Span::millis(5_000, 30_000),
        lasts: Span::millis(500, 3_000),
        chance_ppm: 300_000,
        amount: Span::millis(0, 0),
    },
    Entry {
        kind: FaultKind::LatentError,
        name: "latent_error",
        about: "a sector cannot be read until it is written over",
        family: Family::Storage,
        damages: true,
        every: Span::millis(5_000, 30_000),
        lasts: Span::millis(500, 3_000),
        chance_ppm: 300_000,
        amount: Span::millis(0, 0),
    },
    Entry {
        kind: FaultKind::MisdirectedWrite,
        name: "misdirected_write",
        about: "a write lands in the wrong place and reports success",
        family: Family::Storage,
        damages: true,
        every: Span::millis(5_000, 30_000),
        lasts: Span::millis(200, 3_000),
        chance_ppm: 50_000,
        amount: Span::millis(0, 0),
    },
    Entry {
        kind: FaultKind::MisdirectedRead,
        name: "misdirected_read",
        about: "a read returns what another place holds",
        family: Family::Storage,
        every: Span::millis(5_000, 30_000),
        lasts: Span::millis(200, 3_000),
        chance_ppm: 50_000,
        ..USUAL
    },
    Entry {
        kind: FaultKind::PhantomWrite,
        name: "phantom_write",
        about: "a write reports success and never reaches the disk",
        family: Family::Storage,
        damages: true,
        every: Span::millis(5_000, 30_000),
        lasts: Span::millis(200, 3_000),
        chance_ppm: 50_000,
        amount: Span::millis(0, 0),
    },
    Entry {
        kind: FaultKind::Swizzle,
        name: "swizzle",
        about: "several nodes are clogged one after the other and freed in another order",
        family: Family::Network,
        every: Span::millis(5_000, 20_000),
        lasts: Span::millis(500, 5_000),
        ..USUAL
    },
    Entry {
        kind: FaultKind::Reset,
        name: "reset",
        about: "a connection breaks inside a frame",
        family: Family::Network,
        every: Span::millis(1_000, 10_000),
        lasts: Span::millis(1, 500),
        ..USUAL
    },
    Entry {
        kind: FaultKind::HalfOpen,
        name: "half_open",
        about: "one end of a connection is gone and the other does not know",
        family: Family::Network,
        lasts: Span::millis(500, 10_000),
        ..USUAL
    },
    Entry {
        kind: FaultKind::SlowReceiver,
        name: "slow_receiver",
        about: "a node reads slowly and its bounded buffers overflow",
        family: Family::Network,
        lasts: Span::millis(500, 5_000),
        amount: Span::millis(1, 50),
        ..USUAL
    },
    Entry {
        kind: FaultKind::Zombie,
        name: "zombie",
        about: "a node stands still and resumes with its queued sends intact",
        family: Family::Process,
        every: Span::millis(5_000, 20_000),
        lasts: Span::millis(1_000, 15_000),
        ..USUAL
    },
    Entry {
        kind: FaultKind::VersionSkew,
        name: "version_skew",
        about: "a node runs another build for a while, then is rolled back",
        family: Family::Process,
        every: Span::millis(5_000, 20_000),
        lasts: Span::millis(1_000, 15_000),
        ..USUAL
    },
    Entry {
        kind: FaultKind::ClockJump,
        name: "clock_jump",
        about: "a node's wall clock jumps, and half of the time far",
        family: Family::Clock,
        amount: Span::millis(1_000, 86_400_000),
        ..USUAL
    },
    Entry {
        kind: FaultKind::ClockFreeze,
        name: "clock_freeze",
        about: "a node's wall clock stands still",
        family: Family::Clock,
        lasts: Span::millis(500, 10_000),
        ..USUAL
    },
    Entry {
        kind: FaultKind::LeapSecond,
        name: "leap_second",
        about: "a second is repeated or smeared",
        family: Family::Clock,
        lasts: Span::millis(2_000, 20_000),
        ..USUAL
    },
    Entry {
        kind: FaultKind::ProcessLoss,
        name: "process_loss",
        about: "one of several processes of a kind ends for good while another runs on",
        family: Family::Process,
        every: Span::millis(3_000, 30_000),
        lasts: Span::millis(1, 1),
        ..USUAL
    },
    Entry {
        kind: FaultKind::OtherUsers,
        name: "other_users",
        about: "processes of one machine may not know more of each other than that they run",
        family: Family::Process,
        every: Span::millis(0, 10_000),
        lasts: Span::millis(2_000, 20_000),
        ..USUAL
    },
    Entry {
        kind: FaultKind::ChildCrash,
        name: "child_crash",
        about: "a child actor fails; its supervisor decides what follows",
        every: Span::millis(10, 2_000),
        lasts: Span::millis(1, 1),
        ..USUAL
    },
    Entry {
        kind: FaultKind::NodeJoin,
        name: "node_join",
        about: "a node that was missing since the start joins",
        lasts: Span::millis(1, 1),
        ..USUAL
    },
    Entry {
        kind: FaultKind::NodeLeave,
        name: "node_leave",
        about: "a node leaves for good, with its disk",
        damages: true,
        lasts: Span::millis(1, 1),
        ..USUAL
    },
    Entry {
        kind: FaultKind::SlowMachine,
        name: "slow_machine",
        about: "a node is slow but alive, in processor, disk and network at once",
        chance_ppm: 1_000_000,
        amount: Span::millis(1, 20),
        ..USUAL
    },
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_order_is_that_of_the_enum_and_names_are_unique() {
        for (place, entry) in CATALOGUE.iter().enumerate() {
            assert_eq!((entry.kind as usize, FaultKind::ALL[place]), (place, entry.kind));
            assert_eq!(FaultKind::from_name(entry.name), Some(entry.kind));
            assert!(entry.every.least <= entry.every.most && entry.lasts.least <= entry.lasts.most);
        }
    }
}
