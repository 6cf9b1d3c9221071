//! What `list faults` and the book say about each fault, beyond the one line that reports quote.

use kernel::FaultKind;
use scenario::units::{show_ppm, show_span};

/// The default of each key that sets the fault's timing or strength.
pub fn defaults(kind: FaultKind) -> Vec<(&'static str, String)> {
    let (usual, fault) = (kind.usual(Vec::new()), kind.usual_fault());
    let mut defaults = vec![("every", show_span(usual.every)), ("lasts", show_span(usual.lasts))];
    if fault.chance_ppm > 0 {
        defaults.push(("chance", show_ppm(fault.chance_ppm.into())));
    }
    if !fault.amount.most.is_zero() {
        defaults.push(("amount", show_span(fault.amount)));
    }
    defaults
}

/// The sentences that follow [`FaultKind::about`], if that leaves something out.
pub fn details(kind: FaultKind) -> Option<&'static str> {
    use FaultKind as F;
    Some(match kind {
        F::ProcessCrash => "It restarts after `lasts`.",
        F::PowerLoss => "`disk.profile` decides what can survive. The node boots after `lasts`.",
        F::ProcessLoss => "It does not return even after healing. The last process of its kind is spared.",
        F::NodeJoin => "All targets start absent. One joins at each occurrence, and the rest at healing.",
        F::OtherUsers => "The process table shows only that the other user's process is running.",
        F::SlowMachine => "It combines `slow_receiver`, `slow_disk` and `delay_tail`.",
        F::VersionSkew => {
            "It needs a role with an `other_build`, or an executable with an `other_path`, `other_command` or `other_image`."
        }
        F::OutsideError => "It begins with the service's next request. A scenario with other faults has it by default.",
        F::DiskFull => "Writes are short before they fail. Deleting files does not help.",
        F::ReadOnly => "Changes fail with EROFS.",
        F::FsyncLie => "Reads return the data until the power fails. Under `posix-min`, it affects directories too.",
        F::ShortIo => "Each call transfers at least one byte.",
        F::BitRot | F::LatentError => "`chance` applies to each file. It takes effect when a read covers the damage.",
        F::PhantomWrite => "It takes effect when a power loss drops the write.",
        F::Reset => "Messages in flight are lost.",
        F::HalfOpen => "Messages in flight arrive, the next `network.buffer` are lost, and later ones wait.",
        F::SlowReceiver => "Each message takes `amount` longer, and those beyond `network.buffer` are lost.",
        F::ClockSkew => "It is off by up to `amount`, in either direction.",
        F::ClockJump => "32-bit seconds overflow in those years. Other jumps are up to `amount` either way.",
        F::ClockDrift => "`chance` is the largest drift, capped below 0.5. Timers drift too.",
        _ => return None,
    })
}

/// Completes the sentence "A correct system ...".
pub fn expected(kind: FaultKind) -> &'static str {
    use FaultKind as F;
    match kind {
        F::ProcessCrash => "recovers from its files",
        F::PowerLoss => "syncs the file and its directory before it acknowledges a write",
        F::ProcessLoss => "lets the other processes take over",
        F::ChildCrash => "follows its supervision policy",
        F::Pause => "notices that its leases have expired",
        F::Zombie => "rejects messages from old epochs",
        F::NodeJoin => "works with and without the node",
        F::NodeLeave => "moves the node's work elsewhere",
        F::HostLoss => "restores the data from replicas",
        F::OtherUsers => "treats a process that it may not inspect as alive",
        F::SlowMachine => "does not wait for its slowest node",
        F::VersionSkew => "reads the other build's data, and rejects what it does not know",
        F::OutsideError => "checks each status, and retries with an idempotency key",
        F::DiskFull | F::InodeExhaustion | F::ReadOnly => {
            "keeps its data, acknowledges nothing that it cannot store, and resumes later"
        }
        F::TooManyOpen => "keeps its files open, and retries",
        F::DiskError => "checks what happened before it retries, or halts",
        F::FsyncFailure | F::FsyncLie => "writes the data again, or halts",
        F::ShortIo => "continues with the remaining bytes",
        F::SlowDisk => "does not mistake a slow node for a dead one",
        F::HungDisk => "fails over, and distrusts its old state when the call returns",
        F::BitRot => "verifies checksums, and repairs the data from a replica",
        F::LatentError => "does not mistake unreadable data for missing data",
        F::MisdirectedWrite | F::MisdirectedRead => "stores the location and version of each block in the block",
        F::PhantomWrite => "compares its data with a replica after a power loss",
        F::Loss => "retries",
        F::DelayTail => "does not assume that a late message is lost",
        F::Duplication | F::LateReplay => "applies each message once",
        F::Reordering => "does not depend on the order of messages",
        F::Partition => "does not let an isolated node decide alone",
        F::OneWayPartition => "does not assume that a silent node is dead",
        F::PartialPartition => "does not flap between leaders",
        F::Clog => "survives a burst of stale messages",
        F::Swizzle => "copes with peers that are out of date",
        F::Reset => "ignores partial frames",
        F::HalfOpen => "waits for a reply, and does not trust a successful send",
        F::SlowReceiver => "limits the number of unanswered messages",
        F::ClockSkew => "does not order events by the wall clock",
        F::ClockJump => "does not order events by the wall clock, or keep seconds in 32 bits",
        F::ClockFreeze => "measures durations with the monotonic clock",
        F::LeapSecond => "allows equal timestamps",
        F::ClockDrift => "leaves a margin in its timeouts",
    }
}
