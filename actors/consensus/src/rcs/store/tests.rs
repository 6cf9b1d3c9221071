//! The store's planted defects take effect only if they are compiled in and switched on.

use super::{Applied, Store};
use crate::planted::{Defect, Planted};
use crate::rcs::message::{Answer, Keys, Operation, OperationId, Step, Transaction, Watch};
use crate::rcs::{Command, Limits};

/// A store with a session, a lease that was renewed once, and two revisions.
fn store(defects: &[Defect]) -> Store {
    let mut store = Store::new(Limits::default(), Planted::just(defects));
    let id = |number| OperationId { session: 1, number, traced: 0 };
    let put = |key: &[u8]| Step::Put { key: key.into(), value: (*b"v").as_slice().into(), lease: 2 };
    let write = |key| Operation::Transact(Transaction { then: vec![put(key)], ..Transaction::default() });
    let operations = [
        Operation::OpenSession,
        Operation::Grant { ttl_ms: 1_000 },
        Operation::Renew { lease: 2 },
        write(b"a"),
        write(b"b"),
    ];
    for (index, operation) in (1u64..).zip(operations) {
        store.apply(index, &Command::Client { id: id(index), operation });
    }
    store
}

fn until(store: &Store) -> u64 {
    match store.changes(&Watch { keys: Keys::Prefix(Vec::new().into()), from: 1, limit: 1 }) {
        Answer::Changes { until, changes, .. } if changes.len() == 1 => until,
        other => panic!("one change is told: {other:?}"),
    }
}

#[test]
fn p33_claims_the_stores_revision_for_a_page_that_was_cut() {
    assert_eq!(until(&store(&[])), 2);
    assert_eq!(until(&store(&[Defect::P33])), if cfg!(feature = "planted") { 3 } else { 2 });
}

#[test]
fn p35_ends_a_lease_that_was_renewed_since() {
    let late = Command::Expire { lease: 2, renewals: 0 };
    assert_eq!(store(&[]).apply(9, &late), Applied::default());
    assert_eq!(store(&[Defect::P35]).apply(9, &late) != Applied::default(), cfg!(feature = "planted"));
}

#[test]
fn a_store_shrinks_to_lower_limits_and_its_snapshot_keeps_them() {
    let mut store = store(&[]);
    let id = OperationId { session: 0, number: 1, traced: 0 };
    store.apply(6, &Command::Client { id, operation: Operation::OpenSession });
    store.set_limits(Limits { history: 1, sessions: 1, ..Limits::default() });
    assert_eq!(store.apply(7, &Command::Expire { lease: 9, renewals: 0 }).compacted, Some(2));
    assert_eq!(store.sessions.iter().map(|(number, _)| number).collect::<Vec<_>>(), [6]);
    assert_eq!(Store::restore(Planted::default(), &store.pages(64)), Ok(store));
}
