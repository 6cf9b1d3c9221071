//! fjall promises batches that are atomic across keyspaces, and durable with `PersistMode::SyncAll`.

use fjall::compaction::Leveled;
use fjall::config::BlockSizePolicy;
use fjall::{CompressionType, Readable, Snapshot};
use fjall::{Database, Keyspace, KeyspaceCreateOptions, KvSeparationOptions, PersistMode};
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use stormproof::hosted::store::{Batch, Change, Pair, Store, Survives, setting, tag};
use stormproof::hosted::{Result, Sim, choose};

struct Fjall {
    snapshot: Option<Snapshot>,
    keyspaces: [Keyspace; 2],
    database: Database,
}

impl Fjall {
    fn keyspace(&self, key: &[u8]) -> &Keyspace {
        &self.keyspaces[key.last().map_or(0, |byte| usize::from(byte % 2))]
    }

    /// Merges the keyspaces, and keeps the order that each has returned.
    fn scan(&self, snapshot: &Snapshot, keys: &Range<&[u8]>, is_reverse: bool) -> Result<Vec<Pair>> {
        let mut merged: Vec<Pair> = Vec::new();
        for keyspace in &self.keyspaces {
            let mut range = snapshot.range(keyspace, keys.clone());
            let mut at = 0;
            while let Some(guard) = if is_reverse { range.next_back() } else { range.next() } {
                let (key, value) = guard.into_inner()?;
                at += merged[at..].iter().take_while(|(other, _)| (other[..] < key[..]) != is_reverse).count();
                merged.insert(at, (key.to_vec(), value.to_vec()));
                at += 1;
            }
        }
        Ok(merged)
    }

    fn write_one(&self, Change { key, value }: &Change) -> fjall::Result<()> {
        match value {
            Some(value) => self.keyspace(key).insert(&**key, &**value),
            None => self.keyspace(key).remove(&**key),
        }
    }

    fn ingest(&self, Change { key, value }: &Change) -> fjall::Result<()> {
        tag("ingestion");
        let mut ingestion = self.keyspace(key).start_ingestion()?;
        match value {
            Some(value) => ingestion.write(&**key, &**value)?,
            None => ingestion.write_tombstone(&**key)?,
        }
        ingestion.finish()
    }
}

fn keyspace_options() -> KeyspaceCreateOptions {
    let separation = KvSeparationOptions::default()
        .separation_threshold(setting("blob", [1 << 10, 1 << 5]))
        .file_target_size(setting("blob file", [1 << 26, 1 << 12]));
    let levels = Leveled::default()
        .with_l0_threshold(setting("level 0", [4, 2]))
        .with_table_target_size(setting("table", [1 << 26, 1 << 13]));
    KeyspaceCreateOptions::default()
        .max_memtable_size(choose([1 << 14, 1 << 17, 1 << 26]) >> setting("memtable", [0, 3]))
        .with_kv_separation(choose([None, Some(separation)]))
        .data_block_size_policy(BlockSizePolicy::all(setting("block", [1 << 12, 1 << 10, 1 << 16])))
        .compaction_strategy(Arc::new(levels))
}

fn sync_mode() -> PersistMode {
    setting("sync", [PersistMode::SyncAll, PersistMode::SyncData])
}

impl Store for Fjall {
    const BUFFERED: Survives = Survives::Crash;

    fn open(directory: &Path) -> Result<Fjall> {
        let database = Database::builder(directory)
            // With several workers, the first waits for the others in a busy loop, which makes runs very slow.
            .worker_threads(1)
            .cache_size(setting("cache", [1 << 25, 1 << 14, 0]))
            .max_cached_files(Some(setting("files", [100, 10])))
            .journal_compression(setting("compression", [CompressionType::Lz4, CompressionType::None]))
            .open()?;
        let keyspaces = [database.keyspace("even", keyspace_options)?, database.keyspace("odd", keyspace_options)?];
        Ok(Fjall { snapshot: None, keyspaces, database })
    }

    fn commit(&mut self, batch: &Batch) -> Result {
        let mode = if batch.is_durable { sync_mode() } else { PersistMode::Buffer };
        if let ([change], true) = (&*batch.changes, setting("single writes", [false, true])) {
            if setting("ingests", [false, false, false, true]) && choose([false, true]) {
                return Ok(self.ingest(change)?);
            }
            self.write_one(change)?;
            return Ok(self.database.persist(mode)?);
        }
        let mut writes = self.database.batch().durability(Some(mode));
        for change in &batch.changes {
            match &change.value {
                Some(value) => writes.insert(self.keyspace(&change.key), &*change.key, &**value),
                None => writes.remove(self.keyspace(&change.key), &*change.key),
            }
        }
        Ok(writes.commit()?)
    }

    fn get(&mut self, key: &[u8]) -> Result<Option<Vec<u8>>> {
        Ok(self.keyspace(key).get(key)?.map(|value| value.to_vec()))
    }

    fn maintain(&mut self) -> Result {
        if setting("flushes", [false, true]) {
            choose(&self.keyspaces).rotate_memtable()?;
        }
        if setting("compacts", [false, true]) {
            choose(&self.keyspaces).major_compact()?;
        }
        if setting("has a third keyspace", [false, true]) {
            let scratch = self.database.keyspace("scratch", keyspace_options)?;
            scratch.insert("key0000", "it must not show in the others")?;
            if choose([true, false]) { scratch.clear()? } else { self.database.delete_keyspace(scratch)? }
        }
        Ok(())
    }

    fn sync_commits(&mut self) -> Result {
        Ok(self.database.persist(sync_mode())?)
    }

    fn scan_range(&mut self, keys: Range<&[u8]>, is_reverse: bool) -> Result<Vec<Pair>> {
        self.scan(&self.database.snapshot(), &keys, is_reverse)
    }

    fn take_snapshot(&mut self) -> Result {
        self.snapshot = Some(self.database.snapshot());
        Ok(())
    }

    fn read_snapshot(&mut self) -> Result<Option<Vec<Pair>>> {
        self.snapshot.as_ref().map(|snapshot| self.scan(snapshot, &(&b"a"[..]..&b"z"[..]), false)).transpose()
    }
}

fn main() -> std::process::ExitCode {
    stormproof::main(&Sim::new().store::<Fjall>().registry())
}
