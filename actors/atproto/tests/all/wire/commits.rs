//! Commits on the stream: real ones, random ones of a repository, and invalid ones.

use std::collections::BTreeMap;

use atproto::identity::key::{KeyError, SigningKey};
use atproto::stream::worker;
use atproto::wire::car::{CarError, write_car};
use atproto::wire::commit::CommitError;
use atproto::wire::frame::{CommitEvent, RecordOp, SyncEvent};
use atproto::wire::inversion::InversionError;
use atproto::wire::mst::{MstError, entries};
use atproto::wire::verify::Rejection;
use atproto::wire::{Blocks, Cid, Frame, verify_commit, verify_sync};
use proptest::prelude::{ProptestConfig, Strategy, any, prop, proptest};

use crate::wire::corpus::{commits, keys, messages};
use crate::wire::repository::{DID, Repository};

#[test]
fn real_commits_are_valid() {
    let (Some(messages), Some(keys)) = (messages(), keys()) else { return };
    let events = commits(&messages);
    assert_eq!(events.len(), 148);
    for event in events {
        let commit = verify_commit(&event, &keys[event.repo]).unwrap();
        assert_eq!((commit.did, commit.rev), (event.repo, event.rev));
    }
}

/// Paths of which many share a prefix, and few are high in the tree.
fn writes() -> impl Strategy<Value = BTreeMap<String, Option<Vec<u8>>>> {
    let path = (0..3, 0..60).prop_map(|(collection, rkey)| format!("app.test.c{collection}/{rkey:02}"));
    prop::collection::btree_map(path, any::<Option<[u8; 2]>>().prop_map(|record| record.map(Vec::from)), 0..12)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    /// The archive has only the nodes that `proof` names.
    #[test]
    fn a_consumer_can_follow_any_commit(all in prop::collection::vec(writes(), 1..12)) {
        let mut repository = Repository::new();
        let mut records = BTreeMap::new();
        for writes in all {
            let change = repository.commit(&writes);
            let commit = verify_commit(&change.event(), &repository.key.public()).unwrap();
            assert_eq!(commit.data, repository.data);
            records.extend(writes);
        }
        let expected = records.into_iter().filter_map(|(path, record)| Some((path, Cid::of_cbor(&record?))));
        assert_eq!(entries(&repository.blocks, &repository.data).unwrap(), expected.collect::<Vec<_>>());
    }

    /// An op that is missing, or that names another record, never leads to the root before the commit.
    #[test]
    fn a_commit_cannot_hide_a_change(first in writes(), second in writes(), at in any::<prop::sample::Index>()) {
        let mut repository = Repository::new();
        repository.commit(&first);
        let change = repository.commit(&second);
        let mut event = change.event();
        if !event.ops.is_empty() {
            let hidden = event.ops.remove(at.index(event.ops.len()));
            assert!(verify_commit(&event, &repository.key.public()).is_err(), "{hidden:?}");
            let other = Some(Cid::of_cbor(b"other"));
            let (cid, prev) = if hidden.prev.is_some() { (hidden.cid, other) } else { (other, None) };
            event.ops.push(RecordOp { cid, prev, ..hidden });
            assert!(verify_commit(&event, &repository.key.public()).is_err(), "{hidden:?}");
        }
    }
}

/// A repository whose last commit created `new`, updated `old` and deleted `gone`.
fn repository() -> (Repository, crate::wire::repository::Change) {
    let mut repository = Repository::new();
    let write = |path: &str, record: &[u8]| (format!("app.test/{path}"), Some(record.to_vec()));
    repository.commit(
        &(0..40).map(|rkey| write(&rkey.to_string(), b"a")).chain([write("old", b"a"), write("gone", b"a")]).collect(),
    );
    let change =
        repository.commit(&BTreeMap::from([write("new", b"b"), write("old", b"c"), ("app.test/gone".into(), None)]));
    (repository, change)
}

#[test]
fn leniency_excuses_a_missing_proof_but_not_a_wrong_one() {
    let (repository, change) = repository();
    let check = |prev_data, is_lenient| {
        let message = Frame::Commit(CommitEvent { prev_data, ..change.event() }).encode();
        worker::check(&message, &repository.key.public(), is_lenient).err()
    };
    assert_eq!((check(None, false), check(None, true)), (Some(Rejection::PrevDataMissing), None));
    assert_eq!(check(Some(repository.data), true), Some(Rejection::PrevData));
}

