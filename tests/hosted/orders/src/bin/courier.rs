//! Takes orders from the outbox to the warehouse.

use client::{Client, Cluster};
use orders::{Next, Order};
use stormproof_node::actor::{Duration, Retry};
use tokio::time::{sleep, timeout};

type Result = std::result::Result<(), Box<dyn std::error::Error>>;

const RETRY: Retry = Retry { first: Duration::from_millis(200), longest: Duration::from_secs(1), deadline: None };

#[tokio::main]
pub async fn main() -> Result {
    let warehouse = std::env::args().nth(1).ok_or("name the URL of the warehouse")?;
    let http = reqwest::Client::new();
    drain_outbox(async |Order { id, item }| {
        http.put(format!("{warehouse}/shipments/{id}/{item}")).send().await?.error_for_status()?;
        Ok(())
    })
    .await
}

/// Calls `ship` at least once for each order.
pub async fn drain_outbox(ship: impl AsyncFn(Order) -> Result) -> Result {
    let actors = Client::new(&Cluster::read("cluster.toml")?.role("orders")?);
    let mut shipped = None;
    loop {
        shipped = match actors.ask(Next { shipped }, RETRY).await? {
            Some(order) if matches!(timeout(Duration::from_secs(3), ship(order)).await, Ok(Ok(()))) => Some(order.id),
            _ => {
                sleep(Duration::from_millis(500)).await;
                None
            }
        };
    }
}
