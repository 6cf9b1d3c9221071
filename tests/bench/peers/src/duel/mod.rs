//! The duel: which simulator finds a planted defect first?
//!
//! The log is that of workload B, with what it needs to survive faults: retries, deduplication and recovery. All
//! simulators run the same [`Node`] and the same [`Judge`]. Each adds a [`Host`] and the faults that it has.

mod judge;
mod node;
mod storm;

pub use judge::{Fact, Judge};
pub use node::{Entry, Host, Message, Node};
pub use storm::{Fault, Storm};

use std::process::ExitCode;
use std::time::Duration;

use serde::{Deserialize, Serialize};

/// All clients run on the node after the replicas.
pub const CLIENTS: u32 = 4;
/// How many records each client appends.
pub const SERIALS: u32 = 10;
/// How often a node looks for something to send again.
pub const TICK: Duration = Duration::from_millis(50);
/// How long faults begin.
pub const STORM: Duration = Duration::from_secs(2);
/// A run that has not finished by then has failed.
pub const END: Duration = Duration::from_secs(62);

/// A mistake that can be switched on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Defect {
    AppendsRetry,
    AnswersRetry,
    IgnoresIndex,
    SkipsLast,
    TrustsAnswer,
    ForgetsRequests,
    CommitsAtStart,
    SendsFirst,
    ConfirmsFirst,
    SkipsDirectory,
    SkipsChecksum,
    IgnoresErrors,
}

/// The defects, numbered from 1: five that the network brings out, three for a crash, four for a disk.
pub const DEFECTS: [(Defect, &str); 12] = [
    (Defect::AppendsRetry, "a repeated request is appended again"),
    (Defect::AnswersRetry, "a repeated request is answered before its commit"),
    (Defect::IgnoresIndex, "a follower stores a record that comes too early"),
    (Defect::SkipsLast, "the last record is never sent again"),
    (Defect::TrustsAnswer, "a client takes an old answer for the new one"),
    (Defect::ForgetsRequests, "a restarted leader recognises no request"),
    (Defect::CommitsAtStart, "a restarted leader counts its log as committed"),
    (Defect::SendsFirst, "the leader sends a record before it has stored it"),
    (Defect::ConfirmsFirst, "a follower confirms before it syncs"),
    (Defect::SkipsDirectory, "the directory is never synced"),
    (Defect::SkipsChecksum, "recovery does not check records"),
    (Defect::IgnoresErrors, "a failed write or sync is ignored"),
];

/// The search of one range of seeds.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Search {
    pub seeds: u64,
    pub processor_time: Duration,
    /// What was wrong with the last seed, if anything.
    pub failure: Option<String>,
}

/// The program of a contestant, if its arguments are `duel DEFECT RANGE MILLISECONDS`. Runs the seeds of that range until
/// one fails or the processor time is used up, and prints a [`Search`]. Defect 0 is none.
pub fn contest<R: FnMut(u64) -> Result<(), String>>(prepare: impl FnOnce(Option<Defect>) -> R) -> Option<ExitCode> {
    let mut arguments = std::env::args().skip(1);
    arguments.next().filter(|command| command == "duel")?;
    let numbers: Option<Vec<u64>> = arguments.map(|it| it.parse().ok()).collect();
    let Some(&[defect @ 0..=12, range, millis]) = numbers.as_deref() else {
        eprintln!("usage: duel DEFECT RANGE MILLISECONDS, with a defect from 1 to 12, or 0 for none");
        return Some(ExitCode::from(3));
    };
    let mut run = prepare((defect as usize).checked_sub(1).map(|nth| DEFECTS[nth].0));
    let (begun, mut search) = (processor_time(), Search { seeds: 0, processor_time: Duration::ZERO, failure: None });
    while search.failure.is_none() && search.processor_time < Duration::from_millis(millis) {
        search.failure = run(range * 1_000_000 + search.seeds).err();
        (search.seeds, search.processor_time) = (search.seeds + 1, processor_time() - begun);
    }
    println!("{}", serde_json::json!(search));
    Some(ExitCode::SUCCESS)
}

fn processor_time() -> Duration {
    let time = rustix::time::clock_gettime(rustix::time::ClockId::ProcessCPUTime);
    Duration::new(time.tv_sec as u64, time.tv_nsec as u32)
}
