//! `stormproof log copies`: which records are under-replicated, and whether a bookie may be taken away.

use super::CopiesArgs;
use client::cli::Failure;
use rls::admin::{Shortfall, Survey};
use serde_json::{Value, json};
use std::process::ExitCode;
use tokio::time::{Instant, sleep};

pub(super) async fn run(args: &CopiesArgs) -> Result<ExitCode, Failure> {
    let common = &args.common;
    let cluster = args.common.read_cluster()?;
    // A cluster file without this role is a usage error.
    cluster.role("rcs")?;
    let write_quorum = common.count_setting("rls", "write_quorum").map(|count| count as usize);
    let wanted = Survey::wanted(write_quorum, cluster.role("bookie")?.nodes().len());
    let began = Instant::now();
    let shortfalls = loop {
        let shortfalls = crate::rls::real::copies(&cluster, wanted, common.deadline()).await?;
        if shortfalls.is_empty() || !args.wait || began.elapsed() >= common.deadline() {
            break shortfalls;
        }
        sleep(Survey::PAUSE).await;
    };
    let may_remove = Survey::may_replace_bookie(&shortfalls, wanted);
    let mut lines: Vec<String> = shortfalls.iter().map(Shortfall::to_string).collect();
    lines.push(if may_remove {
        format!("every record has {wanted} copies: one bookie may be replaced now")
    } else if shortfalls.is_empty() {
        "the only bookie has the only copy: do not replace it".to_owned()
    } else {
        "do not take a working bookie away: start or replace those that are down, then use --wait".to_owned()
    });
    let objects: Vec<Value> = shortfalls.iter().map(object).collect();
    let json = json!({ "wanted": wanted, "may_replace_bookie": may_remove, "under_replicated": objects });
    let _ = common.print(lines.join("\n").as_bytes(), &json);
    Ok(ExitCode::from(u8::from(!may_remove)))
}

fn object(shortfall: &Shortfall) -> Value {
    json!({ "log": shortfall.log, "first": shortfall.first, "last": shortfall.last, "bookies": shortfall.holders })
}
