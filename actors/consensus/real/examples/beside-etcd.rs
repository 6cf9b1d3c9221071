//! Compares the routing service with etcd through the same client, `etcd-client`: `beside-etcd PROGRAM [ROUNDS [SECONDS [KEYS]]]`.
//!
//! Both have three nodes on loopback with their default settings, and sync each write to the same disk before they
//! acknowledge it. Each client has a connection of its own and waits for its reply. Clients are spread over the nodes,
//! beginning with the leader. The systems take turns, and each number is the median of the rounds. A short round
//! may see no snapshot of a large store, so one long round of writes follows.

// This benchmark uses real processes and clocks.
#![allow(clippy::disallowed_types, clippy::disallowed_methods)]

use etcd_client::{Client, Txn, TxnOp};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

const NODES: usize = 3;
/// A prime, which spreads consecutive requests over all keys.
const STRIDE: usize = 7_919;
/// The long round, in lengths of a short one.
const LONG: u32 = 10;
const VALUE: [u8; 256] = [b'v'; 256];
/// How long a cluster may be without a leader.
const TIMEOUT: Duration = Duration::from_secs(30);
/// How long a write is waited for after a kill, before the next one is sent.
const ATTEMPT: Duration = Duration::from_millis(50);

type Result<T> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<()> {
    let args: Vec<String> = std::env::args().skip(1).collect();
    let program = args.first().ok_or("usage: beside-etcd PROGRAM [ROUNDS [SECONDS [KEYS]]]")?;
    let rounds: usize = args.get(1).map_or(Ok(5), |text| text.parse())?.max(1);
    let length = Duration::from_secs(args.get(2).map_or(Ok(2), |text| text.parse())?);
    let keys: usize = args.get(3).map_or(Ok(1_024), |text| text.parse())?.max(1);
    let mut systems = [System::ours(program)?, System::etcd(23_200, &[])?];
    let load = |write, clients, skip, length| Load { keys, write, clients, skip, length };
    for system in &systems {
        system.fill(keys).await?;
        // Fills the history, which our snapshots contain.
        system.load(load(true, 256, 0, Duration::from_secs(3))).await?;
    }
    println!("{keys} keys\n");
    println!(
        "| request | clients | per second: ours | etcd | ratio | p50 ms: ours | etcd | p99 ms: ours | etcd | max ms: ours | etcd |"
    );
    println!("|---|---|---|---|---|---|---|---|---|---|---|");
    for request in ["put", "get"] {
        for (clients, skip, place) in [(1, 0, ", at the leader"), (1, 1, ", at a follower"), (16, 0, ""), (256, 0, "")]
        {
            let row = compare(&systems, rounds, load(request == "put", clients, skip, length)).await?;
            println!("| {request} | {clients}{place} | {row}");
        }
    }
    println!("| put | 64, for {:?} | {}", LONG * length, compare(&systems, 1, load(true, 64, 0, LONG * length)).await?);
    println!("\n| from a kill of the leader to the next write | median ms | maximum ms |\n|---|---|---|");
    let mut quick = System::etcd(23_300, &["--election-timeout=300", "--heartbeat-interval=50"])?;
    let [ours, etcd] = &mut systems;
    for (name, system) in [("ours", ours), ("etcd with our election timeout", &mut quick), ("etcd", etcd)] {
        let mut gaps = Vec::new();
        for _ in 0..rounds {
            gaps.push(system.failover().await?);
        }
        println!("| {name} | {:.0} | {:.0} |", quantile(gaps.clone(), 0.5), quantile(gaps, 1.0));
    }
    Ok(())
}

/// The figures of one row of the table.
async fn compare(systems: &[System; 2], rounds: usize, load: Load) -> Result<String> {
    let mut results = [Vec::new(), Vec::new()];
    for turn in (0..rounds).flat_map(|round| [round % 2, 1 - round % 2]) {
        results[turn].push(systems[turn].load(load).await?);
    }
    let [[ours, etcd], p50, p99, max] =
        [0, 1, 2, 3].map(|column| results.each_ref().map(|rounds| quantile(rounds.iter().map(|it| it[column]), 0.5)));
    let latencies = [p50, p99, max].concat().iter().map(|ms| format!(" {ms:.2} |")).collect::<String>();
    Ok(format!("{ours:.0} | {etcd:.0} | {:.2} |{latencies}", ours / etcd))
}

/// What the clients do in one round.
#[derive(Clone, Copy)]
struct Load {
    keys: usize,
    write: bool,
    clients: usize,
    /// The first client's node, counted from the leader.
    skip: usize,
    length: Duration,
}

fn quantile(values: impl IntoIterator<Item = f64>, share: f64) -> f64 {
    let mut values: Vec<f64> = values.into_iter().collect();
    values.sort_by(f64::total_cmp);
    values[((values.len() - 1) as f64 * share) as usize]
}

/// A cluster whose nodes serve clients from `port` on, and each other on the ports after those.
struct System {
    port: usize,
    folder: PathBuf,
    nodes: Vec<(Command, Child)>,
}

impl System {
    fn ours(program: &str) -> Result<System> {
        let mut system = System::empty(23_100)?;
        let section =
            |from| (0..NODES).map(|n| format!("rcs-{n} = '{}'\n", system.address(from + n))).collect::<String>();
        let file = system.folder.join("cluster.toml");
        std::fs::write(&file, format!("name = 'bench'\n[etcd]\n{}[nodes]\n{}", section(0), section(NODES)))?;
        for node in 0..NODES {
            let mut command = Command::new(program);
            command.args(["node", "--node", &format!("rcs-{node}"), "--config"]).arg(&file);
            system.start(command)?;
        }
        Ok(system)
    }

