//! cacache promises atomic writes of single keys, and that neither a crash nor a failed write corrupts the cache.
//! It never syncs, so it promises nothing about a power loss.

use async_std::task::block_on;
use cacache::WriteOpts;
use std::io::Write;
use std::path::{Path, PathBuf};
use stormproof::hosted::store::{Batch, Change, Store, Survives, setting};
use stormproof::hosted::{Result, Sim, choose};

struct Cacache(PathBuf);

fn is_async() -> bool {
    setting("async", [false, false, true]) && choose([false, true])
}

impl Cacache {
    fn put(&self, key: &str, value: &[u8]) -> Result {
        let cache = &self.0;
        match choose(0..4) {
            0 if is_async() => block_on(cacache::write(cache, key, value))?,
            0 => cacache::write_sync(cache, key, value)?,
            1 => {
                let hash = cacache::write_hash_sync(cache, value)?;
                cacache::index::insert(cache, key, WriteOpts::new().integrity(hash))?
            }
            2 => {
                let mut writer = WriteOpts::new().size(value.len()).open_sync(cache, key)?;
                writer.write_all(value)?;
                writer.commit()?
            }
            _ => {
                let mut writer = WriteOpts::new().open_sync(cache, key)?;
                for chunk in value.chunks(value.len() / choose(1..5)) {
                    writer.write_all(chunk)?;
                }
                writer.commit()?
            }
        };
        Ok(())
    }
}

impl Store for Cacache {
    const BUFFERED: Survives = Survives::Crash;

    fn open(directory: &Path) -> Result<Cacache> {
        Ok(Cacache(directory.to_owned()))
    }

    fn commit(&mut self, batch: &Batch) -> Result {
        let [Change { key, value }] = &*batch.changes else { panic!("cacache has no batches: set `batch_keys = 1`") };
        let key = str::from_utf8(key)?;
        match value {
            Some(value) => self.put(key, value),
            None if is_async() => Ok(block_on(cacache::remove(&self.0, key))?),
            None => Ok(cacache::remove_sync(&self.0, key)?),
        }
    }

    fn get(&mut self, key: &[u8]) -> Result<Option<Vec<u8>>> {
        let key = str::from_utf8(key)?;
        match if is_async() { block_on(cacache::read(&self.0, key)) } else { cacache::read_sync(&self.0, key) } {
            Ok(value) => Ok(Some(value)),
            Err(cacache::Error::EntryNotFound(..)) => Ok(None),
            // Its text has the hashes, which would give each failure its own signature.
            Err(cacache::Error::IntegrityError(_)) => Err("the content does not match its hash".into()),
            Err(error) => Err(error.into()),
        }
    }

    fn abandon(&mut self, batch: &Batch) -> Result {
        for Change { key, value } in &batch.changes {
            let mut writer = WriteOpts::new().open_sync(&self.0, str::from_utf8(key)?)?;
            writer.write_all(value.as_deref().unwrap_or_default())?;
        }
        Ok(())
    }
}

fn main() -> std::process::ExitCode {
    stormproof::main(&Sim::new().store::<Cacache>().registry())
}
