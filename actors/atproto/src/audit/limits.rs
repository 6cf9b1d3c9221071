//! The bounds on the audit's memory.
//!
//! They are part of the meaning of `audit.log`: with lower ones than its writer had, a replay could forget an event before its
//! match. A simulated run has the same ones throughout.

use contract::{Actor, Context, limit};

/// The audit remembers this many of the relay's events that the mesh has not seen, which is how far the mesh may lag.
const UNMATCHED_MAX: usize = 100_000;
/// The number of accounts whose [`Span`](super::recent::Span) is remembered.
const SPANS_MAX: usize = 10_000;
/// The number of accounts whose [`Doubt`](super::doubts::Doubt) is remembered.
pub(super) const DOUBTS_MAX: usize = 100_000;
/// The report lists this many hidden events, and as many other missing ones. Earlier ones are only counted.
const KEPT: usize = 10_000;

/// The limits in this run. The default is that of production.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Limits {
    pub unmatched_max: usize,
    pub spans_max: usize,
    pub kept: usize,
}

impl Default for Limits {
    fn default() -> Limits {
        Limits { unmatched_max: UNMATCHED_MAX, spans_max: SPANS_MAX, kept: KEPT }
    }
}

impl Limits {
    pub(super) fn of<A: Actor>(ctx: &mut Context<'_, A>) -> Limits {
        Limits {
            unmatched_max: limit!(ctx, UNMATCHED_MAX, 8),
            spans_max: limit!(ctx, SPANS_MAX, 2),
            kept: limit!(ctx, KEPT, 2),
        }
    }
}
