//! How a commit's cost and the memory grow with the archive, and for how long a large repair holds up the stream.
//!
//! It runs a node's store in the temporary directory, measures processor time, and fails if a figure exceeds its limit.

use archive::Repair;
use archive::planted::Planted;
use archive::store::{Config, Store};
use atproto::identity::key::SigningKey;
use atproto::identity::syntax::Tid;
use atproto::testing::server::repository::{Envelope, Repository};
use atproto::wire::car::write_car;
use atproto::wire::frame::AccountEvent;
use atproto::wire::mst::Tree;
use atproto::wire::{Cid, Commit, Frame};
use contract::host::Host;
use contract::{Blob, Disk};
use host::Local;
use host::local::Silent;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::process::Command;
use std::sync::Arc;

type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

const SEGMENTS: [u64; 2] = [300, 3_000];
/// Each segment has this many accounts with a record, and as many inactive ones.
const SEGMENT_ACCOUNTS: u64 = 20;
/// The measured commits fill one window, so they include a seal.
const COMMITS: u64 = 10_000;
const BATCH: u64 = 100;
const GROWTH_MAX: f64 = 1.5;
const RECORDS: u64 = 200_000;
/// The commits that arrive between two steps of a repair. The public network brings as many in 17 ms.
const LIVE_BATCH: u64 = 10;
/// With a record of this length, a commit is as long as the public network's average, 5 KB.
const LIVE_RECORD_BYTES: usize = 4_300;
const STEP_SECONDS_MAX: f64 = 0.1;

fn main() -> Result<()> {
    let key = SigningKey::k256(&[7; 32])?;
    // A process of its own measures each size, so that building the archive does not count as memory.
    if let Some(dir) = std::env::args_os().nth(1) {
        return take_commits(dir.as_ref(), &key);
    }
    println!(
        "| segments | accounts | a commit | peak memory at the start | after {COMMITS} commits |\n|--:|--:|--:|--:|--:|"
    );
    let mut rows = Vec::new();
    for segments in SEGMENTS {
        let dir = tempfile::tempdir()?;
        build(dir.path(), segments, &key)?;
        let output = Command::new(std::env::current_exe()?).arg(dir.path()).output()?;
        let row = Vec::from_iter(output.stdout.as_chunks().0.iter().copied().map(f64::from_le_bytes));
        let [seconds, start, end] = row[..] else { return Err(String::from_utf8_lossy(&output.stderr).into()) };
        println!(
            "| {segments} | {} | {:.0} µs | {start:.1} MB | {end:.1} MB |",
            2 * SEGMENT_ACCOUNTS * segments,
            seconds * 1e6
        );
        rows.push(row);
    }
    let longest = repair(&key)?;
    if rows[0].iter().zip(&rows[1]).any(|(small, large)| large / small > GROWTH_MAX) || longest > STEP_SECONDS_MAX {
        return Err(format!(
            "a figure grew more than {GROWTH_MAX} times, or the stream waited for over {STEP_SECONDS_MAX} s"
        )
        .into());
    }
    Ok(())
}

fn open(dir: &Path) -> Result<(Store, Local)> {
    let mut host = Local::open(dir, 256, Box::new(Silent))?;
    let config: Arc<Config> = Arc::new(component::config::defaults()?);
    let (mut store, _) = Store::open(&config, [1, 2], Planted::default(), &mut Disk::new(host.storage()))?;
    store.check_chains();
    Ok((store, host))
}

fn did(account: u64) -> String {
    format!("did:plc:{account:024}")
}

/// A record of 260 bytes that compresses about as well as a post.
fn record(number: u64) -> Vec<u8> {
    format!("{:260}", Cid::of_raw(&number.to_le_bytes()).to_string()).into()
}

/// A record of random letters, which compress about as badly as the hashes of a real commit.
fn live_record(number: u64) -> Vec<u8> {
    let states = std::iter::successors(Some(number), |it| Some(it.wrapping_mul(0x5851_f42d_4c95_7f2d).wrapping_add(1)));
    states.map(|state| b'A' + (state >> 59) as u8).take(LIVE_RECORD_BYTES).collect()
}

