//! A supernode as real processes on this machine: how long a write to it takes, and how much later the last proxy knows it.
//!
//! `make hubs` prints a table and draws its plot.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    clippy::unwrap_used,
    reason = "a benchmark of the real world uses it, and ends at the first surprise"
)]

#[path = "../tests/running/mod.rs"]
mod running;

use contract::calls::Retry;
use plotters::prelude::*;
use running::Running;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use territories::{Cluster, Edge, Edit, Graph, Weight};
use territory::hubs::message::Terminals;
use territory::message::{Reply, Request};
use tokio::task::JoinSet;

const PROXIES: usize = 6;
/// Edges of the supernode. The other vertices have one.
const DEGREE: u32 = 20_000;
/// Writes a second.
const RATES: [u32; 3] = [50, 500, 2_000];
/// How long each rate lasts.
const LASTS: Duration = Duration::from_secs(20);
/// Time between two writes that are followed to the proxies.
const PROBE: Duration = Duration::from_millis(40);
const HUB: u32 = 0;

fn main() {
    let plots = std::env::args().skip_while(|arg| arg != "--plots").nth(1);
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
    runtime.block_on(measure(plots.as_deref().map(Path::new)));
}

async fn measure(plots: Option<&Path>) {
    let mut nodes = vec!["rcs-0", "bookie-0", "bookie-1", "bookie-2", "rls-0", "dss_store-0", "dss_controller-0"];
    nodes.extend(["manager-0", "territory-0", "egress-0", "stream-0"]);
    let proxies: Vec<String> = (0..PROXIES).map(|number| format!("proxy-{number}")).collect();
    nodes.extend(proxies.iter().map(|name| &**name));
    let settings = "[settings.rls]\nlogs = 1\n[settings.manager]\nterritories = 1\nsubgraphs = 1\n\
                    [settings.territory]\npublished = true\n";
    let running = Running::start("hubs", &nodes, settings);
    let cluster = Cluster::read(running.folder.join("cluster.toml")).unwrap();
    let graph = Graph::new(&cluster).unwrap().with_deadline(Duration::from_secs(60));
    let leaves = (1..2_000).map(|from| Edge { from, to: HUB, weight: 1 });
    let edges = (1..=DEGREE).map(|to| Edge { from: HUB, to, weight: 1 }).chain(leaves);
    graph.import(edges.collect(), |_| {}).await.unwrap();
    println!("a vertex with {DEGREE} edges, all others with 1; {PROXIES} proxies; times in ms");
    println!(
        "{:>9} {:>7} {:>8} {:>8} {:>8}   {:>8} {:>8} {:>8}",
        "writes/s", "", "ack p50", "p99", "max", "lag p50", "p99", "max"
    );
    let mut lines = Vec::new();
    for rate in RATES {
        let (mut acks, mut lags) = probe(&cluster, &graph, rate).await;
        let [ack, lag] = [&mut acks, &mut lags].map(|times| {
            times.sort_unstable();
            [0.5, 0.99, 1.0].map(|part| {
                let at = ((times.len() - 1) as f64 * part) as usize;
                times[at].as_secs_f64() * 1e3
            })
        });
        println!(
            "{rate:>9} {:>7} {:>8.2} {:>8.2} {:>8.2}   {:>8.2} {:>8.2} {:>8.2}",
            acks.len(),
            ack[0],
            ack[1],
            ack[2],
            lag[0],
            lag[1],
            lag[2]
        );
        lines.push((rate, lags));
    }
    if let Some(folder) = plots {
        draw(&folder.join("hub-lag.svg"), &lines);
    }
}

