//! What an outbound gateway reads: policies, payloads, answers and evidence. Nothing panics, and JSON stays JSON.
#![no_main]

use edge::outbound::evidence::Piece;
use edge::outbound::placeholder::Naming;
use edge::outbound::policy::{Policy, Trust};
use edge::outbound::reduction::Reducer;
use edge::outbound::reply::{Reply, asks_for_json};
use edge::outbound::request::{Request, examine};
use libfuzzer_sys::fuzz_target;

fuzz_target!(|bytes: &[u8]| {
    let _ = (Policy::read(&String::from_utf8_lossy(bytes)), contract::codec::decode::<Piece>(bytes));
    bill(bytes);
    let mut reducer = Reducer::with_naming(Trust::Public, Naming::new(&[0; 32], None, "a", "b"));
    let _ = (reducer.text(b"anna@a.test"), reducer.text(bytes));
    if let Some(reduced) = reducer.json(bytes, &["a".to_owned(), "b.a".to_owned(), "$..c[1]".to_owned()]) {
        assert!(reducer.json(&reduced, &[]).is_some());
    }
    let echo = reducer.text(bytes);
    for kind in ["application/json", "application/jsonl", "text/plain", "application/octet-stream"] {
        let mut reply = Reply::new(200, kind, reducer.placeholders.clone()).structured(asks_for_json(bytes));
        let _ = (reply.push(&echo), reply.finish());
    }
    let mut reply = Reply::new(200, "text/event-stream", reducer.placeholders);
    let _ = (reply.push(bytes), reply.finish());
});

fn bill(payload: &[u8]) {
    let policy =
        "version = 1\ndestinations.a = { url = 'http://a', trust = 'own', prices.'' = { input = 1, output = 2 } }";
    let policy = Policy::read(policy).unwrap();
    for path in
        ["/completions", "/messages/batches", "/messages/batches/b/results", "/audio/translations", "/images/edits"]
    {
        let request = Request { destination: "a", path, payload, ..Request::default() };
        let quote = examine(&policy, &request, Naming::unkeyed(None), Default::default()).quote;
        let mut reply = Reply::quoted(quote, 200, "application/json", Default::default());
        let _ = (reply.push(payload), reply.finish(), reply.receipt_after(Default::default()));
    }
}
