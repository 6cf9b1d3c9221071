//! The accounts that the relay knows, and the commits of those that write.

use crate::usage::SURPRISE;
use archive::identities::{Identity, Key, Name, Server, Status};
use atproto::identity::key::SigningKey;
use atproto::identity::syntax::Tid;
use atproto::stream::intake::Head;
use atproto::stream::store::{Import, Preloaded};
use atproto::testing::server::repository::{Envelope, Repository, Writes};
use atproto::wire::{Cid, Frame};
use contract::host::Host;
use contract::{Disk, Wall};
use data_encoding::{Encoding, Specification};
use host::Local;
use host::local::Silent;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash};
use std::path::Path;
use std::sync::{Arc, LazyLock};
use stormproof_systems::archive::real::IdentityFiles;

pub const SERVERS: usize = 20;
/// Commit `n` has the revision `FIRST_REV + n`.
const FIRST_REV: u64 = 1_700_000_000_000_000;

/// Every writer makes two commits, far apart, so the relay has to read nearly every account from disk.
pub struct Traffic {
    writers: Vec<Writer>,
    pub servers: usize,
    pub commits: Vec<Arc<[u8]>>,
}

struct Writer {
    key: SigningKey,
    /// The commit that the relay knows at the start.
    head: Head,
}

fn hash(value: impl Hash) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(value)
}

/// DIDs ascend with both numbers. Each writer is followed by its share of the idle accounts, and is number 0 itself.
fn did(writer: usize, idle: usize) -> String {
    static SORTED_BASE32: LazyLock<Encoding> = LazyLock::new(|| {
        let symbols = "234567abcdefghijklmnopqrstuvwxyz".to_owned();
        Specification { symbols, ..Specification::new() }.encoding().expect(SURPRISE)
    });
    let order = (writer as u64) << 32 | idle as u64;
    let bits = u128::from(order) << 64 | u128::from(order.wrapping_mul(0x9e37_79b9_7f4a_7c15));
    format!("did:plc:{}", SORTED_BASE32.encode(&bits.to_be_bytes()[1..]))
}

/// One commit in 5,000 has 1.2 MB, one in 100 has 50 KB, and the others have a record of 0.3 to 4 KB.
fn writes(number: usize, text: &[u8]) -> Writes {
    let sizes = match number {
        _ if number % 5_000 == 2_501 => vec![600_000; 2],
        _ if hash(number).is_multiple_of(100) => vec![5_000; 10],
        _ => vec![300 + hash(number) as usize % 3_700],
    };
    let record = |(nth, len): (usize, usize)| {
        let header = match u16::try_from(len) {
            Ok(short) => [&[0x79][..], &short.to_be_bytes()].concat(),
            Err(_) => [&[0x7a][..], &(len as u32).to_be_bytes()].concat(),
        };
        let text = &text[hash((number, nth)) as usize % (text.len() - len)..][..len];
        let record = [b"\xa1\x64text", &header[..], text].concat();
        (format!("app.bsky.feed.post/{number}-{nth}"), Some(record))
    };
    sizes.into_iter().enumerate().map(record).collect()
}

/// The number of the commit in a message.
pub fn number(message: &[u8]) -> Option<usize> {
    let Ok(Frame::Commit(event)) = Frame::decode(message) else { return None };
    Some((Tid::parse(event.rev).ok()?.microseconds() - FIRST_REV) as usize)
}

impl Traffic {
    pub fn new(writers: usize, servers: usize) -> Traffic {
        let words = (0..1 << 20).flat_map(|at: u32| hash(hash(at) % 2_000).to_le_bytes());
        let text: Vec<u8> = words.map(|byte| b'a' + byte % 26).collect();
        let mut turns: Vec<usize> = (0..writers).collect();
        turns.sort_by_key(|turn| hash(turn / servers));
        let mut commits = vec![Arc::default(); 2 * writers];
        let write = |(writer, turn): (usize, usize)| {
            let secret = *Cid::of_raw(&writer.to_le_bytes()).as_bytes().last_chunk().expect(SURPRISE);
            let (did, key) = (did(writer, 0), SigningKey::k256(&secret).expect(SURPRISE));
            let mut repository = Repository::new(&did, Tid::new(FIRST_REV - 1, 0).expect(SURPRISE), &key);
            let head = Head { rev: repository.rev(), commit: repository.commit(), data: repository.data() };
            for number in [turn, writers + turn] {
                let rev = Tid::new(FIRST_REV + number as u64, 0).expect(SURPRISE);
                let envelope = Envelope { seq: 1, did: &did, time: "2023-11-14T22:13:20.000Z" };
                let (frame, _) = repository.prepare(&writes(number, &text), rev, &key, envelope).expect(SURPRISE);
                let Ok(Frame::Commit(event)) = Frame::decode(&frame) else { unreachable!() };
                repository.take(&event);
                commits[number] = frame.into();
            }
            Writer { key, head }
        };
        Traffic { writers: turns.into_iter().enumerate().map(write).collect(), servers, commits }
    }

    /// Fills a relay's disk. Idle accounts borrow a writer's key and head, which makes them no smaller.
    pub fn preload(&self, accounts: usize, servers: &[String], dir: &Path) {
        let each = accounts / self.writers.len();
        let mut here = Local::open(dir, 64, Box::new(Silent)).expect(SURPRISE);
        let (now, random) = (here.wall(), here.random());
        let mut table = IdentityFiles::open(dir, accounts, random).expect(SURPRISE);
        let mut identities = Vec::new();
        for (number, writer) in self.writers.iter().enumerate() {
            let key = Some(Key::from(&writer.key.public()));
            let identity = Identity { key, server: Server::default(), status: Status::Active, expires: Wall(i64::MAX) };
            for idle in 0..each {
                table.put(Name::of(&did(number, idle).parse().expect(SURPRISE)), &identity, now).expect(SURPRISE);
            }
            identities.push((writer.key.public().to_did_key(), servers[number % self.servers].clone()));
        }
        drop(table);
        let account = |number: usize| {
            let writer = number / each;
            Preloaded {
                did: did(writer, number % each),
                head: self.writers[writer].head,
                identity: &identities[writer],
            }
        };
        let disk = &mut Disk::new(here.storage());
        let mut import = Import::open(random, now, disk).expect(SURPRISE);
        import.preload((0..accounts).map(account), disk).expect(SURPRISE);
        import.commit(disk).expect(SURPRISE);
    }
}
