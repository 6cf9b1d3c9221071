//! Text input: decoding never panics, and does not depend on where a read ends.
//! Nor does reading the text as a history of facts, as EDN or as `Debug` text panic.
#![no_main]

use libfuzzer_sys::fuzz_target;
use std::io::Read;
use textio::input;

fuzz_target!(|bytes: &[u8]| {
    oracles::fuzz_history(bytes);
    explain::fuzz_debug_text(bytes);
    explain::story::fuzz_mentions(bytes);
    let Some((cut, bytes)) = bytes.split_first() else { return };
    let lines = |cut: usize| {
        let (first, second) = bytes.split_at(cut.min(bytes.len()));
        input::Text::new("input", first.chain(second)).line_bytes_max(64).lines()
    };
    assert!(lines(0).eq(lines(usize::from(*cut))));
});