/// The last of an account's commits, each of which writes one of these records.
fn commit(account: u64, seq: u64, records: &[u64], key: &SigningKey) -> Result<Blob> {
    commit_with(account, seq, records, record, key)
}

fn commit_with(account: u64, seq: u64, records: &[u64], record: fn(u64) -> Vec<u8>, key: &SigningKey) -> Result<Blob> {
    let did = &did(account);
    let rev = |number| Tid::new(number, 0).ok_or("the revision is invalid");
    let mut repository = Repository::new(did, rev(0)?, key);
    let mut message = Vec::new();
    for (number, name) in (1..).zip(records) {
        let writes = [(format!("app.bsky.feed.post/{name}"), Some(record(account + number)))].into();
        let prepared = repository.prepare(&writes, rev(number)?, key, Envelope { seq, did, time: "" });
        (message, _) = prepared?;
        if let Frame::Commit(event) = Frame::decode(&message)? {
            repository.take(&event);
        }
    }
    Ok(message.into())
}

fn build(dir: &Path, segments: u64, key: &SigningKey) -> Result<()> {
    let (mut store, mut host) = open(dir)?;
    let disk = &mut Disk::new(host.storage());
    for segment in 0..segments {
        let mut messages = Vec::new();
        for account in segment * SEGMENT_ACCOUNTS..(segment + 1) * SEGMENT_ACCOUNTS {
            let off = AccountEvent { seq: 2 * account + 2, did: &did(!account), time: "", active: false, status: None };
            messages.extend([commit(account, 2 * account + 1, &[1], key)?, Frame::Account(off).encode().into()]);
        }
        store.add(0, messages, disk)?;
        store.seal(disk)?;
        store.tend(disk)?;
    }
    Ok(())
}

/// Half of the commits are of new accounts. The others are spread over the old ones, and a tenth of those replace a record.
fn take_commits(dir: &Path, key: &SigningKey) -> Result<()> {
    let (mut store, mut host) = open(dir)?;
    let disk = &mut Disk::new(host.storage());
    let at_start = peak_megabytes()?;
    let last = store.last();
    let mut seconds = 0.0;
    for batch in 0..COMMITS / BATCH {
        let messages = (batch * BATCH..(batch + 1) * BATCH).map(|nth| {
            // A prime stride visits no account twice.
            let old = nth / 2 * 7_919 % (last / 2);
            match nth % 20 {
                0 => commit(old, last + nth + 1, &[1, 1], key),
                _ if nth % 2 == 0 => commit(old, last + nth + 1, &[1, 2], key),
                _ => commit(last + nth, last + nth + 1, &[1], key),
            }
        });
        let messages = messages.collect::<Result<_>>()?;
        seconds -= processor_seconds()?;
        store.add(0, messages, disk)?;
        while store.needs_tending() {
            store.tend_briefly(disk)?;
        }
        seconds += processor_seconds()?;
    }
    assert_eq!((store.last(), store.out_of_step().count()), (last + COMMITS, 0), "every commit follows its chain");
    let row = [seconds / COMMITS as f64, at_start, peak_megabytes()?];
    Ok(std::io::Write::write_all(&mut std::io::stdout(), row.map(f64::to_le_bytes).as_flattened())?)
}

/// A repository with these records.
fn repository(records: impl Iterator<Item = u64>, rev: &str, key: &SigningKey) -> Result<Vec<u8>> {
    let mut blocks = BTreeMap::new();
    let mut tree = Tree::empty();
    for number in records {
        let record = record(number);
        let cid = Cid::of_cbor(&record);
        blocks.insert(cid, record);
        (tree, _) = tree.insert(&blocks, &format!("app.bsky.feed.post/{number:013}"), cid)?;
    }
    let commit = Commit::sign(&did(0), rev, &tree.seal(|cid, block| drop(blocks.insert(cid, block.to_vec()))), key);
    let root = Cid::of_cbor(&commit);
    blocks.insert(root, commit);
    Ok(write_car(&root, blocks.iter().map(|(cid, block)| (cid, &block[..]))))
}

