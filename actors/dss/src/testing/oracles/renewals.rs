//! Renewals (S5): a reader keeps its lease for as long as it reads or replays, however slow it is.
//!
//! A pause or a partition may cost a reader its lease. So this is checked only if the scenario promises that there is none.

use component::Oracle;
use component::oracle::{Promises, Violation, name_of};
use contract::{Observed, ProcessId};
use std::collections::BTreeMap;

component::facts! {
    /// Facts about the leases of readers.
    pub enum Fact {
        /// No fault of this run delays a reader or its renewals.
        NoDelays {} = "dss.calm",
        /// A reader begins to read under this lease.
        Reading { lease: u64 } = "dss.reading",
        /// It needs the lease no more.
        Released { lease: u64 } = "dss.released",
        /// The routing service has ended the lease.
        Ended { lease: u64 } = "lease.ended",
    }
}

/// Checks S5; see the module.
#[derive(Clone, Debug, Default)]
pub struct Renewals {
    has_no_delays: bool,
    /// By lease.
    readers: BTreeMap<u64, ProcessId>,
    leased: usize,
    /// The number of leases that had to last until their release, and did.
    kept: usize,
}

impl Oracle for Renewals {
    type Fact = Fact;
    const NAME: &'static str = "renewals";
    const ABOUT: &'static str = "a slow reader of snapshots keeps its lease, unless a fault delays it (S5)";
    const INVARIANTS: &'static [&'static str] = &["S5", Violation::MARKS];

    fn see(&mut self, fact: Fact, seen: &Observed) -> Result<(), Violation> {
        match fact {
            Fact::NoDelays {} => self.has_no_delays = true,
            Fact::Reading { lease } => self.leased += usize::from(self.readers.insert(lease, seen.process).is_none()),
            Fact::Released { lease } => {
                self.kept += usize::from(self.readers.remove(&lease).is_some() && self.has_no_delays);
            }
            Fact::Ended { lease } => {
                if let Some(reader) = self.readers.remove(&lease).filter(|_| self.has_no_delays) {
                    let facts = format!("lease {lease} ended while {} still needed it", name_of(reader));
                    return Err(Self::broken("S5", "a reader lost its lease", facts));
                }
            }
        }
        Ok(())
    }

    fn counts(&self, fact: &Fact) -> bool {
        self.has_no_delays && matches!(fact, Fact::Released { .. })
    }

    fn ended(&mut self, process: ProcessId) {
        self.readers.retain(|_, reader| *reader != process);
    }

    fn promises(&self) -> Option<Promises> {
        Some(Promises::new(self.leased, "leased", self.kept, "kept until released"))
    }
}
