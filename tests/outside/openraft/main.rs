//! openraft promises what Raft does, also with snapshots and changes of membership: see [`Quorum`].

mod network;
mod store;

use judges::quorum::{Fact, Quorum};
use judges::work::operation;
use network::{Command, Link, Links, PORT, Request};
use openraft::{BasicNode, Config, Raft, SnapshotPolicy};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::iter::repeat_n;
use std::sync::Arc;
use std::time::Duration;
use store::{Machine, Store, Types};
use stormproof::actor::config;
use stormproof::hosted::{Result, Sim, choose, client, nodes, report, steps};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{Instant, sleep, timeout};

config! {
    struct Member {
        id: u64 = index(),
        heartbeat: Duration = millis(200, 10..=10_000, "time between two heartbeats; elections take 3 to 6 of them"),
        snapshot_entries: u64 = count(0, 0..=10_000, "entries between two snapshots; 0 for no snapshots"),
        kept_entries: u64 = count(0, 0..=10_000, "entries that stay in the log after a snapshot"),
        purge_entries: u64 = count(1, 1..=10_000, "the fewest entries that are purged at a time"),
        batch_entries: u64 = count(300, 1..=10_000, "the most entries that it tries to send at a time"),
        message_entries: u64 = count(300, 1..=10_000, "the most entries that the network takes at a time"),
        snapshot_bytes: usize = bytes(8, 8..=1 << 24, "the size of a snapshot"),
        chunk_bytes: u64 = bytes(1 << 20, 1..=1 << 24, "the size of the parts in which a snapshot is sent"),
        stall_limit: Duration = millis(600_000, 1..=600_000, "the most that its main loop may wait, other than for the disk"),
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
    report(Fact::Started { voters: hosts.len() - 1 });
    let heartbeat = member.heartbeat.as_millis() as u64;
    let config = Config {
        heartbeat_interval: heartbeat,
        election_timeout_min: 3 * heartbeat,
        election_timeout_max: 6 * heartbeat,
        enable_elect: member.id >= member.followers,
        install_snapshot_timeout: 3 * heartbeat,
        max_payload_entries: member.batch_entries,
        snapshot_max_chunk_size: member.chunk_bytes,
        purge_batch_size: member.purge_entries,
        snapshot_policy: match member.snapshot_entries {
            0 => SnapshotPolicy::Never,
            entries => SnapshotPolicy::LogsSinceLast(entries),
        },
        max_in_snapshot_log_to_keep: member.kept_entries,
        ..Config::default()
    };
    let listener = TcpListener::bind(("0.0.0.0", PORT)).await?;
    let store = Store::open()?;
    let links = Links { entries_max: member.message_entries };
    let machine = Machine::restore(store.clone(), member.snapshot_bytes - 8);
    let raft = Raft::new(member.id, Arc::new(config.validate()?), links, store.clone(), machine).await?;
    // Not only one member does this, since the cluster must also form without any one of them.
    if member.id >= member.followers && raft.metrics().borrow().last_log_index.is_none() {
        // It is refused if this member has voted already.
        raft.initialize((0..).zip(hosts.iter().map(BasicNode::new)).collect::<BTreeMap<u64, _>>()).await.ok();
    }
    tokio::spawn(readmit(raft.clone(), member.heartbeat));
    tokio::spawn(watch(raft.clone(), store, member.clone()));
    if member.changes > 0 {
        tokio::spawn(reconfigure(raft.clone(), member.clone(), hosts.len()));
    }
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

/// A leader adds removed members again, as learners.
async fn readmit(raft: Raft<Types>, heartbeat: Duration) {
    loop {
        sleep(5 * heartbeat).await;
        let membership = raft.metrics().borrow().membership_config.clone();
        for (id, host) in (0..).zip(nodes("member")) {
            if membership.membership().get_node(&id).is_none() {
                raft.add_learner(id, BasicNode::new(host), false).await.ok();
            }
        }
    }
}

/// Every request passes through the main loop, so one silent peer would stall them all if the loop waited for it.
async fn watch(raft: Raft<Types>, store: Store, member: Member) {
    loop {
        sleep(2 * member.heartbeat).await;
        let (began, disk_time) = (Instant::now(), store.disk_time());
        if raft.with_raft_state(|_| ()).await.is_err() {
            return;
        }
        let stall = began.elapsed().saturating_sub(store.disk_time() - disk_time);
        if stall > member.stall_limit {
            report(Fact::Stalled { millis: stall.as_millis() as u64 });
        }
    }
}

async fn answer(raft: Raft<Types>, stream: TcpStream, write_limit: Duration) -> io::Result<()> {
    let mut lines = BufReader::new(stream).lines();
    while let Some(line) = lines.next_line().await? {
        let answer = match serde_json::from_str(&line)? {
            Request::Append(request) => serde_json::to_string(&raft.append_entries(request).await),
            Request::Vote(request) => serde_json::to_string(&raft.vote(request).await),
            Request::Install(request) => serde_json::to_string(&raft.install_snapshot(request).await),
            Request::Client(command) => {
                let done =
                    obey(&raft, command, write_limit).await.inspect_err(|error| eprintln!("{command:?}: {error}"));
                serde_json::to_string(&done.map_err(|_| raft.metrics().borrow().current_leader))
            }
        };
        lines.get_mut().write_all((answer? + "\n").as_bytes()).await?;
    }
    Ok(())
}

async fn obey(raft: &Raft<Types>, command: Command, write_limit: Duration) -> Result<u64> {
    let applied = || raft.metrics().borrow().last_applied.map_or(0, |last| last.index);
    match command {
        Command::Write(value) => {
            let began = (!write_limit.is_zero()).then(Instant::now);
            let index = raft.client_write(value).await?.log_id.index;
            if let Some(time) = began.map(|began| began.elapsed()).filter(|time| *time > write_limit) {
                report(Fact::SlowWrite { millis: time.as_millis() as u64 });
            }
            return Ok(index);
        }
        Command::Read => drop(raft.ensure_linearizable().await?),
        Command::Elect => raft.trigger().elect().await?,
        Command::Compact => {
            let index = applied();
            raft.trigger().snapshot().await?;
            raft.metrics().wait_for(|metrics| metrics.snapshot.map_or(0, |last| last.index) >= index).await?;
            raft.trigger().purge_log(index).await?;
        }
        Command::Demote { member, stays } => {
            let voters: BTreeSet<u64> = (0..nodes("member").len() as u64).filter(|id| *id != member).collect();
            raft.change_membership(voters, stays).await?;
        }
    }
    Ok(applied())
}

config! {
    struct Writer {
        requests: u64 = share(),
        client: u64 = index(),
        pause: Duration = millis(0, 0..=10_000, "the longest time between two steps"),
        reads: usize = count(0, 0..=1_000, "reads for eight writes"),
        compactions: usize = count(0, 0..=1_000, "compactions for eight writes"),
        elections: usize = count(0, 0..=1_000, "forced elections for eight writes"),
        changes: usize = count(0, 0..=1_000, "changes of the voters for eight writes"),
    }
}

async fn writer(writer: Writer) {
    let hosts = nodes("member");
    // The highest id wins a tied election.
    let mut link = Link::to(hosts.last().expect("there are members"));
    let mut steps = steps(writer.requests);
    while let Some(step) = steps.next_async().await {
        let demote = Command::Demote { member: choose(0..hosts.len() + 1) as u64, stays: choose([true, true, false]) };
        let mut commands = vec![Command::Write(writer.client << 32 | step.id); 8];
        commands.extend(repeat_n(Command::Read, writer.reads));
        commands.extend(repeat_n(Command::Compact, writer.compactions));
        commands.extend(repeat_n(Command::Elect, writer.elections));
        commands.extend(repeat_n(demote, writer.changes));
        let command = choose(commands);
        step.describe(format_args!("{command:?}"));
        if choose([false, false, false, true]) {
            link = Link::to(choose(&hosts));
        }
        operation(writer.client, &step, send(&mut link, &hosts, command)).await;
        sleep(writer.pause * choose(0..11) / 10).await;
    }
}

/// Repeats a command until it succeeds.
async fn send(link: &mut Link, hosts: &[String], command: Command) {
    loop {
        if let Command::Read = command {
            report(Fact::Reading {});
        }
        let leader: Option<usize> = match timeout(Duration::from_secs(2), link.call(Request::Client(command))).await {
            Ok(Ok(Ok(index))) => {
                match command {
                    Command::Write(value) => report(Fact::Written { index, value }),
                    Command::Read => report(Fact::Read { index }),
                    _ => {}
                }
                return;
            }
            Ok(Ok(Err(leader))) => Option::filter(leader, |_| choose([true, true, false])),
            _ => None,
        };
        *link = Link::to(leader.map_or_else(|| choose(hosts), |id| &hosts[id]));
        sleep(Duration::from_millis(100)).await;
    }
}

fn main() -> std::process::ExitCode {
    let writer = client("writer", "writes, reads and administers the cluster", writer);
    stormproof::main(&Sim::new().servers("member", 1, member).nodes(1, writer).oracle::<Quorum>().registry())
}
