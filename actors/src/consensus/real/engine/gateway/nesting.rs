//! Fits long transactions into etcd's default `--max-txn-ops`.
//!
//! etcd charges each level of nesting with its longest list, and the levels on one path share the limit. So 129 steps in
//! pairs cost 65 + 2. Comparisons cannot be saved in this way, because all of them lie on one path: with the session's,
//! 127 fit, and 125 beside a folded branch. etcd refuses more, with [`EtcdError::Invalid`](host::gateway::etcd::EtcdError).

use host::gateway::etcd::{Step, StepDone, Transaction};

/// The longest list within the transaction that checks the session.
const STEPS_MAX: usize = 127;

/// The same transaction, with its steps in pairs if a branch is too long.
pub fn fold(flat: Transaction) -> Transaction {
    if flat.then.len().max(flat.otherwise.len()) <= STEPS_MAX {
        return flat;
    }
    let pair = |steps: &[Step]| Step::Nested(Transaction { then: steps.to_vec(), ..Transaction::default() });
    let pairs = |steps: &[Step]| steps.chunks(2).map(pair).collect();
    Transaction { then: pairs(&flat.then), otherwise: pairs(&flat.otherwise), compare: flat.compare }
}

/// The results of the steps as they were before [`fold`].
pub fn unfold(steps: Vec<StepDone>) -> impl Iterator<Item = StepDone> {
    steps.into_iter().flat_map(|step| match step {
        StepDone::Nested(pair) => pair.steps,
        other => vec![other],
    })
}
