//! The requests from and to a shadow.

use crate::event::Change;
use serde::{Deserialize, Serialize};

/// A shadow asks the host of a territory for the requests that it has got since the last time. The reply comes with the next one.
/// What is lost on the way is not sent again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reflect {
    /// The territory.
    pub territory: u32,
}
// `None`: this host does not have the territory.
component::request!(Reflect => Option<Vec<Reflected>> = "territory.reflect/1");

/// A request or reply at a host.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reflected {
    /// A client wants to change this subgraph.
    Write(u32, Change),
    /// A client reads.
    Read,
    /// A client was answered so many microseconds after its change had come.
    Answered(u64),
}

/// Asks a shadow what it thinks of the other log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Appraise;
component::request!(Appraise => Appraisal = "territory.appraise/1");

/// A shadow's measurements.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Appraisal {
    /// The territory.
    pub territory: u32,
    /// How many of the writes that the verdict needs were tried.
    pub writes: (u64, u64),
    /// How long writes take: now, and on the other log.
    pub write: (Spread, Spread),
    /// How long it takes to read an entry back from each log.
    pub read: (Spread, Spread),
    /// How long writes take there if nothing else is written, and if several logs are written at once.
    pub crowd: (Spread, Spread),
    /// Whether the territory may move there.
    pub verdict: Option<Result<(), Flaw>>,
}

/// Some durations, in microseconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Spread {
    /// Half of them were shorter.
    pub median: u64,
    /// 99 of 100 were shorter.
    pub p99: u64,
}

/// Why a territory may not move to another log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Flaw {
    /// Writes take too long.
    Slow,
    /// It cannot keep up with them.
    Behind,
    /// Writes wait for each other.
    Contended,
    /// Reading an entry back takes too long.
    SlowReads,
    /// It has stopped taking writes.
    Silent,
}

/// The word for a verdict.
pub fn word(verdict: Result<(), Flaw>) -> &'static str {
    match verdict {
        Ok(()) => "sound",
        Err(Flaw::Slow) => "slow",
        Err(Flaw::Behind) => "behind",
        Err(Flaw::Contended) => "contended",
        Err(Flaw::SlowReads) => "slow_reads",
        Err(Flaw::Silent) => "silent",
    }
}
