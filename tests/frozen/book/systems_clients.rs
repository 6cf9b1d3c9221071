//! The examples of book/src/systems/clients.md.

mod example_1 {
use stormproof_systems::consensus::real::{Cluster, blocking};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let cluster = Cluster::read("cluster.toml")?;
    let rcs = blocking::Client::new(&cluster, std::time::Duration::from_secs(10))?;
    println!("revision {}", rcs.put("config/colour", "blue")?);
    Ok(())
}
}

mod example_2 {
use client::{AskError, Client, Cluster};
use serde::{Deserialize, Serialize};
use stormproof::actor::{Duration, Retry, request};

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Balance {
    account: u32,
}
request!(Balance => i64 = "bank.balance/1");

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let client = Client::new(&Cluster::read("cluster.toml")?.role("account")?);
    let (first, longest) = (Duration::from_millis(200), Duration::from_secs(1));
    let retry = Retry { first, longest, deadline: Some(Duration::from_secs(5)) };
    match client.ask(Balance { account: 7 }, retry).await {
        Ok(balance) => println!("{balance}"),
        Err(error @ AskError::Unreached(_)) => println!("nothing was done: {error}"),
        Err(error) => println!("it may have been done: {error}"),
    }
    Ok(())
}
}
