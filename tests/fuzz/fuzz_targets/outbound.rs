//! What an outbound gateway reads: policies, payloads, answers and evidence. Nothing panics, and JSON stays JSON.
#![no_main]

use edge::outbound::evidence::Evidence;
use edge::outbound::policy::{Policy, Trust};
use edge::outbound::reduction::Reducer;
use edge::outbound::reply::Reply;
use libfuzzer_sys::fuzz_target;

fuzz_target!(|bytes: &[u8]| {
    let _ = (Policy::read(&String::from_utf8_lossy(bytes)), contract::codec::decode::<Evidence>(bytes));
    let mut reducer = Reducer::new(Trust::Public, None);
    let _ = (reducer.text(b"anna@a.test"), reducer.text(bytes));
    if let Some(reduced) = reducer.json(bytes, &["a".to_owned(), "b.a".to_owned()]) {
        assert!(reducer.json(&reduced, &[]).is_some());
    }
    let mut reply = Reply::new(200, "text/event-stream", reducer.placeholders);
    let _ = (reply.push(bytes), reply.finish());
});