#[test]
fn invalid_events_have_reasons() {
    let (repository, change) = repository();
    let valid = change.event();
    let key = repository.key.public();
    let check = |expected: Rejection, damage: &dyn Fn(&mut CommitEvent<'_>)| {
        let mut event = valid.clone();
        damage(&mut event);
        assert_eq!(verify_commit(&event, &key), Err(expected));
    };
    assert!(verify_commit(&valid, &key).is_ok());
    check(Rejection::Deprecated, &|event| event.too_big = true);
    check(Rejection::Deprecated, &|event| event.rebase = true);
    check(Rejection::PrevDataMissing, &|event| event.prev_data = None);
    check(Rejection::Car(CarError::Header), &|event| event.blocks = &[]);
    check(Rejection::Root, &|event| event.commit = repository.data);
    check(Rejection::Did, &|event| event.repo = "did:plc:other");
    check(Rejection::Rev, &|event| event.rev = "3migo7fijw999");
    check(Rejection::PrevData, &|event| event.prev_data = Some(repository.data));

    let inversion = |expected, damage: &dyn Fn(&mut [RecordOp<'_>; 3])| {
        check(Rejection::Inversion(expected), &|event| {
            let mut ops = [event.ops[0], event.ops[1], event.ops[2]];
            damage(&mut ops);
            event.ops = ops.to_vec();
        });
    };
    inversion(InversionError::Duplicate, &|ops| ops[0].path = ops[1].path);
    inversion(InversionError::Cids, &|ops| ops[0].cid = ops[1].cid);
    inversion(InversionError::Cids, &|ops| ops[1].cid = None);
    inversion(InversionError::Cids, &|ops| ops[1].prev = ops[1].cid);
    inversion(InversionError::Cids, &|ops| ops[2].prev = None);
    inversion(InversionError::Absent, &|ops| ops[1].cid = ops[2].cid);
    inversion(InversionError::Present, &|ops| (ops[0].path, ops[1].path) = ("app.test/new", "app.test/gone"));
    inversion(InversionError::Tree(MstError::Key), &|ops| ops[0].path = "app.test");

    let other = SigningKey::k256(&[8; 32]).unwrap().public();
    let signature = CommitError::Signature(KeyError::WrongSignature);
    assert_eq!(verify_commit(&valid, &other), Err(Rejection::Commit(signature)));
}

#[test]
fn missing_blocks_have_reasons() {
    let (repository, change) = repository();
    let event = change.event();
    let all = Blocks::read(event.blocks).unwrap();
    let without = |missing: Cid| {
        let blocks: Vec<(Cid, &[u8])> = all.iter().filter(|(cid, _)| *cid != missing).collect();
        let archive = write_car(&event.commit, blocks.iter().map(|(cid, block)| (cid, *block)));
        verify_commit(&CommitEvent { blocks: &archive, ..event.clone() }, &repository.key.public()).unwrap_err()
    };
    let record = event.ops[1].cid.unwrap();
    assert_eq!(without(event.commit), Rejection::CommitMissing);
    assert_eq!(without(record), Rejection::Inversion(InversionError::Record(record)));
    assert_eq!(
        without(repository.data),
        Rejection::Inversion(InversionError::Tree(MstError::Missing(repository.data)))
    );
}

/// The archive has the record once, so its ops together state more bytes than a commit can carry.
#[test]
fn many_paths_may_have_the_same_record() {
    let mut repository = Repository::new();
    let record = Some(vec![7; 100_000]);
    let change = repository.commit(&(0..100).map(|rkey| (format!("app.test/{rkey}"), record.clone())).collect());
    assert!(change.event().blocks.len() < 200_000);
    assert!(verify_commit(&change.event(), &repository.key.public()).is_ok());
}

#[test]
fn a_sync_has_the_commit_alone() {
    let (repository, change) = repository();
    let event = change.event();
    let archive = write_car(&event.commit, [(&event.commit, &repository.blocks[&event.commit][..])]);
    let sync = SyncEvent { seq: 1, did: DID, blocks: &archive, rev: event.rev, time: event.time };
    let commit = verify_sync(&sync, &repository.key.public()).unwrap();
    assert_eq!(commit.data, repository.data);
    assert_eq!(verify_sync(&SyncEvent { did: "did:plc:other", ..sync }, &repository.key.public()), Err(Rejection::Did));
}
