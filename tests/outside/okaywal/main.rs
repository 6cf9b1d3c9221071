//! okaywal promises to recover each committed entry until it has been checkpointed, and no entry that was rolled back.
//!
//! An entry is a batch, with a chunk for each change. A checkpoint replaces a file with all keys.

use okaywal::{Configuration, Entry, EntryId, EntryWriter, LogManager, SegmentReader, WriteAheadLog};
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard};
use stormproof::actor::Role;
use stormproof::hosted::store::{self, Batch, Change, Store, setting, tag};
use stormproof::hosted::{Result, Sim, choose};

/// A change. Of two for one key, the one with the higher version counts, so replaying an entry again is harmless.
#[derive(Debug)]
struct Record {
    version: u64,
    change: Change,
}

impl Record {
    fn encode(&self) -> Vec<u8> {
        let Change { key, value } = &self.change;
        [&self.version.to_le_bytes()[..], &[key.len() as u8], key, value.as_deref().unwrap_or_default()].concat()
    }

    fn decode(bytes: &[u8]) -> Option<Record> {
        let (version, rest) = bytes.split_first_chunk()?;
        let (key_len, rest) = rest.split_first()?;
        let (key, value) = rest.split_at_checked(usize::from(*key_len))?;
        let change = Change { key: key.to_vec(), value: (!value.is_empty()).then(|| value.to_vec()) };
        Some(Record { version: u64::from_le_bytes(*version), change })
    }
}

#[derive(Clone, Debug)]
struct Table {
    directory: PathBuf,
    records: Arc<Mutex<BTreeMap<Vec<u8>, Record>>>,
}

impl Table {
    fn records(&self) -> MutexGuard<'_, BTreeMap<Vec<u8>, Record>> {
        self.records.lock().expect("no thread has panicked")
    }

    fn apply(&self, chunks: &[Vec<u8>]) -> io::Result<()> {
        let mut records = self.records();
        for chunk in chunks {
            let record = Record::decode(chunk).ok_or(ErrorKind::InvalidData)?;
            if records.get(&record.change.key).is_none_or(|known| known.version < record.version) {
                records.insert(record.change.key.clone(), record);
            }
        }
        Ok(())
    }
}

impl LogManager for Table {
    fn recover(&mut self, entry: &mut Entry<'_>) -> io::Result<()> {
        match entry.read_all_chunks() {
            // A crash has cut the entry off.
            Err(error) if matches!(error.kind(), ErrorKind::UnexpectedEof | ErrorKind::InvalidData) => Ok(()),
            read => self.apply(&read?.unwrap_or_default()),
        }
    }

    fn checkpoint_to(&mut self, _: EntryId, entries: &mut SegmentReader, _: &WriteAheadLog) -> io::Result<()> {
        tag("checkpoint");
        // The writer may not have applied its last entry yet.
        while let Some(mut entry) = entries.read_entry()? {
            self.recover(&mut entry)?;
        }
        let mut bytes = Vec::new();
        for record in self.records().values().map(Record::encode) {
            bytes.extend((record.len() as u32).to_le_bytes());
            bytes.extend(record);
        }
        let mut file = File::create(self.directory.join("table.new"))?;
        file.write_all(&bytes)?;
        file.sync_all()?;
        fs::rename(self.directory.join("table.new"), self.directory.join("table"))?;
        File::open(&self.directory)?.sync_all()
    }
}

/// A `PLAIN` one has the default configuration, asks for no checkpoint, and rolls back only empty entries.
struct Okaywal<const PLAIN: bool> {
    log: WriteAheadLog,
    table: Table,
    version: u64,
}

impl<const PLAIN: bool> Okaywal<PLAIN> {
    fn encode(&mut self, batch: &Batch) -> Vec<Vec<u8>> {
        self.version += 1;
        batch.changes.iter().map(|change| Record { version: self.version, change: change.clone() }.encode()).collect()
    }

    fn write(&self, chunks: &[Vec<u8>]) -> io::Result<EntryWriter<'_>> {
        let mut entry = self.log.begin_entry()?;
        chunks.iter().try_for_each(|chunk| entry.write_chunk(chunk).map(drop))?;
        Ok(entry)
    }
}

impl<const PLAIN: bool> Store for Okaywal<PLAIN> {
    fn open(directory: &Path) -> Result<Self> {
        let table = Table { directory: directory.to_owned(), records: Arc::default() };
        let path = directory.join("table");
        let bytes = if path.try_exists()? { fs::read(path)? } else { Vec::new() };
        let mut rest = &*bytes;
        while let Some((len, after)) = rest.split_first_chunk() {
            let (record, after) = after.split_at_checked(u32::from_le_bytes(*len) as usize).ok_or("cut off")?;
            table.apply(&[record.to_vec()])?;
            rest = after;
        }
        let mut config = Configuration::default_for(directory.join("log"));
        if !PLAIN {
            let shift = setting("files", [3, 0, 6]);
            config = config
                .preallocate_bytes(1 << 20 >> shift)
                .checkpoint_after_bytes(choose([1 << 18, 3 << 18]) >> shift)
                .buffer_bytes(setting("buffer", [1 << 14, 1 << 8, 1 << 17]));
        }
        let log = config.open(table.clone())?;
        let version = table.records().values().map(|record| record.version).max().unwrap_or(0);
        Ok(Okaywal { log, table, version })
    }

    fn commit(&mut self, batch: &Batch) -> Result {
        let chunks = self.encode(batch);
        self.write(&chunks)?.commit()?;
        Ok(self.table.apply(&chunks)?)
    }

    fn get(&mut self, key: &[u8]) -> Result<Option<Vec<u8>>> {
        Ok(self.table.records().get(key).and_then(|record| record.change.value.clone()))
    }

    fn abandon(&mut self, batch: &Batch) -> Result {
        let mut chunks = if PLAIN { Vec::new() } else { self.encode(batch) };
        chunks.truncate(setting("chunks before a rollback", [usize::MAX, 1, 0]));
        tag(if chunks.is_empty() { "empty rollback" } else { "rollback" });
        Ok(self.write(&chunks)?.rollback()?)
    }

    fn maintain(&mut self) -> Result {
        if PLAIN {
            return Ok(());
        }
        tag("checkpoint");
        Ok(self.log.checkpoint_active()?)
    }

    fn close(self) -> Result {
        Ok(self.log.shutdown()?)
    }
}

fn main() -> std::process::ExitCode {
    let plain = Role { name: "plain", ..store::role::<Okaywal<true>>() };
    stormproof::main(&Sim::new().store::<Okaywal<false>>().nodes(1, plain).registry())
}
