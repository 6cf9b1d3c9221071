//! The examples of book/src/systems/log.md.

mod example_1 {
use stormproof_systems::rls::real::{Cluster, Log};

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let log = Log::new(&Cluster::read("cluster.toml")?, 0)?;
    let owner = log.open().await?;
    // Read what was there before, if your program keeps a state that follows from the log.
    println!("the next record gets LSN {}", owner.next());
    let lsn = owner.append("deposit 100").await?;
    let mut tail = log.tail(lsn);
    for entry in tail.next().await? {
        println!("{} {}", entry.lsn, entry.payload.escape_ascii());
    }
    Ok(())
}
}
