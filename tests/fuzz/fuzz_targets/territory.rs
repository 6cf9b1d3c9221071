//! A territory's log entries of every version, and the parts of its snapshots.
#![no_main]

use libfuzzer_sys::fuzz_target;
use territory::entry::Entry;
use territory::state::State;

fuzz_target!(|bytes: &[u8]| {
    let _ = State::default().decode(bytes);
    for payload in [bytes, &[&[0xff, 2], bytes].concat()] {
        if let Ok(entry) = Entry::decode(1, payload) {
            assert_eq!(Entry::decode(1, &entry.encode()).expect("what was written is read"), entry);
        }
    }
});
