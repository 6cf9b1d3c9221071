//! Edge lists: whatever is accepted survives export and import.
#![no_main]

use libfuzzer_sys::fuzz_target;
use std::collections::BTreeMap;
use stormproof_systems::territory::real::NamedEdges;
use stormproof_systems::territory::real::edge_list::{Options, read, write};

fn weights(NamedEdges { names, edges }: &NamedEdges) -> BTreeMap<[&String; 2], u32> {
    edges.iter().map(|edge| ([edge.from, edge.to].map(|it| &names[it as usize]), edge.weight)).collect()
}

fuzz_target!(|bytes: &[u8]| {
    for file in [bytes, &[b"from,to,weight\n", bytes].concat()] {
        let Ok(list) = read(file, &Options::default(), drop) else { continue };
        let mut written = Vec::new();
        write(&list.graph, &mut written).expect("every vertex has a name");
        let again = read(&written[..], &Options::default(), drop).expect("what was written is read");
        assert_eq!(weights(&again.graph), weights(&list.graph));
    }
});
