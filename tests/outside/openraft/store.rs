//! openraft's log and snapshots in one file, and a state machine that is a digest of its values.

use judges::quorum::Fact;
use judges::work::content;
use openraft::storage::{LogFlushed, RaftLogStorage, RaftStateMachine};
use openraft::{BasicNode, Entry, EntryPayload, LogId, LogState, RaftLogReader, RaftSnapshotBuilder};
use openraft::{Snapshot, SnapshotMeta, StorageError, StoredMembership, Vote};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Cursor, Read, Write};
use std::ops::RangeBounds;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant};
use stormproof::hosted::report;

openraft::declare_raft_types!(pub Types: D = u64, R = ());

type Stored<T> = Result<T, StorageError<u64>>;

#[derive(Serialize, Deserialize)]
enum Record {
    Vote(Vote<u64>),
    Entry(Entry<Types>),
    Committed(Option<LogId<u64>>),
    Cut(u64),
    Purge(LogId<u64>),
    Snapshot(State),
}

struct Log {
    file: File,
    vote: Option<Vote<u64>>,
    entries: BTreeMap<u64, Entry<Types>>,
    purged: Option<LogId<u64>>,
    committed: Option<LogId<u64>>,
    snapshot: State,
    disk_time: Duration,
}

impl Log {
    fn apply(&mut self, record: Record) {
        match record {
            Record::Vote(vote) => self.vote = Some(vote),
            Record::Committed(last) => self.committed = last,
            Record::Cut(index) => self.entries.retain(|at, _| *at < index),
            Record::Purge(last) => {
                self.entries.retain(|at, _| *at > last.index);
                self.purged = Some(last);
                report(Fact::Purged { index: last.index });
            }
            // One that was built may be saved after a later one was installed.
            Record::Snapshot(state) if state.applied < self.snapshot.applied => {}
            Record::Snapshot(state) => self.snapshot = state,
            Record::Entry(entry) => {
                let LogId { leader_id, index } = entry.log_id;
                report(Fact::Stored { index, term: leader_id.term, leader: leader_id.node_id });
                self.entries.insert(index, entry);
            }
        }
    }

    fn write(&mut self, records: Vec<Record>) {
        let line = |record| serde_json::to_string(record).expect("a record is JSON") + "\n";
        let text: String = records.iter().map(line).collect();
        let began = Instant::now();
        self.file.write_all(text.as_bytes()).and_then(|()| self.file.sync_data()).expect("the disk works");
        self.disk_time += began.elapsed();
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
        let mut log = Log {
            file,
            vote: None,
            entries: BTreeMap::new(),
            purged: None,
            committed: None,
            snapshot: State::default(),
            disk_time: Duration::ZERO,
        };
        records.into_iter().for_each(|record| log.apply(record));
        Ok(Store(Arc::new(Mutex::new(log))))
    }

    /// How long its writes have blocked the member so far.
    pub fn disk_time(&self) -> Duration {
        self.log().disk_time
    }

    fn log(&self) -> MutexGuard<'_, Log> {
        self.0.lock().expect("no task has panicked")
    }
}

impl RaftLogReader<Types> for Store {
    async fn try_get_log_entries<R: RangeBounds<u64>>(&mut self, range: R) -> Stored<Vec<Entry<Types>>> {
        Ok(self.log().entries.values().filter(|entry| range.contains(&entry.log_id.index)).cloned().collect())
    }
}

impl RaftLogStorage<Types> for Store {
    type LogReader = Store;

