//! What comes from outside engines and their operators: URLs with options, Kafka's batches of records and S3's listings.
//! None of them panics.
#![no_main]

// These modules are private to their crates.
#[path = "../../../actors/src/territory/real/kafka/batches.rs"]
mod batches;
#[path = "../../../actors/src/dss/real/bucket/filter.rs"]
mod filter;

use batches::Producer;
use host::gateway::access::{Access, beside, redacted};
use libfuzzer_sys::fuzz_target;

fuzz_target!(|bytes: &[u8]| {
    if let Ok(url) = str::from_utf8(bytes) {
        let _ = (Access::split(url, &["user", "password", "token"]), redacted(url), beside(url, "/a&b".as_ref()));
    }
    let foreign = String::from_utf8_lossy(bytes);
    let ours = "<Contents><Key>t/a.1/0</Key></Contents>";
    let kept = filter::filter(&format!("{ours}{foreign}</Contents>{ours}"), |key| !key.contains("//"));
    assert!(kept.strip_prefix(ours).is_some_and(|rest| rest.ends_with(ours)));
    let _ = batches::decode(bytes.to_vec().into(), 0, 1 << 10);
    let (producer, values) = (Producer { id: 1, epoch: 0, sequence: 0 }, Vec::from_iter(bytes.chunks(3)));
    let batch = batches::encode(producer, 0, &values).expect("the input is short");
    let records = batches::decode(batch, 0, usize::MAX).expect("it was just encoded");
    assert!(records.iter().map(|record| record.value.as_deref()).eq(values.iter().copied().map(Some)));
    assert!(records.last().is_none_or(|last| Producer::of(last) == Some(producer.after(values.len()))));
});
