//! A file of keys with checksums, on `tokio::fs`.

use std::io;
use tokio::fs::{File, OpenOptions};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

const RECORD_BYTES: usize = 16;

pub struct Ledger(File);

impl Ledger {
    /// Also returns the keys up to the first torn record, which are durable from then on.
    pub async fn open() -> io::Result<(Ledger, Vec<u64>)> {
        let mut file = OpenOptions::new().read(true).append(true).create(true).open("ledger").await?;
        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes).await?;
        let key = |bytes: &[u8]| Some(u64::from_le_bytes(*bytes.first_chunk()?)).filter(|key| record(*key) == bytes);
        let keys: Vec<u64> = bytes.chunks(RECORD_BYTES).map_while(key).collect();
        file.set_len((RECORD_BYTES * keys.len()) as u64).await?;
        file.sync_all().await?;
        File::open(".").await?.sync_all().await?;
        Ok((Ledger(file), keys))
    }

    pub async fn append(&mut self, key: u64) -> io::Result<()> {
        self.0.write_all(&record(key)).await?;
        self.0.flush().await
    }

    pub async fn sync(&self) -> io::Result<()> {
        self.0.sync_data().await
    }
}

fn record(key: u64) -> Vec<u8> {
    [key.to_le_bytes(), (!key).wrapping_mul(0x9e37_79b9_7f4a_7c15).to_le_bytes()].concat()
}
