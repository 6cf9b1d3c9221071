//! Stored coverage: decoding never panics, and neither does a report on what was decoded.
#![no_main]

use libfuzzer_sys::fuzz_target;
use runner::cover::coverage::Coverage;

fuzz_target!(|bytes: &[u8]| {
    if let Ok(mut coverage) = Coverage::decode(bytes) {
        let _ = (coverage.merge(coverage.clone()), coverage.lcov(), coverage.page(""));
    }
});
