//! What a run depends on besides its plan and its seed.

use crate::disk::profile::Profile;
use crate::fault::FaultSpec;
use crate::origin::Finder;
pub use crate::span::Span;

/// How the network behaves without faults.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NetworkSettings {
    /// One-way latency between two nodes.
    pub latency: Span,
    /// One-way latency between processes of one node.
    pub local: Span,
    /// How many messages fit into the buffer of a slow receiver.
    pub buffer: usize,
}

/// How a disk behaves without faults.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiskSettings {
    /// Time of one read.
    pub read: Span,
    /// Time of one write or directory operation, into the page cache.
    pub write: Span,
    /// Time of one sync.
    pub sync: Span,
    /// Bytes a node's disk can hold.
    pub capacity: u64,
    /// Files and directories a node's disk can hold.
    pub inodes: u64,
    /// What a power loss may leave of unsynced changes.
    pub profile: Profile,
    /// Whether directories can be synced. If not, the call fails with `EINVAL`.
    pub dir_sync: bool,
}

/// The settings of a run.
#[derive(Clone, Debug, PartialEq)]
pub struct Settings {
    /// The network.
    pub network: NetworkSettings,
    /// The disks.
    pub disk: DiskSettings,
    /// Number of availability zones; node `n` is in zone `n % zones`.
    pub zones: u32,
    /// The highest process id. After it, ids start again from 2, as with a small `pid_max`.
    pub pid_max: u32,
    /// Time from the end of a process to its next start by its supervisor.
    pub restart: Span,
    /// The faults and the operator's actions, by slot.
    pub faults: Vec<FaultSpec>,
    /// Whether `Context::choose` may return `true`.
    pub choices: bool,
    /// Panics of children whose message contains this go to their supervisors. All others end the run.
    pub expected_panic: Option<String>,
    /// About one message in this many travels as bytes through the codec; 0 for none. Rounded up to a power of two.
    pub codec_sample: u64,
    /// A run with more events than this counts as stuck in a loop; see [`crate::Progress::Exhausted`].
    pub events_max: u64,
    /// Events kept in the trace.
    pub trace_capacity: usize,
    /// Whether the trace also keeps each event's text. Slow, meant for reports. Never changes the run.
    pub narrate: bool,
    /// In narrated runs, finds out where in the program each effect was called.
    pub finder: Finder,
}

impl Default for Settings {
    fn default() -> Self {
        Settings {
            network: NetworkSettings { latency: Span::micros(500, 5_000), local: Span::micros(5, 50), buffer: 64 },
            disk: DiskSettings {
                read: Span::micros(5, 50),
                write: Span::micros(5, 50),
                sync: Span::micros(100, 2_000),
                capacity: 1 << 40,
                inodes: 1 << 20,
                profile: Profile::PosixMin,
                dir_sync: true,
            },
            zones: 1,
            pid_max: 4_096,
            restart: Span::millis(50, 500),
            faults: Vec::new(),
            choices: false,
            expected_panic: None,
            codec_sample: 64,
            events_max: u64::MAX,
            trace_capacity: 1024,
            narrate: false,
            finder: Finder::default(),
        }
    }
}
