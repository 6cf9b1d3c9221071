//! redb promises atomic transactions, durable unless asked otherwise, if the disk writes each byte whole or not at all.

use redb::{Database, Durability, ReadTransaction, ReadableDatabase, TableDefinition, TableError, WriteTransaction};
use std::ops::Range;
use std::path::Path;
use stormproof::hosted::store::{Batch, Pair, Store, setting, tag};
use stormproof::hosted::{Result, Sim, choose};

const TABLE: TableDefinition<&[u8], &[u8]> = TableDefinition::new("values");

struct Redb {
    snapshot: Option<ReadTransaction>,
    database: Database,
}

impl Redb {
    fn write(&self, batch: &Batch) -> Result<WriteTransaction> {
        let mut transaction = self.database.begin_write()?;
        transaction.set_durability(if batch.is_durable { Durability::Immediate } else { Durability::None })?;
        transaction.set_two_phase_commit(choose([false, false, true]));
        transaction.set_quick_repair(choose([false, false, true]));
        let mut table = transaction.open_table(TABLE)?;
        for change in &batch.changes {
            match &change.value {
                Some(value) => table.insert(&*change.key, &**value)?,
                None => table.remove(&*change.key)?,
            };
        }
        drop(table);
        Ok(transaction)
    }
}

fn scan(transaction: &ReadTransaction, keys: Range<&[u8]>, is_reverse: bool) -> Result<Vec<Pair>> {
    let table = match transaction.open_table(TABLE) {
        Err(TableError::TableDoesNotExist(_)) => return Ok(Vec::new()),
        table => table?,
    };
    let pairs = redb::ReadableTable::range(&table, keys)?.map(|pair| {
        let (key, value) = pair?;
        Ok((key.value().to_vec(), value.value().to_vec()))
    });
    if is_reverse { pairs.rev().collect() } else { pairs.collect() }
}

impl Store for Redb {
    fn open(directory: &Path) -> Result<Redb> {
        let cache_bytes = setting("cache", [choose([1 << 16, 1 << 30]), 0, 1 << 13, 1 << 20]);
        let database = Database::builder().set_cache_size(cache_bytes).create(directory.join("redb"))?;
        Ok(Redb { snapshot: None, database })
    }

    fn commit(&mut self, batch: &Batch) -> Result {
        Ok(self.write(batch)?.commit()?)
    }

    fn get(&mut self, key: &[u8]) -> Result<Option<Vec<u8>>> {
        match self.database.begin_read()?.open_table(TABLE) {
            Err(TableError::TableDoesNotExist(_)) => Ok(None),
            table => Ok(redb::ReadableTable::get(&table?, key)?.map(|value| value.value().to_vec())),
        }
    }

    fn abandon(&mut self, batch: &Batch) -> Result {
        if setting("aborts", [true, true, false]) {
            return Ok(self.write(batch)?.abort()?);
        }
        let savepoint = self.database.begin_write()?.ephemeral_savepoint()?;
        let mut transaction = self.write(batch)?;
        transaction.restore_savepoint(&savepoint)?;
        Ok(transaction.commit()?)
    }

    fn maintain(&mut self) -> Result {
        self.snapshot = None;
        // A commit that is not durable yet counts as a transaction in progress.
        self.sync_commits()?;
        #[cfg(feature = "older")]
        self.database.compact()?;
        #[cfg(not(feature = "older"))]
        self.database.compact(choose([redb::CompactionMode::Balanced, redb::CompactionMode::Maximum]))?;
        Ok(())
    }

    fn sync_commits(&mut self) -> Result {
        Ok(self.database.begin_write()?.commit()?)
    }

    fn scan_range(&mut self, keys: Range<&[u8]>, is_reverse: bool) -> Result<Vec<Pair>> {
        scan(&self.database.begin_read()?, keys, is_reverse)
    }

    fn self_check(&mut self) -> Result {
        self.snapshot = None;
        if !self.database.check_integrity()? {
            // The other runs go on, to see whether the repair has cost any data.
            if setting("rejects repairs", [true, false]) {
                return Err("the file needed a repair".into());
            }
            tag("repair");
        }
        Ok(())
    }

    fn take_snapshot(&mut self) -> Result {
        self.snapshot = Some(self.database.begin_read()?);
        Ok(())
    }

    fn read_snapshot(&mut self) -> Result<Option<Vec<Pair>>> {
        self.snapshot.as_ref().map(|snapshot| scan(snapshot, b"a"..b"z", false)).transpose()
    }
}

fn main() -> std::process::ExitCode {
    stormproof::main(&Sim::new().store::<Redb>().registry())
}
