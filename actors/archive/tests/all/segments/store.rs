//! Nothing is lost in a crash. What a disk has destroyed is missing from the replies, and nothing else is. Once it is
//! restored, it is as if nothing had happened.

mod bounds;
mod erasure;
mod repeats;
mod replays;

use crate::segments::stream::{DIDS, Stream};
use archive::keeper;
use archive::message::{Read, Shown, What};
use archive::node::{self, Node};
use archive::planted::Planted;
use archive::segment::{self, Message, SegmentError};
use archive::store::{Config, News, Store, StoreError};
use atproto::message::{Batch, Subscribe};
use atproto::wire::Frame;
use atproto::wire::frame::{IdentityEvent, Notice};
use component::alone::Alone;
use component::{ReplyMessage, RequestMessage, Serving};
use contract::cell::blueprint;
use contract::plan::Directory;
use contract::{Blob, Disk, Duration, ProcessId};
use kit::FakeDisk;
use std::assert_matches;
use std::sync::Arc;

const PATH: &str = "app.bsky.feed.post/1";

/// A store that makes a segment of every four messages.
struct Archive {
    disk: FakeDisk,
    store: Store,
    news: Vec<News>,
}

impl Archive {
    fn config() -> Arc<Config> {
        let config = component::config::defaults::<Config>().unwrap();
        let segments = segment::Config { segment_shards: 2, ..segment::Config::default() };
        Arc::new(Config { segments: Arc::new(segments), window_messages: 4, compact_share: 100, ..config })
    }

    fn node() -> node::Config {
        let keeper = keeper::Config {
            relay: Directory::known(ProcessId(1)),
            directory: archive::Optional(None),
            patience: Duration::from_secs(5),
            store: Archive::config(),
            planted: Planted::default(),
        };
        let repairs = component::config::defaults().unwrap();
        node::Config { keeper: keeper.into(), erase_every: Duration::MAX, inspect_files: false, repairs }
    }

    fn open(mut disk: FakeDisk) -> Archive {
        let opened = Store::open(&Self::config(), [1, 2], Planted::default(), &mut Disk::new(&mut disk));
        let (store, news) = opened.unwrap();
        Archive { disk, store, news }
    }

    /// The same archive after the machine has restarted.
    fn restarted(self) -> Archive {
        let mut disk = self.disk;
        disk.power_loss();
        Archive::open(disk)
    }

    fn take(&mut self, messages: &[Message]) {
        let disk = &mut Disk::new(&mut self.disk);
        for message in messages {
            self.news.extend(self.store.add(0, vec![Blob::from(&message.bytes[..])], disk).unwrap());
            self.news.extend(self.store.tend(disk).unwrap());
        }
    }

    fn ask(&mut self, question: &Read) -> Shown {
        self.store.read(question, &mut Disk::new(&mut self.disk)).unwrap()
    }

    /// Whether the record is there; `None` if that is not known.
    fn has(&mut self, did: &str) -> Option<bool> {
        let shown = self.ask(&Read::Record { did: did.to_owned(), path: PATH.to_owned() });
        let What::Message(message) = shown.what else { panic!("a record was asked for") };
        (message.is_some() || shown.missing.is_empty()).then_some(message.is_some())
    }

    /// The numbers of the stream's visible messages, and what is missing.
    fn stream(&mut self) -> (Vec<u64>, Vec<(u64, u64)>) {
        let shown = self.ask(&Read::Stream { after: 0, count: 100 });
        let What::Messages(messages) = shown.what else { panic!("a stream was asked for") };
        (messages.into_iter().map(|(seq, _)| seq).collect(), shown.missing)
    }
}

/// Four accounts write a record each, the first two write others, the first one deletes its record, and a fifth one writes.
fn stream() -> Vec<Message> {
    let mut stream = Stream::new();
    for did in &DIDS[..4] {
        stream.commit(did, &[(PATH, Some("first"))]);
    }
    for nth in 0..4 {
        stream.commit(DIDS[nth % 2], &[("app.bsky.feed.post/2", Some("second"))]);
    }
    stream.commit(DIDS[0], &[(PATH, None)]);
    for _ in 0..8 {
        stream.commit(DIDS[4], &[("app.bsky.feed.post/3", Some("third"))]);
    }
    stream.messages
}

/// Takes what follows the store's cursor, until the machine stops after so many disk calls. Returns whether it did.
fn stops(disk: &mut FakeDisk, messages: &[Message], calls: u32) -> bool {
    disk.power_loss();
    disk.fuel = Some(calls);
    let taken = (|| {
        let disk = &mut Disk::new(disk);
        let (mut store, _) = Store::open(&Archive::config(), [1, 2], Planted::default(), disk)?;
        let cursor = store.cursor() as usize;
        for message in &messages[cursor..] {
            store.add(0, vec![Blob::from(&message.bytes[..])], disk)?;
            store.tend(disk)?;
        }
        Ok::<(), StoreError>(())
    })();
    disk.fuel = None;
    taken.is_err()
}

