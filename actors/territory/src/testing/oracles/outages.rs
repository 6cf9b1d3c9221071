//! Compares the logged length of each outage with true time.
//!
//! - **R5** An outage is no longer than the time since a manager last heard a host serve the territory. It is no shorter than
//!   the silence that the manager watched before it appointed the next host.
//!
//! Managers state only what they hear, not how long it took. Both bounds allow for the largest `clock_drift`, which is half.

use crate::fact::OutageFact;
use component::Oracle;
use component::oracle::{Promises, Violation};
use contract::{Duration, Observed, Time};
use std::collections::BTreeMap;

/// After a longer gap between its statements, a manager may have been stalled.
const GAP_MAX: Duration = Duration::from_millis(1_800);
/// For rounding, and for the delay of a fact.
const SLACK: Duration = Duration::from_millis(100);

/// The oracle.
#[derive(Clone, Debug, Default)]
pub(crate) struct Outages {
    /// The latest election, and its winner's last statement.
    token: u64,
    stated: Time,
    /// Whether that manager has read the records again since then.
    was_interrupted: bool,
    territories: BTreeMap<u32, Territory>,
    /// The number of outages in the logs. Each is compared at once with the silence before it.
    logged: usize,
}

#[derive(Clone, Debug, Default)]
struct Territory {
    /// The next outage began after this.
    served: Time,
    silence: Duration,
    /// The silence before the appointment of each epoch.
    least: BTreeMap<u64, Duration>,
    /// The epoch of the last outage.
    logged: u64,
}

impl Outages {
    fn watched(&mut self, silent: &[u32], settled: &[u32], now: Time) {
        let before = std::mem::replace(&mut self.stated, now);
        let was_watching = !std::mem::take(&mut self.was_interrupted) && now.since(before) <= GAP_MAX;
        for number in settled {
            self.territories.entry(*number).or_default().served = before;
        }
        for (number, territory) in &mut self.territories {
            if !silent.contains(number) {
                territory.silence = Duration::ZERO;
            } else if was_watching {
                territory.silence += now.since(before);
            }
        }
    }

    fn recovered(&mut self, number: u32, epoch: u64, lasted: Duration, now: Time) -> Result<(), Violation> {
        let territory = self.territories.entry(number).or_default();
        // Every reader of the log states the entry again.
        if epoch <= territory.logged {
            return Ok(());
        }
        territory.logged = epoch;
        self.logged += 1;
        let least = territory.least.remove(&epoch).unwrap_or_default();
        let most = now.since(territory.served);
        let facts = || format!("territory {number}, epoch {epoch}: {lasted:?} for an outage of {least:?} to {most:?}");
        if lasted > most + most / 2 + SLACK {
            return Err(Self::broken("R5", "an outage is logged as longer than it was", facts()));
        }
        if lasted + SLACK < least / 2 {
            return Err(Self::broken("R5", "an outage is logged as shorter than it was", facts()));
        }
        Ok(())
    }
}

impl Oracle for Outages {
    type Fact = OutageFact;
    const NAME: &'static str = "outages";
    const ABOUT: &'static str = "a territory's log has the true length of each outage (R5)";
    const INVARIANTS: &'static [&'static str] = &["R5", Violation::MARKS];

    fn see(&mut self, fact: OutageFact, seen: &Observed) -> Result<(), Violation> {
        match fact {
            OutageFact::Leads { token } if token >= self.token => {
                if token > self.token {
                    self.token = token;
                    self.stated = seen.at;
                }
                self.was_interrupted = true;
                for territory in self.territories.values_mut() {
                    territory.silence = Duration::ZERO;
                    territory.least.clear();
                }
            }
            OutageFact::Watched { token, silent, settled } if token == self.token => {
                self.watched(&silent, &settled, seen.at);
            }
            OutageFact::Appointed { token, territory, epoch } if token == self.token => {
                let territory = self.territories.entry(territory).or_default();
                territory.least.insert(epoch, territory.silence);
            }
            OutageFact::Recovered { territory, epoch, lasted } => {
                return self.recovered(territory, epoch, Duration::from_millis(lasted), seen.at);
            }
            // From a manager that has not noticed its successor.
            OutageFact::Leads { .. } | OutageFact::Watched { .. } | OutageFact::Appointed { .. } => {}
        }
        Ok(())
    }

    fn promises(&self) -> Option<Promises> {
        Some(Promises::new(self.logged, "logged", self.logged, "timed"))
    }
}
