//! The oracle `operator`: a healed system lets its operator finish.

use contract::Observed;
use oracles::{DynOracle, OracleKind, Violation};

/// The fact of an occurrence that was still waiting to begin when the world was healed.
pub const SKIPPED: &str = "operator.skipped";

pub const KIND: OracleKind = OracleKind {
    name: "operator",
    about: "once healed, nodes become ready and commands finish",
    invariants: &["LIVE"],
    make: || Box::new(Finishes::default()),
};

#[derive(Clone, Default)]
struct Finishes {
    waits_until: Option<String>,
    finished: u64,
}

impl DynOracle for Finishes {
    fn name(&self) -> &'static str {
        KIND.name
    }

    fn observe(&mut self, seen: &Observed) -> Result<(), Violation> {
        let kind = &*seen.mark.kind;
        if kind == "operator.waits" {
            self.waits_until = seen.mark.text("until").map(str::to_owned);
        } else if kind == "operator.fill_disk.done" {
            // It happens beside the current job, which still has to finish.
            self.finished += 1;
        } else if kind == SKIPPED || kind.starts_with("operator.") && kind.ends_with(".done") {
            self.waits_until = None;
            self.finished += 1;
        }
        Ok(())
    }

    fn reads_kind(&self, kind: &str) -> bool {
        kind.starts_with("operator.")
    }

    fn pending(&self) -> Option<String> {
        self.waits_until.as_ref().map(|until| format!("until {until}"))
    }

    fn judged(&self) -> u64 {
        self.finished
    }

    fn clone_box(&self) -> Box<dyn DynOracle> {
        Box::new(self.clone())
    }
}
