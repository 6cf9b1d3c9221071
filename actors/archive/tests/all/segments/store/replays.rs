//! An archive that reads a relay's replay keeps what the relay still shows.

use super::{Archive, PATH};
use crate::segments::stream::{DIDS, Stream};
use archive::message::{Read, What};
use archive::segment::Message;
use archive::segment::mask::mask;
use atproto::front::{Feed, Session, Step};
use atproto::message::Batch;
use atproto::wire::Frame;
use contract::{Blob, Disk};
use kit::FakeDisk;
use std::assert_matches;

const UPDATED: &str = "app.bsky.feed.post/2";
const DELETED: &str = "app.bsky.feed.post/3";
const REGRETTED: &str = "app.bsky.feed.post/4";

/// The second commit updates, deletes and creates a record. The third deletes the new one, so a `#sync` replaces the second.
fn replay() -> Vec<Message> {
    let mut stream = Stream::new();
    stream.commit(DIDS[0], &[(PATH, Some("kept")), (UPDATED, Some("outdated")), (DELETED, Some("deleted"))]);
    stream.commit(DIDS[0], &[(UPDATED, Some("current")), (DELETED, None), (REGRETTED, Some("regretted"))]);
    stream.commit(DIDS[0], &[(REGRETTED, None)]);
    let mut messages: Vec<Blob> = stream.messages.iter().map(|it| it.bytes[..].into()).collect();
    let Ok(Frame::Commit(event)) = Frame::decode(&stream.messages[1].bytes) else { panic!("a commit") };
    let hidden: Vec<bool> = event.ops.iter().map(|op| op.path == REGRETTED).collect();
    messages[1] = mask(&stream.messages[1].bytes, &hidden).unwrap()[..].into();

    let feed = Feed::new(1, 1);
    let mut session = Session::new(Some(0), false, &feed);
    session.on_relay(Some(Batch { messages: Vec::new(), cursor: 3 }));
    session.on_relay(Some(Batch { messages, cursor: 3 }));
    let Step::Send(sent) = session.step(&feed) else { panic!("a replay") };
    assert_matches!(Frame::decode(&sent[1]), Ok(Frame::Sync(_)));
    sent.iter().zip(stream.messages).map(|(bytes, message)| Message { bytes: bytes.to_vec(), ..message }).collect()
}

/// The texts of the visible records.
fn texts(archive: &mut Archive) -> Vec<&'static str> {
    let shown = archive.ask(&Read::Stream { after: 0, count: 100 });
    let What::Messages(messages) = shown.what else { panic!("a stream was asked for") };
    let has = |text: &&str| messages.iter().any(|(_, it)| it.windows(text.len()).any(|part| part == text.as_bytes()));
    ["kept", "outdated", "current", "deleted", "regretted"].into_iter().filter(has).collect()
}

#[test]
fn a_sync_in_place_of_a_commit_changes_only_the_records_of_that_commit() {
    let replay = replay();
    for sealed in 0..=replay.len() {
        let mut archive = Archive::open(FakeDisk::default());
        archive.take(&replay[..sealed]);
        archive.store.seal(&mut Disk::new(&mut archive.disk)).unwrap();
        archive.take(&replay[sealed..]);
        assert_eq!(texts(&mut archive), ["kept", "current"], "{sealed} sealed");
        let mut archive = archive.restarted();
        assert_eq!(texts(&mut archive), ["kept", "current"], "{sealed} sealed, after a restart");
        assert_eq!(archive.has(DIDS[0]), Some(true));
        archive.store.verify_deletions(1, &mut Disk::new(&mut archive.disk)).unwrap();
    }
}

#[test]
fn a_plain_sync_is_still_a_reset() {
    let mut replay = replay();
    replay[1].bytes = Frame::decode(&replay[1].bytes).unwrap().encode();
    let mut archive = Archive::open(FakeDisk::default());
    archive.take(&replay);
    assert_eq!(texts(&mut archive), [""; 0]);
}
