//! Limits on the size of requests, answers and stored data.
//!
//! Limits decide what the store answers and forgets, so they are part of its state: snapshots contain them, and
//! only log entries change them. Sizes follow from the data alone: the bytes of keys and values, plus [`ITEM_BYTES`] for
//! each row, step or comparison, which covers its other fields.

use super::message::{Compare, Keys, Operation, Refusal, Step, Target, Transaction};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The size of each row, step or comparison in addition to its key and value, in bytes.
pub const ITEM_BYTES: usize = 64;
/// The largest size of a reply or a request, in bytes.
const BYTES_MAX: usize = 480 << 10;

/// The largest value of a wide transaction, in bytes: etcd's limit for a whole request.
pub const WIDE_VALUE_BYTES: usize = 1_536 << 10;
/// The size of a wide transaction, in bytes. An etcd request grows when its steps are spelled out.
pub(crate) const WIDE_REQUEST_BYTES: usize = 4 << 20;

/// Why a write is refused while a member's disk is nearly full. It was not done, and may succeed later.
pub const NO_SPACE: &str = "a disk of the routing service is full: delete keys, or add space";
/// Why a wide transaction is refused while a member may be unable to read it. It was not done.
pub const NOT_UPGRADED: &str =
    "a member may be too old for a write of this size: upgrade and start all members of the routing service";

/// Limits of a store; each is a knob.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Limits {
    /// The longest key, in bytes.
    pub key_bytes: usize,
    /// The longest value, in bytes.
    pub value_bytes: usize,
    /// Comparisons and steps of a transaction, both branches together.
    pub steps: usize,
    /// The size of a transaction, in bytes.
    pub request_bytes: usize,
    /// The size of the rows in a reply, or of the changes in one revision, in bytes.
    pub answer_bytes: usize,
    /// Revisions that are kept; older ones are forgotten as if by [`Operation::Compact`].
    pub history: u64,
    /// Sessions that are kept; the least recently used one is dropped first.
    pub sessions: usize,
    /// Leases that may run at a time.
    pub leases: usize,
    /// The shortest time to live of a lease, in milliseconds; shorter requests are raised to it.
    pub ttl_least_ms: u64,
    /// The longest, in milliseconds; longer requests are refused.
    pub ttl_most_ms: u64,
}

impl Default for Limits {
    fn default() -> Self {
        Limits {
            key_bytes: 1 << 10,
            value_bytes: 128 << 10,
            steps: 128,
            request_bytes: 256 << 10,
            answer_bytes: 256 << 10,
            history: 10_000,
            sessions: 1_024,
            leases: 4_096,
            ttl_least_ms: 500,
            ttl_most_ms: 86_400_000,
        }
    }
}

impl Limits {
    /// Whether the limits are consistent: each row fits into a reply, and each request into an entry.
    pub fn are_sound(&self) -> bool {
        self.key_bytes > 0
            && self.key_bytes.saturating_add(self.value_bytes).saturating_add(ITEM_BYTES)
                <= self.answer_bytes.min(self.request_bytes)
            && self.answer_bytes.max(self.request_bytes) <= BYTES_MAX
            && (1..=1_024).contains(&self.steps)
            && self.history > 0
            && self.sessions > 0
            && self.leases > 0
            && self.ttl_least_ms <= self.ttl_most_ms
    }

    /// The limits of a [wide transaction](super::bulk::Request::Wide). Its log entries depend on these numbers, so other
    /// numbers need another kind of entry.
    #[must_use]
    pub fn wide(self) -> Limits {
        Limits {
            value_bytes: WIDE_VALUE_BYTES,
            // etcd's 128 in each of three lists, and in both branches a read before each step.
            steps: 5 * 128,
            request_bytes: WIDE_REQUEST_BYTES,
            // About ten million short keys in one revision.
            answer_bytes: 1 << 30,
            ..self
        }
    }

    /// Checks that `operation` is valid, whatever the store holds.
    ///
    /// # Errors
    /// [`Refusal::Invalid`] with the reason.
    pub fn check(&self, operation: &Operation) -> Result<(), Refusal> {
        match operation {
            Operation::Transact(transaction) => self.check_transaction(transaction),
            Operation::Grant { ttl_ms } if *ttl_ms > self.ttl_most_ms => {
                Err(Refusal::Invalid(format!("a lease of {ttl_ms} ms; at most {} ms are granted", self.ttl_most_ms)))
            }
            _ => Ok(()),
        }
    }

    /// Checks the length of `keys`.
    ///
    /// # Errors
    /// [`Refusal::Invalid`] with the reason.
    pub fn check_keys(&self, keys: &Keys) -> Result<(), Refusal> {
        keys.named().into_iter().try_for_each(|key| self.check_key(key))
    }

