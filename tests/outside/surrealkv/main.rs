//! surrealkv promises atomic transactions, which are durable with `Durability::Immediate`.

use std::path::Path;
use stormproof::hosted::store::{Batch, Store};
use stormproof::hosted::{Result, Sim, choose};
use surrealkv::{Durability, Transaction, Tree, TreeBuilder};
use tokio::runtime::Runtime;

struct SurrealKv {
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
                None => transaction.delete(&*change.key)?,
            }
        }
        Ok(transaction)
    }
}

impl Store for SurrealKv {
    fn open(directory: &Path) -> Result<SurrealKv> {
        let runtime = Runtime::new()?;
        let builder = TreeBuilder::new()
            .with_path(directory.to_owned())
            .with_max_memtable_size(1 << 18)
            .with_block_size(choose([1 << 12, 1 << 16]))
            .with_flush_on_close(choose([true, true, false]));
        Ok(SurrealKv { tree: runtime.block_on(async { builder.build() })?, runtime })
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

    fn close(self) -> Result {
        Ok(self.runtime.block_on(self.tree.close())?)
    }
}

fn main() -> std::process::ExitCode {
    stormproof::main(&Sim::new().store::<SurrealKv>().registry())
}
