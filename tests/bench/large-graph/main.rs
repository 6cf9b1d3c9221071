//! `make bench NAME=large-graph`: imports, migrates and recovers a graph of the size of a fly's brain and a tenth of it, on real
//! processes of the program that is its argument. Fails if an edge differs, or if a cost grows faster than the graph.

// This program measures real processes.
#![allow(clippy::disallowed_types, clippy::disallowed_methods)]

mod cluster;
mod edges;

use cluster::{Cluster, Cost};
use edges::Edges;
use std::path::Path;

type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

const VERTICES: u64 = 140_000;
const EDGES: usize = 3_000_000;
/// How much more ten times the graph may cost.
const RATIO_MAX: f64 = 12.0;

fn main() -> Result<()> {
    let program = std::env::args().nth(1).ok_or("usage: large-graph PROGRAM")?;
    let program = std::fs::canonicalize(&program).map_err(|why| format!("{program}: {why}"))?;
    let tenth = measure(&program, VERTICES / 10, EDGES / 10)?;
    let whole = measure(&program, VERTICES, EDGES)?;
    let ratios = [whole.wall_s / tenth.wall_s, whole.processor_s / tenth.processor_s, whole.mib / tenth.mib];
    row("ratio", ratios);
    if ratios.iter().any(|ratio| *ratio > RATIO_MAX) {
        return Err(format!("ten times the graph costs more than {RATIO_MAX} times as much").into());
    }
    Ok(())
}

fn measure(program: &Path, vertices: u64, count: usize) -> Result<Cost> {
    println!("{:<36}{:>12}{:>12}{:>12}", format!("{vertices} vertices, {count} edges"), "wall s", "processor s", "MiB");
    let edges = Edges::generate(vertices, count);
    let mut cluster = Cluster::start(program)?;
    edges.write(&cluster.path("in.csv"))?;
    let mut total = Cost::default();
    let mut report = |name: &str, cost: Cost| {
        row(name, [cost.wall_s, cost.processor_s, cost.mib]);
        total.wall_s += cost.wall_s;
        total.processor_s += cost.processor_s;
        total.mib = total.mib.max(cost.mib);
    };
    report("  import, killed at its first edges", cluster.cost(|it| it.interrupt("import in.csv"))?);
    report("  import again", cluster.cost(|it| it.run("import in.csv"))?);
    let migrate = |it: &mut Cluster| it.run("migrate 0 --to 1").and_then(|()| it.run("migrate 2 --to 1"));
    report("  migrate half of it", cluster.cost(migrate)?);
    report("  export", cluster.cost(|it| it.run("export moved.csv"))?);
    if Edges::read(&cluster.path("moved.csv"))? != edges {
        return Err("the migrated graph differs from the file".into());
    }
    report("  kill all nodes, recover", cluster.cost(Cluster::crash)?);
    report("  export", cluster.cost(|it| it.run("export recovered.csv"))?);
    let factor = edges.decay_to(&Edges::read(&cluster.path("recovered.csv"))?)?;
    row("  total", [total.wall_s, total.processor_s, total.mib]);
    println!("  equal after the migration, and after the recovery but for a decay to {factor:.3}");
    Ok(total)
}

fn row(name: &str, [wall, processor, memory]: [f64; 3]) {
    println!("{name:<36}{wall:>12.1}{processor:>12.1}{memory:>12.1}");
}
