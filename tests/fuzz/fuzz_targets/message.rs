//! Messages with every kind of value: decoding never panics, and re-encoding a decoded message preserves it.
#![no_main]

use contract::codec;
use edge::cursor::{Follow, Followed};
use edge::message::{Cordon, CordonControl, Cordoned};
use edge::trim::{Trim, Trimmed};
use libfuzzer_sys::fuzz_target;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

#[derive(Debug, PartialEq, Serialize, Deserialize)]
enum Message {
    Unit,
    Numbers(u8, u16, u32, u64, u128, i64),
    Text { key: String, letter: char, value: Vec<u8>, expect: Option<u64> },
    Nested(Vec<BTreeMap<String, Vec<Option<bool>>>>),
    Array([u16; 5], Box<(u32, String)>),
    Follow(Follow),
    Followed(Followed),
    Cordon(Cordon),
    Cordoned(Cordoned),
    CordonControl(CordonControl),
    Trim(Trim),
    Trimmed(Trimmed),
}

fuzz_target!(|bytes: &[u8]| {
    if let Ok(message) = codec::decode::<Message>(bytes) {
        let again = codec::encode(&message).expect("a decoded message is not longer than its bytes");
        assert_eq!(codec::decode::<Message>(&again).as_ref(), Ok(&message));
    }
});