/// The next commits of the stream. In the second window, every other one replaces a record of the first, which is then compacted.
fn live_batch(store: &Store, key: &SigningKey) -> Result<Vec<Blob>> {
    let commit = |seq: u64| match seq / COMMITS {
        1 if seq % 2 == 1 => commit_with(seq - COMMITS, seq, &[1, 1], live_record, key),
        _ => commit_with(seq, seq, &[1], live_record, key),
    };
    (store.cursor() + 1..=store.cursor() + LIVE_BATCH).map(commit).collect()
}

/// Repairs an account while the stream goes on, starting with a full window. Returns the seconds of the longest wait.
fn repair(key: &SigningKey) -> Result<f64> {
    let dir = tempfile::tempdir()?;
    let (mut store, mut host) = open(dir.path())?;
    let disk = &mut Disk::new(host.storage());
    while store.last() + LIVE_BATCH < COMMITS {
        store.add(0, live_batch(&store, key)?, disk)?;
        store.tend_briefly(disk)?;
    }
    let did = did(0);
    let public = key.public().to_did_key();
    let mut longest = 0.0_f64;
    println!(
        "\n| the repair | steps | seals | rewritten segments | median wait | longest wait |\n|---|--:|--:|--:|--:|--:|"
    );
    let repairs = [("adds all records", "2222222222223", false), ("deletes 1,500", "2222222222224", true)];
    for (name, rev, deletes) in repairs {
        // One block of deletions gets its segment compacted, and the others are spread over all segments.
        let is_deleted = |number: &u64| deletes && (number.is_multiple_of(1_000) || (50_000..51_302).contains(number));
        let car = repository((0..RECORDS).filter(|number| !is_deleted(number)), rev, key)?;
        let mut repair = Some(Repair::new(&did, &public, &car));
        let mut waits = Vec::new();
        let mut editions = BTreeSet::from_iter(store.segments());
        let known = editions.len();
        while let Some(running) = &mut repair {
            // A commit that has just missed a batch waits for that batch, its maintenance, and a step of the repair.
            let batch = live_batch(&store, key)?;
            let start = processor_seconds()?;
            store.add(0, batch, disk)?;
            store.tend_briefly(disk)?;
            if let Some(result) = running.step(&mut store, disk)? {
                assert!(result?, "the stored records make up the signed tree");
                // A node frees the rest of the repair in its last step.
                repair = None;
            }
            waits.push(processor_seconds()? - start);
            editions.extend(store.segments());
        }
        waits.sort_by(f64::total_cmp);
        let [median, last] = [waits.len() / 2, waits.len() - 1].map(|rank| waits[rank]);
        let seals = store.segments().len() - known;
        let rewrites = editions.len() - known - seals;
        println!("| {name} | {} | {seals} | {rewrites} | {:.0} ms | {:.0} ms |", waits.len(), median * 1e3, last * 1e3);
        longest = longest.max(last);
    }
    assert!(store.segments()[0].edition > 1, "the full segment was compacted during a repair");
    Ok(longest)
}

fn processor_seconds() -> Result<f64> {
    // Linux brings the figure up to date when it schedules the thread.
    std::thread::yield_now();
    Ok(first_number(&std::fs::read_to_string("/proc/thread-self/schedstat")?)? / 1e9)
}

fn peak_megabytes() -> Result<f64> {
    let status = std::fs::read_to_string("/proc/self/status")?;
    Ok(first_number(status.split_once("VmHWM:").unwrap_or_default().1)? * 1_024.0 / 1e6)
}

fn first_number(text: &str) -> Result<f64> {
    Ok(text.split_whitespace().next().unwrap_or_default().parse()?)
}
