//! Checks a file protocol exhaustively: all short sequences of operations, every crash point and every legal
//! state of the disk.
//!
//! Most crash bugs of file systems show up within three operations on a fresh file system (CrashMonkey and
//! ACE, OSDI 2018). The same method is applied here to protocols built on top of a file system. For each
//! sequence, shortest first, so that the first failure is a shortest one:
//!
//! 1. **Crash points.** Crash after each disk call of the last operation, and again once it is acknowledged.
//!    Earlier crash points were tried with the shorter sequence.
//! 2. **States.** Try the death of the process, which keeps the page cache, and every distinct state that a
//!    power loss may leave under the profile ([`kernel::disk::states`]).
//! 3. **Recovery.** Recover from each state and check what is read back.
//! 4. **Second crash.** Crash again at each point during that recovery and after it, recover from every state,
//!    and check again. What a recovery has read back must not be lost later.
//! 5. **One more operation.** After the recovery, do each operation once more and crash when it is acknowledged.
//!
//! In addition, one call per sequence that needs disk space may fail for lack of it; each such call is tried.
//!
//! A recovery depends only on the disk, and for some protocols on the boot, so each distinct state is recovered
//! only once. A combination of disk and model that was already checked is skipped.

mod disk;
mod explore;
mod restart;
mod subject;

pub use subject::Subject;

use contract::FileProtocol;
use kernel::Profile;
use serde::Serialize;

/// How thorough the search is.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// The length of the longest sequences, in operations.
    pub length: usize,
    /// The file system's guarantees, which decide what a power loss may leave.
    pub profile: Profile,
    /// The most states tried per crash point; omitted ones are counted.
    pub states_max: usize,
    /// Whether to also try sequences in which one call finds no disk space.
    pub refusals: bool,
}

impl Default for Options {
    fn default() -> Self {
        Options { length: 3, profile: Profile::PosixMin, states_max: 4_096, refusals: true }
    }
}

/// How much was tried.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Counts {
    /// Sequences of operations. Variants with a refused call count separately.
    pub sequences: u64,
    /// Crash points in the last operations of these sequences.
    pub points: u64,
    /// Distinct states after those crashes, summed over the crash points.
    pub states: u64,
    /// Distinct disk states from which a first recovery ran.
    pub recoveries: u64,
    /// States after a second crash: during a recovery, after it, or after one more operation.
    pub second: u64,
    /// States omitted because of [`Options::states_max`], up to 1,000 a crash point. If there are any, the certificate is incomplete.
    pub omitted: u64,
}

/// The result of a search.
#[derive(Clone, Debug)]
pub struct Report {
    /// How much was tried.
    pub counts: Counts,
    /// The first failure found, if any.
    pub failure: Option<Failure>,
}

/// A crash and its effect on the disk.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Crash {
    /// The kind of crash and where it happened, as a phrase.
    pub place: String,
    /// What a power loss did to each unsynced change; empty if there was none.
    pub changes: Vec<String>,
}

/// A failed check, with everything needed to understand it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Failure {
    /// The operations and their acknowledgements, in order.
    pub steps: Vec<String>,
    /// The crash after them; `None` if the check failed without one.
    pub crash: Option<Crash>,
    /// What happened between the two crashes: the result of the recovery, and one more operation, if any.
    pub then: Vec<String>,
    /// The second crash, if any.
    #[serde(rename = "second_crash")]
    pub second: Option<Crash>,
    /// What the last recovery read back, or its error.
    pub found: String,
    /// Why that is wrong.
    pub why: String,
}

/// Searches `protocol` until the first failure or to the end. Calls `tick` at intervals with the counts so far.
pub fn explore<P: FileProtocol>(protocol: &P, options: &Options, tick: &mut dyn FnMut(&Counts)) -> Report {
    explore::Explorer::new(protocol, options, tick).run(options.profile)
}
