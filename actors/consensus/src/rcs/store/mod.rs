//! The store: a deterministic state machine over the commands of the log.
//!
//! It reads no clock, draws no random numbers and has no side effects: two stores that were given the same commands are
//! equal, and have the same [`Store::digest`]. The rules are etcd's, so that a real etcd can take its place:
//!
//! - A new store is at revision 1. Each command that changes keys creates the next revision; others create none.
//! - A transaction is done as a whole, in one revision, or refused as a whole.
//! - Every revision since the compaction can be read, and all changes since then can be watched, including those of the
//!   compaction's own revision.
//! - The end of a lease deletes its keys in one revision, or in several if they do not fit into one reply.
//! - A repeated operation gets the reply that it got the first time.

mod jump;
mod pages;
mod range;
mod sessions;
mod slices;
mod table;
#[cfg(test)]
mod tests;
mod transact;

use super::command::Command;
use super::limits::{ITEM_BYTES, Limits};
use super::message::{Answer, Done, Operation, OperationId, Refusal, Step, Transaction};
use crate::planted::{Defect, Planted};
use contract::Blob;
use jump::Jump;
pub(crate) use pages::{Encoder, Loader, digest};
use sessions::{Entry, Sessions};
use slices::Job;
pub(crate) use slices::SLICE;
use std::collections::{BTreeMap, BTreeSet};
use table::Table;

/// The revision of a new store, as in etcd.
pub const FIRST_REVISION: u64 = 1;

/// The store; see the module.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Store {
    limits: Limits,
    planted: Planted,
    /// The log index of the last command.
    applied: u64,
    revision: u64,
    /// The first revision that can still be read.
    compacted: u64,
    table: Table,
    /// Running leases, by number.
    leases: BTreeMap<u64, Lease>,
    sessions: Sessions,
    jump: Jump,
    /// Whether an [`Encoder`] is at work. The table then keeps what was compacted, although nobody else can read it.
    pinned: bool,
    /// Whether the table may still hold versions that were compacted.
    unswept: bool,
    /// The unfinished part of the last command.
    job: Option<Job>,
}

/// A lease. Its keys are deleted when it is no longer renewed; the leader's clock decides when that is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Lease {
    /// Its time to live, in milliseconds.
    pub ttl_ms: u64,
    /// The number of renewals. A decision to end the lease names the number that it is based on.
    pub renewals: u64,
    /// The keys that are deleted with it.
    pub keys: BTreeSet<Blob>,
}

/// The effects of a command, for the client, the watchers, the leader's clock and the oracles.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Applied {
    /// The reply to the client; none for [`Command::Expire`].
    pub answer: Option<Answer>,
    /// An earlier entry has already done the operation, so this one did nothing.
    pub repeated: bool,
    /// Each changed key and the revision in which it changed, in revision order.
    pub changed: Vec<(u64, Blob)>,
    /// Everything before this revision was forgotten.
    pub compacted: Option<u64>,
    /// A command's effect on a lease.
    pub lease: Option<LeaseEvent>,
    /// For a traced transaction, the single keys that it names, and the revision that last changed each.
    pub points: Vec<(Blob, u64)>,
}

/// A command's effect on a lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LeaseEvent {
    /// Its time to live starts, or starts again.
    Runs {
        /// The lease.
        lease: u64,
        /// Its time to live, in milliseconds.
        ttl_ms: u64,
        /// The number of renewals; [`Command::Expire`] ends the lease only if it names the same number.
        renewals: u64,
    },
    /// It is gone.
    Ended {
        /// The lease.
        lease: u64,
    },
}

impl Store {
    /// An empty store. All replicas of a cluster must use the same limits.
    pub fn new(limits: Limits, planted: Planted) -> Self {
        assert!(limits.are_sound(), "knobs have limits that fit one another: {limits:?}");
        Store {
            limits,
            planted,
            applied: 0,
            revision: FIRST_REVISION,
            compacted: 0,
            table: Table::default(),
            leases: BTreeMap::new(),
            sessions: Sessions::default(),
            jump: Jump::default(),
            pinned: false,
            unswept: false,
            job: None,
        }
    }

