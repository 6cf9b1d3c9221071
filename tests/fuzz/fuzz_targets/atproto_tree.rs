//! The AT Protocol's tree of records: after arbitrary changes it has the shape that its records demand, and a consumer
//! who has only the nodes that prove a commit can undo it.
#![no_main]

use std::collections::{BTreeMap, BTreeSet};

use atproto::wire::Cid;
use atproto::wire::frame::{Action, RecordOp};
use atproto::wire::inversion::undo;
use atproto::wire::mst::{Tree, entries, proof};
use libfuzzer_sys::fuzz_target;

type Blocks = BTreeMap<Cid, Vec<u8>>;

/// Writes these records in one commit. None deletes.
fn commit(blocks: &mut Blocks, root: Cid, changes: &BTreeMap<String, Option<Cid>>) -> Cid {
    let tree = changes.iter().fold(Tree::stored(root), |tree, (path, record)| {
        match record {
            Some(record) => tree.insert(blocks, path, *record),
            None => tree.remove(blocks, path),
        }
        .expect("the tree is complete")
        .0
    });
    tree.seal(|cid, block| drop(blocks.insert(cid, block.to_vec())))
}

/// Two bytes say which record to change, and how.
fn changes(bytes: &[u8]) -> BTreeMap<String, Option<Cid>> {
    let change =
        |pair: &[u8; 2]| (format!("a/{}", pair[0]), (!pair[1].is_multiple_of(4)).then(|| Cid::of_cbor(&pair[1..])));
    bytes.as_chunks::<2>().0.iter().map(change).collect()
}

fuzz_target!(|bytes: &[u8]| {
    let (first, second) = bytes.split_at(bytes.len() / 2);
    let mut blocks = Blocks::new();
    let empty = Tree::empty().seal(|cid, block| drop(blocks.insert(cid, block.to_vec())));
    let before = commit(&mut blocks, empty, &changes(first));
    let old: BTreeMap<String, Cid> = entries(&blocks, &before).expect("a valid tree").into_iter().collect();
    let after = commit(&mut blocks, before, &changes(second));

    let new = entries(&blocks, &after).expect("a valid tree");
    let rebuilt = commit(&mut blocks, empty, &new.into_iter().map(|(path, record)| (path, Some(record))).collect());
    assert_eq!(rebuilt, after, "the history of a tree does not matter");

    let mut carried = BTreeSet::new();
    let (mut ops, changes) = (Vec::new(), changes(second));
    for (path, cid) in &changes {
        let (cid, prev) = (*cid, old.get(path).copied());
        let action = match (prev, cid) {
            (None, None) => continue,
            (None, Some(_)) => Action::Create,
            (Some(_), Some(_)) => Action::Update,
            (Some(_), None) => Action::Delete,
        };
        ops.push(RecordOp { action, path, cid, prev });
        carried.extend(cid);
        proof(&blocks, &after, path, &mut carried).expect("a valid tree");
        blocks.extend(cid.map(|cid| (cid, Vec::new())));
    }
    carried.insert(after);
    blocks.retain(|cid, _| carried.contains(cid));
    assert_eq!(undo(&blocks, after, &ops), Ok(before));
});
