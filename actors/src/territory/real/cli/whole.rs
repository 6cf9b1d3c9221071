//! The commands that look at the graph as a whole: `survey`, `plan` and `watch`.

use super::show::{describe, territories};
use super::{PlanArgs, connect};
use crate::territory::real::plan::plan;
use crate::territory::real::{Graph, Overview};
use client::cli::{Common, Failure, UNAVAILABLE, redraw};
use serde_json::json;
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::process::ExitCode;

pub(super) async fn survey(common: &Common) -> Result<ExitCode, Failure> {
    let overview = connect(common)?.overview().await?;
    let is_known = doubt(&overview).is_none();
    let json = json!({
        "components": is_known.then_some(overview.count), "sizes": is_known.then_some(&overview.components), "least": overview.least,
        "crossing": overview.crossing(|it| overview.subgraphs.get(&it).map(|it| it.0)),
        "weight": overview.weights.iter().map(|(.., weight)| weight).sum::<u64>(), "age_ms": overview.age_ms,
    });
    let _ = common.print(describe_whole(&overview).as_bytes(), &json);
    Ok(ExitCode::from(if is_known { 0 } else { UNAVAILABLE }))
}

/// Why the observer's parts need not be those of the graph.
fn doubt(overview: &Overview) -> Option<&'static str> {
    if overview.age_ms == u64::MAX {
        return Some("cannot tell yet which vertices are connected");
    }
    // A sample hides small parts, and cuts a sparse graph into pieces.
    (overview.least > 1).then_some(
        "cannot tell which vertices are connected, because large subgraphs are only sampled: `territory query` reads all edges",
    )
}

fn describe_whole(overview: &Overview) -> String {
    let sizes: Vec<String> = overview.components.iter().map(u64::to_string).collect();
    let more = if overview.count as usize > sizes.len() { ", ..." } else { "" };
    let parts = match overview.count {
        _ if let Some(doubt) = doubt(overview) => doubt.to_owned(),
        0 => "no edges".to_owned(),
        1 => format!("all {} vertices are connected", sizes[0]),
        count => format!("{count} parts that are not connected, with {}{more} vertices", sizes.join(", ")),
    };
    let all: u64 = overview.weights.iter().map(|(.., weight)| weight).sum();
    let crossing = overview.crossing(|it| overview.subgraphs.get(&it).map(|it| it.0));
    let share = 100.0 * crossing as f64 / all.max(1) as f64;
    let age = match overview.age_ms {
        u64::MAX => "the observer has not seen all subgraphs yet".to_owned(),
        age => format!("as of {:.1} s ago", age as f64 / 1_000.0),
    };
    format!("{parts}\nweight between territories: {crossing} of {all} ({share:.0} %)\n{age}\n")
}

pub(super) async fn planned(args: &PlanArgs) -> Result<ExitCode, Failure> {
    let graph = connect(&args.common)?;
    let (view, _) = graph.status().await?;
    let overview = graph.overview().await?;
    let found = plan(&overview, view.posts.len() as u32).map_err(|why| Failure {
        code: 3,
        error: why,
        remedy: "try again in a moment".to_owned(),
    })?;
    let (now, after) = found.crossing;
    let mut text = String::new();
    for (subgraph, from, to) in &found.moves {
        let _ = writeln!(text, "subgraph {subgraph}: territory {from} -> {to}");
    }
    if found.moves.is_empty() {
        text += "nothing to move\n";
    }
    let _ = writeln!(text, "weight between territories: {now} now, {after} after that");
    let mut json = json!({ "moves": found.moves, "now": now, "after": after });
    // People see the plan while it runs, but the JSON must not say `applied` before that is true.
    if !args.common.is_json() {
        let _ = args.common.print(text.as_bytes(), &json);
    }
    let applied = if args.apply { apply(&graph, &found.moves).await } else { Ok(()) };
    if args.common.is_json() {
        json["applied"] = json!(args.apply && applied.is_ok());
        let _ = args.common.print(b"", &json);
    }
    applied.map(|()| ExitCode::SUCCESS)
}

async fn apply(graph: &Graph, moves: &[(u32, u32, u32)]) -> Result<(), Failure> {
    for (done, &(subgraph, _, to)) in moves.iter().enumerate() {
        graph.migrate(subgraph, to).await.map_err(|error| {
            let next = format!("stormproof territory migrate {subgraph} --to {to}");
            let remedy = format!("{done} of {} moves are done; run `{next}`, and then plan again", moves.len());
            Failure { remedy, ..Failure::from(if done > 0 { error.after_sending() } else { error }) }
        })?;
    }
    Ok(())
}

pub(super) async fn watch(common: &Common) -> Result<ExitCode, Failure> {
    let graph = connect(common)?;
    let mut hubs = BTreeMap::new();
    redraw(common, async || Ok((picture(&graph, &mut hubs).await?, json!({ "error": "see status --json" })))).await
}

/// Everything that the cluster has: territories, migrations, the graph as a whole, supernodes and shadows.
/// `hubs` caches the names of supernodes between calls.
async fn picture(graph: &Graph, hubs: &mut BTreeMap<u32, String>) -> Result<String, Failure> {
    let (mut text, _) = territories(graph).await?;
    if let Ok(overview) = graph.overview().await {
        text += "\n";
        text += &describe_whole(&overview);
    }
    let kept = graph.kept().await;
    let shown = || kept.iter().flat_map(|(_, vertices)| vertices).flatten().map(|it| it.hub);
    if shown().any(|hub| !hubs.contains_key(&hub)) {
        let names = graph.names_of(&Vec::from_iter(shown()), &[]).await?;
        *hubs = shown().map(|hub| (hub, names.of(hub))).collect();
    }
    if !kept.is_empty() {
        text += "\nsupernodes: name (edges), and how old the copy may be\n";
    }
    for (node, vertices) in kept {
        let describe = |kept: &crate::territory::real::Kept| {
            let age = kept.age_ms.map_or("fetched".to_owned(), |age| format!("{age} ms"));
            format!("{} ({}) {age}", hubs[&kept.hub], kept.edges)
        };
        let line = match vertices {
            Ok(vertices) => vertices.iter().map(describe).collect::<Vec<_>>().join(", "),
            Err(why) => why,
        };
        let _ = writeln!(text, "{:<9} {line}", node.name);
    }
    for (node, appraisal) in graph.appraise().await {
        text += "\n";
        text += &appraisal.map_or_else(|why| format!("{}: {why}\n", node.name), |it| describe(&it));
    }
    Ok(text)
}
