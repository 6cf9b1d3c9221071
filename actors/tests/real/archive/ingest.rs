//! A stream that never ends is archived as it comes.

use atproto::wire::Frame;
use atproto::wire::frame::{AccountEvent, FRAME_BYTES_MAX, IdentityEvent};
use std::cell::Cell;
use std::io::{self, Read};
use stormproof_systems::archive::real::folder::Folder;
use stormproof_systems::archive::real::ingest::Ingest;

/// Sends one part at a time, each only when all messages before it are archived.
struct Relay<'t> {
    parts: Vec<Vec<u8>>,
    /// How many messages each part completes.
    complete: u64,
    archived: &'t Cell<u64>,
}

impl Read for Relay<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        assert_eq!(self.archived.get(), self.complete, "the archive waits for more");
        let Some(part) = self.parts.pop() else { return Ok(0) };
        // The first part ends in the middle of the second message.
        self.complete += 1;
        buffer[..part.len()].copy_from_slice(&part);
        Ok(part.len())
    }
}

#[test]
fn messages_are_archived_before_the_relay_sends_more() {
    let frame = |seq| {
        let event = IdentityEvent { seq, did: "did:web:example.com", time: "2026-01-01T00:00:00Z", handle: None };
        Frame::Identity(event).encode()
    };
    let (first, second) = (frame(7), frame(9));
    let (begun, rest) = second.split_at(20);
    let parts = vec![rest.to_vec(), [&first, begun].concat()];
    let dir = tempfile::tempdir().unwrap();
    let archived = Cell::new(0);
    let mut folder = Folder::create(dir.path()).unwrap();
    let relay = Relay { parts, complete: 0, archived: &archived };
    Ingest::new(&mut folder, None).unwrap().stream("a relay", relay, &mut |counts| archived.set(counts.added)).unwrap();
    let stats = folder.stats().unwrap();
    assert_eq!((stats.waiting, stats.cursor), (2, 9));
}

/// Returns how many messages were invalid.
fn ingest(folder: &mut Folder, input: &[u8]) -> u64 {
    let mut ingest = Ingest::new(folder, None).unwrap();
    ingest.stream("a file", input, &mut |_| ()).unwrap();
    ingest.counts().skipped
}

#[test]
fn readers_work_beside_the_writer_and_follow_its_compactions() {
    let (did, time, handle) = ("did:web:example.com", "2026-01-01T00:00:00Z", "a".repeat(FRAME_BYTES_MAX));
    let identity = |seq, handle| Frame::Identity(IdentityEvent { seq, did, time, handle }).encode();
    let deletion = Frame::Account(AccountEvent { seq: 3, did, time, active: false, status: Some("deleted") }).encode();
    let dir = tempfile::tempdir().unwrap();
    let mut writer = Folder::create(dir.path()).unwrap();
    let skipped = ingest(&mut writer, &[identity(1, Some(&handle)), identity(2, None)].concat());
    assert_eq!((skipped, Folder::read_only(dir.path()).unwrap().stats().unwrap().waiting), (1, 1));
    writer.seal().unwrap();

    let mut reader = Folder::read_only(dir.path()).unwrap();
    assert!(reader.compact(0).is_err());
    ingest(&mut writer, &deletion);
    assert_ne!(writer.segments(), reader.segments());
    reader.verify(0).unwrap();
    assert_eq!(reader.prove(1).unwrap(), None);
    reader.verify_deletions().unwrap();
}
