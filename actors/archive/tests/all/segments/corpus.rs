//! Real messages of a relay, if they are on this machine.

#![expect(clippy::disallowed_methods, reason = "the test data is on the machine's disk")]

use crate::segments::stream::{Archive, FIRST, START, builder};
use archive::planted::Planted;
use archive::segment::mask::mask;
use archive::segment::{Config, Dictionary, Message, Subject};
use atproto::wire::{Blocks, Frame};
use contract::Disk;

/// 150 messages that followed each other. Reports a skip if they are missing.
fn messages() -> Option<Vec<Message>> {
    let file = std::fs::read(skip::public_data("atproto-data/jetstream-corpus/frames.bin.zst")?).unwrap();
    let plain = zstd::decode_all(&file[..]).unwrap();
    let (mut rest, mut messages) = (&plain[..], Vec::new());
    while let Some((len, frames)) = rest.split_first_chunk() {
        let (frame, after) = frames.split_at(u32::from_le_bytes(*len) as usize);
        let nth = messages.len() as u64;
        messages.push(Message { seq: FIRST + nth, time_us: START + nth * 2_000, bytes: frame.to_vec() });
        rest = after;
    }
    Some(messages)
}

#[test]
fn real_messages_are_archived_found_and_proved() {
    let Some(messages) = messages() else { return };
    assert_eq!(messages.len(), 150);
    let mut archive = Archive::new(Config::default(), &messages, Planted::default());
    let (segment, disk) = (&mut archive.segment, &mut Disk::new(&mut archive.disk));
    segment.verify(disk).unwrap();
    let root = segment.manifest().root;
    for message in &messages {
        let Subject { did, paths } = Subject::of(&message.bytes).unwrap();
        for path in paths {
            assert!(segment.record(did, path, disk).unwrap().iter().any(|found| found.message == *message));
        }
        assert!(segment.prove(message.seq, disk).unwrap().unwrap().is_valid(&root));
    }
}

#[test]
fn any_record_can_be_cut_out_of_a_real_commit() {
    let Some(messages) = messages() else { return };
    let mut cuts = 0;
    for Message { bytes, .. } in &messages {
        let Ok(Frame::Commit(event)) = Frame::decode(bytes) else { continue };
        let all = Blocks::read(event.blocks).unwrap();
        for (nth, op) in event.ops.iter().enumerate().filter(|_| event.ops.len() > 1) {
            let hidden: Vec<bool> = (0..event.ops.len()).map(|at| at == nth).collect();
            let visible = mask(bytes, &hidden).unwrap();
            let Ok(Frame::Commit(after)) = Frame::decode(&visible) else { panic!("it is still a commit") };
            let left = Blocks::read(after.blocks).unwrap();
            let is_shared = event.ops.iter().filter(|other| other.cid == op.cid).count() > 1;
            let gone: Vec<_> = all.iter().map(|(cid, _)| cid).filter(|cid| left.get(cid).is_none()).collect();
            let expected: Vec<_> = op.cid.into_iter().filter(|_| !is_shared).collect();
            assert_eq!(gone, expected);
            cuts += gone.len();
        }
    }
    assert!(cuts > 0, "some of these commits create several records");
}

#[test]
fn real_commits_shrink_by_two_fifths() {
    let Some(messages) = messages() else { return };
    let sealed = builder(Config::default(), &messages).seal(Dictionary::standard(usize::MAX).as_ref()).unwrap();
    let stored: usize = sealed.shards.iter().map(|[data, _]| data.len()).sum();
    let received: usize = messages.iter().map(|message| message.bytes.len()).sum();
    assert!(stored * 5 < received * 3, "{stored} of {received} bytes");
}