    /// Applies the command in log entry `index`.
    pub fn apply(&mut self, index: u64, command: &Command) -> Applied {
        self.apply_within(self.limits, index, command)
    }

    /// Like [`Store::apply`]; `limits` decide whether the command is too large.
    pub(crate) fn apply_within(&mut self, limits: Limits, index: u64, command: &Command) -> Applied {
        self.begin(limits, index, command, usize::MAX)
    }

    /// Like [`Store::apply_within`], but stops after about `slice` keys; see [`Store::resume`].
    pub(crate) fn begin(&mut self, limits: Limits, index: u64, command: &Command, slice: usize) -> Applied {
        assert!(index > self.applied && self.job.is_none(), "entries are applied in order, each once");
        self.applied = index;
        let mut applied = Applied::default();
        match command {
            Command::Client { id, operation } => self.client(*id, operation, &limits, &mut applied),
            Command::Expire { lease, renewals } => self.expire(*lease, *renewals),
        }
        self.work(command, slice, &mut applied);
        applied
    }

    /// Changes the limits. Must be followed by [`Store::apply`], which compacts the history to its new length.
    pub(crate) fn set_limits(&mut self, limits: Limits) {
        assert!(limits.are_sound(), "limits are checked when they are decoded: {limits:?}");
        self.limits = limits;
        self.sessions.evict(limits.sessions);
    }

    /// The current revision.
    pub fn revision(&self) -> u64 {
        self.revision
    }

    /// The first revision that can still be read; 0 before the first compaction.
    pub fn compacted(&self) -> u64 {
        self.compacted
    }

    /// The log index of the last command.
    pub fn applied(&self) -> u64 {
        self.applied
    }

