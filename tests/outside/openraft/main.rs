//! openraft promises what Raft does, also with snapshots and changes of membership: see [`Quorum`].

mod network;
mod store;

use judges::quorum::{Fact, Quorum};
use network::{Link, Links, PORT, Request};
use openraft::{BasicNode, Config, Raft, SnapshotPolicy};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::time::Duration;
use store::{Machine, Store, Types};
use stormproof::hosted::{Result, Sim, choose, client, nodes, report, steps};
use stormproof::prelude::config;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{Instant, sleep, timeout};

config! {
    struct Member {
        id: u64 = index(),
        heartbeat: Duration = millis(200, 10..=10_000, "time between two heartbeats; elections take 3 to 6 of them"),
        snapshot_entries: u64 = count(0, 0..=10_000, "entries between two snapshots; 0 for no snapshots"),
        kept_entries: u64 = count(0, 0..=10_000, "entries that stay in the log after a snapshot"),
        changes: u64 = count(0, 0..=1_000, "how often after a start it tries to demote a voter, or to promote it again"),
        followers: u64 = count(0, 0..=100, "the first so many members never campaign"),
        write_limit: Duration = millis(0, 0..=60_000, "the most that a write may take at the leader; 0 for no limit"),
    }
}

async fn member(member: Member) -> Result {
    serve(member).await.inspect_err(|error| report(Fact::Failed { why: Some(error.to_string()) }))
}

async fn serve(member: Member) -> Result {
    let hosts = nodes("member");
    report(Fact::Started { voters: hosts.len() - usize::from(member.changes > 0) });
    let heartbeat = member.heartbeat.as_millis() as u64;
    let config = Config {
        heartbeat_interval: heartbeat,
        election_timeout_min: 3 * heartbeat,
        election_timeout_max: 6 * heartbeat,
        enable_elect: member.id >= member.followers,
        snapshot_policy: match member.snapshot_entries {
            0 => SnapshotPolicy::Never,
            entries => SnapshotPolicy::LogsSinceLast(entries),
        },
        max_in_snapshot_log_to_keep: member.kept_entries,
        ..Config::default()
    };
    let listener = TcpListener::bind(("0.0.0.0", PORT)).await?;
    let store = Store::open()?;
    let raft =
        Raft::new(member.id, Arc::new(config.validate()?), Links, store.clone(), Machine::restore(store)).await?;
    // Not only one member does this, since the cluster must also form without any one of them.
    if member.id >= member.followers && raft.metrics().borrow().last_log_index.is_none() {
        // It is refused if this member has voted already.
        raft.initialize((0..).zip(hosts.iter().map(BasicNode::new)).collect::<BTreeMap<u64, _>>()).await.ok();
    }
    tokio::spawn(reconfigure(raft.clone(), member.clone(), hosts.len()));
    let mut metrics = raft.metrics();
    loop {
        tokio::select! {
            accepted = listener.accept() => drop(tokio::spawn(answer(raft.clone(), accepted?.0, member.write_limit))),
            // After a fatal error the member would only refuse every request.
            stopped = metrics.wait_for(|metrics| metrics.running_state.is_err()) => stopped?.running_state.clone()?,
        }
    }
}

/// Only the leader's attempts succeed. Who is left out stays a learner.
async fn reconfigure(raft: Raft<Types>, member: Member, members: usize) {
    for _ in 0..member.changes {
        sleep(member.heartbeat * choose(1..20) / 4).await;
        let left_out = choose(0..members + 1) as u64;
        let voters: BTreeSet<u64> = (0..members as u64).filter(|id| *id != left_out || *id == member.id).collect();
        raft.change_membership(voters, true).await.ok();
    }
}

async fn answer(raft: Raft<Types>, stream: TcpStream, write_limit: Duration) -> io::Result<()> {
    let mut lines = BufReader::new(stream).lines();
    while let Some(line) = lines.next_line().await? {
        let answer = match serde_json::from_str(&line)? {
            Request::Append(request) => serde_json::to_string(&raft.append_entries(request).await.ok()),
            Request::Vote(request) => serde_json::to_string(&raft.vote(request).await.ok()),
            Request::Install(request) => serde_json::to_string(&raft.install_snapshot(request).await.ok()),
            Request::Write(value) => {
                let began = Instant::now();
                let index = raft.client_write(value).await.ok().map(|done| done.log_id.index);
                if index.is_some() && !write_limit.is_zero() && began.elapsed() > write_limit {
                    report(Fact::Stalled { millis: began.elapsed().as_millis() as u64 });
                }
                serde_json::to_string(&index)
            }
        };
        lines.get_mut().write_all((answer? + "\n").as_bytes()).await?;
    }
    Ok(())
}

config! {
    struct Writer {
        requests: u64 = share(),
        client: u64 = index(),
        pause: Duration = millis(0, 0..=10_000, "the longest time between two writes"),
    }
}

async fn writer(writer: Writer) {
    let hosts = nodes("member");
    // The highest id wins a tied election.
    let mut link = Link::to(hosts.last().expect("there are members"));
    let mut steps = steps(writer.requests);
    while let Some(step) = steps.next_async().await {
        let value = writer.client << 32 | step.id;
        step.describe(format_args!("write {value}"));
        let index: u64 = loop {
            if let Ok(Ok(index)) = timeout(Duration::from_secs(1), link.call(Request::Write(value))).await {
                break index;
            }
            link = Link::to(choose(&hosts));
            sleep(Duration::from_millis(100)).await;
        };
        report(Fact::Written { index, value });
        sleep(writer.pause * choose(0..11) / 10).await;
    }
}

fn main() -> std::process::ExitCode {
    let writer = client("writer", "writes one value after the other", writer);
    stormproof::main(&Sim::new().servers("member", 1, member).nodes(1, writer).judge::<Quorum>().registry())
}
