//! The examples of book/src/systems/graph.md.

mod example_1 {
fn main() {
use stormproof_systems::territory::real::{Cluster, Edit, Graph, Weight};

async fn example() -> Result<(), Box<dyn std::error::Error>> {
let graph = Graph::new(&Cluster::read("cluster.toml")?)?;
graph.change(&[Edit { from: 7, to: 9, weight: Weight::Add(3) }]).await?;
let edges = graph.edges_from(7).await?;
Ok(())
}
}
}
