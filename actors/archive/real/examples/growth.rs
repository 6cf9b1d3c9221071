//! How a commit's cost and the memory grow with the archive, and for how long a large repair holds up the stream.
//!
//! It runs a node's store in the temporary directory, measures processor time, and fails if a figure exceeds its limit.

use archive::internal::{Repair, check_chains};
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
use std::collections::BTreeMap;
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
        return Err(
            format!("a figure grew more than {GROWTH_MAX} times, or a step took over {STEP_SECONDS_MAX} s").into()
        );
    }
    Ok(())
}

fn open(dir: &Path) -> Result<(Store, Local)> {
    let mut host = Local::open(dir, 256, Box::new(Silent))?;
    let config: Arc<Config> = Arc::new(component::config::defaults()?);
    let (mut store, _) = Store::open(&config, [1, 2], Planted::default(), &mut Disk::new(host.storage()))?;
    check_chains(&mut store);
    Ok((store, host))
}

fn did(account: u64) -> String {
    format!("did:plc:{account:024}")
}

/// A record of 260 bytes that compresses about as well as a post.
fn record(number: u64) -> Vec<u8> {
    format!("{:260}", Cid::of_raw(&number.to_le_bytes()).to_string()).into()
}

/// The last of an account's commits, each of which writes one of these records.
fn commit(account: u64, seq: u64, records: &[u64], key: &SigningKey) -> Result<Blob> {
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
        store.tend(disk)?;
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

/// Stores a large repository, then one that lacks some of its records. Returns the seconds of the longest step.
fn repair(key: &SigningKey) -> Result<f64> {
    let dir = tempfile::tempdir()?;
    let (mut store, mut host) = open(dir.path())?;
    let did = did(0);
    let public = key.public().to_did_key();
    let mut longest_of_all = 0.0_f64;
    println!("\n| a repair of {RECORDS} records | repository | steps | the longest | all |\n|---|--:|--:|--:|--:|");
    for (name, rev, deleted) in [("adds all", "2222222222223", 0), ("deletes 200", "2222222222224", 1)] {
        let car = repository((0..RECORDS).filter(|number| number % 1_000 >= deleted), rev, key)?;
        let mut repair = Repair::new(&did, &public, &car);
        let mut times = vec![processor_seconds()?];
        let is_in_step = loop {
            match repair.step(&mut store, &mut Disk::new(host.storage()))? {
                Some(result) => break result?,
                None => times.push(processor_seconds()?),
            }
        };
        // A node frees the repair's memory in the last step.
        drop(repair);
        times.push(processor_seconds()?);
        assert!(is_in_step, "the stored records make up the signed tree");
        let steps = times.len() - 1;
        let longest = times.windows(2).map(|pair| pair[1] - pair[0]).fold(0.0, f64::max);
        println!(
            "| {name} | {} MB | {steps} | {:.0} ms | {:.1} s |",
            car.len() / 1_000_000,
            longest * 1e3,
            times[steps] - times[0]
        );
        longest_of_all = longest_of_all.max(longest);
    }
    Ok(longest_of_all)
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
