//! What comes from outside engines and their operators: URLs with options, and Kafka's batches of records. Neither panics.
#![no_main]

// The batches are private to their crate.
#[path = "../../../actors/territory/real/src/kafka/batches.rs"]
mod batches;

use batches::Producer;
use host::gateway::access::{Access, beside, redacted};
use libfuzzer_sys::fuzz_target;

fuzz_target!(|bytes: &[u8]| {
    if let Ok(url) = str::from_utf8(bytes) {
        let _ = (Access::split(url, &["user", "password", "token"]), redacted(url), beside(url, "/a&b".as_ref()));
    }
    let _ = batches::decode(bytes.to_vec().into(), 0, 1 << 10);
    let (producer, values) = (Producer { id: 1, epoch: 0, sequence: 0 }, Vec::from_iter(bytes.chunks(3)));
    let batch = batches::encode(producer, 0, &values).expect("the input is short");
    let records = batches::decode(batch, 0, usize::MAX).expect("it was just encoded");
    assert!(records.iter().map(|record| record.value.as_deref()).eq(values.iter().copied().map(Some)));
    assert!(records.last().is_none_or(|last| Producer::of(last) == Some(producer.after(values.len()))));
});
