//! Checks that only the elected manager changes anything, and that migrations take only legal steps.
//!
//! - **T1** If a manager has written in some revision, managers that were elected before it write in no later one.
//! - **T4** A migration never goes back, and fails only before the route changes. Otherwise it could end with two owners, or
//!   with none.

use crate::fact::Fact;
use component::Oracle;
use component::oracle::{Promises, Violation};
use contract::Observed;
use std::collections::BTreeMap;

/// The oracle.
#[derive(Clone, Debug, Default)]
pub struct Managers {
    /// Elections by revision.
    writes: BTreeMap<u64, u64>,
    /// Epoch and state of migrations, by subgraph and revision.
    moves: BTreeMap<(u32, u64), (u64, String)>,
}

/// The states in their order. A migration that has failed begins again in the next epoch.
const STATES: [&str; 6] =
    ["Pending", "SnapshotStreaming", "RouteFlipped", "CatchupStreaming", "SyncComplete", "Committed"];

/// Whether a later record may follow, perhaps after others that nobody has seen.
fn may_follow((epoch, state): &(u64, String), (next_epoch, next_state): &(u64, String)) -> bool {
    let rank = |state: &str| STATES.iter().position(|it| *it == state);
    match (rank(state), rank(next_state)) {
        _ if epoch != next_epoch => epoch < next_epoch,
        (Some(before), None) => before < 2,
        (Some(before), Some(after)) => before <= after,
        (None, after) => after.is_none(),
    }
}

impl Oracle for Managers {
    type Fact = Fact;
    const NAME: &'static str = "managers";
    const ABOUT: &'static str = "only the elected manager changes records (T1), and migrations go forward (T4)";
    const INVARIANTS: &'static [&'static str] = &["T1", "T4", Violation::MARKS];

    fn counts(&self, fact: &Fact) -> bool {
        matches!(fact, Fact::Managed { .. })
    }

    fn see(&mut self, fact: Fact, _: &Observed) -> Result<(), Violation> {
        match fact {
            Fact::Managed { token, revision } => {
                let before = self.writes.range(..revision).next_back().is_some_and(|(_, other)| *other > token);
                let after = self.writes.range(revision + 1..).next().is_some_and(|(_, other)| *other < token);
                if before || after {
                    let facts =
                        format!("the manager elected in {token} wrote in revision {revision}, after a later one");
                    return Err(Self::broken("T1", "a former manager changes a record", facts));
                }
                self.writes.insert(revision, token);
            }
            Fact::Moving { subgraph, epoch, state, revision, .. } => {
                let it = (epoch, state);
                let key = (subgraph, revision);
                let before = self.moves.range((subgraph, 0)..key).next_back();
                let after = self.moves.range((subgraph, revision + 1)..=(subgraph, u64::MAX)).next();
                let wrong = before.filter(|(_, before)| !may_follow(before, &it));
                if let Some((_, other)) = wrong.or_else(|| after.filter(|(_, after)| !may_follow(&it, after))) {
                    let facts = format!("subgraph {subgraph}: {it:?} in revision {revision}, beside {other:?}");
                    return Err(Self::broken("T4", "a migration takes a step that it must not", facts));
                }
                self.moves.insert(key, it);
            }
            _ => {}
        }
        Ok(())
    }

    fn promises(&self) -> Option<Promises> {
        let written = self.writes.len();
        Some(Promises::new(written, "written", written.saturating_sub(1), "compared with the next"))
    }
}
