//! What a role tells its node about its files. A role that only uses [`Log`](log::Log) needs none of this.

use contract::{Disk, Halt};
use std::path::Path;

/// Verifies the data of a node, given as a folder and as a disk that discards all writes.
pub type Check = fn(&Path, &mut Disk<'_>) -> Result<(), Halt>;
/// Adds what only the first disk has to the second, which a restore is about to put in its place. It gets a random number,
/// and returns how many items it has added. The first disk discards all writes, and may be damaged.
pub type Carry = fn(&mut Disk<'_>, &mut Disk<'_>, u64) -> Result<u64, Halt>;

/// How the files of a role are verified, repaired and carried across a restore.
#[derive(Clone, Copy, Debug)]
pub struct Store {
    pub(crate) role: &'static str,
    pub(crate) remedy: &'static str,
    pub(crate) check: Check,
    pub(crate) checked_logs: &'static [&'static str],
    pub(crate) checked_facts: &'static [&'static str],
    pub(crate) losses: &'static [&'static str],
    pub(crate) starts_without_files: bool,
    pub(crate) carry: Option<(&'static str, Carry)>,
}

impl Store {
    /// The defaults: the node verifies the role's logs, and the remedy for damage is a restore.
    pub const fn of(role: &'static str) -> Store {
        Store {
            role,
            remedy: "restore a backup with `cluster restore`",
            check: |_, _| Ok(()),
            checked_logs: &[],
            checked_facts: &[],
            losses: &[],
            starts_without_files: false,
            carry: None,
        }
    }

    /// Says what an operator should do about damage.
    pub const fn remedy(self, remedy: &'static str) -> Store {
        Store { remedy, ..self }
    }

    /// Verifies more than the logs. The node leaves the files of `logs` to `check`, which must also notice a missing one.
    /// The `facts` report damage that `check` finds too, so they count only until it passes.
    pub const fn check(self, check: Check, logs: &'static [&'static str], facts: &'static [&'static str]) -> Store {
        Store { check, checked_logs: logs, checked_facts: facts, ..self }
    }

    /// Facts that report lost data, although they do not declare that meaning.
    pub const fn losses(self, facts: &'static [&'static str]) -> Store {
        Store { losses: facts, ..self }
    }

    /// Lets the node start although a log file has vanished, because the role gives no wrong answers without it.
    pub const fn starts_without_files(self) -> Store {
        Store { starts_without_files: true, ..self }
    }

    /// Keeps data across a restore. `items` says what `carry` counts, in the plural.
    pub const fn carry(self, items: &'static str, carry: Carry) -> Store {
        Store { carry: Some((items, carry)), ..self }
    }
}

impl super::Cluster {
    /// The store of a node's role. An engine's node has none of the role's files.
    pub(crate) fn store_of(&self, node: &str) -> Store {
        let role = self.plan.nodes.iter().find(|it| it.name == node).map_or("", |it| it.role);
        let declared = self.stores.iter().find(|store| store.role == role && !self.has_engine(role));
        declared.copied().unwrap_or(Store::of(role))
    }
}
