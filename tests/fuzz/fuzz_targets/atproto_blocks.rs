//! AT Protocol archives, commits, tree nodes and stored rows: decoding never panics, and each value has one encoding.
#![no_main]

use std::collections::BTreeMap;

use atproto::wire::car::write_car;
use atproto::wire::mst::{Node, entries};
use atproto::wire::{Blocks, Cid, Commit};
use libfuzzer_sys::fuzz_target;

fuzz_target!(|bytes: &[u8]| {
    if let Ok(blocks) = Blocks::read(bytes) {
        let all: Vec<(Cid, &[u8])> = blocks.iter().collect();
        let again = write_car(&blocks.root(), all.iter().map(|(cid, block)| (cid, *block)));
        assert_eq!(Blocks::read(&again).as_ref(), Ok(&blocks));
    }
    let _ = Commit::read(bytes);
    let _ = atproto::repair::Export::read(bytes, "did:web:example.com");
    let mut search = atproto::repair::BlockSearch::new(None);
    if let Some(Ok((cid, block))) = bytes.chunks(7).find_map(|chunk| search.feed(chunk).transpose()) {
        assert!(cid.matches(&block));
    }
    let mut len = 0;
    let rows = atproto::stream::store::rows(bytes, |key, value| len += 8 + key.len() + value.len());
    assert_eq!(rows.is_some(), len == bytes.len());
    if let Ok(Some(node)) = Node::<Cid>::decode_top(bytes) {
        let mut again = Vec::new();
        node.encode(&mut again, |cid, _| *cid);
        assert_eq!(again, bytes, "a node has one encoding");
    }
    // With its own hash, the input is also the root of a tree.
    let root = Cid::of_cbor(bytes);
    let _ = entries(&BTreeMap::from([(root, bytes.to_vec())]), &root);
});
