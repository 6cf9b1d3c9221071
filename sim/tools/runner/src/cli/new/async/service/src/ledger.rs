//! The booked orders, in an append-only file. Oracles read the events that have the field `fact`.

use std::collections::BTreeSet;
use std::io;
use tokio::fs::{File, OpenOptions};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

const RECORD_BYTES: usize = 16;

/// How the shop keeps its ledger.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// Whether an order is on the disk before it is confirmed. The page cache does not survive a power loss.
    pub syncs: bool,
}

pub struct Ledger {
    file: File,
    orders: BTreeSet<u64>,
    options: Options,
}

impl Ledger {
    pub async fn open(options: Options) -> io::Result<Ledger> {
        let mut file = OpenOptions::new().read(true).append(true).create(true).open("ledger").await?;
        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes).await?;
        let orders: Vec<u64> = bytes.chunks(RECORD_BYTES).map_while(decode).collect();
        // A crash may have torn the last record, or left the file or its name unsynced.
        file.set_len((orders.len() * RECORD_BYTES) as u64).await?;
        file.sync_all().await?;
        File::open(".").await?.sync_all().await?;
        tracing::info!(fact = "shop.opened", ?orders);
        Ok(Ledger { file, orders: orders.into_iter().collect(), options })
    }

    /// Books the order, unless this is a retry.
    pub async fn book(&mut self, order: u64) -> io::Result<()> {
        if !self.orders.contains(&order) {
            self.file.write_all(&encode(order)).await?;
            // tokio writes in the background, and reports an error only here.
            self.file.flush().await?;
            tracing::info!(fact = "shop.booked", order);
            if self.options.syncs {
                self.file.sync_data().await?;
            }
            self.orders.insert(order);
        }
        Ok(())
    }
}

/// The order and its checksum.
fn encode(order: u64) -> Vec<u8> {
    [order.to_le_bytes(), (!order).wrapping_mul(0x9e37_79b9_7f4a_7c15).to_le_bytes()].concat()
}

fn decode(record: &[u8]) -> Option<u64> {
    let order = u64::from_le_bytes(*record.first_chunk()?);
    (encode(order) == record).then_some(order)
}
