//! Checks which policies territories follow.
//!
//! - **PE1** A territory never goes back to an older policy.
//! - **PE3** The newest policy that can be read is soon in force everywhere, whatever else was ordained.

use crate::fact::Fact;
use component::Oracle;
use component::oracle::{Promises, Violation};
use contract::Observed;
use std::collections::{BTreeMap, BTreeSet};

/// The oracle.
#[derive(Clone, Debug, Default)]
pub struct Policies {
    /// The policy in force from each entry of a territory's log on.
    ruled: BTreeMap<(u32, u64), u64>,
    /// The newest policy that can be read.
    newest: u64,
    /// The territories that are served.
    up: BTreeSet<u32>,
    /// The epochs of all valid policies.
    ordained: BTreeSet<u64>,
}

/// Whether the text is a JSON object with exactly the two limits, both positive 32-bit numbers.
fn is_valid(text: &str) -> bool {
    serde_json::from_str::<BTreeMap<String, u32>>(text)
        .is_ok_and(|limits| limits.keys().eq(["synapses", "weight"]) && limits.values().all(|limit| *limit > 0))
}

impl Oracle for Policies {
    type Fact = Fact;
    const NAME: &'static str = "policies";
    const ABOUT: &'static str =
        "territories never go back to an older policy (PE1), and a bad one stops no good one (PE3)";
    const INVARIANTS: &'static [&'static str] = &["PE1", "PE3", Violation::MARKS];

    fn counts(&self, fact: &Fact) -> bool {
        matches!(fact, Fact::Ruled { .. })
    }

    fn see(&mut self, fact: Fact, _: &Observed) -> Result<(), Violation> {
        match fact {
            Fact::Up { territory, .. } => _ = self.up.insert(territory),
            Fact::Ordained { epoch, rules } if is_valid(&rules) => {
                self.newest = self.newest.max(epoch);
                self.ordained.insert(epoch);
            }
            Fact::Ruled { territory, lsn, epoch } => {
                let before = self.ruled.range((territory, 0)..(territory, lsn)).next_back();
                if let Some((_, before)) = before.filter(|(_, before)| **before > epoch) {
                    let facts = format!("territory {territory}, entry {lsn}: policy {epoch} after {before}");
                    return Err(Self::broken("PE1", "a territory goes back to an older policy", facts));
                }
                self.ruled.insert((territory, lsn), epoch);
            }
            _ => {}
        }
        Ok(())
    }

    fn waits_for(&self) -> Option<String> {
        let policy = |territory: u32| {
            let ruled = self.ruled.range((territory, 0)..=(territory, u64::MAX)).next_back();
            ruled.map_or(0, |(_, epoch)| *epoch)
        };
        let behind = self.up.iter().find(|territory| policy(**territory) < self.newest)?;
        Some(format!("territory {behind} has policy {}, and {} is the newest good one", policy(*behind), self.newest))
    }

    fn promises(&self) -> Option<Promises> {
        let ruled = BTreeSet::from_iter(self.ruled.values().copied());
        Some(Promises::new(
            self.ordained.len(),
            "published",
            self.ordained.intersection(&ruled).count(),
            "seen in force",
        ))
    }
}
