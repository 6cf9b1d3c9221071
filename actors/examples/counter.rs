//! Several of these programs can count in one key together, and no count is lost.
//!
//! ```text
//! cargo run -p stormproof-systems --features consensus-real --example counter -- cluster.toml
//! ```

use stormproof_systems::consensus::real::{Client, Cluster};

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let file = std::env::args().nth(1).unwrap_or_else(|| "cluster.toml".to_owned());
    let rcs = Client::new(&Cluster::read(file)?)?;
    for _ in 0..10 {
        loop {
            // `seen` is 0 for a missing key, which `swap` understands.
            let row = rcs.get("counter").await?;
            let seen = row.as_ref().map_or(0, |row| row.modified);
            let count: u64 = row.map_or(Ok(0), |row| String::from_utf8_lossy(&row.value).parse())?;
            if let Some(revision) = rcs.swap("counter", seen, (count + 1).to_string()).await? {
                println!("{} in revision {revision}", count + 1);
                break;
            }
        }
    }
    Ok(())
}
