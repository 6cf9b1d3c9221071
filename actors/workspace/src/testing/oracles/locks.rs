//! Workspace locks (L1, L2, L3): one holder at a time; a live one is never broken, a dead one does not block others.
//!
//! - **L1** A lock is never taken while another running locker holds it.
//! - **L2** A lock is never broken while the incarnation that owns token `of` runs.
//! - **L3** A dead holder's lock is eventually taken by a waiting process; [`Oracle::waits_for`] reports the wait.
//!
//! Tokens have no order: only the death of a process takes a lock away, so there is no fencing. Each fact costs time
//! logarithmic in the number of lockers; an exit costs time linear in the number of locks.

use component::Oracle;
use component::oracle::{Promises, Violation};
use contract::{Observed, ProcessId};
use std::collections::{BTreeMap, BTreeSet};

component::facts! {
    /// Facts that a locker reports.
    pub enum Fact {
        /// Before its first attempt: this token is its own for good.
        Ticket { token: String } = "lock.ticket",
        /// It begins to wait for the lock.
        Wanted { lock: String, token: String } = "lock.wanted",
        /// From now on it believes that it holds the lock.
        Taken { lock: String, token: String } = "lock.taken",
        /// It no longer waits for the lock and does not hold it.
        Refused { lock: String, token: String } = "lock.refused",
        /// It no longer uses the lock that it held; stated before it frees the lock.
        Left { lock: String, token: String } = "lock.left",
        /// It has replaced the holder `of`: a token, or another word if the holder is unknown.
        Broken { lock: String, of: String, by: String } = "lock.broken",
    }
}

/// The lock oracle.
#[derive(Clone, Debug, Default)]
pub struct Locks {
    /// The owner of each token.
    owners: BTreeMap<String, Owner>,
    locks: BTreeMap<String, Lock>,
    /// Processes that are down for good: nobody waits for them any more.
    excused: BTreeSet<ProcessId>,
}

#[derive(Clone, Debug, Default)]
struct Lock {
    /// The holder's token and the event of its grant, even if the holder is dead.
    held: Option<(String, u64)>,
    /// The tokens of the waiting lockers.
    wanted: BTreeSet<String>,
    grants: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Owner {
    process: ProcessId,
    /// Whether the incarnation that made the token is running.
    runs: bool,
}

impl Locks {
    fn runs(&self, token: &str) -> bool {
        self.owners.get(token).is_some_and(|owner| owner.runs)
    }

    /// A locker that waits for this lock while its holder is dead.
    fn waits_for_the_dead<'l>(&self, lock: &'l Lock) -> Option<&'l str> {
        let (holder, _) = lock.held.as_ref()?;
        let counts =
            |token: &&String| self.owners.get(*token).is_some_and(|owner| !self.excused.contains(&owner.process));
        let waiter = lock.wanted.iter().find(counts)?;
        (!self.runs(holder)).then_some(waiter)
    }
}

impl Oracle for Locks {
    type Fact = Fact;
    const NAME: &'static str = "locks";
    const ABOUT: &'static str = "a lock has one holder; a live holder keeps it, and a dead one blocks nobody";
    const INVARIANTS: &'static [&'static str] = &["L1", "L2", Violation::MARKS];

    fn see(&mut self, fact: Fact, seen: &Observed) -> Result<(), Violation> {
        let (name, token) = match &fact {
            Fact::Ticket { token } => {
                return match self.owners.insert(token.clone(), Owner { process: seen.process, runs: true }) {
                    None => Ok(()),
                    Some(_) => Err(Self::invalid_fact(seen, "the token was stated before")),
                };
            }
            Fact::Wanted { lock, token }
            | Fact::Taken { lock, token }
            | Fact::Refused { lock, token }
            | Fact::Left { lock, token }
            | Fact::Broken { lock, by: token, .. } => (lock.clone(), token.clone()),
        };
        if self.owners.get(&token) != Some(&Owner { process: seen.process, runs: true }) {
            return Err(Self::invalid_fact(seen, "the token was never stated by this incarnation"));
        }
        let lock = self.locks.entry(name.clone()).or_default();
        match fact {
            Fact::Ticket { .. } => {}
            Fact::Wanted { .. } => _ = lock.wanted.insert(token),
            Fact::Refused { .. } => _ = lock.wanted.remove(&token),
            Fact::Left { .. } => {
                let held = lock.held.take_if(|(holder, _)| *holder == token);
                held.ok_or_else(|| Self::invalid_fact(seen, "this locker does not hold it"))?;
            }
            Fact::Taken { .. } => {
                lock.wanted.remove(&token);
                lock.grants += 1;
                let before = lock.held.replace((token.clone(), seen.event));
                if let Some((other, event)) = before.filter(|(other, _)| *other != token && self.runs(other)) {
                    let facts = format!("{name} was taken by {token} at {} while {other} held it", seen.at);
                    return Err(Self::broken("L1", "lock taken while another holder runs", facts).seen_in(&[event]));
                }
            }
            Fact::Broken { of, .. } => {
                let grant = lock.held.as_ref().map_or(0, |(_, event)| *event);
                if self.runs(&of) {
                    let facts = format!("{token} broke {name} of {of} at {}, whose process runs", seen.at);
                    return Err(Self::broken("L2", "lock of a live holder broken", facts).seen_in(&[grant]));
                }
            }
        }
        Ok(())
    }

    fn counts(&self, fact: &Fact) -> bool {
        matches!(fact, Fact::Taken { .. } | Fact::Left { .. } | Fact::Broken { .. })
    }

    fn ended(&mut self, process: ProcessId) {
        for owner in self.owners.values_mut() {
            if owner.process == process {
                owner.runs = false;
            }
        }
        let owners = &self.owners;
        let runs = |token: &String| owners.get(token).is_some_and(|owner| owner.runs);
        for lock in self.locks.values_mut() {
            lock.wanted.retain(runs);
        }
    }

    fn waits_for(&self) -> Option<String> {
        self.locks.iter().find_map(|(name, lock)| {
            let waiter = self.waits_for_the_dead(lock)?;
            Some(format!("waiting: {waiter} for {name}, whose holder is dead (L3)"))
        })
    }

    fn excuse(&mut self, process: ProcessId) {
        self.excused.insert(process);
    }

    fn promises(&self) -> Option<Promises> {
        let grants = || self.locks.values().map(|lock| lock.grants);
        Some(Promises::new(grants().sum(), "taken", grants().map(|count| count.saturating_sub(1)).sum(), "taken again"))
    }
}
