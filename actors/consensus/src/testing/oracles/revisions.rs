//! Revisions and values across restores (C4), checked by what clients are told.
//!
//! Revisions never go back, and lease ids never repeat. A read returns the last acknowledged write or a later one, and
//! never a refused one. A restore may lose only what was acknowledged after its backup. All backups and restores of a
//! run must include the routing service. No revision stands for two writes, even if one of them was lost.

use component::Oracle;
use component::oracle::{Promises, Violation};
use contract::{Observed, ProcessId};
use std::collections::{BTreeMap, BTreeSet};

component::facts! {
    /// Facts about clients, each with one open request, and about the operator.
    pub enum Fact {
        /// The client starts a request.
        Requested { key: u64 } = "value.requested",
        /// Its write was acknowledged. Values are unique.
        Written { value: u64, revision: u64 } = "value.written",
        /// Its write was refused.
        Refused { value: u64 } = "value.refused",
        /// The reply to a linearizable read; `value` and `modified` are 0 for a missing key.
        Read { value: u64, modified: u64, revision: u64 } = "value.read",
        /// The reply to a read that may be stale.
        ReadLocally { revision: u64 } = "value.read_locally",
        /// It got a lease.
        Granted { lease: u64 } = "value.leased",
        /// The operator took a backup.
        BackedUp {} = "operator.backed_up",
        /// The operator restored the latest one.
        Restored {} = "operator.restored",
    }
}

/// Checks C4; see the module.
#[derive(Clone, Debug, Default)]
pub(crate) struct Revisions {
    /// The highest revision in any reply.
    highest: u64,
    /// Revisions below this are from before the latest restore.
    restored: u64,
    /// The newest known version of each key.
    keys: BTreeMap<u64, Version>,
    backup: BTreeMap<u64, Version>,
    open: BTreeMap<ProcessId, Request>,
    leases: BTreeSet<u64>,
    /// The value that each revision wrote, in any history.
    written: BTreeMap<u64, u64>,
    /// Whether each value was read (true) or refused.
    stored: BTreeMap<u64, bool>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Version {
    modified: u64,
    value: u64,
}

/// The oracle's knowledge at the start of a request.
#[derive(Clone, Copy, Debug)]
struct Request {
    key: u64,
    highest: u64,
    restored: u64,
    version: Version,
    /// A restore came before the reply, which may therefore be from the lost history.
    spans_restore: bool,
}

impl Revisions {
    fn restore(&mut self) {
        self.restored = self.highest.saturating_add(1);
        self.keys.clone_from(&self.backup);
        for request in self.open.values_mut() {
            request.spans_restore = true;
            request.version = request.version.min(self.backup.get(&request.key).copied().unwrap_or_default());
        }
    }

    fn check_revision(&mut self, revision: u64, least: u64) -> Result<(), Violation> {
        self.highest = self.highest.max(revision);
        if revision >= least {
            return Ok(());
        }
        Err(Self::broken("C4", "revision went back", format!("a reply has revision {revision}, not {least} or later")))
    }

    fn check_version(&mut self, request: Request, version: Version) -> Result<(), Violation> {
        let Request { key, version: known, spans_restore, .. } = request;
        if version != known && version.modified <= known.modified {
            return Err(Self::broken(
                "C4",
                "acknowledged write lost",
                format!("key {key} has {version:?} after {known:?}"),
            ));
        }
        let Version { modified, value } = version;
        if let Some(other) = self.written.insert(modified, value).filter(|other| *other != value) {
            let why = format!("revision {modified} wrote both {other} and {value}");
            return Err(Self::broken("C4", "revision stands for two writes", why));
        }
        if !spans_restore {
            let newest = self.keys.entry(key).or_default();
            *newest = version.max(*newest);
        }
        Ok(())
    }

    fn check_stored(&mut self, value: u64, stored: bool) -> Result<(), Violation> {
        if self.stored.insert(value, stored) != Some(!stored) {
            return Ok(());
        }
        Err(Self::broken("C4", "refused write took effect", format!("value {value} was both refused and read")))
    }
}

impl Oracle for Revisions {
    type Fact = Fact;
    const NAME: &'static str = "revisions";
    const ABOUT: &'static str =
        "revisions and lease ids never repeat, and a restore loses only writes after its backup";
    const INVARIANTS: &'static [&'static str] = &["C4", Violation::MARKS];

    fn see(&mut self, fact: Fact, seen: &Observed) -> Result<(), Violation> {
        match (fact, self.open.remove(&seen.process)) {
            (Fact::BackedUp {}, _) => self.backup.clone_from(&self.keys),
            (Fact::Restored {}, _) => self.restore(),
            (Fact::Requested { key }, _) => {
                let Revisions { highest, restored, .. } = *self;
                let version = self.keys.get(&key).copied().unwrap_or_default();
                self.open.insert(seen.process, Request { key, highest, restored, version, spans_restore: false });
            }
            (_, None) => return Err(Self::invalid_fact(seen, "this client has no open request")),
            (Fact::Written { value, revision }, Some(request)) => {
                self.check_revision(revision, request.highest.saturating_add(1))?;
                self.check_version(request, Version { modified: revision, value })?;
            }
            (Fact::Read { value, modified, revision }, Some(request)) => {
                self.check_revision(revision, request.highest)?;
                self.check_version(request, Version { modified, value })?;
                self.check_stored(value, true)?;
            }
            (Fact::ReadLocally { revision }, Some(request)) => self.check_revision(revision, request.restored)?,
            (Fact::Refused { value }, _) => self.check_stored(value, false)?,
            (Fact::Granted { lease }, _) => {
                if !self.leases.insert(lease) {
                    return Err(Self::broken(
                        "C4",
                        "lease id granted twice",
                        format!("two leases have the id {lease}"),
                    ));
                }
            }
        }
        Ok(())
    }

    fn counts(&self, fact: &Fact) -> bool {
        !matches!(fact, Fact::Requested { .. } | Fact::BackedUp {} | Fact::Restored {})
    }

    fn promises(&self) -> Option<Promises> {
        // Revision 0 stands for a missing key.
        let values = || self.written.range(1..).map(|(_, value)| value);
        let read = values().filter(|value| self.stored.get(value) == Some(&true)).count();
        Some(Promises::new(values().count(), "written", read, "read back"))
    }
}