    /// The approximate size of a snapshot in bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.table.size().all + self.sessions.bytes() + self.leases.len() * ITEM_BYTES
    }

    /// How much of that is old versions.
    pub(crate) fn history_bytes(&self) -> usize {
        let size = self.table.size();
        size.all - size.keys - size.values
    }

    /// The length of the key's value, if it exists.
    pub(crate) fn value_bytes(&self, key: &Blob) -> Option<usize> {
        self.table.row(key, self.revision).map(|row| row.value.len())
    }

    /// Its limits.
    pub fn limits(&self) -> &Limits {
        &self.limits
    }

    /// The running leases, in the order of their numbers.
    pub fn leases(&self) -> impl Iterator<Item = (u64, &Lease)> {
        self.leases.iter().map(|(number, lease)| (*number, lease))
    }

    /// The lease, if it is running.
    pub fn lease(&self, number: u64) -> Option<&Lease> {
        self.leases.get(&number)
    }

    /// The revision that last wrote or deleted the key; 0 if it was never written, or deleted before the compaction.
    pub fn stamp(&self, key: &Blob) -> u64 {
        self.table.stamp(key, self.compacted)
    }

    fn client(&mut self, id: OperationId, operation: &Operation, limits: &Limits, applied: &mut Applied) {
        if *operation == Operation::OpenSession {
            self.sessions.open(self.entry_id(), self.limits.sessions);
            applied.answer = Some(self.done(Done::Session(self.entry_id())));
            return;
        }
        let answer = match self.sessions.enter(id, self.entry_id()) {
            Entry::New => {
                let answer = match self.operate(operation, limits, applied) {
                    Ok(None) => return,
                    Ok(Some(done)) => self.done(done),
                    Err(refusal) => Answer::Refused(refusal),
                };
                self.sessions.answered(id, answer.clone());
                answer
            }
            Entry::Repeated(answer) => {
                applied.repeated = true;
                answer
            }
            Entry::Refused(refusal) => Answer::Refused(refusal),
        };
        applied.answer = Some(answer);
    }

    fn done(&self, done: Done) -> Answer {
        Answer::Done { revision: self.revision, done }
    }

    /// Returns the result, or `None` if the operation has become a [`Job`].
    fn operate(
        &mut self,
        operation: &Operation,
        limits: &Limits,
        applied: &mut Applied,
    ) -> Result<Option<Done>, Refusal> {
        limits.check(operation)?;
        self.jump.check_leases(operation)?;
        match operation {
            Operation::OpenSession => unreachable!("it is done before sessions are looked at"),
            Operation::Transact(transaction) => {
                self.job = Some(Job::Transaction(self.admit(transaction, limits.answer_bytes)?));
                Ok(None)
            }
            Operation::Grant { ttl_ms } => self.grant(*ttl_ms, applied).map(Some),
            Operation::Renew { lease } => {
                let Lease { ttl_ms, renewals, .. } = self.leases.get_mut(lease).ok_or(Refusal::NoLease)?;
                *renewals += 1;
                let ttl_ms = *ttl_ms;
                let renewals = *renewals;
                applied.lease = Some(LeaseEvent::Runs { lease: *lease, ttl_ms, renewals });
                Ok(Some(Done::Renewed { ttl_ms }))
            }
            Operation::Revoke { lease } => {
                self.end_lease(*lease).ok_or(Refusal::NoLease)?;
                Ok(None)
            }
            Operation::Compact { revision } => self.compact(*revision, applied).map(Some),
        }
    }

    fn grant(&mut self, ttl_ms: u64, applied: &mut Applied) -> Result<Done, Refusal> {
        if self.leases.len() >= self.limits.leases {
            return Err(Refusal::Invalid(format!(
                "{} leases run; there is room for no more until one ends",
                self.leases.len()
            )));
        }
        let lease = self.entry_id();
        let ttl_ms = ttl_ms.max(self.limits.ttl_least_ms);
        let before = self.leases.insert(lease, Lease { ttl_ms, renewals: 0, keys: BTreeSet::new() });
        assert!(before.is_none(), "a lease's number never comes again");
        applied.lease = Some(LeaseEvent::Runs { lease, ttl_ms, renewals: 0 });
        Ok(Done::Granted { lease, ttl_ms })
    }

    /// Ends a lease, unless it was renewed since that was decided (etcd#15247).
    fn expire(&mut self, lease: u64, renewals: u64) {
        if self.planted.has(Defect::ExpiresRenewedLease) {
            self.end_lease(lease);
            return;
        }
        if self.leases.get(&lease).is_some_and(|it| it.renewals == renewals) {
            self.end_lease(lease);
        }
    }

    /// Ends a lease, and leaves its keys to a [`Job`]. `None` if there is no such lease.
    fn end_lease(&mut self, lease: u64) -> Option<()> {
        self.job = Some(Job::EndLease { lease, keys: self.leases.remove(&lease)?.keys });
        Some(())
    }

    fn compact(&mut self, revision: u64, applied: &mut Applied) -> Result<Done, Refusal> {
        if revision > self.revision {
            return Err(Refusal::Future);
        }
        if revision <= self.compacted {
            return Err(Refusal::Compacted(self.compacted));
        }
        self.compact_to(revision, applied);
        Ok(Done::Compacted)
    }

    /// Compacts what is older than the history limit allows.
    fn bound_history(&mut self, applied: &mut Applied) {
        let oldest = self.revision.saturating_sub(self.limits.history);
        if oldest > self.compacted {
            self.compact_to(oldest, applied);
        }
    }

    fn compact_to(&mut self, revision: u64, applied: &mut Applied) {
        assert!(self.compacted < revision && revision <= self.revision, "what is forgotten was there");
        self.unswept = true;
        self.compacted = revision;
        applied.compacted = Some(revision);
    }

    /// The single keys that a transaction compares, writes, deletes or reads, with their newest revisions.
    fn points(&self, transaction: &Transaction) -> Vec<(Blob, u64)> {
        let compared = transaction.compare.iter().map(|compare| &compare.key);
        let steps = transaction.then.iter().chain(&transaction.otherwise);
        let stepped = steps.filter_map(|step| match step {
            Step::Put { key, .. } => Some(key),
            Step::Delete(keys) | Step::Range { keys, .. } => keys.one(),
        });
        let keys: BTreeSet<&Blob> = compared.chain(stepped).collect();
        keys.into_iter().map(|key| (key.clone(), self.stamp(key))).collect()
    }
}
