//! The production program. It takes an address, and keeps its ledger in the current folder.

#[tokio::main(flavor = "current_thread")]
async fn main() -> std::io::Result<()> {
    let address = std::env::args().nth(1).unwrap_or_else(|| "127.0.0.1:8080".to_owned());
    starter::serve(&address, starter::Options { syncs: true }).await
}
