//! The store's planted defects take effect only if they are compiled in and switched on.

use super::{Applied, Loader, Store};
use crate::planted::{Defect, Planted};
use crate::rcs::message::{Answer, Done, Keys, Operation, OperationId, Read, Refusal, Step, Transaction, Watch};
use crate::rcs::{Command, Limits};
use proptest::test_runner::{Config, RngSeed};
use std::assert_matches;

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
    assert_eq!(until(&store(&[Defect::EarlyProgress])), if cfg!(feature = "planted") { 3 } else { 2 });
}

#[test]
fn p35_ends_a_lease_that_was_renewed_since() {
    let late = Command::Expire { lease: 2, renewals: 0 };
    assert_eq!(store(&[]).apply(9, &late), Applied::default());
    assert_eq!(store(&[Defect::ExpiresRenewedLease]).apply(9, &late) != Applied::default(), cfg!(feature = "planted"));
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

#[test]
fn after_a_jump_ids_are_new_and_old_sessions_leases_and_watches_are_refused() {
    let mut store = store(&[]);
    store.jump_to(1_000);
    let watch = Watch { keys: Keys::Prefix(Vec::new().into()), from: 999, limit: 0 };
    assert_eq!(store.changes(&watch), Answer::Refused(Refusal::Compacted(1_000)));
    let done = |done| Answer::Done { revision: 1_000, done };
    let otherwise = vec![Step::Put { key: vec![1].into(), value: vec![1].into(), lease: 2 }];
    let not_taken = Operation::Transact(Transaction { otherwise, ..Transaction::default() });
    for (session, operation, answer) in [
        (0, Operation::OpenSession, done(Done::Session(1_001))),
        (1_001, Operation::Grant { ttl_ms: 500 }, done(Done::Granted { lease: 1_002, ttl_ms: 500 })),
        (1_001, Operation::Renew { lease: 1_002 }, done(Done::Renewed { ttl_ms: 500 })),
        (1_001, Operation::Renew { lease: 2 }, Answer::Refused(Refusal::NoLease)),
        (1_001, not_taken, Answer::Refused(Refusal::NoLease)),
        (1, Operation::Renew { lease: 1_002 }, Answer::Refused(Refusal::NoSession)),
    ] {
        let id = OperationId { session, number: store.applied() + 1, traced: 0 };
        assert_eq!(store.apply(id.number, &Command::Client { id, operation }).answer, Some(answer));
        assert_eq!(Store::restore(Planted::default(), &store.pages(64)).as_ref(), Ok(&store));
    }
    let expired = store.apply(20, &Command::Expire { lease: 2, renewals: 1 });
    assert_eq!(expired.changed, [b"a", b"b"].map(|key| (1_001, key.as_slice().into())));
}

proptest::proptest! {
    #![proptest_config(Config { rng_seed: RngSeed::Fixed(1), ..Config::default() })]

    #[test]
    fn a_snapshot_with_any_jump_is_rejected_or_gives_new_ids(floor in 0..20_u64, index in 0..9_u64, revision in 0..20_u64) {
        let mut store = store(&[]);
        store.jump_to(floor);
        assert!(store.entry_id() > 5 && store.revision() > 3);
        store.jump = super::Jump { index, revision };
        if let Ok(read) = Store::restore(Planted::default(), &store.pages(64)) {
            assert!((5..=read.revision() + 5).contains(&read.entry_id()));
        }
    }
}

fn transact(store: &mut Store, limits: Limits, step: Step) -> Applied {
    let id = OperationId { session: 1, number: store.applied() + 1, traced: 0 };
    let operation = Operation::Transact(Transaction { then: vec![step], ..Transaction::default() });
    store.apply_within(limits, id.number, &Command::Client { id, operation })
}

#[test]
fn a_value_that_exceeds_a_record_is_taken_only_by_a_wide_transaction_and_survives_a_snapshot() {
    let (mut store, limits) = (store(&[]), Limits::default());
    let put = || Step::Put { key: vec![1].into(), value: vec![7; 1_500_000].into(), lease: 0 };
    assert_matches!(transact(&mut store, limits, put()).answer, Some(Answer::Refused(Refusal::Invalid(_))));
    assert_eq!(transact(&mut store, limits.wide(), put()).changed.len(), 1);
    let pages = store.pages(1 << 16);
    assert!(Store::restore(Planted::default(), &pages[..pages.len() - 1]).is_err());
    assert_eq!(Store::restore(Planted::default(), &pages), Ok(store));
}

proptest::proptest! {
    #![proptest_config(Config { rng_seed: RngSeed::Fixed(1), ..Config::default() })]

    #[test]
    fn writes_and_compactions_between_its_pages_change_neither_a_snapshot_nor_the_store(
        writes in proptest::collection::vec((1..6_u8, proptest::bool::weighted(0.7)), 0..60),
        start in 0..30_usize,
    ) {
        let (mut pinned, limits) = (store(&[]), Limits { history: 3, ..Limits::default() });
        pinned.set_limits(limits);
        let mut steps = writes.into_iter().map(|(key, puts)| match puts {
            true => Step::Put { key: vec![key].into(), value: vec![key].into(), lease: 0 },
            false => Step::Delete(Keys::One(vec![key].into())),
        });
        for step in steps.by_ref().take(start) { transact(&mut pinned, limits, step); }
        let (mut free, expected, mut encoder, mut pages) = (pinned.clone(), pinned.pages(16), pinned.pin(), Vec::new());
        for step in steps {
            assert_eq!(transact(&mut pinned, limits, step.clone()), transact(&mut free, limits, step));
            assert!((1..6).all(|key| pinned.stamp(&vec![key].into()) == free.stamp(&vec![key].into())));
            pages.extend(encoder.page(&pinned, 16));
        }
        pages.extend(encoder.rest(&pinned, 16));
        pinned.unpin();
        assert_eq!((pages, pinned), (expected, free));
    }
}

fn everything(store: &Store) -> [Answer; 2] {
    let keys = Keys::Prefix(Vec::new().into());
    let read = Read { keys: keys.clone(), revision: 0, limit: 0, linearizable: false, traced: 0 };
    [store.read(&read), store.changes(&Watch { keys, from: store.compacted(), limit: 0 })]
}

fn operation(kind: u8, key: u8) -> Operation {
    let keys = |from, to| Keys::Between(vec![from].into(), vec![to].into());
    let put = |key| Step::Put { key: vec![key].into(), value: vec![key].into(), lease: u64::from(kind & 2) };
    let read = Step::Range { keys: keys(0, 99), limit: 0 };
    let one = Step::Delete(Keys::One(vec![key + 1].into()));
    let then = match kind {
        0 => return Operation::Revoke { lease: 2 },
        1..=4 => vec![one, Step::Delete(keys(0, key)), read, put(key), Step::Delete(keys(key + 9, 99))],
        _ => (key..key + 40).map(put).collect(),
    };
    Operation::Transact(Transaction { then, ..Transaction::default() })
}

proptest::proptest! {
    #![proptest_config(Config { rng_seed: RngSeed::Fixed(1), cases: 64, ..Config::default() })]

    #[test]
    fn slices_change_no_result_and_show_no_part_of_a_transaction(
        operations in proptest::collection::vec((0..12_u8, 1..50_u8), 1..16),
        slice in 1..9_usize,
    ) {
        let limits = Limits { history: 3, value_bytes: 9, answer_bytes: 1_200, ..Limits::default() };
        let mut whole = store(&[]);
        whole.set_limits(limits);
        let mut sliced = whole.clone();
        for (number, (kind, key)) in (6..).zip(operations) {
            let id = OperationId { session: 1, number, traced: 0 };
            let (command, before) = (Command::Client { id, operation: operation(kind, key) }, everything(&whole));
            let mut applied = sliced.begin(limits.wide(), number, &command, slice);
            while sliced.is_unfinished() {
                assert!(applied.answer.is_none() && (kind == 0 || everything(&sliced) == before));
                let next = sliced.resume(&command, slice);
                assert!(kind == 0 || next.changed.len() <= slice + 1);
                applied = Applied { changed: [applied.changed, next.changed].concat(), ..next };
            }
            assert_eq!(applied, whole.apply_within(limits.wide(), number, &command));
            let (all, some) = (Keys::Prefix(Vec::new().into()), Keys::One(vec![key].into()));
            let expected = whole.table.changes(&all, 0).filter(|(_, change)| some.contains(change.key()));
            assert!(whole.table.changes(&some, 0).eq(expected));
        }
        while sliced.needs_sweep() {
            sliced.sweep(slice);
        }
        let mut loader = Loader::new(Planted::default(), &sliced.pages(64)).unwrap();
        while !loader.load(slice).unwrap() {}
        assert_eq!([&sliced, &loader.store], [&whole; 2]);
    }
}

#[test]
fn a_snapshot_that_exceeds_the_loaders_buffer_is_read_whole() {
    let mut store = store(&[]);
    for key in 0..9 {
        let put = Step::Put { key: vec![key].into(), value: vec![key; 1_200_000].into(), lease: 2 };
        transact(&mut store, Limits::default().wide(), put);
    }
    assert_eq!(Store::restore(Planted::default(), &store.pages(50_000)), Ok(store));
}
