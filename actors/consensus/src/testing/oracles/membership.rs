//! Changes of membership and leadership (C5): each takes effect at most once, and not after its operator has looked again.

use crate::fact::Fact;
use component::Oracle;
use component::oracle::{Promises, Violation};
use contract::{Observed, ProcessId};
use std::collections::BTreeMap;

/// Checks C5; see the module.
#[derive(Clone, Debug, Default)]
pub(crate) struct Membership {
    /// The requests that may still take effect, by ticket.
    open: BTreeMap<u64, Route>,
    requested: usize,
    accepted: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Route {
    operator: ProcessId,
    slot: u64,
}

impl Oracle for Membership {
    type Fact = Fact;
    const NAME: &'static str = "membership";
    const ABOUT: &'static str = "a late copy of a change of the routing service's members has no effect";
    const INVARIANTS: &'static [&'static str] = &["C5", Violation::MARKS];

    fn see(&mut self, fact: Fact, seen: &Observed) -> Result<(), Violation> {
        let operator = seen.process;
        match fact {
            Fact::Requested { ticket, slot } => {
                self.open.insert(ticket, Route { operator, slot });
                self.requested += 1;
            }
            Fact::Looked { slot } => self.open.retain(|_, route| *route != Route { operator, slot }),
            Fact::Accepted { ticket } => {
                self.accepted += 1;
                if self.open.remove(&ticket).is_none() {
                    let facts = format!("the change with ticket {ticket} was already done or given up");
                    return Err(Self::broken("C5", "late change took effect", facts));
                }
            }
        }
        Ok(())
    }

    fn counts(&self, fact: &Fact) -> bool {
        matches!(fact, Fact::Accepted { .. })
    }

    fn promises(&self) -> Option<Promises> {
        Some(Promises::new(self.requested, "requested", self.accepted, "accepted"))
    }
}
