//! A small stream with real commits, and an archive of it on a fake disk.

use archive::planted::Planted;
use archive::segment::{Builder, Config, Dictionary, Folder, Message, Segment, SegmentId};
use atproto::identity::key::SigningKey;
use atproto::identity::syntax::Tid;
use atproto::testing::server::repository::{Envelope, Repository};
use atproto::wire::Frame;
use atproto::wire::frame::IdentityEvent;
use contract::Disk;
use kit::FakeDisk;
use std::collections::BTreeMap;

/// Accounts of which some share a shard.
pub const DIDS: [&str; 5] = [
    "did:plc:aaaaaaaaaaaaaaaaaaaaaaaa",
    "did:plc:bbbbbbbbbbbbbbbbbbbbbbbb",
    "did:plc:cccccccccccccccccccccccc",
    "did:web:example.com",
    "did:web:example.org",
];
/// The number of the stream's first message.
pub const FIRST: u64 = 1_000;
/// The number of its first record.
pub const FIRST_RECORD: u64 = 50_000;
/// When the first message arrives.
pub const START: u64 = 1_780_000_000_000_000;

/// A stream that grows by one event at a time.
pub struct Stream {
    repositories: BTreeMap<&'static str, Repository>,
    key: SigningKey,
    pub messages: Vec<Message>,
}

impl Stream {
    pub fn new() -> Stream {
        let key = SigningKey::k256(&[7; 32]).unwrap();
        Stream { repositories: BTreeMap::new(), key, messages: Vec::new() }
    }

    /// One commit. Records without a text are deleted.
    pub fn commit(&mut self, did: &'static str, writes: &[(&str, Option<&str>)]) {
        let rev = Tid::new(START + self.messages.len() as u64, 0).unwrap();
        let repository = self.repositories.entry(did).or_insert_with(|| Repository::new(did, rev, &self.key));
        let rev = Tid::new(repository.rev().microseconds() + 1, 0).unwrap();
        let writes = writes.iter().map(|(path, text)| ((*path).to_owned(), text.map(record))).collect();
        let envelope = Envelope { seq: 1 + self.messages.len() as u64, did, time: "2026-01-01T00:00:00Z" };
        let (bytes, _) = repository.prepare(&writes, rev, &self.key, envelope).unwrap();
        let Ok(Frame::Commit(event)) = Frame::decode(&bytes) else { panic!("a commit was written") };
        repository.take(&event);
        self.push(bytes);
    }

    /// A `#sync` of the account's current state.
    pub fn sync(&mut self, did: &str) {
        let envelope = Envelope { seq: 1 + self.messages.len() as u64, did, time: "2026-01-01T00:00:00Z" };
        self.push(self.repositories[did].sync(envelope));
    }

    /// An event without records.
    pub fn identity(&mut self, did: &str) {
        let seq = 1 + self.messages.len() as u64;
        self.push(Frame::Identity(IdentityEvent { seq, did, time: "2026-01-01T00:00:00Z", handle: None }).encode());
    }

    /// Messages arrive three at a time, and the clock sometimes steps back.
    pub fn push(&mut self, bytes: Vec<u8>) {
        let nth = self.messages.len() as u64;
        let time_us = START + nth / 3 * 1_000_000 - nth % 5 * 300_000;
        self.messages.push(Message { seq: FIRST + nth, time_us, bytes });
    }
}

/// The block of a record with that text: `{"text": …}`.
pub fn record(text: &str) -> Vec<u8> {
    let long = |_| [&[0x7a][..], &(text.len() as u32).to_be_bytes()].concat();
    let head = u8::try_from(text.len()).map_or_else(long, |len| vec![0x78, len]);
    [b"\xa1\x64text", &head[..], text.as_bytes()].concat()
}

/// A stream in which the accounts take turns.
pub fn stream() -> Stream {
    let mut stream = Stream::new();
    for round in 0..4 {
        for did in DIDS {
            let text = format!("{did} says something for the {round}th time, and nobody else does so.");
            let path = format!("app.bsky.feed.post/{round}");
            stream.commit(did, &[("app.bsky.actor.profile/self", Some(&text)), (&path, Some(&text[1..]))]);
            if round == 1 {
                stream.identity(did);
            }
        }
    }
    stream.commit(DIDS[0], &[("app.bsky.feed.post/0", None)]);
    stream
}

/// Few shards and narrow hashes, so that accounts and paths collide.
pub fn narrow() -> Config {
    Config { segment_shards: 2, path_hash_bits: 1, ..Config::default() }
}

pub fn builder(config: Config, messages: &[Message]) -> Builder {
    let mut builder = Builder::new(config, FIRST, FIRST_RECORD);
    for message in messages {
        builder.add(message.clone()).unwrap();
    }
    builder
}

pub fn dictionary() -> Dictionary {
    Dictionary::new(b"app.bsky.feed.post app.bsky.actor.profile/self says something for the time".to_vec()).unwrap()
}

/// An archive with one segment, which is open.
pub struct Archive {
    pub disk: FakeDisk,
    pub store: Folder,
    pub id: SegmentId,
    pub segment: Segment,
}

impl Archive {
    pub fn new(config: Config, messages: &[Message], planted: Planted) -> Archive {
        let mut disk = FakeDisk::default();
        let sealed = builder(config, messages).seal(Some(&dictionary())).unwrap();
        let (store, _) = Folder::open("archive", planted, &mut Disk::new(&mut disk)).unwrap();
        let id = store.write(&sealed, &mut Disk::new(&mut disk)).unwrap();
        let segment = Segment::open(&store, id, &mut Disk::new(&mut disk)).unwrap();
        Archive { disk, store, id, segment }
    }
}
