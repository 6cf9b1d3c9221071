//! `stormproof snapshot list`.

use super::{Which, connect};
use crate::dss::real::{Snapshot, date};
use client::cli::Failure;
use component::date::parse;
use serde_json::{Value, json};
use std::process::ExitCode;

pub(super) async fn list(args: &Which) -> Result<ExitCode, Failure> {
    let all = connect(&args.common)?.list(args.territory.as_deref()).await?;
    let mut text = format!(
        "{:<20} {:<16} {:<10} {:>10} {:>12} {:>9}\n",
        "territory", "snapshot", "state", "log entry", "bytes", "age"
    );
    for it in &all {
        let bytes = it.object.as_ref().map_or("-".to_owned(), |object| object.bytes.to_string());
        let age = age(it).map_or("-".to_owned(), |seconds| format!("{seconds} s"));
        let territory = &it.territory_id;
        let id = &it.snapshot_uuid;
        let state = it.state.word().to_uppercase();
        text += &format!("{territory:<20} {id:<16} {state:<10} {:>10} {bytes:>12} {age:>9}\n", it.lsn);
    }
    let _ = args.common.print(text.as_bytes(), &json!({ "snapshots": all.iter().map(object).collect::<Vec<_>>() }));
    Ok(ExitCode::SUCCESS)
}

/// Seconds since the record was last changed, by the writer's clock and this one.
fn age(snapshot: &Snapshot) -> Option<i64> {
    Some((date().0 - parse(&snapshot.last_updated_ts)?.0).max(0) / 1_000_000_000)
}

/// A snapshot in JSON.
pub(super) fn object(snapshot: &Snapshot) -> Value {
    let Snapshot { territory_id, snapshot_uuid, state, lsn, object, last_updated_ts } = snapshot;
    let mut json = json!({ "territory": territory_id, "snapshot": snapshot_uuid, "state": state, "lsn": lsn });
    json["updated"] = json!(last_updated_ts);
    json["age_seconds"] = json!(age(snapshot));
    if let Some(object) = object {
        json["bytes"] = json!(object.bytes);
        json["blake3"] = json!(object.checksum);
    }
    json
}
