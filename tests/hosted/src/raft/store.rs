//! openraft's log in one file, and a state machine that only reports. There are no snapshots.

use openraft::storage::{LogFlushed, RaftLogStorage, RaftStateMachine};
use openraft::{BasicNode, Entry, EntryPayload, LogId, LogState, RaftLogReader, RaftSnapshotBuilder};
use openraft::{Snapshot, SnapshotMeta, StorageError, StoredMembership, Vote};
use serde::{Deserialize, Serialize};
use std::fs::File;
use std::io::{self, Cursor, Read, Write};
use std::ops::RangeBounds;
use std::sync::{Arc, Mutex, MutexGuard};

openraft::declare_raft_types!(pub Types: D = u64, R = ());

type Stored<T> = Result<T, StorageError<u64>>;

#[derive(Serialize, Deserialize)]
enum Record {
    Vote(Vote<u64>),
    Entry(Entry<Types>),
    Cut(u64),
}

struct Log {
    file: File,
    vote: Option<Vote<u64>>,
    entries: Vec<Entry<Types>>,
}

impl Log {
    fn apply(&mut self, record: Record) {
        match record {
            Record::Vote(vote) => self.vote = Some(vote),
            Record::Cut(index) => self.entries.truncate(index as usize),
            Record::Entry(entry) => {
                let LogId { leader_id, index } = entry.log_id;
                tracing::info!(fact = "raft.stored", index, term = leader_id.term, leader = leader_id.node_id);
                self.entries.push(entry);
            }
        }
    }

    fn write(&mut self, records: Vec<Record>) {
        let line = |record| serde_json::to_string(record).expect("a record is JSON") + "\n";
        let text: String = records.iter().map(line).collect();
        self.file.write_all(text.as_bytes()).and_then(|()| self.file.sync_data()).expect("the disk works");
        records.into_iter().for_each(|record| self.apply(record));
    }
}

#[derive(Clone)]
pub struct Store(Arc<Mutex<Log>>);

impl Store {
    /// Keeps the records up to the first torn one.
    pub fn open() -> io::Result<Store> {
        let mut file = File::options().read(true).append(true).create(true).open("log")?;
        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes)?;
        let (mut records, mut length) = (Vec::new(), 0);
        for line in bytes.split_inclusive(|byte| *byte == b'\n').filter(|line| line.ends_with(b"\n")) {
            let Ok(record) = serde_json::from_slice(line) else { break };
            records.push(record);
            length += line.len() as u64;
        }
        file.set_len(length)?;
        file.sync_all()?;
        File::open(".")?.sync_all()?;
        let mut log = Log { file, vote: None, entries: Vec::new() };
        records.into_iter().for_each(|record| log.apply(record));
        Ok(Store(Arc::new(Mutex::new(log))))
    }

    fn log(&self) -> MutexGuard<'_, Log> {
        self.0.lock().expect("no task has panicked")
    }
}

impl RaftLogReader<Types> for Store {
    async fn try_get_log_entries<R: RangeBounds<u64>>(&mut self, range: R) -> Stored<Vec<Entry<Types>>> {
        Ok(self.log().entries.iter().filter(|entry| range.contains(&entry.log_id.index)).cloned().collect())
    }
}

impl RaftLogStorage<Types> for Store {
    type LogReader = Store;

    async fn get_log_state(&mut self) -> Stored<LogState<Types>> {
        Ok(LogState { last_purged_log_id: None, last_log_id: self.log().entries.last().map(|entry| entry.log_id) })
    }

    async fn get_log_reader(&mut self) -> Store {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote<u64>) -> Stored<()> {
        self.log().write(vec![Record::Vote(*vote)]);
        Ok(())
    }

    async fn read_vote(&mut self) -> Stored<Option<Vote<u64>>> {
        Ok(self.log().vote)
    }

    async fn append<I: IntoIterator<Item = Entry<Types>>>(&mut self, all: I, flushed: LogFlushed<Types>) -> Stored<()> {
        self.log().write(all.into_iter().map(Record::Entry).collect());
        flushed.log_io_completed(Ok(()));
        Ok(())
    }

    async fn truncate(&mut self, from: LogId<u64>) -> Stored<()> {
        self.log().write(vec![Record::Cut(from.index)]);
        Ok(())
    }

    async fn purge(&mut self, _: LogId<u64>) -> Stored<()> {
        unreachable!("there are no snapshots")
    }
}

pub struct Machine;

impl RaftSnapshotBuilder<Types> for Machine {
    async fn build_snapshot(&mut self) -> Stored<Snapshot<Types>> {
        unreachable!("there are no snapshots")
    }
}

impl RaftStateMachine<Types> for Machine {
    type SnapshotBuilder = Machine;

    async fn applied_state(&mut self) -> Stored<(Option<LogId<u64>>, StoredMembership<u64, BasicNode>)> {
        Ok((None, StoredMembership::default()))
    }

    async fn apply<I: IntoIterator<Item = Entry<Types>>>(&mut self, entries: I) -> Stored<Vec<()>> {
        let report = |Entry::<Types> { log_id: LogId { leader_id, index }, payload }| {
            let value = if let EntryPayload::Normal(value) = payload { Some(value) } else { None };
            tracing::info!(fact = "raft.applied", index, term = leader_id.term, leader = leader_id.node_id, value);
        };
        Ok(entries.into_iter().map(report).collect())
    }

    async fn get_snapshot_builder(&mut self) -> Machine {
        Machine
    }

    async fn begin_receiving_snapshot(&mut self) -> Stored<Box<Cursor<Vec<u8>>>> {
        unreachable!("there are no snapshots")
    }

    async fn install_snapshot(&mut self, _: &SnapshotMeta<u64, BasicNode>, _: Box<Cursor<Vec<u8>>>) -> Stored<()> {
        unreachable!("there are no snapshots")
    }

    async fn get_current_snapshot(&mut self) -> Stored<Option<Snapshot<Types>>> {
        Ok(None)
    }
}
