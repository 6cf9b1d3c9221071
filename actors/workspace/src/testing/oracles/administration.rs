//! Administration (M1 to M3): compares what each inspection finds with a model of the workspace.

use crate::testing::administration::{LOST, OLD_EVENTS};
use component::Oracle;
use component::oracle::{Promises, Violation};
use contract::{Observed, ProcessId};
use std::collections::{BTreeMap, BTreeSet};

component::facts! {
    /// Facts about administrative commands. An inspection comes before each change.
    #[non_exhaustive]
    pub enum Fact {
        /// An inspection has found this content; `saved` is 0 without a saved file.
        Found { events: Vec<u64>, saved: u64, snapshots: Vec<u64> } = "admin.found",
        /// An append begins.
        Appending { events: Vec<u64> } = "admin.appending",
        /// A save begins.
        Saving { saved: u64 } = "admin.saving",
        /// The event at this index is about to be damaged.
        Damaging { index: u64 } = "admin.damaging",
        /// A snapshot is about to be taken.
        Taking { snapshot: u64 } = "admin.taking",
        /// A snapshot is about to be removed.
        Removing { snapshot: u64 } = "admin.removing",
        /// The disk is too full to hide that snapshot first, so it stays listed until its removal ends.
        RemovingInPlace {} = "workspace.removing_in_place",
        /// A listed snapshot does not match its manifest.
        Incomplete { snapshot: u64 } = "admin.incomplete",
        /// A snapshot is about to be restored.
        Restoring { snapshot: u64 } = "admin.restoring",
        /// The latest change is acknowledged.
        Done {} = "admin.done",
        /// A command has failed, and not because of a failed disk call.
        Refused { why: String } = "admin.refused",
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Content {
    events: Vec<u64>,
    saved: u64,
}

impl Default for Content {
    fn default() -> Content {
        Content { events: OLD_EVENTS.to_vec(), saved: 0 }
    }
}

/// What one workspace may hold.
#[derive(Clone, Debug, Default)]
struct Model {
    /// The content without the latest change, unless that is acknowledged.
    before: Content,
    /// The content with the latest change.
    after: Content,
    /// The event that a salvage may replace with a placeholder.
    damaged: Option<usize>,
    /// The content of each snapshot that may exist.
    snapshots: BTreeMap<u64, Content>,
    /// The snapshots that must exist.
    promised: BTreeSet<u64>,
    /// The snapshot that the latest change takes.
    taking: Option<u64>,
    /// The snapshot of the latest removal.
    removing: Option<u64>,
    /// The snapshots whose removal on a full disk has begun.
    half_removed: BTreeSet<u64>,
}

impl Model {
    fn check(&mut self, found: Content, snapshots: &[u64]) -> Result<(), Violation> {
        if let Some(event) = self.damaged.take().and_then(|index| self.after.events.get_mut(index)) {
            *event = LOST;
        }
        if found != self.before && found != self.after {
            let facts = format!("found {found:?} instead of {:?} or {:?}", self.before, self.after);
            return Err(Administration::broken("M1", "a change is lost or half done", facts));
        }
        if let Some(lost) = self.promised.iter().find(|snapshot| !snapshots.contains(snapshot)) {
            return Err(Administration::broken("M2", "a snapshot is lost", format!("snapshot {lost} is not listed")));
        }
        self.before = found.clone();
        self.after = found;
        self.taking = None;
        Ok(())
    }

    /// Whether a snapshot has the event at `index`, and the next one by which a salvage recognises it.
    fn has_copy(&self, index: usize) -> bool {
        let wanted = self.before.events.get(..index.saturating_add(2)).filter(|events| !events.contains(&LOST));
        wanted.is_some_and(|wanted| self.promised.iter().any(|name| self.snapshots[name].events.starts_with(wanted)))
    }
}

/// Checks M1 to M3; see the module.
#[derive(Clone, Debug, Default)]
pub struct Administration {
    models: BTreeMap<ProcessId, Model>,
    acknowledged: usize,
    /// The workspaces whose latest acknowledged change has not been inspected.
    unread: BTreeSet<ProcessId>,
}

impl Oracle for Administration {
    type Fact = Fact;
    const NAME: &'static str = "administration";
    const ABOUT: &'static str =
        "a workspace's migrations, snapshots, restores and salvages are atomic and durable (M1 to M3)";
    const INVARIANTS: &'static [&'static str] = &["M1", "M2", "M3", Violation::MARKS];

    fn see(&mut self, fact: Fact, seen: &Observed) -> Result<(), Violation> {
        let model = self.models.entry(seen.process).or_default();
        match fact {
            Fact::Found { events, saved, snapshots } => {
                self.unread.remove(&seen.process);
                model.check(Content { events, saved }, &snapshots)?;
            }
            Fact::Appending { events } => model.after.events.extend(events),
            Fact::Saving { saved } => model.after.saved = saved,
            Fact::Damaging { index } => model.damaged = Some(index as usize).filter(|index| !model.has_copy(*index)),
            Fact::Taking { snapshot } => {
                model.snapshots.insert(snapshot, model.before.clone());
                model.taking = Some(snapshot);
            }
            Fact::Removing { snapshot } => {
                model.promised.remove(&snapshot);
                model.removing = Some(snapshot);
            }
            Fact::RemovingInPlace {} => model.half_removed.extend(model.removing),
            Fact::Incomplete { snapshot } if model.half_removed.contains(&snapshot) => {}
            Fact::Incomplete { snapshot } => {
                return Err(Self::broken(
                    "M2",
                    "a snapshot is damaged",
                    format!("snapshot {snapshot} fails its check"),
                ));
            }
            Fact::Restoring { snapshot } => model.after = model.snapshots.get(&snapshot).cloned().unwrap_or_default(),
            Fact::Done {} => {
                model.before = model.after.clone();
                model.half_removed.retain(|snapshot| model.taking != Some(*snapshot));
                model.promised.extend(model.taking.take());
                self.acknowledged += 1;
                self.unread.insert(seen.process);
            }
            Fact::Refused { why } => return Err(Self::broken("M3", "a fault leaves damage behind", why)),
        }
        Ok(())
    }

    fn promises(&self) -> Option<Promises> {
        Some(Promises::new(self.acknowledged, "acknowledged", self.acknowledged - self.unread.len(), "inspected"))
    }
}
