//! The commands that read: `get`, `watch` and `status`.

use super::{GetArgs, Which, connect, failure};
use crate::consensus::real::status::{Member, State};
use crate::consensus::real::{Change, Cluster, Row};
use clap::Args;
use client::cli::{Common, Failure, bytes};
use serde_json::{Value, json};
use std::io::Write;
use std::process::ExitCode;
use textio::output;

#[derive(Args)]
pub(super) struct WatchArgs {
    #[command(flatten)]
    pub(super) which: Which,
    /// The first revision whose changes are printed.
    #[arg(long, value_name = "REVISION")]
    from: Option<u64>,
}

pub(super) async fn get(GetArgs { which: args, raw }: &GetArgs) -> Result<ExitCode, Failure> {
    let range = connect(&args.common)?.list(args.keys()).await?;
    if args.prefix {
        for row in &range.rows {
            let line = [&row.key, b"\t".as_slice(), &row.value].concat();
            if args.common.print(&line, &object(row)).is_err() {
                break;
            }
        }
        return Ok(ExitCode::SUCCESS);
    }
    let Some(row) = range.rows.first() else {
        let remedy = "list the keys: stormproof rcs get '' --prefix";
        return Err(failure(1, format!("there is no key {:?} as of revision {}", args.key, range.revision), remedy));
    };
    let _ = if *raw { output::Stdout.write_all(&row.value) } else { args.common.print(&row.value, &object(row)) };
    Ok(ExitCode::SUCCESS)
}

pub(super) async fn watch(args: &WatchArgs) -> Result<ExitCode, Failure> {
    let client = connect(&args.which.common)?;
    let from = match args.from {
        Some(from) => from,
        None => client.read(args.which.keys(), 0, 1).await?.revision + 1,
    };
    let mut watch = client.watch(args.which.keys(), from);
    loop {
        for change in watch.next().await? {
            let (text, json) = match &change {
                Change::Put(row) => {
                    let start = format!("{}\tput\t", row.modified).into_bytes();
                    ([&start, &*row.key, b"\t", &row.value].concat(), object(row))
                }
                Change::Deleted { key, revision } => {
                    let mut json = json!({ "deleted": true, "modified": revision });
                    bytes(&mut json, "key", key);
                    ([format!("{revision}\tdelete\t").as_bytes(), key].concat(), json)
                }
            };
            if args.which.common.print(&text, &json).is_err() {
                return Ok(ExitCode::SUCCESS);
            }
        }
    }
}

fn object(row: &Row) -> Value {
    let Row { key, value, created, modified, version, lease } = row;
    let mut json = json!({ "created": created, "modified": modified, "version": version, "lease": lease });
    bytes(&mut json, "key", key);
    bytes(&mut json, "value", value);
    json
}

pub(super) async fn status(common: &Common) -> Result<ExitCode, Failure> {
    let client = connect(common)?;
    let cluster = client.asks.cluster();
    let members = client.status().await;
    let known = members.iter().filter_map(|member| member.state.as_ref().ok());
    let newest = known.max_by_key(|state| state.term);
    let leader = newest.and_then(|state| state.leader.clone());
    let mut text = match (&leader, newest) {
        (Some(leader), Some(state)) => format!("{leader} leads in term {}\n", state.term),
        _ => "no leader is known\n".to_owned(),
    };
    let lines: String = members.iter().map(|member| line(cluster, member)).collect();
    text += &output::table(&format!("member\taddress\tstate\tterm\trevision\tcommit\n{lines}"));
    let objects: Vec<Value> = members.iter().map(|member| member_object(cluster, member)).collect();
    let json = json!({ "leader": leader, "members": objects });
    let _ = common.print(text.as_bytes(), &json);
    // Without a leader nothing can be written, which scripts want to know.
    Ok(ExitCode::from(if leader.is_some() { 0 } else { 3 }))
}

/// The member's place in the configuration that it knows.
fn part(member: &Member, state: &State) -> &'static str {
    let name = &member.node.name;
    match state {
        State { leader: Some(leader), .. } if leader == name => "leader",
        State { voters, .. } if voters.contains(name) => "follower",
        State { learners, .. } if learners.contains(name) => "learner",
        _ => "removed",
    }
}

fn line(cluster: &Cluster, member: &Member) -> String {
    let name = &member.node.name;
    let address = cluster.address_of(&member.node);
    match &member.state {
        Ok(state) => {
            let State { term, revision, commit, .. } = state;
            format!("{name}\t{address}\t{}\t{term}\t{revision}\t{commit}\n", part(member, state))
        }
        Err(why) => format!("{name}\t{address}\t\t\t\t{why}\n"),
    }
}

fn member_object(cluster: &Cluster, member: &Member) -> Value {
    let mut json = json!({ "member": member.node.name, "address": cluster.address_of(&member.node).to_string() });
    match &member.state {
        Ok(state) => {
            json["state"] = json!(part(member, state));
            json["term"] = json!(state.term);
            json["revision"] = json!(state.revision);
            json["commit"] = json!(state.commit);
        }
        Err(why) => json["error"] = json!(why),
    }
    json
}
