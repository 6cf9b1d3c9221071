//! Streams that the reference relay is tested with, and single commits of early 2025. They are JSON and become messages
//! here.

use std::assert_matches;
use std::collections::BTreeMap;

use atproto::identity::key::PublicKey;
use atproto::wire::frame::CommitEvent;
use atproto::wire::inversion::{InversionError, undo};
use atproto::wire::mst::MstError;
use atproto::wire::verify::Rejection;
use atproto::wire::{Blocks, Cid, Commit, Frame, verify_commit, verify_sync};
use serde_json::json;

use crate::support::json;
use crate::wire::typed::message;

/// A message, and whether the relay must drop it.
type Entry = (Vec<u8>, bool);

/// The key of a scenario's only account, and its messages.
fn scenario(name: &str) -> Option<(PublicKey, Vec<Entry>)> {
    let scenario = json(&format!("atproto-data/indigo/relay-scenarios/{name}.json"))?;
    let key = scenario["accounts"][0]["identity"]["keys"]["atproto"]["publicKeyMultibase"].as_str().unwrap();
    let messages =
        scenario["messages"].as_array().unwrap().iter().map(|entry| {
            (message(&entry["frame"]["header"], &entry["frame"]["body"]), entry["drop"].as_bool().unwrap())
        });
    Some((PublicKey::from_multikey(key).unwrap(), messages.collect()))
}

/// Records are created, updated and deleted, in one commit after the other.
#[test]
fn real_commits_form_a_chain() {
    let Some((key, messages)) = scenario("post_lifecycle") else { return };
    let mut last: Option<(&str, Cid)> = None;
    for (message, _) in &messages {
        let Frame::Commit(event) = Frame::decode(message).unwrap() else { panic!("only commits") };
        let commit = verify_commit(&event, &key).unwrap();
        if let Some((rev, data)) = last.replace((commit.rev, commit.data)) {
            assert_eq!((event.since, event.prev_data), (Some(rev), Some(data)));
        }
    }
    assert_eq!(messages.len(), 6);
}

/// Someone changed the revision in two of the events.
#[test]
fn changed_revisions_are_rejected() {
    let Some((key, messages)) = scenario("rev_ordering") else { return };
    let mut verdicts = BTreeMap::new();
    for (message, drop) in &messages {
        let Frame::Commit(event) = Frame::decode(message).unwrap() else { panic!("only commits") };
        assert_eq!(verify_commit(&event, &key).err(), drop.then_some(Rejection::Rev));
        *verdicts.entry(*drop).or_insert(0) += 1;
    }
    assert_eq!(verdicts, BTreeMap::from([(false, 2), (true, 2)]));
}

#[test]
fn a_real_sync_is_valid() {
    let Some((key, messages)) = scenario("account_lifecycle") else { return };
    let frames = messages.iter().map(|(message, _)| Frame::decode(message).unwrap());
    let syncs: Vec<_> = frames
        .filter_map(|frame| if let Frame::Sync(event) = frame { Some(verify_sync(&event, &key)) } else { None })
        .collect();
    assert_matches!(syncs[..], [Ok(_)]);
}

/// They have no `prevData`. One bridge left out nodes that cannot be spared.
#[test]
fn old_commits_can_be_undone_if_they_are_complete() {
    for (seq, complete) in [(4621317030_u64, false), (4621317332, false), (4621332152, false), (4623075231, true)] {
        let Some(body) = json(&format!("atproto-data/indigo/firehose_commit_{seq}.json")) else { return };
        let message = message(&json!({"op": 1, "t": "#commit"}), &body);
        let Frame::Commit(event) = Frame::decode(&message).unwrap() else { panic!("{seq}") };
        match previous_root(&event) {
            Ok(_) => assert!(complete, "{seq}"),
            Err(InversionError::Tree(MstError::Missing(_))) => assert!(!complete, "{seq}"),
            Err(error) => panic!("{seq}: {error}"),
        }
    }
}

fn previous_root(event: &CommitEvent<'_>) -> Result<Cid, InversionError> {
    let blocks = Blocks::read(event.blocks).unwrap();
    undo(&blocks, Commit::read(blocks.get(&blocks.root()).unwrap()).unwrap().data, &event.ops)
}
