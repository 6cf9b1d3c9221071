//! Neither a repeated event nor a second copy of a record undoes a later change.

use super::{Archive, DIDS, PATH, Stream};
use crate::segments::stream::{START, record};
use archive::message::{Read, What};
use atproto::wire::car::write_car;
use atproto::wire::frame::{AccountEvent, CommitEvent};
use atproto::wire::{Blocks, Cid, Frame};
use contract::{Blob, Disk};
use kit::FakeDisk;

fn status(stream: &mut Stream, day: u32, status: Option<&str>) {
    let (seq, time) = (stream.messages.len() as u64 + 1, &format!("2026-01-0{day}T00:00:00Z"));
    stream.push(Frame::Account(AccountEvent { seq, did: DIDS[0], time, active: status.is_none(), status }).encode());
}

/// Returns the number of the archive's last message.
fn ingest_anew(archive: &mut Archive, stream: &Stream) -> u64 {
    let disk = &mut Disk::new(&mut archive.disk);
    archive.store.begin_anew(disk).unwrap();
    archive.store.add(START, stream.messages.iter().map(|it| Blob::from(&it.bytes[..])).collect(), disk).unwrap();
    archive.store.last()
}

#[test]
fn a_stream_that_begins_anew_adds_only_its_new_events() {
    for compacts in [false, true] {
        let (mut stream, mut archive) = (Stream::new(), Archive::open(FakeDisk::default()));
        stream.identity(DIDS[0]);
        stream.commit(DIDS[0], &[(PATH, Some("old"))]);
        for (day, why) in (2..).zip([Some("deactivated"), Some("deleted"), None, Some("deleted"), None]) {
            status(&mut stream, day, why);
            assert_eq!(ingest_anew(&mut archive, &stream), stream.messages.len() as u64);
            assert_eq!(archive.has(DIDS[0]), Some(false));
            if compacts {
                archive.store.compact_all(0, &mut Disk::new(&mut archive.disk)).unwrap();
            }
        }
    }
}

#[test]
fn a_record_that_a_commit_only_carries_is_not_stored() {
    let (mut stream, mut archive) = (Stream::new(), Archive::open(FakeDisk::default()));
    stream.commit(DIDS[0], &[(PATH, Some("written"))]);
    let (original, carried) = (stream.messages[0].bytes.clone(), record("carried"));
    let Ok(Frame::Commit(event)) = Frame::decode(&original) else { panic!("not a commit") };
    let mut blocks: Vec<_> = Blocks::read(event.blocks).unwrap().iter().collect();
    blocks.push((Cid::of_cbor(&carried), &carried));
    let blocks = write_car(&event.commit, blocks.iter().map(|(cid, block)| (cid, *block)));
    stream.messages[0].bytes = Frame::Commit(CommitEvent { blocks: &blocks, ..event }).encode();
    archive.take(&stream.messages);
    assert_eq!(archive.ask(&Read::Stream { after: 0, count: 9 }).what, What::Messages(vec![(1, original.into())]));
}