/// Writes at a rate, and follows some writes: how long each took, and how much later the last proxy told it.
async fn probe(cluster: &Cluster, graph: &Graph, rate: u32) -> (Vec<Duration>, Vec<Duration>) {
    let stop = Arc::new(AtomicBool::new(false));
    let (writer, stopped) = (graph.clone(), Arc::clone(&stop));
    let background = tokio::spawn(async move {
        let (began, mut sent, mut open) = (Instant::now(), 0, JoinSet::new());
        while !stopped.load(Ordering::Relaxed) {
            while sent < (began.elapsed().as_secs_f64() * f64::from(rate)) as u32 {
                let (graph, to) = (writer.clone(), 1 + sent % DEGREE);
                open.spawn(
                    async move { graph.change(&[Edit { from: HUB, to, weight: Weight::Add(1) }]).await.unwrap() },
                );
                sent += 1;
            }
            tokio::time::sleep(Duration::from_millis(2)).await;
            while open.try_join_next().is_some() {}
        }
        open.join_all().await;
    });
    let retry = Retry {
        first: Duration::from_secs(1),
        longest: Duration::from_secs(1),
        deadline: Some(Duration::from_secs(10)),
    };
    let host = client::Client::new(&cluster.role("territory").unwrap());
    let all = cluster.role("proxy").unwrap();
    let proxies: Vec<client::Client> = all.nodes().iter().map(|node| client::Client::new(&all.alone(node))).collect();
    let (mut acks, mut lags, began) = (Vec::new(), Vec::new(), Instant::now());
    while began.elapsed() < LASTS {
        let sent = Instant::now();
        graph.change(&[Edit { from: HUB, to: 7, weight: Weight::Add(1) }]).await.unwrap();
        let told = Instant::now();
        acks.push(told - sent);
        let Reply::Done(known) = host.ask(Request { subgraph: 0, change: None }, retry).await.unwrap() else {
            panic!("the host has the subgraph");
        };
        let question = Terminals { subgraph: 0, hub: HUB, known, first: u32::MAX };
        let asked = proxies.iter().cloned().map(|proxy| async move { proxy.ask(question, retry).await.unwrap() });
        asked.collect::<JoinSet<_>>().join_all().await;
        lags.push(told.elapsed());
        tokio::time::sleep(PROBE).await;
    }
    stop.store(true, Ordering::Relaxed);
    background.await.unwrap();
    // The first answers came before the proxies had the vertex.
    (acks.split_off(5), lags.split_off(5))
}

/// Draws which part of the writes the last proxy knew after how long.
fn draw(path: &Path, lines: &[(u32, Vec<Duration>)]) {
    let area = SVGBackend::new(path, (720, 360)).into_drawing_area();
    area.fill(&WHITE).unwrap();
    let most = lines.iter().flat_map(|(_, lags)| lags.last()).max().unwrap().as_secs_f64() * 1e3;
    let mut chart = ChartBuilder::on(&area)
        .caption("writes that the last of 6 proxies knows, in %, by ms after the answer", ("sans-serif", 18))
        .margin(12)
        .margin_right(40)
        .x_label_area_size(30)
        .y_label_area_size(50)
        .build_cartesian_2d((0.5..most).log_scale(), 0.0..100.0)
        .unwrap();
    let number = |number: &f64| format!("{number:.0}");
    let mut mesh = chart.configure_mesh();
    mesh.disable_x_mesh().light_line_style(WHITE).x_labels(6).x_label_formatter(&number).y_label_formatter(&number);
    mesh.draw().unwrap();
    drop(mesh);
    for ((rate, lags), colour) in lines.iter().zip([RGBColor(0, 95, 160), RGBColor(200, 80, 0), RGBColor(60, 130, 60)])
    {
        let part = |at: usize| 100.0 * (at + 1) as f64 / lags.len() as f64;
        let line = lags.iter().enumerate().map(|(at, lag)| (lag.as_secs_f64() * 1e3, part(at)));
        let legend = move |(x, y)| PathElement::new([(x, y), (x + 18, y)], colour.stroke_width(2));
        let series = LineSeries::new(line, colour.stroke_width(2));
        chart.draw_series(series).unwrap().label(format!("{rate} writes a second")).legend(legend);
    }
    chart.configure_series_labels().position(SeriesLabelPosition::LowerRight).border_style(BLACK).draw().unwrap();
    area.present().unwrap();
}
