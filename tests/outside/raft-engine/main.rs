//! raft-engine promises atomic batches over many logs, durable if synced, and that entries stay until they are compacted.
//!
//! Each key is a log, and its last entry is the value. Deleting a key cleans its log. In some runs, every other key
//! is a key-value pair of its log instead.

use protobuf::well_known_types::Any;
use raft_engine::{Command, Config, Engine, LogBatch, MessageExt, ReadableSize};
use std::path::Path;
use stormproof::hosted::store::{Batch, Store, Survives, setting, tag};
use stormproof::hosted::{Result, Sim, choose};

/// A message of the protobuf crate itself, with the index as its URL.
struct Indexed;

impl MessageExt for Indexed {
    type Entry = Any;

    fn index(entry: &Any) -> u64 {
        entry.type_url.parse().expect("the URL is a number")
    }
}

/// The key under which a log records the index that it was compacted to.
const FLOOR: &[u8] = b"floor";

struct RaftEngine(Engine);

impl RaftEngine {
    fn compact(&self, log: u64, index: u64) -> Result {
        if !records_floors() {
            self.0.compact_to(log, index);
            return Ok(());
        }
        let index = index.saturating_sub(setting("kept entries", [0, 8, 24])).max(self.floor(log)?);
        let mut writes = LogBatch::default();
        writes.put_message(log, FLOOR.to_vec(), &Any { type_url: index.to_string(), ..Any::default() })?;
        writes.add_command(log, Command::Compact { index });
        Ok(self.0.write(&mut writes, true).map(drop)?)
    }

    fn floor(&self, log: u64) -> Result<u64> {
        Ok(self.0.get_message(log, FLOOR)?.as_ref().map_or(1, Indexed::index))
    }
}

/// Without that record, a log that has lost its first entries looks compacted.
fn records_floors() -> bool {
    setting("floors", [false, true, true, true])
}

fn log_of(key: &[u8]) -> u64 {
    key.iter().filter(|byte| byte.is_ascii_digit()).fold(0, |number, digit| 10 * number + u64::from(digit - b'0')) + 1
}

fn is_pair(log: u64) -> bool {
    log.is_multiple_of(2) && setting("pairs", [false, true])
}

impl Store for RaftEngine {
    const BUFFERED: Survives = Survives::Crash;

    fn open(directory: &Path) -> Result<RaftEngine> {
        let divisor = setting("files", [1, 4, 16]);
        Ok(RaftEngine(Engine::open(Config {
            dir: directory.display().to_string(),
            target_file_size: ReadableSize::kb(choose([16, 64]) / divisor),
            purge_threshold: ReadableSize::kb(choose([64, 256]) / divisor),
            purge_rewrite_garbage_ratio: choose([0.1, 0.6]),
            enable_log_recycle: choose([false, true]),
            batch_compression_threshold: ReadableSize(setting("compression", [1 << 13, 1, 0])),
            recovery_read_block_size: ReadableSize(setting("recovery block", [1 << 14, 1 << 9])),
            recovery_threads: setting("recovery threads", [4, 1, 2]),
            ..Config::default()
        })?))
    }

    fn commit(&mut self, batch: &Batch) -> Result {
        let mut writes = LogBatch::default();
        for change in &batch.changes {
            let log = log_of(&change.key);
            if is_pair(log) {
                match change.value.clone() {
                    Some(value) => writes.put_message(log, change.key.clone(), &Any { value, ..Any::default() })?,
                    None => writes.delete(log, change.key.clone()),
                }
                continue;
            }
            let Some(value) = change.value.clone() else {
                writes.add_command(log, Command::Clean);
                continue;
            };
            let first = match self.0.last_index(log) {
                // As a follower does whose last entry conflicts with the leader's.
                Some(last) if setting("overwrites", [false, true]) && choose([false, false, true]) => {
                    tag("overwrite");
                    last
                }
                last => last.unwrap_or(0) + 1,
            };
            let entry = |index: u64| Any { type_url: index.to_string(), value: value.clone(), ..Any::default() };
            let entries: Vec<Any> = (first..first + setting("entries", [1, 3, 12])).map(entry).collect();
            writes.add_entries::<Indexed>(log, &entries)?;
        }
        Ok(self.0.write(&mut writes, batch.is_durable).map(drop)?)
    }

    fn get(&mut self, key: &[u8]) -> Result<Option<Vec<u8>>> {
        let log = log_of(key);
        if is_pair(log) {
            return Ok(self.0.get_message::<Any>(log, key)?.map(|message| message.value));
        }
        let (Some(first), Some(last)) = (self.0.first_index(log), self.0.last_index(log)) else { return Ok(None) };
        if records_floors() && first > self.floor(log)? {
            return Err("a log has lost entries that were not compacted".into());
        }
        let mut entries = Vec::new();
        self.0.fetch_entries_to::<Indexed>(log, first, last + 1, None, &mut entries)?;
        assert!(entries.iter().map(Indexed::index).eq(first..=last), "a log has a gap");
        Ok(entries.pop().map(|entry| entry.value))
    }

    fn maintain(&mut self) -> Result {
        for log in 1..=self.0.raft_groups().into_iter().max().unwrap_or(0) {
            if let (Some(last), true) = (self.0.last_index(log), choose([true, false, false])) {
                self.compact(log, last)?;
            }
        }
        Ok(self.0.purge_expired_files().map(drop)?)
    }

    fn sync_commits(&mut self) -> Result {
        Ok(self.0.sync()?)
    }
}

fn main() -> std::process::ExitCode {
    stormproof::main(&Sim::new().store::<RaftEngine>().registry())
}
