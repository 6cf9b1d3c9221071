//! surrealkv promises atomic transactions, which are durable with `Durability::Immediate`.

use std::ops::Range;
use std::path::Path;
use stormproof::hosted::store::{Batch, Pair, Store, Survives, setting, tag};
use stormproof::hosted::{Result, Sim, choose};
use surrealkv::{Durability, LSMIterator, Transaction, Tree, TreeBuilder};
use tokio::runtime::Runtime;

struct SurrealKv {
    snapshot: Option<Transaction>,
    tree: Tree,
    runtime: Runtime,
}

impl SurrealKv {
    fn write(&self, batch: &Batch) -> Result<Transaction> {
        let mut transaction = self.tree.begin()?;
        transaction.set_durability(if batch.is_durable { Durability::Immediate } else { Durability::Eventual });
        for change in &batch.changes {
            match &change.value {
                Some(value) => transaction.set(&*change.key, &**value)?,
                None if setting("soft deletes", [false, false, true]) => transaction.soft_delete(&*change.key)?,
                None => transaction.delete(&*change.key)?,
            }
        }
        Ok(transaction)
    }
}

fn scan(transaction: &Transaction, keys: Range<&[u8]>, is_reverse: bool) -> Result<Vec<Pair>> {
    let mut cursor = transaction.range(keys.start, keys.end)?;
    let mut pairs = Vec::new();
    let mut is_valid = if is_reverse { cursor.seek_last()? } else { cursor.seek_first()? };
    while is_valid {
        pairs.push((cursor.key().user_key().to_vec(), cursor.value()?[..].to_vec()));
        is_valid = if is_reverse { cursor.prev()? } else { cursor.next()? };
    }
    Ok(pairs)
}

impl Store for SurrealKv {
    const BUFFERED: Survives = Survives::Crash;

    fn open(directory: &Path) -> Result<SurrealKv> {
        let runtime = Runtime::new()?;
        let has_value_log = setting("value log", [false, false, true]);
        if has_value_log {
            tag("value log");
        }
        let builder = TreeBuilder::new()
            .with_path(directory.to_owned())
            .with_max_memtable_size(setting("memtable", [1 << 18, 1 << 16, 1 << 20]))
            .with_level_count(setting("levels", [6, 2, 3]))
            .with_block_cache_capacity(setting("cache", [1 << 20, 1 << 12]))
            .with_block_restart_interval(setting("restarts", [16, 2]))
            .with_index_partition_size(setting("index", [1 << 14, 1 << 7]))
            .with_enable_vlog(has_value_log)
            .with_vlog_value_threshold(setting("large value", [1 << 10, 1 << 5]))
            .with_vlog_max_file_size(setting("value file", [1 << 28, 1 << 13]))
            .with_block_size(choose([1 << 12, 1 << 16]) >> setting("block", [0, 4]))
            .with_flush_on_close(choose([true, true, false]));
        Ok(SurrealKv { snapshot: None, tree: runtime.block_on(async { builder.build() })?, runtime })
    }

    fn commit(&mut self, batch: &Batch) -> Result {
        self.runtime.block_on(async { Ok(self.write(batch)?.commit().await?) })
    }

    fn get(&mut self, key: &[u8]) -> Result<Option<Vec<u8>>> {
        Ok(self.tree.begin()?.get(key)?.map(|value| value[..].to_vec()))
    }

    fn abandon(&mut self, batch: &Batch) -> Result {
        self.write(batch)?.rollback();
        Ok(())
    }

    fn sync_commits(&mut self) -> Result {
        Ok(self.tree.flush_wal(true)?)
    }

    fn scan_range(&mut self, keys: Range<&[u8]>, is_reverse: bool) -> Result<Vec<Pair>> {
        scan(&self.tree.begin()?, keys, is_reverse)
    }

    fn back_up(&mut self, directory: &Path) -> Result {
        let _context = self.runtime.enter();
        Ok(self.tree.create_checkpoint(directory).map(drop)?)
    }

    fn take_snapshot(&mut self) -> Result {
        self.snapshot = Some(self.tree.begin()?);
        Ok(())
    }

    fn read_snapshot(&mut self) -> Result<Option<Vec<Pair>>> {
        self.snapshot.as_ref().map(|snapshot| scan(snapshot, b"a"..b"z", false)).transpose()
    }

    fn close(mut self) -> Result {
        self.snapshot = None;
        Ok(self.runtime.block_on(self.tree.close())?)
    }
}

fn main() -> std::process::ExitCode {
    stormproof::main(&Sim::new().store::<SurrealKv>().registry())
}
