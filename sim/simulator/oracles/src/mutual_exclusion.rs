//! Mutual exclusion (L1) and fencing (C2): one holder at a time, and no writes with an outdated token.
//!
//! - **L1** A *hard* lock is never held by two at once. A process that ended holds nothing. Grants of a hard lock take
//!   effect in the order of their tokens.
//! - **C2** Leases expire by clocks, so two processes may both believe that they hold one. That alone is no violation.
//!   But each token belongs to one grant for good, and a resource never accepts a lower token after a higher one, so
//!   it refuses late writes of an earlier holder. If the resource names the lock, the token must have been granted.
//!
//! After Kleppmann, "How to do distributed locking" (2016), and the locks of
//! `jepsen.io/analyses/etcd-3.4.3`. Checking a fact takes time logarithmic in the number of grants.

use component::Oracle;
use component::oracle::{Promises, Violation};
use contract::{Observed, ProcessId};
use std::collections::{BTreeMap, BTreeSet};

component::facts! {
    /// Facts about locks with fencing tokens.
    pub enum Fact {
        /// By the holder, before its first write and on renewal: from now on it believes that it holds the lock.
        Acquired { lock: String, holder: String, token: u64, hard: bool } = "lock.acquired",
        /// By the holder: it no longer acts on the lock.
        Released { lock: String, holder: String, token: u64 } = "lock.released",
        /// By the resource: it accepts a write with this token.
        Written { resource: String, lock: Option<String>, token: u64 } = "resource.write",
    }
}

/// The oracle; see the module documentation.
#[derive(Clone, Debug, Default)]
pub struct MutualExclusion {
    locks: BTreeMap<String, Lock>,
    /// The last write that each resource accepted.
    resources: BTreeMap<String, Write>,
    /// The tokens that resources have accepted.
    fenced: BTreeSet<u64>,
}

#[derive(Clone, Debug, Default)]
struct Lock {
    /// Every grant, by token.
    grants: BTreeMap<u64, Grant>,
    /// The grants whose holders believe that they still hold the lock, by token.
    held: BTreeMap<u64, Holding>,
    is_hard: bool,
}

#[derive(Clone, Copy, Debug)]
struct Holding {
    process: ProcessId,
    hard: bool,
    event: u64,
}

#[derive(Clone, Debug)]
struct Grant {
    holder: String,
    event: u64,
}

#[derive(Clone, Copy, Debug, Default)]
struct Write {
    token: u64,
    event: u64,
}

impl Lock {
    /// Whether the lock had to keep different holders apart.
    fn is_contested(&self) -> bool {
        let mut holders = self.grants.values().map(|grant| &grant.holder);
        self.is_hard && holders.next().is_some_and(|first| holders.any(|other| other != first))
    }

    fn acquired(&mut self, name: &str, holder: String, new: Holding, token: u64) -> Result<(), Violation> {
        let held = self.held.get(&token).filter(|held| held.process == new.process);
        if let Some(Grant { holder: known, event }) = self.grants.get(&token) {
            if held.is_some() && *known == holder {
                return Ok(());
            }
            let facts = format!("token {token} of {name} was granted to {known} and again to {holder}");
            return Err(MutualExclusion::broken("C2", "fencing token granted twice", facts)
                .about("token", token)
                .seen_in(&[*event]));
        }
        if let Some((other, held)) = self.held.iter().find(|(_, held)| held.hard || new.hard) {
            let facts = format!("{name} was acquired by {holder} while {} held it", self.grants[other].holder);
            return Err(MutualExclusion::broken("L1", "two holders of a hard lock", facts)
                .about("token", *other)
                .seen_in(&[held.event]));
        }
        if let Some((newer, Grant { event, .. })) = self.grants.range(token..).next_back().filter(|_| new.hard) {
            let facts = format!("{holder} holds {name} by token {token}, after token {newer}");
            return Err(MutualExclusion::broken("L1", "older grant of a hard lock acted on", facts)
                .about("token", token)
                .seen_in(&[*event]));
        }
        self.grants.insert(token, Grant { holder, event: new.event });
        self.held.insert(token, new);
        self.is_hard |= new.hard;
        Ok(())
    }
}

impl MutualExclusion {
    fn written(&mut self, name: &str, lock: Option<&String>, token: u64, seen: &Observed) -> Result<(), Violation> {
        self.fenced.insert(token);
        let granted = |lock: &String| self.locks.get(lock).is_some_and(|lock| lock.grants.contains_key(&token));
        if let Some(lock) = lock.filter(|lock| !granted(lock)) {
            let facts = format!("{name} took a write with token {token} of {lock}, which nobody acquired");
            return Err(Self::broken("C2", "write with a token that nobody was granted", facts).about("token", token));
        }
        let Write { token: highest, event } =
            self.resources.insert(name.to_owned(), Write { token, event: seen.event }).unwrap_or_default();
        if highest <= token {
            return Ok(());
        }
        let facts = format!("{name} took a write with token {token} at {} after one with token {highest}", seen.at);
        Err(Self::broken("C2", "write with an overtaken fencing token", facts).about("token", token).seen_in(&[event]))
    }
}

impl Oracle for MutualExclusion {
    type Fact = Fact;
    const NAME: &'static str = "mutual_exclusion";
    const ABOUT: &'static str = "a hard lock has one holder, and at the resource fencing tokens never decrease";
    const INVARIANTS: &'static [&'static str] = &["L1", "C2", Violation::MARKS];
    const BY_ACTOR: bool = true;

    fn see(&mut self, fact: Fact, seen: &Observed) -> Result<(), Violation> {
        match fact {
            Fact::Acquired { lock, holder, token, hard } => {
                let new = Holding { process: seen.process, hard, event: seen.event };
                self.locks.entry(lock.clone()).or_default().acquired(&lock, holder, new, token)
            }
            Fact::Released { lock, holder, token } => {
                let lock = self.locks.get_mut(&lock);
                let own = lock.filter(|lock| lock.grants.get(&token).is_some_and(|grant| grant.holder == holder));
                let never = || Self::invalid_fact(seen, "this holder never acquired it by this token");
                own.ok_or_else(never)?.held.remove(&token);
                Ok(())
            }
            Fact::Written { resource, lock, token } => self.written(&resource, lock.as_ref(), token, seen),
        }
    }

    fn ended(&mut self, process: ProcessId) {
        for lock in self.locks.values_mut() {
            lock.held.retain(|_, held| held.process != process);
        }
    }

    fn promises(&self) -> Option<Promises> {
        let mut granted = 0;
        let mut tested = 0;
        for lock in self.locks.values() {
            let is_contested = lock.is_contested();
            granted += lock.grants.len();
            tested += lock.grants.keys().filter(|token| is_contested || self.fenced.contains(token)).count();
        }
        // If only resources report, their tokens stand for the grants.
        if granted == 0 {
            granted = self.fenced.len();
            tested = granted;
        }
        let promises = Promises::new(granted, "granted", tested, "contested or fenced");
        Some(promises.with_advice("let several holders take one `hard` lock, or report `resource.write`"))
    }
}