#[test]
fn no_message_is_lost_whatever_disk_calls_are_the_last_ones_of_two_starts() {
    let messages = &stream()[..9];
    let mut expected = Archive::open(FakeDisk::default());
    expected.take(messages);
    let expected = expected.stream();
    for first in 0.. {
        let mut disk = FakeDisk::default();
        let has_stopped = stops(&mut disk, messages, first);
        for second in (0..).step_by(7) {
            let mut disk = disk.clone();
            let again = stops(&mut disk, messages, second);
            assert!(!stops(&mut disk, messages, u32::MAX));
            assert_eq!(Archive::open(disk).stream(), expected, "after {first} calls, and {second} more");
            if !again {
                break;
            }
        }
        if !has_stopped {
            assert!(first > 50, "sealing has more calls than {first}");
            return;
        }
    }
}

#[test]
fn a_damaged_segment_is_set_aside_and_comes_back_without_what_was_deleted_meanwhile() {
    let messages = stream();
    for kind in [".data", ".index", ".messages", ".manifest"] {
        let mut archive = Archive::open(FakeDisk::default());
        archive.take(&messages[..8]);
        assert_eq!(DIDS.map(|did| archive.has(did)), [Some(true), Some(true), Some(true), Some(true), Some(false)]);

        let whole = archive.disk.clone();
        let is_hit = |path: &&str| path.contains("segment-0000000000000001") && path.ends_with(kind);
        let hit: Vec<&str> = whole.paths().into_iter().filter(is_hit).collect();
        for path in &hit {
            archive.disk.change(path, |bytes| bytes[0] ^= 1);
        }
        let mut archive = archive.restarted();
        assert_eq!(archive.stream(), (vec![5, 6, 7, 8], vec![(1, 4)]), "{kind}");

        // What is deleted now cannot be hidden there. Neither restarts nor new segments change anything.
        archive.take(&messages[8..]);
        assert!(archive.news.iter().any(|news| matches!(news, News::Lost(SegmentError::Damaged(_)))), "{kind}");
        let mut archive = archive.restarted();
        assert_eq!([archive.has(DIDS[0]), archive.has(DIDS[2])], [Some(false), None], "{kind}");

        for path in &hit {
            archive.disk.change(path, |bytes| *bytes = whole.bytes(path).to_vec());
        }
        let mut archive = archive.restarted();
        assert!(archive.news.iter().any(|news| matches!(news, News::Back(_))), "{kind}: {:?}", archive.news);
        assert_eq!([archive.has(DIDS[0]), archive.has(DIDS[2])], [Some(false), Some(true)], "{kind}");
        let (seen, missing) = archive.stream();
        assert_eq!((&seen[..3], missing), (&[2, 3, 4][..], vec![]), "{kind}");
    }
}

#[test]
fn a_relay_that_begins_its_numbers_anew_takes_nothing_back() {
    let messages = stream();
    let mut archive = Archive::open(FakeDisk::default());
    archive.take(&messages[..9]);
    let seen = archive.stream();
    archive.store.begin_anew(&mut Disk::new(&mut archive.disk)).unwrap();
    let mut archive = archive.restarted();
    assert_eq!(archive.store.cursor(), 0);
    // The first record comes again, after it was deleted.
    archive.take(&messages[..9]);
    assert_eq!(archive.stream(), seen);
    assert_eq!(archive.has(DIDS[0]), Some(false));
    archive.take(&messages[9..]);
    assert_eq!(archive.stream().0.last(), Some(&17));
}

#[test]
fn a_segment_comes_back_soon_after_its_disk_has_recovered() {
    let (messages, mut archive) = (stream(), Archive::open(FakeDisk::default()));
    archive.take(&messages[..8]);
    archive.disk.fail("open", "archive-segment-0000000000000001", u32::MAX, contract::DiskError::Io);
    assert_eq!(archive.stream().1, [(1, 4)]);
    archive.take(&messages[8..9]);
    archive.disk.relieve();
    archive.take(&messages[9..10]);
    let (seen, missing) = archive.stream();
    assert_eq!((&seen[..3], missing), (&[2, 3, 4][..], vec![]), "without what was deleted meanwhile");
}

#[test]
fn a_segment_comes_back_soon_after_its_disk_has_stopped_returning_wrong_bytes() {
    let (messages, mut archive) = (stream(), Archive::open(FakeDisk::default()));
    archive.take(&messages[..8]);
    let is_hit = |path: &&str| path.contains("segment-0000000000000001") && path.ends_with(".data");
    let hit: Vec<String> = archive.disk.paths().into_iter().filter(is_hit).map(str::to_owned).collect();
    let flip = |disk: &mut FakeDisk| hit.iter().for_each(|path| disk.change(path, |bytes| bytes[0] ^= 1));
    flip(&mut archive.disk);
    assert_eq!(archive.stream().1, [(1, 4)]);
    archive.take(&messages[8..9]);
    flip(&mut archive.disk);
    archive.take(&messages[9..10]);
    let (seen, missing) = archive.stream();
    assert_eq!((&seen[..3], missing), (&[2, 3, 4][..], vec![]), "without what was deleted meanwhile");
}

