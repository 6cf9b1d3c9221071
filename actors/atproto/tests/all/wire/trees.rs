//! The tree of records: the protocol's published cases, and random trees against a map.

use std::assert_matches;
use std::collections::{BTreeMap, BTreeSet};

use atproto::wire::Cid;
use atproto::wire::frame::{Action, COMMIT_BLOCKS_BYTES_MAX, RecordOp};
use atproto::wire::inversion::{InversionError, undo};
use atproto::wire::mst::key::{height, is_key};
use atproto::wire::mst::node::{Entry, shared_prefix};
use atproto::wire::mst::{MstError, Node, Tree, entries, proof};
use serde::Serialize;
use serde_json::Value;

use crate::support::{bytes, json};

fn strings<'a>(case: &'a Value, name: &str) -> Vec<&'a str> {
    case[name].as_array().unwrap().iter().map(|value| value.as_str().unwrap()).collect()
}

fn cid(case: &Value, name: &str) -> Cid {
    case[name].as_str().unwrap().parse().unwrap()
}

#[test]
fn published_heights_and_prefixes() {
    let Some(heights) = json("atproto-interop/mst/key_heights.json") else { return };
    for case in heights.as_array().unwrap() {
        assert_eq!(u64::from(height(case["key"].as_str().unwrap().as_bytes())), case["height"], "{case}");
    }
    for case in json("atproto-interop/mst/common_prefix.json").unwrap().as_array().unwrap() {
        let side = |name: &str| case[name].as_str().unwrap().as_bytes().to_vec();
        assert_eq!(shared_prefix(&side("left"), &side("right")) as u64, case["len"], "{case}");
    }
}

/// The digit in each key is its height.
#[test]
fn published_example_keys() {
    let Some(keys) = bytes("atproto-interop/mst/example_keys.txt") else { return };
    for key in keys.trim_ascii().split(|byte| *byte == b'\n') {
        assert!(is_key(key));
        assert_eq!(height(key), key[1] - b'0', "{key:?}");
    }
}

/// Each case is a commit: the roots around it, and the nodes with which a consumer can undo it.
#[test]
fn published_proofs() {
    let Some(cases) = json("atproto-interop/firehose/commit-proof-fixtures.json") else { return };
    for case in cases.as_array().unwrap() {
        let record = cid(case, "leafValue");
        let mut store = BTreeMap::new();
        let insert = |tree: Tree, path: &&str| tree.insert(&BTreeMap::<Cid, Vec<u8>>::new(), path, record).unwrap().0;
        let tree = strings(case, "keys").iter().fold(Tree::empty(), insert);
        let before = tree.seal(|cid, block| drop(store.insert(cid, block.to_vec())));
        assert_eq!(before, cid(case, "rootBeforeCommit"), "{case}");

        let (adds, dels) = (strings(case, "adds"), strings(case, "dels"));
        let mut tree = Tree::stored(before);
        for path in &adds {
            tree = tree.insert(&store, path, record).unwrap().0;
        }
        for path in &dels {
            tree = tree.remove(&store, path).unwrap().0;
        }
        let after = tree.seal(|cid, block| drop(store.insert(cid, block.to_vec())));
        assert_eq!(after, cid(case, "rootAfterCommit"), "{case}");

        let mut nodes = BTreeSet::new();
        for path in adds.iter().chain(&dels) {
            proof(&store, &after, path, &mut nodes).unwrap();
        }
        let expected: BTreeSet<Cid> = strings(case, "blocksInProof").iter().map(|cid| cid.parse().unwrap()).collect();
        assert_eq!(nodes, expected, "{}", case["comment"]);

        store.retain(|cid, _| nodes.contains(cid));
        store.insert(record, Vec::new());
        let created = adds.iter().map(|path| RecordOp { action: Action::Create, path, cid: Some(record), prev: None });
        let deleted = dels.iter().map(|path| RecordOp { action: Action::Delete, path, cid: None, prev: Some(record) });
        let ops: Vec<RecordOp<'_>> = created.chain(deleted).collect();
        assert_eq!(undo(&store, after, &ops), Ok(before), "{}", case["comment"]);
    }
}

/// A node as the specification describes it, for nodes that no tree would write.
#[derive(Serialize)]
struct RawNode<'a> {
    e: Vec<RawEntry<'a>>,
    l: Option<Cid>,
}

#[derive(Serialize)]
struct RawEntry<'a> {
    #[serde(with = "serde_bytes")]
    k: &'a [u8],
    p: usize,
    t: Option<Cid>,
    v: Cid,
}

/// A key: the number of bytes shared with the last one, and the rest.
type Key<'a> = (usize, &'a str);

