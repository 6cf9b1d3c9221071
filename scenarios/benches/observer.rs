//! How well an observer knows the graph if only a part of what hosts tell it arrives, beside the truth.
//!
//! `make bench NAME=observer` prints the table of the book's chapter and draws its plot.

#![allow(clippy::unwrap_used, reason = "a benchmark ends at the first surprise")]

use component::contract::{Duration, Time};
use plotters::prelude::*;
use std::collections::BTreeMap;
use std::path::Path;
use territory::graph::{Draw, Graph, mix, subgraph_of};
use territory::observer::message::Sketch;
use territory::observer::model::Model;
use territory::observer::sketch::{Parts, sketch};

const SUBGRAPHS: u32 = 16;
const TERRITORIES: u32 = 4;
const VERTICES: u32 = 50_000;
/// So few that the graph is in many parts.
const EDGES: usize = 60_000;
/// Edges that appear and disappear in each step, which lasts 100 ms. Each host answers once in a step.
const CHANGES: usize = 5;
const STEPS: u64 = 6_000;
/// In percent.
const SHARES: [u64; 4] = [100, 10, 3, 1];

fn main() {
    let plots = std::env::args().skip_while(|arg| arg != "--plots").nth(1);
    println!("{EDGES} edges between {VERTICES} vertices; {} change each second", 20 * CHANGES);
    println!("{:>9} {:>10} {:>22} {:>22}", "arrives", "age p50", "parts, error p50/max", "weight, error p50/max");
    let lines = SHARES.map(|share| (share, measure(share)));
    if let Some(folder) = plots {
        draw(&Path::new(&folder).join("observer-error.svg"), &lines);
    }
}

/// Lets a share of the answers arrive, and returns the errors of both numbers in percent, sorted.
fn measure(share: u64) -> [Vec<f64>; 2] {
    let mut edges = Draw::new(VERTICES, 7);
    let mut graphs = vec![(Graph::default(), 0_u64); SUBGRAPHS as usize];
    let mut present: Vec<_> = edges.by_ref().take(EDGES).collect();
    for edge in &present {
        graphs[subgraph_of(edge.from, SUBGRAPHS) as usize].0.change(edge.from, edge.to, |_| edge.weight);
    }
    let mut model = Model::of(SUBGRAPHS);
    let (mut errors, mut ages, mut random) = ([Vec::new(), Vec::new()], Vec::new(), 0);
    for step in 0..STEPS {
        for edge in edges.by_ref().take(CHANGES) {
            random += 1;
            let place = mix(random) as usize % present.len();
            let old = std::mem::replace(&mut present[place], edge);
            for (it, weight) in [(old, 0), (edge, edge.weight)] {
                let (graph, version) = &mut graphs[subgraph_of(it.from, SUBGRAPHS) as usize];
                graph.change(it.from, it.to, |_| weight);
                *version += 1;
            }
        }
        let now = Time((step + 1) * 100_000_000);
        for territory in 0..TERRITORIES {
            random += 1;
            if mix(random) % 100 >= share {
                continue;
            }
            let known = model.known();
            let mine = (0..SUBGRAPHS).filter(|subgraph| subgraph % TERRITORIES == territory);
            let is_new = |it: &u32| known.get(it).is_none_or(|(_, version)| *version != graphs[*it as usize].1);
            for subgraph in mine.filter(is_new).collect::<Vec<_>>() {
                let (graph, version) = &graphs[subgraph as usize];
                model.learn(Sketch { subgraph, territory, version: *version, ..sketch(graph, SUBGRAPHS) }, now);
            }
        }
        if step % 100 == 99
            && let Some(age) = model.age(now)
        {
            ages.push(age);
            let (parts, crossing) = truth(&graphs);
            let overview = model.overview(&model.components(), now);
            let seen = [overview.count, overview.crossing(|it| Some(it % TERRITORIES))];
            for ((errors, seen), right) in errors.iter_mut().zip(seen).zip([parts, crossing]) {
                errors.push(100.0 * seen.abs_diff(right) as f64 / right as f64);
            }
        }
    }
    ages.sort_unstable();
    errors.iter_mut().for_each(|errors| errors.sort_unstable_by(f64::total_cmp));
    let age = ages.get(ages.len() / 2).copied().unwrap_or(Duration::ZERO).as_secs_f64();
    let [parts, weight] = [&errors[0], &errors[1]]
        .map(|it| format!("{:.2} % / {:.2} %", it.get(it.len() / 2).unwrap_or(&100.0), it.last().unwrap_or(&100.0)));
    println!("{share:>7} % {age:>8.1} s {parts:>22} {weight:>22}");
    errors
}

/// How many parts the graph has, and the weight between territories.
fn truth(graphs: &[(Graph, u64)]) -> (u64, u64) {
    let edges = || graphs.iter().flat_map(|(graph, _)| graph.edges());
    let mut parts = Parts::new(edges().flat_map(|edge| [edge.from, edge.to]).collect());
    edges().for_each(|edge| parts.join(edge.from, edge.to));
    let place = |vertex| subgraph_of(vertex, SUBGRAPHS) % TERRITORIES;
    let crossing = edges().filter(|edge| place(edge.from) != place(edge.to)).map(|edge| u64::from(edge.weight));
    let sizes: BTreeMap<usize, u64> = parts.sizes();
    (sizes.len() as u64, crossing.sum())
}

/// Draws which part of the looks had at most which error.
fn draw(path: &Path, lines: &[(u64, [Vec<f64>; 2])]) {
    let area = SVGBackend::new(path, (720, 360)).into_drawing_area();
    area.fill(&WHITE).unwrap();
    let mut chart = ChartBuilder::on(&area)
        .caption("looks with at most this error in the number of parts, in %", ("sans-serif", 18))
        .margin(12)
        .margin_right(40)
        .x_label_area_size(30)
        .y_label_area_size(50)
        .build_cartesian_2d(0.0..6.0, 0.0..100.0)
        .unwrap();
    let mut mesh = chart.configure_mesh();
    mesh.light_line_style(WHITE).x_label_formatter(&|it| format!("{it} %")).y_label_formatter(&|it| format!("{it:.0}"));
    mesh.draw().unwrap();
    drop(mesh);
    let colours = [RGBColor(0, 95, 160), RGBColor(200, 80, 0), RGBColor(60, 130, 60), RGBColor(150, 40, 120)];
    for ((share, [parts, _]), colour) in lines.iter().zip(colours) {
        let line = parts.iter().enumerate().map(|(at, error)| (*error, 100.0 * (at + 1) as f64 / parts.len() as f64));
        let legend = move |(x, y)| PathElement::new([(x, y), (x + 18, y)], colour.stroke_width(2));
        let series = LineSeries::new(line, colour.stroke_width(2));
        chart.draw_series(series).unwrap().label(format!("{share} % of the answers arrive")).legend(legend);
    }
    chart.configure_series_labels().position(SeriesLabelPosition::LowerRight).border_style(BLACK).draw().unwrap();
    area.present().unwrap();
}