    fn etcd(port: usize, options: &[&str]) -> Result<System> {
        let mut system = System::empty(port)?;
        let peers: Vec<String> = (0..NODES).map(|n| format!("n{n}=http://{}", system.address(NODES + n))).collect();
        for node in 0..NODES {
            let [client, peer] = [node, NODES + node].map(|offset| format!("http://{}", system.address(offset)));
            let mut command = Command::new("etcd");
            command.args(["--name", &format!("n{node}"), "--initial-cluster", &peers.join(",")]).args(options);
            command.args(["--listen-client-urls", &client, "--advertise-client-urls", &client]);
            command.args(["--listen-peer-urls", &peer, "--initial-advertise-peer-urls", &peer]);
            command.args(["--logger=zap", "--log-level=error"]).current_dir(&system.folder);
            system.start(command)?;
        }
        Ok(system)
    }

    fn empty(port: usize) -> Result<System> {
        let folder = std::env::temp_dir().join(format!("beside-etcd-{}-{port}", std::process::id()));
        std::fs::create_dir(&folder)?;
        Ok(System { port, folder, nodes: Vec::new() })
    }

    fn start(&mut self, mut command: Command) -> Result<()> {
        let child = command.stderr(Stdio::null()).spawn().map_err(|error| format!("{command:?}: {error}"))?;
        self.nodes.push((command, child));
        Ok(())
    }

    fn address(&self, offset: usize) -> String {
        format!("127.0.0.1:{}", self.port + offset)
    }

    /// A client that has read from this node.
    async fn connect(&self, node: usize) -> Result<Client> {
        let (mut client, began) = (Client::connect([self.address(node % NODES)], None).await?, Instant::now());
        while let Err(error) = client.get("ready", None).await {
            if began.elapsed() > TIMEOUT {
                return Err(format!("{} does not serve: {error}", self.address(node % NODES)).into());
            }
            sleep(ATTEMPT).await;
        }
        Ok(client)
    }

    async fn leader(&self) -> Result<usize> {
        for node in (0..NODES).cycle().take(10 * NODES) {
            let status = self.connect(node).await?.status().await;
            if status.is_ok_and(|it| it.header().is_some_and(|header| header.member_id() == it.leader())) {
                return Ok(node);
            }
        }
        Err("no node leads".into())
    }

    async fn fill(&self, keys: usize) -> Result<()> {
        let mut client = self.connect(self.leader().await?).await?;
        for batch in Vec::from_iter(0..keys).chunks(100) {
            let puts: Vec<TxnOp> = batch.iter().map(|key| TxnOp::put(format!("key/{key}"), VALUE, None)).collect();
            client.txn(Txn::new().and_then(puts)).await?;
        }
        Ok(())
    }

    /// Requests per second, and their median, 99th percentile and maximum in milliseconds. Any error ends the benchmark.
    async fn load(&self, Load { keys, write, clients, skip, length }: Load) -> Result<[f64; 4]> {
        let (first, mut connected) = (self.leader().await? + skip, Vec::new());
        for number in 0..clients {
            connected.push(self.connect(first + number).await?);
        }
        let (began, mut running) = (Instant::now(), JoinSet::new());
        for (number, mut client) in connected.into_iter().enumerate() {
            running.spawn(async move {
                let mut latencies = Vec::new();
                while began.elapsed() < length {
                    let key = format!("key/{}", (number + latencies.len() * clients) * STRIDE % keys);
                    let sent = Instant::now();
                    if write {
                        client.put(key, VALUE, None).await?;
                    } else if client.get(key, None).await?.kvs().first().is_none_or(|kv| kv.value() != VALUE) {
                        return Err("a key does not have the value that was written".into());
                    }
                    latencies.push(sent.elapsed().as_secs_f64() * 1e3);
                }
                Ok(latencies)
            });
        }
        let all = running.join_all().await.into_iter().collect::<Result<Vec<_>>>()?.concat();
        let rate = all.len() as f64 / began.elapsed().as_secs_f64();
        Ok([rate, quantile(all.clone(), 0.5), quantile(all.clone(), 0.99), quantile(all, 1.0)])
    }

    /// Milliseconds from a SIGKILL of the leader until a follower acknowledges a write.
    async fn failover(&mut self) -> Result<f64> {
        let leader = self.leader().await?;
        let mut client = self.connect(leader + 1).await?;
        let ((command, child), killed) = (&mut self.nodes[leader], Instant::now());
        child.kill()?;
        child.wait()?;
        let write = async { while !matches!(timeout(ATTEMPT, client.put("after", VALUE, None)).await, Ok(Ok(_))) {} };
        timeout(TIMEOUT, write).await?;
        let gap = killed.elapsed();
        *child = command.spawn()?;
        self.connect(leader).await?;
        sleep(Duration::from_secs(1)).await;
        Ok(gap.as_secs_f64() * 1e3)
    }
}

impl Drop for System {
    fn drop(&mut self) {
        for (_, child) in &mut self.nodes {
            _ = child.kill();
            _ = child.wait();
        }
        _ = std::fs::remove_dir_all(&self.folder);
    }
}
