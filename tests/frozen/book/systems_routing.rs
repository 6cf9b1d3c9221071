//! The examples of book/src/systems/routing.md.

mod example_1 {
use stormproof_systems::consensus::real::{Change, Client, Cluster, Keys};
use std::time::Duration;

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let rcs = Client::new(&Cluster::read("cluster.toml")?)?;

    // Read a key, and change it only if nobody else has changed it meanwhile.
    let revision = rcs.put("config/colour", "blue").await?;
    if rcs.swap("config/colour", revision, "green").await?.is_none() {
        println!("somebody else was faster");
    }

    // One program at a time.
    let lock = rcs.lock("nightly-report", "host-17", Duration::from_secs(10)).await?;
    println!("send {} along with every write", lock.token());
    lock.release().await?;

    // Follow changes. `watch.from()` is where to go on after a restart.
    let mut watch = rcs.watch(Keys::Prefix("config/".as_bytes().into()), revision);
    for change in watch.next().await? {
        match change {
            Change::Put(row) => println!("{} is {}", row.key.escape_ascii(), row.value.escape_ascii()),
            Change::Deleted { key, .. } => println!("{} is gone", key.escape_ascii()),
        }
    }
    Ok(())
}
}

mod example_2 {
fn main() {
use stormproof_systems::consensus::rcs::client::{Asker, Client, Outcome};
use stormproof_systems::consensus::rcs::message::{Ask, Operation, Transaction};
fn example<S: Asker>(rcs: &mut Client, transaction: Transaction, answer: stormproof::actor::Reply<Ask>, ctx: &mut stormproof::actor::Ctx<'_, S>) {
let ticket = rcs.write(Operation::Transact(transaction), 0, ctx);   // or read(..), watch(..)
// later, in hear:
if let Some(ended) = rcs.hear(answer, ctx) {
    match ended.outcome {
        Outcome::Answered(answer) => {}   // done, read, or refused for good
        Outcome::Unknown => {}            // it may have been done, or may still be
        Outcome::Unsent => {}             // it was not and will not be done
    }
}
}
}
}
