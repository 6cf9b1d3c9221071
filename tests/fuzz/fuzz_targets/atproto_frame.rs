//! Messages of an AT Protocol stream: decoding never panics, encoding preserves what was decoded, and no commit is
//! valid without its signature.
#![no_main]

use atproto::front::partial_commit;
use atproto::identity::key::SigningKey;
use atproto::message::Batch;
use atproto::stream::parts::Joiner;
use atproto::wire::verify::read_consistent;
use atproto::wire::{Frame, verify_commit, verify_sync, without_carried_records};
use libfuzzer_sys::fuzz_target;

fuzz_target!(|bytes: &[u8]| {
    let mut joiner = Joiner::default();
    for part in bytes.chunks(32) {
        let batch = joiner.join(Batch { messages: vec![[b"\xffpart/1", part].concat().into()], cursor: 1 });
        assert_eq!(batch.messages.is_empty(), joiner.is_joining());
    }
    assert!(partial_commit(bytes).is_none_or(|commit| matches!(Frame::decode(&commit), Ok(Frame::Commit(_)))));
    let Ok(frame) = Frame::decode(bytes) else { return };
    assert_eq!(Frame::decode(&frame.encode()).as_ref(), Ok(&frame));
    assert_eq!(Frame::decode(&without_carried_records(bytes.into())).map(|it| it.seq()), Ok(frame.seq()));
    let key = SigningKey::k256(&[7; 32]).expect("it is in range").public();
    match frame {
        Frame::Commit(event) => {
            assert!(verify_commit(&event, &key).is_err());
            assert!(!read_consistent(&event).is_ok_and(|commit| commit.verify(&key).is_ok()));
        }
        Frame::Sync(event) => assert!(verify_sync(&event, &key).is_err()),
        _ => {}
    }
});
