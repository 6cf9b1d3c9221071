//! Judges shadows: what they try, and what they say.
//!
//! - **W1** A shadow's copy of a territory follows from the log alone, whatever it has tried.
//! - **W2** It refuses another log that is too slow or where writes wait for each other, and no other one.

use super::compared::Compared;
use crate::fact::Fact;
use crate::testing::oracles::fold::Logs;
use component::Oracle;
use component::oracle::{Promises, Violation};
use contract::Observed;

/// The oracle.
#[derive(Clone, Debug, Default)]
pub struct Shadows {
    logs: Logs,
    compared: Compared,
}

impl Oracle for Shadows {
    type Fact = Fact;
    const NAME: &'static str = "shadows";
    const ABOUT: &'static str = "a shadow's trial writes leave no trace (W1), and its verdict is right (W2)";
    const INVARIANTS: &'static [&'static str] = &["W1", "W2", Violation::MARKS];

    fn counts(&self, fact: &Fact) -> bool {
        matches!(fact, Fact::Shadowed { .. } | Fact::Appraised { .. })
    }

    fn see(&mut self, fact: Fact, seen: &Observed) -> Result<(), Violation> {
        // The oracle `territories` says what is wrong with the logs themselves.
        _ = self.logs.observe(&fact, seen);
        match fact {
            Fact::Shadowed { territory, lsn, subgraph, version, digest } => {
                let states = self.logs.lines.get(&subgraph).map(|line| &line.states);
                let right = states.and_then(|states| states.range((territory, 0)..=(territory, lsn)).next_back());
                if right.is_some() {
                    self.compared.note(subgraph, version);
                }
                if let Some((_, (known, right, _))) = right
                    && (*known, *right) != (version, digest)
                {
                    let facts = format!(
                        "subgraph {subgraph}, entry {lsn} of territory {territory}: version {version}, and by the log {known}"
                    );
                    return Err(Self::broken("W1", "what a shadow has tried has changed its copy", facts));
                }
            }
            Fact::Appraised { territory, verdict, right } if verdict != right => {
                let facts = format!("territory {territory}: {verdict}, and {right} is right");
                return Err(Self::broken("W2", "a shadow misjudges the other log", facts));
            }
            _ => {}
        }
        Ok(())
    }

    fn promises(&self) -> Option<Promises> {
        Some(self.compared.promises(&self.logs, "found in a shadow"))
    }
}
