//! raft-engine promises atomic batches over many logs, durable if synced, and that entries stay until they are compacted.
//!
//! Each key is a log, and its last entry is the value. Deleting a key cleans its log.

use protobuf::well_known_types::Any;
use raft_engine::{Command, Config, Engine, LogBatch, MessageExt, ReadableSize};
use std::path::Path;
use stormproof::hosted::store::{Batch, Store};
use stormproof::hosted::{Result, Sim, choose};

/// A message of the protobuf crate itself, with the index as its URL.
struct Indexed;

impl MessageExt for Indexed {
    type Entry = Any;

    fn index(entry: &Any) -> u64 {
        entry.type_url.parse().expect("the URL is a number")
    }
}

struct RaftEngine(Engine);

fn log_of(key: &[u8]) -> u64 {
    key.iter().filter(|byte| byte.is_ascii_digit()).fold(0, |number, digit| 10 * number + u64::from(digit - b'0')) + 1
}

impl Store for RaftEngine {
    fn open(directory: &Path) -> Result<RaftEngine> {
        Ok(RaftEngine(Engine::open(Config {
            dir: directory.display().to_string(),
            target_file_size: ReadableSize::kb(choose([16, 64])),
            purge_threshold: ReadableSize::kb(choose([64, 256])),
            purge_rewrite_garbage_ratio: choose([0.1, 0.6]),
            enable_log_recycle: choose([false, true]),
            ..Config::default()
        })?))
    }

    fn commit(&mut self, batch: &Batch) -> Result {
        let mut writes = LogBatch::default();
        for change in &batch.changes {
            let log = log_of(&change.key);
            let Some(value) = change.value.clone() else {
                writes.add_command(log, Command::Clean);
                continue;
            };
            let index = self.0.last_index(log).unwrap_or(0) + 1;
            writes.add_entries::<Indexed>(log, &[Any { type_url: index.to_string(), value, ..Any::default() }])?;
        }
        Ok(self.0.write(&mut writes, batch.is_durable).map(drop)?)
    }

    fn get(&mut self, key: &[u8]) -> Result<Option<Vec<u8>>> {
        let log = log_of(key);
        let (Some(first), Some(last)) = (self.0.first_index(log), self.0.last_index(log)) else { return Ok(None) };
        let mut entries = Vec::new();
        self.0.fetch_entries_to::<Indexed>(log, first, last + 1, None, &mut entries)?;
        assert!(entries.iter().map(Indexed::index).eq(first..=last), "a log has a gap");
        Ok(entries.pop().map(|entry| entry.value))
    }

    fn maintain(&mut self) -> Result {
        for log in 1..=self.0.raft_groups().into_iter().max().unwrap_or(0) {
            if let (Some(last), true) = (self.0.last_index(log), choose([true, false, false])) {
                self.0.compact_to(log, last);
            }
        }
        Ok(self.0.purge_expired_files().map(drop)?)
    }
}

fn main() -> std::process::ExitCode {
    stormproof::main(&Sim::new().store::<RaftEngine>().registry())
}