    fn check_key(&self, key: &[u8]) -> Result<(), Refusal> {
        fits("a key", key.len(), self.key_bytes)
    }

    fn check_value(&self, value: &[u8]) -> Result<(), Refusal> {
        fits("a value", value.len(), self.value_bytes)
    }

    fn check_transaction(&self, transaction: &Transaction) -> Result<(), Refusal> {
        let Transaction { compare, then, otherwise } = transaction;
        let steps = compare.len() + then.len() + otherwise.len();
        if steps > self.steps {
            return Err(Refusal::oversized(&format!("{steps} comparisons and steps"), self.steps));
        }
        let mut bytes = 0;
        for Compare { key, target, .. } in compare {
            self.check_key(key)?;
            bytes += ITEM_BYTES + key.len();
            if let Target::Value(value) = target {
                self.check_value(value)?;
                bytes += value.len();
            }
        }
        for step in then.iter().chain(otherwise) {
            bytes += self.check_step(step)?;
        }
        fits("a transaction", bytes, self.request_bytes)?;
        changed_once(then)?;
        changed_once(otherwise)
    }

    /// Checks one step on its own and returns its size.
    fn check_step(&self, step: &Step) -> Result<usize, Refusal> {
        let bytes = match step {
            Step::Put { key, value, .. } => {
                if key.is_empty() {
                    return Err(Refusal::Invalid("a key has at least one byte".to_owned()));
                }
                self.check_key(key)?;
                self.check_value(value)?;
                key.len() + value.len()
            }
            Step::Delete(keys) | Step::Range { keys, .. } => {
                self.check_keys(keys)?;
                keys.named().iter().map(|key| key.len()).sum()
            }
        };
        Ok(ITEM_BYTES + bytes)
    }
}

/// Checks that no key is written twice, or both written and deleted, in one branch.
fn changed_once(branch: &[Step]) -> Result<(), Refusal> {
    let mut written = BTreeSet::new();
    let deleted: Vec<&Keys> = branch
        .iter()
        .filter_map(|step| match step {
            Step::Delete(keys) => Some(keys),
            _ => None,
        })
        .collect();
    let puts = branch.iter().filter_map(|step| if let Step::Put { key, .. } = step { Some(key) } else { None });
    // Large batches usually come in key order, which rules out duplicates without building the set.
    let is_ascending = puts.clone().is_sorted_by(|key, next| key < next);
    for key in puts {
        if (!is_ascending && !written.insert(key)) || deleted.iter().any(|keys| keys.contains(key)) {
            return Err(Refusal::duplicate_key(key));
        }
    }
    Ok(())
}

fn fits(what: &str, bytes: usize, most: usize) -> Result<(), Refusal> {
    if bytes <= most {
        return Ok(());
    }
    Err(Refusal::oversized(&format!("{what} of {bytes} bytes"), most))
}

#[cfg(test)]
mod tests {
    use super::*;
    use contract::Blob;

    fn blob(text: &str) -> Blob {
        text.as_bytes().into()
    }

    fn put(key: &str) -> Step {
        Step::Put { key: blob(key), value: blob("v"), lease: 0 }
    }

    fn refused(then: Vec<Step>) -> bool {
        let transaction = Transaction { then, ..Transaction::default() };
        Limits::default().check(&Operation::Transact(transaction)).is_err()
    }

    #[test]
    fn the_default_limits_fit_one_another() {
        assert!(Limits::default().are_sound());
        assert!(!Limits { value_bytes: 256 << 10, ..Limits::default() }.are_sound(), "a row must fit an answer");
    }

    #[test]
    fn a_branch_that_changes_a_key_twice_is_refused() {
        assert!(refused(vec![put("a"), put("a")]));
        assert!(refused(vec![put("ab"), Step::Delete(Keys::Prefix(blob("a")))]));
        assert!(refused(vec![Step::Delete(Keys::Between(blob("a"), blob("c"))), put("b")]));
        assert!(!refused(vec![put("a"), Step::Delete(Keys::Between(blob("b"), blob("c"))), put("c")]));
    }

    #[test]
    fn what_is_too_long_is_refused() {
        let Limits { key_bytes, value_bytes, steps, .. } = Limits::default();
        let long =
            |key: usize, value: usize| Step::Put { key: vec![1; key].into(), value: vec![1; value].into(), lease: 0 };
        assert!(!refused(vec![long(key_bytes, value_bytes)]));
        assert!(refused(vec![long(key_bytes + 1, 1)]));
        assert!(refused(vec![long(1, value_bytes + 1)]));
        assert!(refused(vec![put("")]), "an empty key");
        assert!(refused((0..=steps).map(|key| put(&key.to_string())).collect()));
        assert!(refused(vec![long(1, value_bytes), long(2, value_bytes), long(3, value_bytes)]), "together too long");
    }
}
