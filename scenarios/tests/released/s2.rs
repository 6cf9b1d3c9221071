//! Decodes the items that a log stores in S2.

#[path = "../../../actors/src/rls/real/streams/format.rs"]
mod format;

use crate::{FIXTURES, THIRD};
use format::{Content, Item};
use rls::message::Record;
use rls::producers::Producers;

#[test]
fn a_checkpoint_and_a_record_are_decoded() {
    let record = Record { producer: 7, number: 300, payload: b"stored".as_slice().into() };
    let mut producers = Producers::default();
    producers.note(&record, 5_000);
    let checkpoint = Content::Opened { owner: 9, since: 2, producers };
    for (name, content) in [("checkpoint", checkpoint), ("record", Content::Record(record))] {
        let stored = std::fs::read(format!("{FIXTURES}/{THIRD}/s2/{name}")).unwrap();
        assert_eq!(contract::codec::decode::<Item>(&stored).unwrap(), Item { epoch: 3, begun: 40, content });
    }
}
