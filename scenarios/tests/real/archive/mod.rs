//! The archive checks its input: captures in `ingest`, and the stream of somebody else's relay in a node.

mod ingest;
pub mod network;
mod node;

use crate::running::Running;
use serde_json::Value;

/// What `archive get --json` prints about the record at `a.b.c/KEY`.
fn get(here: &Running, dir: &str, did: &str, key: &str) -> Value {
    let args = ["archive", "get", did, &format!("a.b.c/{key}"), "--json", "--dir", dir];
    serde_json::from_slice(&here.command(&args).output().unwrap().stdout).unwrap_or_default()
}
