//! The examples of book/src/systems/edge.md.

mod example_1 {
use stormproof_systems::edge::real::{Client, Cluster};

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let edge = Client::new(&Cluster::read("cluster.toml")?)?;
    let id = edge.put("temperature 21.5").await?;
    // The record is durable at an edge now, and will reach the primary's ledger exactly once.
    println!("{:?}", edge.status(&[id]).await.records);
    Ok(())
}
}
