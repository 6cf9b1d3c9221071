//! redb promises atomic transactions, durable unless asked otherwise, if the disk writes each byte whole or not at all.

use redb::{Database, Durability, ReadableDatabase, TableDefinition, TableError, WriteTransaction};
use std::path::Path;
use stormproof::hosted::store::{Batch, Store};
use stormproof::hosted::{Result, Sim, choose};

const TABLE: TableDefinition<&[u8], &[u8]> = TableDefinition::new("values");

struct Redb(Database);

impl Redb {
    fn write(&self, batch: &Batch) -> Result<WriteTransaction> {
        let mut transaction = self.0.begin_write()?;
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

impl Store for Redb {
    fn open(directory: &Path) -> Result<Redb> {
        Ok(Redb(Database::builder().set_cache_size(choose([1 << 16, 1 << 30])).create(directory.join("redb"))?))
    }

    fn commit(&mut self, batch: &Batch) -> Result {
        Ok(self.write(batch)?.commit()?)
    }

    fn get(&mut self, key: &[u8]) -> Result<Option<Vec<u8>>> {
        match self.0.begin_read()?.open_table(TABLE) {
            Err(TableError::TableDoesNotExist(_)) => Ok(None),
            table => Ok(redb::ReadableTable::get(&table?, key)?.map(|value| value.value().to_vec())),
        }
    }

    fn abandon(&mut self, batch: &Batch) -> Result {
        Ok(self.write(batch)?.abort()?)
    }

    fn maintain(&mut self) -> Result {
        // A commit that is not durable yet counts as a transaction in progress.
        self.0.begin_write()?.commit()?;
        #[cfg(feature = "older")]
        self.0.compact()?;
        #[cfg(not(feature = "older"))]
        self.0.compact(choose([redb::CompactionMode::Balanced, redb::CompactionMode::Maximum]))?;
        Ok(())
    }
}

fn main() -> std::process::ExitCode {
    stormproof::main(&Sim::new().store::<Redb>().registry())
}
