//! The workload of a store, from each start until it has closed the store for the last time.

#![allow(clippy::disallowed_methods, clippy::disallowed_types, reason = "it runs in a hosted process")]

use super::oracle::Fact;
use super::{Batch, Change, Store};
use crate::outside::Random;
use crate::{Result, Step, choose, report, steps};
use std::collections::BTreeSet;
use std::fs::{self, File};
use std::path::Path;
use std::time::Duration;

const DIRECTORY: &str = "/store";
/// A file that exists once the store has been created. Few stores promise anything about a crash before that.
const CREATED: &str = "/created";
/// The number of a batch, and enough bytes to tell whether the rest belongs to it.
const VALUE_BYTES_MIN: usize = 16;

component::config! {
    pub struct Config {
        steps: u64 = count(40, 1..=100_000, "commits and other steps after each start"),
        keys: u64 = count(16, 1..=10_000, "the number of different keys"),
        batch_keys: u64 = count(4, 1..=1_000, "the most keys in a batch"),
        value_bytes: usize = bytes(8_192, 16..=1 << 24, "the longest value"),
        pause: Duration = millis(10, 0..=10_000, "the longest time between two steps"),
        persists: bool = flag(true, "whether the workload may continue after an error, instead of always exiting"),
    }
}

#[allow(clippy::needless_pass_by_value, reason = "a role's function owns its configuration")]
pub fn run<S: Store>(config: Config) -> Result {
    work::<S>(&config).inspect_err(|error| report(Fact::Failed { why: Some(error.to_string()) }))
}

fn work<S: Store>(config: &Config) -> Result {
    let mut store = open::<S>(config)?;
    for step in steps(config.steps) {
        std::thread::sleep(config.pause * choose(0..11) / 10);
        let done = match choose(0..16) {
            0 => {
                step.describe("close the store, open it, and read all keys");
                store.close()?;
                store = open(config)?;
                continue;
            }
            1 => {
                let planned = Planned::draw(config, &step);
                step.describe(format_args!("roll back a batch: {}", planned.words()));
                store.abandon(&planned.batch)
            }
            2 => {
                step.describe("maintain the store");
                store.maintain()
            }
            3 => {
                step.describe("read all keys");
                read_back(&mut store, config)
            }
            _ => commit(&mut store, config, &step),
        };
        if done.is_err() && (!config.persists || choose(0..4) == 0) {
            return done;
        }
    }
    store.close()?;
    open::<S>(config)?.close()?;
    report(Fact::Done {});
    Ok(())
}

fn open<S: Store>(config: &Config) -> Result<S> {
    report(Fact::Opening {});
    let is_new = !fs::exists(CREATED)?;
    if is_new {
        if fs::exists(DIRECTORY)? {
            fs::remove_dir_all(DIRECTORY)?;
        }
        fs::create_dir(DIRECTORY)?;
    }
    let mut store = S::open(Path::new(DIRECTORY))?;
    if is_new {
        // Stores leave the names of their directory, and of a single file, to the application.
        File::open(DIRECTORY)?.sync_all()?;
        File::open("/")?.sync_all()?;
        File::create(CREATED)?;
    }
    // Also if the file was there: an earlier incarnation may have died before this.
    File::open("/")?.sync_all()?;
    read_back(&mut store, config)?;
    Ok(store)
}

fn commit(store: &mut impl Store, config: &Config, step: &Step) -> Result {
    let planned = Planned::draw(config, step);
    let kind = if planned.batch.is_durable { "durable" } else { "buffered" };
    step.describe(format_args!("commit a {kind} batch: {}", planned.words()));
    let Planned { number, puts, deletes, batch } = planned;
    report(Fact::Began { batch: number, puts, deletes });
    store.commit(&batch)?;
    report(Fact::Committed { batch: number, durable: batch.is_durable });
    Ok(())
}

fn read_back(store: &mut impl Store, config: &Config) -> Result {
    let mut keys = Vec::new();
    let mut batches = Vec::new();
    for key in 0..config.keys {
        let Some(found) = store.get(&name(key))? else { continue };
        let batch = found.first_chunk().map_or(0, |number| u64::from_le_bytes(*number));
        if found.len() < VALUE_BYTES_MIN || found != value(batch, key, found.len()) {
            report(Fact::Garbled { key });
        }
        keys.push(key);
        batches.push(batch);
    }
    report(Fact::Found { keys, batches });
    Ok(())
}

/// A batch, and what the oracle learns about it.
struct Planned {
    /// Random, because a process remembers nothing of its earlier incarnations.
    number: u64,
    puts: Vec<u64>,
    deletes: Vec<u64>,
    batch: Batch,
}

impl Planned {
    fn draw(config: &Config, step: &Step) -> Planned {
        let number = step.label();
        let below = |bound: u64| choose(0..bound as usize) as u64;
        let keys: BTreeSet<u64> = (0..=below(config.batch_keys)).map(|_| below(config.keys)).collect();
        let (deletes, puts): (Vec<u64>, Vec<u64>) = keys.into_iter().partition(|_| choose(0..8) == 0);
        let len = || VALUE_BYTES_MIN.max(choose(0..config.value_bytes + 1) >> choose([0, 0, 3, 6]));
        let put = |key: &u64| Change { key: name(*key), value: Some(value(number, *key, len())) };
        let delete = |key: &u64| Change { key: name(*key), value: None };
        let changes = puts.iter().map(put).chain(deletes.iter().map(delete)).collect();
        Planned { number, puts, deletes, batch: Batch { changes, is_durable: choose(0..4) > 0 } }
    }

    fn words(&self) -> String {
        let mut words = Vec::new();
        for Change { key, value } in &self.batch.changes {
            let key = String::from_utf8_lossy(key);
            words.push(match value {
                Some(value) => format!("put {} bytes in {key}", value.len()),
                None => format!("delete {key}"),
            });
        }
        words.join(", ")
    }
}

fn name(key: u64) -> Vec<u8> {
    format!("key{key:04}").into_bytes()
}

/// The values of every other batch can be compressed.
fn value(batch: u64, key: u64, len: usize) -> Vec<u8> {
    let mut random = Random(batch ^ key << 32 ^ len as u64);
    let mut bytes = vec![0; len.next_multiple_of(8)];
    let mut word = batch;
    for (nth, chunk) in bytes.as_chunks_mut().0.iter_mut().enumerate() {
        *chunk = word.to_le_bytes();
        if nth == 0 || batch.is_multiple_of(2) {
            word = random.bits();
        }
    }
    bytes.truncate(len);
    bytes
}
