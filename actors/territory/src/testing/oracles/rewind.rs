//! Takes an oracle back to the time of the backup when the operator restores the cluster.
//!
//! Everything before the backup must still hold. The LSNs and versions after it are used again.

use component::oracle;
use component::oracle::{DynOracle, OracleKind, Promises, Violation};
use contract::{Observed, ProcessId};

/// Like [`oracle()`], for an oracle that knows nothing of restores.
pub(super) fn rewinding<J: component::Oracle>() -> OracleKind {
    let make = || -> Box<dyn DynOracle> {
        Box::new(Rewinding { current: (oracle::<J>().make)(), backup: None, undone: Vec::new(), is_at_backup: false })
    };
    OracleKind { make, ..oracle::<J>() }
}

#[derive(Clone)]
struct Rewinding {
    current: Box<dyn DynOracle>,
    backup: Option<Box<dyn DynOracle>>,
    /// The histories that restores have ended.
    undone: Vec<Box<dyn DynOracle>>,
    /// Every process reports a backup or restore, and one copy is enough.
    is_at_backup: bool,
}

impl DynOracle for Rewinding {
    fn name(&self) -> &'static str {
        self.current.name()
    }

    fn observe(&mut self, seen: &Observed) -> Result<(), Violation> {
        let was_at_backup = std::mem::replace(&mut self.is_at_backup, true);
        match (&*seen.mark.kind, &self.backup) {
            ("operator.backed_up" | "operator.restored", _) if was_at_backup => {}
            ("operator.backed_up", _) => self.backup = Some(self.current.clone()),
            ("operator.restored", Some(backup)) => {
                self.undone.push(std::mem::replace(&mut self.current, backup.clone()));
            }
            (kind, _) => {
                self.is_at_backup = false;
                // Clients keep running, and may handle a reply from before the restore. Checking a read changes no state.
                let is_late = kind == "territory.seen" && self.undone.iter_mut().any(|old| old.observe(seen).is_ok());
                if !is_late {
                    return self.current.observe(seen);
                }
            }
        }
        Ok(())
    }

    fn finish(&mut self) -> Result<(), Violation> {
        self.current.finish()
    }

    fn pending(&self) -> Option<String> {
        self.current.pending()
    }

    fn is_waiting(&self) -> bool {
        self.current.is_waiting()
    }

    fn wants_files(&self) -> bool {
        self.current.wants_files()
    }

    fn excuse(&mut self, process: ProcessId) {
        self.current.excuse(process);
    }

    fn judged(&self) -> u64 {
        self.undone.iter().map(|old| old.judged()).fold(self.current.judged(), u64::max)
    }

    fn clone_box(&self) -> Box<dyn DynOracle> {
        Box::new(self.clone())
    }

    fn promises(&self) -> Option<Promises> {
        self.current.promises()
    }
}
