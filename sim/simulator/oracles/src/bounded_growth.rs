//! Bounded growth (BOUND): gauges stay below their limits, and go back down when the system is at rest.
//!
//! A limit may include a lower one for the system at `rest`. The run then waits until the gauges
//! of all processes are that low; it is a violation if they never are. This finds leaks: files
//! never unlinked, dead sessions never dropped. A process that ended has no gauges until it
//! reports some again. A new limit replaces the old one. Gauges without a limit are not checked.
//!
//! After "The Power of Ten" (Holzmann 2006), rules 2 and 3: everything has a bound, and the
//! bound is checked. Checking a fact takes time linear in the number of processes with that
//! gauge; the end of a process, linear in the number of gauges.

use component::Oracle;
use component::oracle::{Promises, Violation, name_of};
use contract::{Observed, ProcessId};
use std::collections::BTreeMap;

component::facts! {
    /// Facts about a quantity.
    pub enum Fact {
        /// By any process, usually at boot: the limit now holds in every process.
        Limited { name: String, limit: u64, rest: Option<u64> } = "gauge.limit",
        /// By the process that is measured, now and then: queue lengths, open files, bytes.
        Measured { name: String, value: u64 } = "gauge",
    }
}

/// The oracle; see the module documentation.
#[derive(Clone, Debug, Default)]
pub struct BoundedGrowth {
    limits: BTreeMap<String, Limit>,
    /// The newest value by name and process.
    gauges: BTreeMap<String, BTreeMap<ProcessId, Gauge>>,
}

#[derive(Clone, Copy, Debug)]
struct Limit {
    most: u64,
    rest: Option<u64>,
    event: u64,
}

#[derive(Clone, Copy, Debug)]
struct Gauge {
    value: u64,
    event: u64,
}

/// A gauge that is above a bound.
struct Excess {
    description: String,
    bound: u64,
    events: [u64; 2],
}

impl BoundedGrowth {
    /// The first gauge of this name that is above the bound which `select` takes from its limit.
    fn excess(&self, name: &str, select: fn(&Limit) -> Option<u64>) -> Option<Excess> {
        let limit = self.limits.get(name)?;
        let bound = select(limit)?;
        let (process, gauge) = self.gauges.get(name)?.iter().find(|(_, gauge)| gauge.value > bound)?;
        let description = format!("{name} is {} in {}", gauge.value, name_of(*process));
        Some(Excess { description, bound, events: [limit.event, gauge.event] })
    }

    fn excess_at_rest(&self) -> Option<Excess> {
        self.limits.keys().find_map(|name| self.excess(name, |limit| limit.rest))
    }
}

impl Oracle for BoundedGrowth {
    type Fact = Fact;
    const NAME: &'static str = "bounded_growth";
    const ABOUT: &'static str = "gauges stay within their limits, and return to their resting levels";
    const INVARIANTS: &'static [&'static str] = &["BOUND", Violation::MARKS];
    const BY_ACTOR: bool = true;

    fn see(&mut self, fact: Fact, seen: &Observed) -> Result<(), Violation> {
        let name = match fact {
            Fact::Limited { limit, rest: Some(rest), .. } if rest > limit => {
                return Err(Self::invalid_fact(seen, "`rest` is above `limit`"));
            }
            Fact::Limited { name, limit, rest } => {
                self.limits.insert(name.clone(), Limit { most: limit, rest, event: seen.event });
                name
            }
            Fact::Measured { name, value } => {
                self.gauges.entry(name.clone()).or_default().insert(seen.process, Gauge { value, event: seen.event });
                name
            }
        };
        let Some(excess) = self.excess(&name, |limit| Some(limit.most)) else { return Ok(()) };
        let facts = format!("{}, and its limit is {}", excess.description, excess.bound);
        Err(Self::broken("BOUND", "gauge above its limit", facts).seen_in(&excess.events))
    }

    fn counts(&self, fact: &Fact) -> bool {
        matches!(fact, Fact::Measured { name, .. } if self.limits.contains_key(name))
    }

    fn ended(&mut self, process: ProcessId) {
        for gauges in self.gauges.values_mut() {
            gauges.remove(&process);
        }
    }

    fn at_rest(&mut self) -> Result<(), Violation> {
        let Some(excess) = self.excess_at_rest() else { return Ok(()) };
        let facts = format!("{} at the end, and at rest {} is the most", excess.description, excess.bound);
        Err(Self::broken("BOUND", "gauge above its value at rest", facts).seen_in(&excess.events))
    }

    fn waits_for(&self) -> Option<String> {
        self.excess_at_rest().map(|excess| format!("{} and has to go down to {}", excess.description, excess.bound))
    }

    fn promises(&self) -> Option<Promises> {
        let measured = self.limits.keys().filter(|name| self.gauges.contains_key(*name)).count();
        let promises = Promises::new(self.limits.len(), "limited", measured, "measured").expecting_all();
        Some(promises.with_advice("report `gauge.limit` and `gauge` under the same `name`"))
    }
}
