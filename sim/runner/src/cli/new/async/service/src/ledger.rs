//! The booked orders, in an append-only file. Oracles read the events that have the field `fact`.

use std::collections::BTreeSet;
use std::io;
use tokio::fs::{File, OpenOptions};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

const RECORD_BYTES: usize = 16;

/// Where an order is when the shop confirms it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Durability {
    /// On the disk.
    Disk,
    /// In the page cache, which is faster and does not survive a power loss.
    Cache,
}

pub struct Ledger {
    file: File,
    orders: BTreeSet<u64>,
    durability: Durability,
}

impl Ledger {
    pub async fn open(durability: Durability) -> io::Result<Ledger> {
        let mut file = OpenOptions::new().read(true).append(true).create(true).open("ledger").await?;
        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes).await?;
        let orders: Vec<u64> = bytes.chunks(RECORD_BYTES).map_while(decode).collect();
        // A crash may have torn the last record, or left the file or its name unsynced.
        file.set_len((orders.len() * RECORD_BYTES) as u64).await?;
        file.sync_all().await?;
        File::open(".").await?.sync_all().await?;
        tracing::info!(fact = "shop.opened", ?orders);
        Ok(Ledger { file, orders: orders.into_iter().collect(), durability })
    }

    /// Books the order, unless this is a retry.
    pub async fn book(&mut self, order: u64) -> io::Result<()> {
        if !self.orders.contains(&order) {
            self.file.write_all(&encode(order)).await?;
            // tokio writes in the background, and reports an error only here.
            self.file.flush().await?;
            if self.durability == Durability::Disk {
                self.file.sync_data().await?;
            }
            self.orders.insert(order);
            tracing::info!(fact = "shop.booked", order);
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