/// Starts a node, twice, on an archive of the first `messages` that lacks the files of `log`.
fn start_without(log: &str, messages: usize) -> [Result<(), String>; 2] {
    let mut archive = Archive::open(FakeDisk::default());
    archive.take(&stream()[..messages]);
    let disk = &mut Disk::new(&mut archive.disk);
    for file in disk.list(".").unwrap().iter().filter(|file| file.starts_with(log)) {
        disk.unlink(file).unwrap();
    }
    let config = Archive::node();
    [config.clone(), config].map(|config| Alone::<Node>::boot(config, disk).map(drop))
}

#[test]
fn a_new_node_says_that_it_has_missed_even_one_message() {
    for (first, reports) in [(1, 0), (2, 1)] {
        let host = &mut kit::FakeHost::default();
        let mut node = blueprint::<Serving<Node>>(Arc::new(Archive::node())).boot(host).unwrap();
        let id = host.take::<RequestMessage<Subscribe>>().remove(0).1.id;
        let event = Frame::Identity(IdentityEvent { seq: first, did: DIDS[0], time: "", handle: None });
        let answer = Batch { messages: vec![event.encode().into()], cursor: first };
        node.deliver(ProcessId(1), Box::new(ReplyMessage::<Subscribe> { id, answer }), host).unwrap();
        assert_eq!(host.count("archive.began_late"), reports);
    }
}

#[test]
fn a_node_does_not_start_without_a_log_that_it_needs() {
    for log in ["tombstones.log", "archive.log"] {
        for why in start_without(log, stream().len()).map(Result::unwrap_err) {
            assert!(why.contains(&format!("{log} is missing")), "{why}");
        }
    }
    assert_eq!(start_without("tombstones.log", 4), [Ok(()), Ok(())], "nothing was deleted");
}

#[test]
fn a_damaged_file_hides_only_its_shard() {
    for part in ["00.data", "01.index"] {
        let mut stream = Stream::new();
        for did in &DIDS[..4] {
            stream.commit(did, &[(PATH, Some("first"))]);
        }
        let mut archive = Archive::open(FakeDisk::default());
        archive.take(&stream.messages);
        let file = format!("archive-segment-0000000000000001.1.{part}");
        let flip = |bytes: &mut Vec<u8>| {
            for byte in bytes {
                *byte ^= 1;
            }
        };
        archive.disk.change(&file, flip);
        let mut archive = archive.restarted();
        let (intact, lost): (Vec<u64>, Vec<u64>) =
            (1..=4).partition(|seq| archive.has(DIDS[*seq as usize - 1]).is_some());
        let (seen, missing) = archive.stream();
        assert_eq!(seen, intact);
        assert_eq!(missing.into_iter().flat_map(|(first, last)| first..=last).collect::<Vec<_>>(), lost);
        assert_matches!(archive.ask(&Read::Proof { seq: intact[0] }).what, What::Proof(Some(_)));
        assert_eq!(archive.ask(&Read::Proof { seq: lost[0] }).missing, [(lost[0], lost[0])]);

        // Both shards honour deletions, also after the log has dropped them.
        for seq in &[intact[0], lost[0]] {
            stream.commit(DIDS[*seq as usize - 1], &[(PATH, None)]);
        }
        for _ in 0..2 {
            stream.identity(DIDS[4]);
        }
        archive.take(&stream.messages[4..]);
        let mut archive = archive.restarted();
        assert_eq!(archive.stream().0, [&intact[1..], &[5, 6, 7, 8]].concat());
        archive.disk.change(&file, flip);
        let left = (1..=8).filter(|seq| ![intact[0], lost[0]].contains(seq)).collect();
        assert_eq!(archive.restarted().stream(), (left, vec![]));
    }
}

#[test]
fn a_gap_is_remembered_unless_the_stream_resumes_at_a_known_event() {
    let (messages, mut archive) = (stream(), Archive::open(FakeDisk::default()));
    let notice = Frame::Info(Notice { name: "OutdatedCursor", message: None }).encode();
    archive.take(&messages[..2]);
    for (next, gap) in [(1, 0), (5, 2)] {
        let batch = vec![notice.clone().into(), messages[next].bytes.clone().into()];
        archive.store.add(0, batch, &mut Disk::new(&mut archive.disk)).unwrap();
        archive = archive.restarted();
        assert_eq!(archive.store.last_gap(), gap);
    }
    archive.take(&messages[6..]);
    assert_eq!(archive.restarted().store.last_gap(), 2);
}
