//! Frames of a stream: decoding never panics, and every decoded frame encodes to the same bytes.
//! No cookie of a peer makes the admission rule panic, and no greeting, layout or address its decoder.
#![no_main]

use contract::admission::Cookie;
use contract::codec::{self, Frame};
use contract::layout::Layout;
use libfuzzer_sys::fuzz_target;

fuzz_target!(|bytes: &[u8]| {
    if let Ok([ours, peers @ ..]) = codec::decode::<Vec<Cookie>>(bytes).as_deref_mut() {
        let _ = ours.admit(peers);
    }
    let _ = codec::decode::<host::NamedGreeting>(bytes);
    let _ = codec::decode::<host::NamedAnswer>(bytes);
    let _ = String::from_utf8_lossy(bytes).parse::<host::Address>();
    let _ = host::PeerLayouts::default().hear(&[b"host.layout/1", bytes].concat());
    let _ = codec::decode::<host::Refusal>(bytes);
    if let Ok(theirs) = Layout::from_bytes(bytes) {
        let ours = Layout::of::<Cookie>();
        assert_eq!(ours.check(&theirs).is_ok(), theirs.check(ours).is_ok(), "a difference shows from both sides");
    }
    let mut rest = bytes;
    while let Ok(Some((frame, used))) = Frame::read(rest) {
        let mut again = Vec::new();
        frame.write(&mut again).expect("what was read fits");
        assert_eq!(again, rest[..used], "a frame has one spelling");
        rest = &rest[used..];
    }
});
