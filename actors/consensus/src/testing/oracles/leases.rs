//! Leases (C2): a holder keeps a lease that it renews.
//!
//! - **C2** No lease ends before the time that its holder was promised, unless the holder gave it up. Only a lease that
//!   was given up may be revoked. All replicas agree on how it ended.
//!
//! The holder measures the promised span by its own clock, from when it sent the request, and reports what is left. Its
//! clock may run fast by `drift_ppm` millionths, so the oracle shortens the span by that much. Lease numbers are never
//! reused. Replicas may repeat what others reported; the first report counts as the end, so a replica that applies late
//! proves nothing about clocks. A replica may also lose a lease without reporting its end, so what the holder was told
//! is checked separately.
//!
//! See Gray and Cheriton, "Leases" (1989), and etcd#15247 and #12528, where a leader that was stuck in a sync ended
//! leases that their holders had renewed elsewhere. Each fact takes logarithmic time in the number of leases.

use component::Oracle;
use component::oracle::{Promises, Violation};
use contract::{Observed, Time};
use std::collections::BTreeMap;

component::facts! {
    /// Facts about leases.
    pub enum Fact {
        /// Holder: a reply confirmed that the lease lasts for at least `span` nanoseconds from now.
        Held { lease: u64, span: u64, drift_ppm: Option<u64> } = "lease.held",
        /// Holder: it is about to request the end of the lease. Replica: the operator has ended it by a restore.
        GivenUp { lease: u64 } = "lease.given_up",
        /// Holder: it was told that the lease no longer exists.
        Refused { lease: u64 } = "lease.refused",
        /// Replica: it applied the end, `expired` or `revoked` on request.
        Ended { lease: u64, why: String } = "lease.ended",
    }
}

/// Checks C2; see the module.
#[derive(Clone, Debug, Default)]
pub struct Leases {
    leases: BTreeMap<u64, Lease>,
}

#[derive(Clone, Debug, Default)]
struct Lease {
    /// The promise with the latest end.
    held: Option<Promise>,
    /// The holder requested the end, or is about to.
    given_up: bool,
    ended: Option<End>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Promise {
    until: Time,
    event: u64,
}

#[derive(Clone, Debug)]
struct End {
    why: String,
    at: Time,
    event: u64,
}

impl Lease {
    fn held(&mut self, span: u64, drift_ppm: u64, seen: &Observed) {
        let room = u128::from(span) * u128::from(drift_ppm.min(1_000_000)) / 1_000_000;
        let until = Time(seen.at.0.saturating_add(span - u64::try_from(room).unwrap_or(span)));
        self.held = self.held.max(Some(Promise { until, event: seen.event }));
    }

    /// The holder was told that the lease is gone; fails if that is too early.
    fn refused(&self, id: u64, seen: &Observed) -> Result<(), Violation> {
        let Some(Promise { until, event }) = self.held.filter(|held| held.until > seen.at && !self.given_up) else {
            return Ok(());
        };
        let facts = format!(
            "the holder of lease {id} was promised that it lasts until {until}, and was told at {} that it is gone",
            seen.at
        );
        Err(broken("lease gone before its time", facts).seen_in(&[event]))
    }

    fn ended(&mut self, id: u64, why: &str, seen: &Observed) -> Result<(), Violation> {
        let End { why: first, at, event } =
            self.ended.get_or_insert_with(|| End { why: why.to_owned(), at: seen.at, event: seen.event });
        if *first == why {
            return Ok(());
        }
        let facts = format!("lease {id} was {first} at {at}, and was {why} at {}", seen.at);
        Err(broken("lease ended in two ways", facts).seen_in(&[*event]))
    }

    /// Checks that a lease that has ended was due or was given up.
    fn check(&self, id: u64) -> Result<(), Violation> {
        let Some(End { why, at, event }) = self.ended.as_ref().filter(|_| !self.given_up) else { return Ok(()) };
        if why == "revoked" {
            let facts = format!("lease {id} was revoked at {at}, and its holder never asked for that");
            return Err(broken("lease revoked that nobody gave up", facts).seen_in(&[*event]));
        }
        let Some(Promise { until, event: held }) = self.held.filter(|held| held.until > *at) else { return Ok(()) };
        let facts = format!("lease {id} had expired at {at}, and its holder was promised that it lasts until {until}");
        Err(broken("lease ended before its time", facts).seen_in(&[held, *event]))
    }
}

fn broken(shape: &str, facts: String) -> Violation {
    Leases::broken("C2", shape, facts)
}

impl Oracle for Leases {
    type Fact = Fact;
    const NAME: &'static str = "leases";
    const ABOUT: &'static str = "a lease lasts for as long as its holder was promised when it renewed it";
    const INVARIANTS: &'static [&'static str] = &["C2", Violation::MARKS];

    fn see(&mut self, fact: Fact, seen: &Observed) -> Result<(), Violation> {
        let (Fact::Held { lease: id, .. }
        | Fact::GivenUp { lease: id }
        | Fact::Refused { lease: id }
        | Fact::Ended { lease: id, .. }) = fact;
        let lease = self.leases.entry(id).or_default();
        match fact {
            Fact::Held { span, drift_ppm, .. } => lease.held(span, drift_ppm.unwrap_or_default(), seen),
            Fact::GivenUp { .. } => {
                lease.given_up = true;
                return Ok(());
            }
            Fact::Refused { .. } => return lease.refused(id, seen),
            Fact::Ended { why, .. } if why == "expired" || why == "revoked" => lease.ended(id, &why, seen)?,
            Fact::Ended { .. } => return Err(Self::invalid_fact(seen, "`why` is neither `expired` nor `revoked`")),
        }
        lease.check(id)
    }

    fn counts(&self, fact: &Fact) -> bool {
        !matches!(fact, Fact::GivenUp { .. })
    }

    fn promises(&self) -> Option<Promises> {
        let held = || self.leases.values().filter(|lease| lease.held.is_some());
        let ended = held().filter(|lease| lease.ended.is_some()).count();
        Some(Promises::new(held().count(), "held", ended, "seen to end"))
    }
}
