//! fjall promises batches that are atomic across keyspaces, and durable with `PersistMode::SyncAll`.

use fjall::{Database, Keyspace, KeyspaceCreateOptions, KvSeparationOptions, PersistMode};
use std::path::Path;
use stormproof::hosted::store::{Batch, Store};
use stormproof::hosted::{Result, Sim, choose};

struct Fjall {
    keyspaces: [Keyspace; 2],
    database: Database,
}

impl Fjall {
    fn keyspace(&self, key: &[u8]) -> &Keyspace {
        &self.keyspaces[key.last().map_or(0, |byte| usize::from(byte % 2))]
    }
}

impl Store for Fjall {
    fn open(directory: &Path) -> Result<Fjall> {
        // With several workers, the first waits for the others in a loop without a system call.
        let database = Database::builder(directory).worker_threads(1).open()?;
        let options = || {
            KeyspaceCreateOptions::default()
                .max_memtable_size(choose([1 << 14, 1 << 17, 1 << 26]))
                .with_kv_separation(choose([None, Some(KvSeparationOptions::default())]))
        };
        Ok(Fjall { keyspaces: [database.keyspace("even", options)?, database.keyspace("odd", options)?], database })
    }

    fn commit(&mut self, batch: &Batch) -> Result {
        let mode = if batch.is_durable { PersistMode::SyncAll } else { PersistMode::Buffer };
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
}

fn main() -> std::process::ExitCode {
    stormproof::main(&Sim::new().store::<Fjall>().registry())
}
