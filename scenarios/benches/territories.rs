//! Territories as real processes on this machine: how long a recovery takes by the length of the log, and how long a write
//! waits while its subgraph moves.
//!
//! `make territories` prints tables and draws their plots.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    clippy::unwrap_used,
    reason = "a benchmark of the real world uses it, and ends at the first surprise"
)]

#[path = "../tests/running/mod.rs"]
mod running;

use plotters::prelude::*;
use running::Running;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use territories::{Cluster, Draw, Edit, Graph, Phase, Weight};
use tokio::task::JoinSet;

const NODES: [&str; 12] = [
    "rcs-0",
    "bookie-0",
    "bookie-1",
    "bookie-2",
    "rls-0",
    "rls-1",
    "dss_store-0",
    "dss_controller-0",
    "manager-0",
    "territory-0",
    "territory-1",
    "territory-2",
];
/// Log entries.
const LENGTHS: [usize; 4] = [1_000, 10_000, 50_000, 200_000];
/// Edges of the subgraph that moves.
const SIZES: [usize; 3] = [10_000, 100_000, 1_000_000];
/// Changes that are on their way at a time.
const WRITERS: usize = 128;
/// Migrations of each size.
const MOVES: u32 = 5;

/// Points of a line in a plot.
type Line = Vec<(f64, f64)>;

fn main() {
    let plots = std::env::args().skip_while(|arg| arg != "--plots").nth(1);
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
    let (mut recoveries, mut pauses) = ([Line::new(), Line::new()], [Line::new(), Line::new()]);
    println!(
        "{:>9} {:>18} {:>18}   recovery: reading the snapshot and the log after it",
        "entries", "with snapshots", "without"
    );
    for entries in LENGTHS {
        let [with, without] = [1_000, 1_000_000].map(|every| runtime.block_on(recovery(entries, every)));
        println!("{entries:>9} {with:>15} ms {without:>15} ms");
        recoveries.iter_mut().zip([with, without]).for_each(|(line, ms)| line.push((entries as f64, ms as f64)));
    }
    println!("{:>9} {:>18} {:>18}   the longest wait of a write, {MOVES} migrations", "edges", "median", "longest");
    for edges in SIZES {
        let mut waits = runtime.block_on(migrations(edges));
        waits.sort_unstable();
        let [median, longest] = [waits[waits.len() / 2], waits[waits.len() - 1]].map(|wait| wait.as_secs_f64() * 1e3);
        println!("{edges:>9} {median:>15.1} ms {longest:>15.1} ms");
        pauses.iter_mut().zip([median, longest]).for_each(|(line, ms)| line.push((edges as f64, ms)));
    }
    if let Some(folder) = plots {
        let folder = Path::new(&folder);
        let names = ["with snapshots", "without"];
        draw(&folder.join("territory-recovery.svg"), "recovery in ms, by entries of the log", names, &recoveries);
        draw(
            &folder.join("territory-pause.svg"),
            "longest wait of a write in ms, by edges",
            ["median", "longest"],
            &pauses,
        );
    }
}

fn start(subgraphs: u32, territories: u32, snapshot_entries: u32) -> (Running, Graph) {
    let settings = format!(
        "[settings.rls]\nlogs = {territories}\n[settings.manager]\nterritories = {territories}\nsubgraphs = {subgraphs}\n\
         [settings.territory]\nsnapshot_entries = {snapshot_entries}\n"
    );
    let running = Running::start("territories", &NODES, &settings);
    let cluster = Cluster::read(running.folder.join("cluster.toml")).unwrap();
    (running, Graph::new(&cluster).unwrap().with_deadline(Duration::from_secs(60)))
}

/// Fills a log, kills the host, and returns how long the next one took to know the territory, in milliseconds.
async fn recovery(entries: usize, snapshot_entries: u32) -> u64 {
    let (running, graph) = start(1, 1, snapshot_entries);
    let mut writers = JoinSet::new();
    for writer in 0..WRITERS {
        let graph = graph.clone();
        writers.spawn(async move {
            for edge in Draw::new(1_000, writer as u64).take(entries / WRITERS) {
                graph.change(&[Edit { from: edge.from, to: edge.to, weight: Weight::Add(1) }]).await.unwrap();
            }
        });
    }
    writers.join_all().await;
    let (view, _) = graph.status().await.unwrap();
    let host = format!("territory-{}", view.posts[&0].record.host);
    running.check(&["cluster", "kill", &host], 0);
    loop {
        let (view, hosts) = graph.status().await.unwrap();
        let post = &view.posts[&0].record;
        let status = hosts[post.host as usize].1.as_ref();
        if let Some(status) = status.ok().filter(|it| post.epoch > 1 && it.phase == Phase::Up && it.steps_ms.len() == 3)
        {
            return status.steps_ms[1] + status.steps_ms[2];
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

/// Moves a subgraph to and fro while a client changes it, and returns the longest time that a change took in each migration.
async fn migrations(edges: usize) -> Vec<Duration> {
    let (_running, graph) = start(1, 2, 1_000);
    let vertices = edges as u32 / 10;
    graph.import(Draw::new(vertices, 1).edges(edges), |_| {}).await.unwrap();
    let mut waits = Vec::new();
    for number in 1..=MOVES {
        let stop = Arc::new(AtomicBool::new(false));
        let (writer, stopped) = (graph.clone(), Arc::clone(&stop));
        let writer = tokio::spawn(async move {
            let mut longest = Duration::ZERO;
            while !stopped.load(Ordering::Relaxed) {
                let began = Instant::now();
                writer.change(&[Edit { from: 7, to: 8, weight: Weight::Add(1) }]).await.unwrap();
                longest = longest.max(began.elapsed());
            }
            longest
        });
        graph.migrate(0, number % 2).await.unwrap();
        stop.store(true, Ordering::Relaxed);
        waits.push(writer.await.unwrap());
    }
    waits
}

fn draw(path: &Path, title: &str, names: [&str; 2], lines: &[Line; 2]) {
    let area = SVGBackend::new(path, (720, 360)).into_drawing_area();
    area.fill(&WHITE).unwrap();
    let (last, most) = lines.iter().flatten().fold((0.0, 0.0), |(x, y), it| (it.0.max(x), it.1.max(y)));
    let mut chart = ChartBuilder::on(&area)
        .caption(title, ("sans-serif", 18))
        .margin(12)
        .margin_right(40)
        .x_label_area_size(30)
        .y_label_area_size(50)
        .build_cartesian_2d((lines[0][0].0..last).log_scale(), 0.0..most * 1.4)
        .unwrap();
    let number = |number: &f64| format!("{number:.0}");
    let mut mesh = chart.configure_mesh();
    mesh.disable_x_mesh().light_line_style(WHITE).x_label_formatter(&number).y_label_formatter(&number).draw().unwrap();
    for ((name, line), colour) in names.iter().zip(lines).zip([RGBColor(0, 95, 160), RGBColor(200, 80, 0)]) {
        let series = LineSeries::new(line.iter().copied(), colour.stroke_width(2)).point_size(4);
        let legend = move |(x, y)| PathElement::new([(x, y), (x + 18, y)], colour.stroke_width(2));
        chart.draw_series(series).unwrap().label(*name).legend(legend);
    }
    chart.configure_series_labels().position(SeriesLabelPosition::UpperLeft).border_style(BLACK).draw().unwrap();
    area.present().unwrap();
}
