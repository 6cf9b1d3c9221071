//! The two keys of a name in the routing service, and the transactions on them.
//!
//! `names/KIND/NAME/owner` has the index of a node, and ends with that node's lease. The revision at which it was
//! written is the incarnation's token. `names/KIND/NAME/state` has the actor's state, and stays.

use consensus::rcs::message::{Compare, Keys, Range, Relation, Step, StepDone, Target, Transaction};
use contract::Blob;

pub(crate) struct NameKeys {
    owner: Blob,
    state: Blob,
}

impl NameKeys {
    pub(crate) fn of(kind: &str, name: &str) -> NameKeys {
        let [owner, state] = ["owner", "state"].map(|key| format!("names/{kind}/{name}/{key}").into_bytes().into());
        NameKeys { owner, state }
    }

    /// Takes the name if its token is still `last`, which is 0 for a free name. See [`claimed`] for the result.
    pub(crate) fn claim(&self, last: u64, node: u32, lease: u64) -> Transaction {
        let read = |key: &Blob| Step::Range { keys: Keys::One(key.clone()), limit: 1 };
        let take = Step::Put { key: self.owner.clone(), value: node.to_be_bytes().to_vec().into(), lease };
        // One row always fits into a reply, even if it was written under a higher `answer_bytes`.
        Transaction { otherwise: vec![read(&self.owner)], ..self.fenced(last, vec![take, read(&self.state)]) }
    }

    pub(crate) fn commit(&self, token: u64, value: Blob) -> Transaction {
        self.fenced(token, vec![Step::Put { key: self.state.clone(), value, lease: 0 }])
    }

    pub(crate) fn release(&self, token: u64) -> Transaction {
        self.fenced(token, vec![Step::Delete(Keys::One(self.owner.clone()))])
    }

    fn fenced(&self, token: u64, then: Vec<Step>) -> Transaction {
        let fence = Compare { key: self.owner.clone(), target: Target::Modified(token), relation: Relation::Equal };
        Transaction { compare: vec![fence], then, otherwise: Vec::new() }
    }
}

/// The result of a claim.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Claim {
    Won { token: u64, state: Option<Blob> },
    Lost { token: u64, owner: u32 },
}

/// Reads the reply to a claim. `None` if there is no owner, or if the state did not fit into the reply, which must not be
/// taken for an actor without state.
pub(crate) fn claimed(revision: u64, held: bool, mut steps: Vec<StepDone>) -> Option<Claim> {
    let StepDone::Range(Range { mut rows, more: false, .. }) = steps.pop()? else { return None };
    if held {
        return Some(Claim::Won { token: revision, state: rows.pop().map(|row| row.value) });
    }
    let row = rows.pop()?;
    Some(Claim::Lost { token: row.modified, owner: u32::from_be_bytes(*row.value.first_chunk()?) })
}

#[cfg(test)]
mod tests {
    use super::*;
    use consensus::rcs::message::{Answer, Done, Operation, OperationId};
    use consensus::rcs::{Command, Limits, Store};

    #[test]
    fn a_state_that_fills_a_reply_can_be_claimed() {
        let limits = Limits { key_bytes: 20, value_bytes: 1_000, answer_bytes: 1_084, ..Limits::default() };
        let mut store = Store::new(limits, Default::default());
        let mut apply = |operation| {
            let id = OperationId { session: 1, number: store.applied() + 1, traced: 0 };
            match store.apply(id.number, &Command::Client { id, operation }).answer? {
                Answer::Done { revision, done: Done::Transacted { held, steps } } => claimed(revision, held, steps),
                _ => None,
            }
        };
        let (keys, state) = (NameKeys::of("a", "b"), Blob::from(vec![1; 1_000]));
        apply(Operation::OpenSession);
        apply(Operation::Transact(keys.commit(0, state.clone())));
        assert_eq!(apply(Operation::Transact(keys.claim(0, 7, 0))), Some(Claim::Won { token: 3, state: Some(state) }));
        assert_eq!(apply(Operation::Transact(keys.claim(0, 8, 0))), Some(Claim::Lost { token: 3, owner: 7 }));
    }
}
