//! What an outbound gateway reads: policies, payloads, answers and evidence. Nothing panics, and JSON stays JSON.
#![no_main]

// The decoder is private to its crate.
#[path = "../../../actors/src/outbound/real/coding.rs"]
mod coding;

use coding::{Arrived, Decoder};
use edge::outbound::evidence::Piece;
use edge::outbound::placeholder::Naming;
use edge::outbound::policy::{Policy, Trust};
use edge::outbound::reduction::Reducer;
use edge::outbound::reply::{Reply, asks_for_json};
use edge::outbound::request::{Request, examine};
use edge::outbound::signed::Witness;
use libfuzzer_sys::fuzz_target;
use std::io::{ErrorKind, Read};

fuzz_target!(|bytes: &[u8]| {
    let _ = (Policy::read(&String::from_utf8_lossy(bytes)), contract::codec::decode::<Piece>(bytes));
    bill(bytes);
    let _ = ["application/json", "text/event-stream"].map(|kind| Witness::new(kind).push(bytes, true));
    compressed(bytes);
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

fn compressed(bytes: &[u8]) {
    let packet = 1 + usize::from(bytes.last().copied().unwrap_or(0));
    decompress(bytes, packet, |_| {});
    let (mut body, mut text) = (Vec::new(), Vec::new());
    flate2::read::GzEncoder::new(bytes, flate2::Compression::fast()).read_to_end(&mut body).unwrap();
    decompress(&body.repeat(2), packet, |piece| text.extend_from_slice(piece));
    assert_eq!(text, bytes.repeat(2));
}

/// Reads a body up to its end or its first error.
fn decompress(body: &[u8], packet: usize, mut take: impl FnMut(&[u8])) {
    let (mut decoder, mut packets) = (Decoder::new("gzip").unwrap(), body.chunks(packet));
    loop {
        match decoder.read() {
            Ok(piece) if !piece.is_empty() => take(&piece),
            Err(error) if error.kind() == ErrorKind::WouldBlock => {
                let (input, next) = (decoder.input(), packets.next().unwrap_or_default());
                assert!(input.bytes.is_empty() && !input.has_ended, "the gateway would lose input or wait for ever");
                *input = Arrived { bytes: next.to_vec().into(), has_ended: next.is_empty() };
            }
            _ => return,
        }
    }
}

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
