//! The files of segments as a file protocol.

use crate::planted::Planted;
use crate::segment::{Builder, Config, Dictionary, Folder, Message, Segment, SegmentError, SegmentId};
use atproto::wire::Frame;
use atproto::wire::frame::IdentityEvent;
use contract::file_protocol::Event;
use contract::{Disk, FileProtocol};
use std::collections::BTreeMap;

/// An archive that writes, compacts and removes segments.
#[derive(Clone, Copy, Debug, Default)]
pub struct SegmentFiles {
    /// The defects that are switched on.
    pub planted: Planted,
}

/// An operation on the segments.
#[derive(Clone, Copy, Debug)]
pub enum Op {
    /// Write a segment that begins with this message.
    Write(u64),
    /// Remove the first message of the first segment.
    Compact,
    /// Remove the first segment.
    Remove,
}

/// The running archive.
#[derive(Clone, Debug)]
pub struct Running {
    store: Folder,
    segments: Vec<SegmentId>,
}

/// The messages of each segment, by the number of its first one.
type Segments = BTreeMap<u64, Vec<u64>>;

/// The segments that a recovery must find, or may find instead.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Model {
    known: Segments,
    perhaps: Option<Segments>,
}

/// How many messages a segment has.
const MESSAGES: u64 = 2;

impl Running {
    fn write(&mut self, first_seq: u64, disk: &mut Disk<'_>) -> Result<(), SegmentError> {
        let config = Config { segment_shards: 1, ..Config::default() };
        let mut builder = Builder::new(config, first_seq, first_seq);
        for seq in first_seq..first_seq + MESSAGES {
            let did = format!("did:plc:{seq:024}");
            let event = IdentityEvent { seq, did: &did, time: "2026-01-01T00:00:00Z", handle: None };
            let message = Message { seq, time_us: seq, bytes: Frame::Identity(event).encode() };
            builder.add(message).expect("the next message is valid");
        }
        let dictionary = Dictionary::new(b"did:plc:000000000000000000000000".to_vec());
        let sealed = builder.seal(dictionary.as_ref()).expect("there are messages");
        self.segments.push(self.store.write(&sealed, disk)?);
        Ok(())
    }

    fn compact(&mut self, disk: &mut Disk<'_>) -> Result<(), SegmentError> {
        let Some(old) = self.segments.first_mut() else { return Ok(()) };
        let mut segment = Segment::open(&self.store, *old, disk)?;
        let first = segment.by_seq(old.first_seq..=old.first_seq, disk)?;
        let is_first = |record| first.iter().any(|found| found.record == record);
        let new = self.store.write(&segment.compact(&Config::default(), is_first, disk)?, disk)?;
        self.store.remove(std::mem::replace(old, new), disk)
    }

    fn remove(&mut self, disk: &mut Disk<'_>) -> Result<(), SegmentError> {
        if self.segments.is_empty() { Ok(()) } else { self.store.remove(self.segments.remove(0), disk) }
    }

    /// Checks all files, and reads everything back.
    fn read(&self, disk: &mut Disk<'_>) -> Result<Segments, SegmentError> {
        let mut found = Segments::new();
        for id in &self.segments {
            let mut segment = Segment::open(&self.store, *id, disk)?;
            segment.verify(disk)?;
            let messages = segment.by_seq(0..=u64::MAX, disk)?;
            found.insert(id.first_seq, messages.into_iter().map(|found| found.message.seq).collect());
        }
        Ok(found)
    }
}

impl FileProtocol for SegmentFiles {
    type Op = Op;
    type Ack = ();
    type State = Running;
    type Found = Segments;
    type Model = Model;

    fn name(&self) -> &'static str {
        "archive-segments"
    }

    fn about(&self) -> &'static str {
        "the archive's segments: write one, remove messages from it, remove it"
    }

    fn operations(&self, step: usize) -> Vec<Op> {
        vec![Op::Write(1 + step as u64 * MESSAGES), Op::Compact, Op::Remove]
    }

    fn recover(&self, disk: &mut Disk<'_>) -> Result<(Running, Segments), String> {
        let recovered = Folder::open("archive", self.planted, disk).and_then(|(store, segments)| {
            let running = Running { store, segments };
            let found = running.read(disk)?;
            Ok((running, found))
        });
        recovered.map_err(|error| format!("V3: {error}"))
    }

    fn apply(&self, running: &mut Running, op: &Op, disk: &mut Disk<'_>) -> Result<(), String> {
        let done = match op {
            Op::Write(first_seq) => running.write(*first_seq, disk),
            Op::Compact => running.compact(disk),
            Op::Remove => running.remove(disk),
        };
        done.map_err(|error| error.to_string())
    }

    fn judge(&self, model: &mut Model, event: Event<'_, Self>) -> Result<(), String> {
        match event {
            Event::Acknowledged(op, ()) => *model = Model { known: after(&model.known, op), perhaps: None },
            Event::Cut(op) => model.perhaps = Some(after(&model.known, op)),
            Event::Found(found) => {
                if *found != model.known && Some(found) != model.perhaps.as_ref() {
                    return Err(format!("V3: the archive had {:?}, or {:?}", model.known, model.perhaps));
                }
                *model = Model { known: found.clone(), perhaps: None };
            }
        }
        Ok(())
    }
}

/// The segments after an operation.
fn after(segments: &Segments, op: &Op) -> Segments {
    let mut after = segments.clone();
    match op {
        Op::Write(first_seq) => _ = after.insert(*first_seq, (*first_seq..*first_seq + MESSAGES).collect()),
        Op::Compact => {
            if let Some(mut first) = after.first_entry() {
                let first_seq = *first.key();
                first.get_mut().retain(|seq| *seq != first_seq);
            }
        }
        Op::Remove => _ = after.pop_first(),
    }
    after
}
