//! For how long the faults really last, and the quiet times between them.
//!
//! An occurrence may take effect long after it has begun, as a crash does that waits for its victim to write.

use crate::span::Span;
use contract::NodeId;
use contract::machine::OutsideError;
use std::collections::BTreeMap;
use std::ops::Range;

/// What a long fault lasts. It begins beyond the usual timeouts, and ends beyond the 15 minutes for which TCP retries.
pub const LONG: Span = Span::millis(10_000, 1_200_000);

#[derive(Clone, Debug, Default)]
pub(crate) struct Outages {
    /// The latest effect of each slot.
    pub latest: BTreeMap<usize, Effect>,
    /// The length of the longest outage before those.
    pub longest: u64,
    /// No effect lasts beyond this time.
    pub until: u64,
    /// What is left of the long faults that were ended early, by the slot and the key of their decisions.
    pub shortened: BTreeMap<(u32, u64), u64>,
    /// Until then retries get ever rarer, as during a long fault.
    pub slow_retries_until: u64,
    /// No occurrence begins before this time.
    pub quiet_until: u64,
    /// The latest occurrence of each slot of the kind `outside_error`.
    pub outside_errors: BTreeMap<usize, ServiceFailure>,
}

#[derive(Clone, Debug)]
pub(crate) struct Effect {
    pub time: Range<u64>,
    pub is_outage: bool,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct ServiceFailure {
    pub node: NodeId,
    pub error: OutsideError,
    pub lasts: u64,
    /// `None` until a request has met it.
    pub until: Option<u64>,
}

impl Effect {
    pub fn outage(&self) -> u64 {
        if self.is_outage { self.time.end - self.time.start } else { 0 }
    }
}
