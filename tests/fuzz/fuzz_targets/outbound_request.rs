//! The body of an outbound request: forms, JSON, base64 and compressed files. Without a finding, it leaves byte for byte.
#![no_main]

use edge::outbound::policy::Policy;
use edge::outbound::reduction::Removed;
use edge::outbound::request::{Request, prepare};
use libfuzzer_sys::fuzz_target;
use std::sync::LazyLock;

static POLICY: LazyLock<Policy> = LazyLock::new(|| {
    Policy::read("version = 1\ndestinations.up = { url = 'http://up.test', trust = 'contracted' }").unwrap()
});
/// Lead the input to each decoder. It replaces the `$`.
const FRAMES: [&str; 9] = [
    "%PDF-1.4 obj stream\n$",
    "%PDF-1.4 obj /ASCII85Decode stream\n$",
    "PK\x03\x04$",
    "\0iTXt$",
    "$",
    "--b\r\n$\r\n--b--",
    r#"{"messages":[{"content":[{"type":"thinking",$}]}]}"#,
    r#"{"arguments":"[\"$ anna@a.test\"]"}"#,
    r#"["data:;base64,$"]"#,
];

fuzz_target!(|bytes: &[u8]| {
    for (before, after) in FRAMES.iter().filter_map(|frame| frame.split_once('$')) {
        let payload = &[before.as_bytes(), bytes, after.as_bytes()].concat();
        let left = prepare(&POLICY, &Request { destination: "up", payload, ..Request::default() }, Default::default());
        if left.accounts.is_ok() && left.declaration.removed == Removed::default() {
            assert_eq!(left.payload, *payload);
        }
    }
});