/// A store with nodes that the test builds directly.
#[derive(Default)]
struct Nodes(BTreeMap<Cid, Vec<u8>>);

impl Nodes {
    fn add(&mut self, left: Option<Cid>, keys: &[Key<'_>]) -> Cid {
        let e = keys.iter().map(|(p, k)| RawEntry { k: k.as_bytes(), p: *p, t: None, v: Cid::of_cbor(b"record") });
        let block = serde_ipld_dagcbor::to_vec(&RawNode { e: e.collect(), l: left }).unwrap();
        let cid = Cid::of_cbor(&block);
        self.0.insert(cid, block);
        cid
    }
}

/// The digit in each key is its height.
#[test]
fn malformed_trees_have_reasons() {
    let mut nodes = Nodes::default();
    let low = nodes.add(None, &[(0, "C0/451630")]);
    let empty = nodes.add(None, &[]);
    type Case<'a> = (Option<Cid>, &'a [Key<'a>], Result<usize, MstError>);
    let cases: [Case<'_>; 14] = [
        (None, &[], Ok(0)),
        (Some(low), &[(0, "D1/834852")], Ok(2)),
        (Some(low), &[], Err(MstError::Empty)),
        (Some(empty), &[(0, "D1/834852")], Err(MstError::Empty)),
        (Some(low), &[(0, "B1/986427")], Err(MstError::Order)),
        (Some(low), &[(0, "D2/269196")], Err(MstError::Height)),
        (Some(low), &[(0, "D0/952776")], Err(MstError::Height)),
        (None, &[(0, "A0/374913"), (0, "B1/986427")], Err(MstError::Height)),
        (None, &[(0, "B0/601692"), (0, "A0/374913")], Err(MstError::Order)),
        (None, &[(0, "A0/374913"), (9, "")], Err(MstError::Order)),
        (None, &[(0, "A0/374913"), (1, "0/4")], Err(MstError::Prefix)),
        (None, &[(1, "A0/374913")], Err(MstError::Prefix)),
        (None, &[(0, "A0")], Err(MstError::Key)),
        (Some(Cid::of_cbor(b"")), &[(0, "B1/986427")], Err(MstError::Missing(Cid::of_cbor(b"")))),
    ];
    for (left, keys, expected) in cases {
        let root = nodes.add(left, keys);
        assert_eq!(entries(&nodes.0, &root).map(|entries| entries.len()), expected, "{left:?} {keys:?}");
    }
    let many: Vec<Key<'_>> = vec![(0, "A0/374913"); 1_001];
    let root = nodes.add(None, &many);
    assert_eq!(entries(&nodes.0, &root), Err(MstError::Entries));
    nodes.0.insert(root, b"\xa0".to_vec());
    assert_eq!(entries(&nodes.0, &root), Err(MstError::Encoding));
}

/// A small archive can describe a huge tree if it repeats nodes. Undoing ops in all its branches must not build that
/// tree.
#[test]
fn repeated_nodes_cannot_exhaust_a_consumer() {
    let record = Cid::of_cbor(b"record");
    let mut nodes = BTreeMap::new();
    let mut subtree = None;
    for _ in 0..8 {
        let key = |number: u32| format!("a/{number}{}", "x".repeat(100)).into_bytes();
        let entries = (100..1_000).map(|number| Entry { key: key(number), value: record, right: subtree }).collect();
        let mut block = Vec::new();
        Node { height: 0, left: subtree, entries }.encode(&mut block, |cid, _| *cid);
        subtree = Some(Cid::of_cbor(&block));
        nodes.insert(Cid::of_cbor(&block), block);
    }
    let mut block = Vec::new();
    let key = b"app.bsky.feed.post/9adeb165882c".to_vec();
    assert_eq!(height(&key), 8);
    let entries = vec![Entry { key, value: record, right: None }];
    Node { height: 8, left: subtree, entries }.encode(&mut block, |cid, _| *cid);
    let root = Cid::of_cbor(&block);
    nodes.insert(root, block);
    assert!(nodes.values().map(Vec::len).sum::<usize>() < COMMIT_BLOCKS_BYTES_MAX);

    let paths: Vec<String> = (100..1_000).step_by(5).map(|number| format!("a/{number}y")).collect();
    let deleted = |path| RecordOp { action: Action::Delete, path, cid: None, prev: Some(record) };
    let ops: Vec<RecordOp<'_>> = paths.iter().map(|path| deleted(path)).collect();
    assert_matches!(undo(&nodes, root, &ops), Err(InversionError::Tree(MstError::Missing(_))));
}