    async fn get_log_state(&mut self) -> Stored<LogState<Types>> {
        let log = self.log();
        let last_log_id = log.entries.values().next_back().map(|entry| entry.log_id).or(log.purged);
        Ok(LogState { last_purged_log_id: log.purged, last_log_id })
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

    async fn save_committed(&mut self, last: Option<LogId<u64>>) -> Stored<()> {
        self.log().write(vec![Record::Committed(last)]);
        Ok(())
    }

    async fn read_committed(&mut self) -> Stored<Option<LogId<u64>>> {
        Ok(self.log().committed)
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

    async fn purge(&mut self, last: LogId<u64>) -> Stored<()> {
        self.log().write(vec![Record::Purge(last)]);
        Ok(())
    }
}

#[derive(Clone, Default, Serialize, Deserialize)]
struct State {
    applied: Option<LogId<u64>>,
    membership: StoredMembership<u64, BasicNode>,
    digest: u64,
}

impl State {
    fn report(&self) {
        if let Some(applied) = self.applied {
            report(Fact::Reached { index: applied.index, digest: self.digest });
        }
    }

    fn snapshot(&self, padding: usize) -> Snapshot<Types> {
        let snapshot_id = format!("{:?}", self.applied);
        let meta = SnapshotMeta { last_log_id: self.applied, last_membership: self.membership.clone(), snapshot_id };
        Snapshot { meta, snapshot: Box::new(Cursor::new([&self.digest.to_le_bytes()[..], &content(padding)].concat())) }
    }
}

/// It is in memory only, and starts from the last snapshot.
#[derive(Clone)]
pub struct Machine {
    store: Store,
    state: State,
    /// The bytes of a snapshot after the digest.
    padding: usize,
}

impl Machine {
    pub fn restore(store: Store, padding: usize) -> Machine {
        let state = store.log().snapshot.clone();
        state.report();
        Machine { store, state, padding }
    }

    fn save(&self) {
        self.store.log().write(vec![Record::Snapshot(self.state.clone())]);
    }
}

impl RaftSnapshotBuilder<Types> for Machine {
    async fn build_snapshot(&mut self) -> Stored<Snapshot<Types>> {
        self.save();
        Ok(self.state.snapshot(self.padding))
    }
}

impl RaftStateMachine<Types> for Machine {
    type SnapshotBuilder = Machine;

    async fn applied_state(&mut self) -> Stored<(Option<LogId<u64>>, StoredMembership<u64, BasicNode>)> {
        Ok((self.state.applied, self.state.membership.clone()))
    }

    async fn apply<I: IntoIterator<Item = Entry<Types>>>(&mut self, entries: I) -> Stored<Vec<()>> {
        let apply = |Entry::<Types> { log_id, payload }| {
            let mut value = None;
            match payload {
                EntryPayload::Blank => {}
                EntryPayload::Normal(written) => value = Some(written),
                EntryPayload::Membership(new) => self.state.membership = StoredMembership::new(Some(log_id), new),
            }
            self.state.applied = Some(log_id);
            self.state.digest = self.state.digest.wrapping_mul(31).wrapping_add(value.map_or(0, |value| value + 1));
            let LogId { leader_id, index } = log_id;
            report(Fact::Applied { index, term: leader_id.term, leader: leader_id.node_id, value });
            self.state.report();
        };
        Ok(entries.into_iter().map(apply).collect())
    }

    async fn get_snapshot_builder(&mut self) -> Machine {
        self.clone()
    }

    async fn begin_receiving_snapshot(&mut self) -> Stored<Box<Cursor<Vec<u8>>>> {
        Ok(Box::default())
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta<u64, BasicNode>,
        data: Box<Cursor<Vec<u8>>>,
    ) -> Stored<()> {
        let (digest, rest) = data.get_ref().split_first_chunk().expect("a snapshot has a digest");
        assert!(rest == content(self.padding), "a snapshot has other bytes than were sent");
        let digest = u64::from_le_bytes(*digest);
        self.state = State { applied: meta.last_log_id, membership: meta.last_membership.clone(), digest };
        self.save();
        self.state.report();
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> Stored<Option<Snapshot<Types>>> {
        let saved = self.store.log().snapshot.clone();
        Ok(saved.applied.map(|_| saved.snapshot(self.padding)))
    }
}
