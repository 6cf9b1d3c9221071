//! What a role tells its node about its files. A role that only uses [`Log`](log::Log) needs none of this.

use contract::{Disk, Halt, Wall};
use host::storage::{DirStorage, Mapping};
use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::path::Path;

/// A log keeps each of its files open.
pub(crate) const OPEN_FILES_MAX: usize = 1 << 16;

/// Verifies the data of a node, given as a folder and as a disk that discards all writes.
pub type Check = fn(&Path, &mut Disk<'_>) -> Result<(), Halt>;
/// Adds what only the first disk has to the second, which a restore is about to put in its place. The first disk discards
/// all writes, and may be damaged. It gets a random number, and the next entry of each log at the node's last clean stop.
/// It returns how many items it has added, and how many are lost, if it can count them.
pub type Carry = fn(&mut Disk<'_>, &mut Disk<'_>, u64, &BTreeMap<String, u64>) -> Result<(u64, Option<u64>), Halt>;
/// Notes on a disk that it lacks the latest data of its node, since this time.
pub type Rollback = fn(&mut Disk<'_>, Wall) -> Result<(), Halt>;
/// Maps a file into memory.
pub type Map = fn(File) -> io::Result<Box<dyn Mapping>>;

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
    pub(crate) is_stateless: bool,
    pub(crate) carry: Option<(&'static str, Carry)>,
    pub(crate) rollback: Option<Rollback>,
    pub(crate) mapped: Option<(&'static str, Map)>,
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
            is_stateless: false,
            carry: None,
            rollback: None,
            mapped: None,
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

    /// Protects readers who keep a position in the role's data. It runs when an operator gives up a disk or a part of a log.
    pub const fn on_rollback(self, rollback: Rollback) -> Store {
        Store { rollback: Some(rollback), ..self }
    }

    /// Says that the role has no data of its own, so that an empty folder never keeps it from starting.
    pub const fn stateless(self) -> Store {
        Store { is_stateless: true, ..self }
    }

    /// Serves the reads of files whose names begin with `prefix` from memory. They must never get shorter.
    pub const fn mapped(self, prefix: &'static str, map: Map) -> Store {
        Store { mapped: Some((prefix, map)), ..self }
    }

    /// Tells the role that the disk in this folder lacks the latest data.
    pub(crate) fn roll_back(&self, disk: &Path) -> anyhow::Result<()> {
        let Some(rollback) = self.rollback else { return Ok(()) };
        let now = std::time::SystemTime::UNIX_EPOCH.elapsed()?.as_nanos().try_into()?;
        Ok(rollback(&mut Disk::new(&mut DirStorage::open_dir(disk, OPEN_FILES_MAX)?), Wall(now))?)
    }
}

impl super::Cluster {
    /// Whether a node's role has [no data of its own](Store::stateless).
    pub fn is_stateless(&self, node: &str) -> bool {
        self.store_of(node).is_stateless
    }

    /// The store of a node's role. An engine's node has none of the role's files.
    pub(crate) fn store_of(&self, node: &str) -> Store {
        let role = self.plan.nodes.iter().find(|it| it.name == node).map_or("", |it| it.role);
        let declared = self.stores.iter().find(|store| store.role == role && !self.has_engine(role));
        declared.copied().unwrap_or(Store::of(role))
    }
}
