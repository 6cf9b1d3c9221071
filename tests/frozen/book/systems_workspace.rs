//! The examples of book/src/systems/workspace.md.

mod example_1 {
fn main() {
use {serde_json::json, std::path::Path};
use stormproof_systems::workspace::real::{NewEvent, Workspace};

fn example(event: NewEvent) -> Result<(), Box<dyn std::error::Error>> {
let workspace = Workspace::open(Path::new("accounts"))?;
let ids = workspace.append(&[event])?;          // durable now; threads share one write and one sync
let lock = workspace.lock("report")?;           // no other thread or process has it
workspace.save("totals", &json!({ "sum": 3 }))?; // readers see the old or the new one
Ok(())
}
}
}
