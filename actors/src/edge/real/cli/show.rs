//! `stormproof edge status`: how many records each node holds, and where the given ones are.

use super::{StatusArgs, connect};
use crate::edge::real::status::Holder;
use crate::edge::real::{Cluster, Place, Status};
use client::cli::Failure;
use serde_json::{Value, json};
use std::process::ExitCode;

/// Places and their headings, in the order of a record's way.
const PLACES: [(Place, &str); 5] = [
    (Place::Memory, "unaccepted"),
    (Place::Buffered, "buffered"),
    (Place::Quarantined, "quarantined"),
    (Place::Staged, "staged"),
    (Place::Delivered, "delivered"),
];

fn heading(place: Place) -> &'static str {
    PLACES.iter().find(|(known, _)| *known == place).map_or("", |(_, heading)| heading)
}

pub(super) async fn run(args: &StatusArgs) -> Result<ExitCode, Failure> {
    let client = connect(&args.common)?;
    let status = client.status(&args.ids).await;
    let text = if args.ids.is_empty() { table(&status) } else { places(&args.ids, &status) };
    let _ = args.common.print(text.as_bytes(), &object(&client.cluster, &args.ids, &status));
    let answered = status.nodes.iter().any(|holder| holder.held.is_ok());
    let found = status.records.iter().all(Option::is_some);
    Ok(ExitCode::from(if !answered { 3 } else { u8::from(!found) }))
}

fn table(status: &Status) -> String {
    let mut text = format!("{:<10}", "node");
    for (_, heading) in PLACES {
        text += &format!(" {heading:>11}");
    }
    for Holder { node, held } in &status.nodes {
        text += &format!("\n{:<10}", node.name);
        match held {
            Ok(held) => {
                for (place, _) in PLACES {
                    let count = held.iter().find(|(known, _)| *known == place);
                    text += &format!(" {:>11}", count.map_or("-".to_owned(), |(_, count)| count.to_string()));
                }
            }
            Err(why) => text += &format!(" {why}"),
        }
    }
    text
}

fn places(ids: &[u64], status: &Status) -> String {
    let mut lines = Vec::new();
    let have_all_replied = status.nodes.iter().all(|holder| holder.held.is_ok());
    for (id, record) in ids.iter().zip(&status.records) {
        lines.push(match record {
            Some((node, place)) => format!("{id:016x} {} at {node}", heading(*place)),
            None if have_all_replied => format!("{id:016x} not found"),
            None => format!("{id:016x} unknown: it may be at a node that did not reply"),
        });
    }
    let silent = status.nodes.iter().filter_map(|Holder { node, held }| held.as_ref().err().map(|why| (node, why)));
    lines.extend(silent.map(|(node, why)| format!("{} did not reply: {why}", node.name)));
    lines.join("\n")
}

fn object(cluster: &Cluster, ids: &[u64], status: &Status) -> Value {
    let nodes = status.nodes.iter().map(|Holder { node, held }| {
        let mut json = json!({ "node": node.name, "address": cluster.address_of(node).to_string() });
        match held {
            Ok(held) => {
                for (place, count) in held {
                    json[heading(*place)] = json!(count);
                }
            }
            Err(why) => json["error"] = json!(why),
        }
        json
    });
    let records = ids.iter().zip(&status.records).map(|(id, record)| {
        let (node, place) = record.as_ref().map(|(node, place)| (node.as_str(), heading(*place))).unzip();
        json!({ "id": format!("{id:016x}"), "node": node, "place": place })
    });
    json!({ "nodes": nodes.collect::<Vec<_>>(), "records": records.collect::<Vec<_>>() })
}
