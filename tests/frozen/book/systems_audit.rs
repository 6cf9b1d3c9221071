//! The examples of book/src/systems/audit.md.

mod example_1 {
fn main() {
use stormproof_systems::atproto::identity::document::Document;
use stormproof_systems::atproto::wire::{Frame, verify_commit};

/// Handles a message of `com.atproto.sync.subscribeRepos`. `document` is the DID document of its account, in JSON.
fn on_message(message: &[u8], document: &[u8]) -> Result<(), Box<dyn std::error::Error>> {
    let Frame::Commit(event) = Frame::decode(message)? else { return Ok(()) };
    let key = Document::parse(document)?.key?;
    let commit = verify_commit(&event, &key)?;
    println!("{} is at revision {}", commit.did, commit.rev);
    Ok(())
}
}
}
