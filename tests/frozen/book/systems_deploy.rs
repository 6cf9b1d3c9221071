//! The examples of book/src/systems/deploy.md.

mod example_1 {
use std::path::Path;
use stormproof::node::{Catalog, Cluster, Embedded};
use stormproof_systems::edge;
fn main() -> Result<(), Box<dyn std::error::Error>> {
let catalog = Catalog { roles: edge::roles(), metrics: edge::METRICS.to_vec(), ..Catalog::default() };
let cluster = Cluster::load(Path::new("cluster.toml"), &catalog)?;
let nodes = Embedded::launch(cluster, &catalog)?;   // returns when all nodes are ready
nodes.stop();
Ok(())
}
}
