//! The commands that read: `query` and `status`.

use super::load::hints;
use super::{QueryArgs, connect};
use crate::territory::real::algorithms::{strongest_path, summary};
use crate::territory::real::{Appraisal, Flaw, Graph, Phase, Spread, Status, word};
use client::cli::{Common, Failure, USAGE};
use consensus::rcs::schema::Migration;
use consensus::rcs::schema::migration::State;
use serde_json::{Value, json};
use std::process::ExitCode;
use textio::output;

/// How many of the vertices with the most edges are shown.
const HUBS: usize = 5;
/// How many subgraphs of a territory are named.
const SHOWN: usize = 16;

pub(super) async fn query(args: &QueryArgs) -> Result<ExitCode, Failure> {
    let hints = hints(args.names.as_deref())?;
    let graph = connect(&args.common)?;
    let Some(from) = &args.vertex else {
        let summary = summary(&graph.all().await?, HUBS);
        let names = graph.names_of(&Vec::from_iter(summary.hubs.iter().map(|hub| hub.0)), &hints).await?;
        let hub_names: Vec<String> = summary.hubs.iter().map(|(vertex, _)| names.of(*vertex)).collect();
        let hubs = hub_names.iter().zip(&summary.hubs).map(|(name, (_, edges))| format!("{name} ({edges})"));
        let text = format!(
            "{} vertices, {} edges with a weight of {} in all\n{} components, {} strongly connected ones\nmost edges: {}",
            summary.vertices,
            summary.edges,
            summary.weight,
            summary.components,
            summary.strong_components,
            hubs.collect::<Vec<_>>().join(", ")
        );
        let json = json!({
            "vertices": summary.vertices, "edges": summary.edges, "weight": summary.weight,
            "components": summary.components, "strong_components": summary.strong_components, "hubs": summary.hubs,
            "hub_names": hub_names,
        });
        let _ = args.common.print(text.as_bytes(), &json);
        return Ok(ExitCode::SUCCESS);
    };
    if let Some(to) = &args.to {
        let edges = graph.all().await?;
        let ends = graph.find(from).await?.zip(graph.find(to).await?);
        let path = ends.and_then(|(from, to)| strongest_path(&edges, from, to));
        let names = graph.names_of(path.as_deref().unwrap_or_default(), &hints).await?;
        let path: Option<Vec<String>> = path.map(|path| path.iter().map(|it| names.of(*it)).collect());
        let text = path.as_ref().map_or("there is no path".to_owned(), |path| path.join(" -> "));
        let _ = args.common.print(text.as_bytes(), &json!({ "path": path }));
        return Ok(ExitCode::from(u8::from(path.is_none())));
    }
    let mut edges = match graph.find(from).await? {
        Some(vertex) => graph.edges_from(vertex).await?,
        None => Vec::new(),
    };
    let names = graph.names_of(&Vec::from_iter(edges.iter().map(|edge| edge.to)), &hints).await?;
    edges.sort_by_key(|edge| std::cmp::Reverse(edge.weight));
    if edges.is_empty() && !args.common.is_json() {
        let _ = args.common.print(b"no edges begin there", &Value::Null);
    }
    for edge in edges {
        let to = names.of(edge.to);
        let text = format!("{from} -> {to}\t{}", edge.weight);
        if args.common.print(text.as_bytes(), &json!({ "from": from, "to": to, "weight": edge.weight })).is_err() {
            break;
        }
    }
    Ok(ExitCode::SUCCESS)
}

pub(super) async fn status(common: &Common) -> Result<ExitCode, Failure> {
    let (text, json) = territories(&connect(common)?).await?;
    let _ = common.print(text.as_bytes(), &json);
    Ok(ExitCode::SUCCESS)
}

