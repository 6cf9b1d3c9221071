//! Refusals that only the leader can decide, such as for lack of space.
//!
//! It cannot just answer: the write may be a retry of one that succeeded, or a late copy may still succeed. So it logs a
//! substitute under the same id, which the store of every release refuses. The session then keeps the first result.

use crate::rcs::Limits;
use crate::rcs::limits::{NO_SPACE, NOT_UPGRADED};
use crate::rcs::message::{Answer, Operation, Refusal};

/// Why the leader refuses a write. The numbers are stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Reason {
    NoSpace = 0,
    /// Only stored sessions, and leaders of 0.1.2, have it.
    NotUpgraded = 1,
}

impl Reason {
    /// A client's own request for such a lease never reaches the log.
    pub(super) fn substitute(self) -> Operation {
        Operation::Grant { ttl_ms: u64::MAX - self as u64 }
    }
}

/// Replaces the refusal of a substitute with the real reason.
pub(super) fn explained(answer: Answer) -> Answer {
    let Answer::Refused(refusal @ Refusal::Invalid(_)) = &answer else { return answer };
    for (reason, text) in [(Reason::NoSpace, NO_SPACE), (Reason::NotUpgraded, NOT_UPGRADED)] {
        if Limits::default().check(&reason.substitute()).as_ref() == Err(refusal) {
            return Answer::Refused(Refusal::Invalid(text.to_owned()));
        }
    }
    answer
}
