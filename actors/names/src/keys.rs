//! The two keys of a name in the routing service, and the transactions on them.
//!
//! `names/KIND/NAME/owner` has the index of a node, and ends with that node's lease. The revision at which it was
//! written is the incarnation's token. `names/KIND/NAME/state` has the actor's state, and stays.

use consensus::rcs::message::{Compare, Keys, Relation, Row, Step, StepDone, Target, Transaction};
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
        Transaction {
            otherwise: vec![read(&self.owner)],
            ..self.fenced(last, vec![take, read(&self.owner), read(&self.state)])
        }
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

/// The owner and its token after a claim, and the state if the claim has succeeded. `None` if there is no owner, or
/// if the state did not fit into the answer, which must not be taken for an actor without state.
pub(crate) fn claimed(steps: Vec<StepDone>) -> Option<(u32, u64, Option<Blob>)> {
    let ranges =
        steps.into_iter().filter_map(|step| if let StepDone::Range(range) = step { Some(range) } else { None });
    let rows: Option<Vec<Option<Row>>> = ranges.map(|mut range| (!range.more).then(|| range.rows.pop())).collect();
    let mut rows = rows?.into_iter();
    let owner = rows.next()??;
    Some((u32::from_be_bytes(*owner.value.first_chunk()?), owner.modified, rows.next().flatten().map(|row| row.value)))
}