/// Each territory with its host, and the migrations that have not ended.
pub(super) async fn territories(graph: &Graph) -> Result<(String, Value), Failure> {
    let (view, hosts) = graph.status().await?;
    let mut lines = "territory\thost\tepoch\tstate\tentry\tsnapshot\tedges\tsubgraphs\n".to_owned();
    let mut territories = Vec::new();
    for (territory, post) in &view.posts {
        let serves = Some((*territory, post.record.epoch));
        let epoch = post.record.epoch;
        let host = hosts.get(post.record.host as usize);
        let status = host.and_then(|(_, status)| status.as_ref().ok());
        let status = status.filter(|status| status.report.serves == serves);
        let host = host.map_or("-", |(node, _)| &*node.name);
        let state = status.map_or("lost".to_owned(), |status| format!("{:?}", status.phase).to_lowercase());
        let mut contents = "\t\t\t".to_owned();
        let mut json = json!({ "territory": territory, "host": host, "epoch": epoch, "state": state });
        if let Some(Status { lsn: (entry, snapshot), subgraphs, .. }) = status {
            let edges: u64 = subgraphs.iter().map(|(_, _, edges)| edges).sum();
            let mut numbers: Vec<String> =
                subgraphs.iter().take(SHOWN).map(|(number, ..)| number.to_string()).collect();
            numbers.extend((subgraphs.len() > SHOWN).then(|| format!("... ({})", subgraphs.len())));
            contents = format!("{entry}\t{snapshot}\t{edges}\t{}", numbers.join(" "));
            (json["entry"], json["snapshot"], json["edges"]) = (json!(entry), json!(snapshot), json!(edges));
            json["subgraphs"] = subgraphs.iter().map(|(number, ..)| *number).collect();
        }
        lines += &format!("{territory}\t{host}\t{epoch}\t{state}\t{contents}\n");
        territories.push(json);
    }
    let mut text = output::table(&lines);
    let is_idle = |status: &Result<Status, String>| status.as_ref().is_ok_and(|status| status.phase == Phase::Idle);
    let idle: Vec<&str> = hosts.iter().filter(|(_, status)| is_idle(status)).map(|(node, _)| &*node.name).collect();
    text += &format!("without a territory: {}\n", if idle.is_empty() { "none".to_owned() } else { idle.join(", ") });
    let moves: Vec<String> = view.migrations.values().filter_map(|found| migration(&found.record)).collect();
    let unreached =
        hosts.iter().filter_map(|(node, status)| Some(format!("{}: {}", node.name, status.as_ref().err()?)));
    let unreached: Vec<String> = unreached.collect();
    for line in moves.iter().chain(&unreached) {
        text += &format!("{line}\n");
    }
    let json = json!({ "territories": territories, "idle": idle, "migrations": moves, "unreached": unreached });
    Ok((text, json))
}

/// A migration that has not ended.
fn migration(it: &Migration) -> Option<String> {
    let Migration { subgraph_id, source_territory_id: from, destination_territory_id: to, .. } = it;
    let state = json!(it.state);
    let since = &it.last_updated_ts;
    let attempt = it.migration_epoch;
    let state = state.as_str().filter(|_| it.state != State::Committed)?;
    Some(format!("subgraph {subgraph_id}: {from} -> {to}, {state} since {since}, attempt {attempt}"))
}

pub(super) async fn shadow(common: &Common) -> Result<ExitCode, Failure> {
    let all = connect(common)?.appraise().await;
    if all.is_empty() {
        let remedy = "add shadow-0 and candidate-0 to the cluster file".to_owned();
        return Err(Failure { code: USAGE, error: "the cluster has no shadows".to_owned(), remedy });
    }
    let mut text = String::new();
    let mut rows = Vec::new();
    let mut code = 0;
    for (node, appraisal) in all {
        match appraisal {
            Ok(appraisal) => {
                text += &describe(&appraisal);
                code = code.max(appraisal.verdict.map_or(3, |it| u8::from(it.is_err())));
                rows.push(as_json(&appraisal));
            }
            Err(why) => {
                text += &format!("{}: {why}\n", node.name);
                rows.push(json!({ "node": node.name, "error": why }));
                code = 3;
            }
        }
    }
    let _ = common.print(text.as_bytes(), &json!({ "shadows": rows }));
    Ok(ExitCode::from(code))
}

pub(super) fn describe(appraisal: &Appraisal) -> String {
    let Appraisal { territory, writes: (done, needed), write, read, crowd, verdict } = appraisal;
    let said = match verdict {
        None => format!("no verdict yet, after {done} of {needed} writes"),
        Some(Ok(())) => "may move to the other log".to_owned(),
        Some(Err(Flaw::Slow)) => "may not move: writes take too long there".to_owned(),
        Some(Err(Flaw::Behind)) => "may not move: the other log cannot keep up".to_owned(),
        Some(Err(Flaw::Contended)) => "may not move: writes wait for each other there".to_owned(),
        Some(Err(Flaw::SlowReads)) => "may not move: reading back takes too long there".to_owned(),
        Some(Err(Flaw::Silent)) => "may not move: the other log does not take a write now".to_owned(),
    };
    let millis = |micros: u64| if micros == 0 { "-".to_owned() } else { format!("{:.1} ms", micros as f64 / 1_000.0) };
    let row = |what: &str, (now, there): (u64, u64)| format!("  {what:<22}{:>10}{:>10}\n", millis(now), millis(there));
    [
        format!("territory {territory}: {said}\n  {:<22}{:>10}{:>10}\n", "", "now", "there"),
        row("a write, median", (write.0.median, write.1.median)),
        row("a write, 99 %", (write.0.p99, write.1.p99)),
        row("reading an entry back", (read.0.median, read.1.median)),
        format!("  {:<22}{:>10}{:>10}\n", "", "one", "many"),
        row("writes at once, there", (crowd.0.median, crowd.1.median)),
    ]
    .concat()
}

fn as_json(appraisal: &Appraisal) -> Value {
    let Appraisal { territory, writes: (done, needed), write, read, crowd, verdict } = appraisal;
    let spread = |it: Spread| json!({ "p50_us": it.median, "p99_us": it.p99 });
    let pair = |it: &(Spread, Spread)| [spread(it.0), spread(it.1)];
    json!({
        "territory": territory, "writes": done, "needed": needed, "verdict": verdict.map(word),
        "write": pair(write), "read": pair(read), "crowd": pair(crowd),
    })
}
