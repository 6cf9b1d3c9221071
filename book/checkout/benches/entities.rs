//! Measures durable counters on one node: requests a second and for each sync, and the cost of a restart.
//! With a folder in which npm has installed Restate's server and SDK, it measures Restate's virtual objects too.

#![allow(
    missing_docs,
    clippy::disallowed_types,
    clippy::disallowed_methods,
    clippy::unwrap_used,
    reason = "a benchmark"
)]

use client::{Client, Cluster};
use host::ReservedPort;
use std::net::SocketAddr;
use std::path::Path;
use std::process::{Child, Command, ExitCode, Stdio};
use std::time::{Duration, Instant};
use stormproof::actor::{Retry, roles};
use stormproof::entity::{Entities, This, entity};
use stormproof::node::{self, Catalog};

const CALLERS: u64 = 64;
const RETRY: Retry = Retry { first: Duration::from_secs(2), longest: Duration::from_secs(2), deadline: None };
const RESTATE_COUNTER: &str = "import * as restate from '@restatedev/restate-sdk';
    const add = async (ctx, amount) => { const sum = (await ctx.get('sum') ?? 0) + amount; ctx.set('sum', sum); return sum; };
    const handler = restate.createEndpointHandler({ services: [restate.object({ name: 'counter', handlers: { add } })] });
    (await import('node:http2')).createServer(handler).listen(+process.argv[1], '127.0.0.1');";

#[derive(Clone, Debug, Default, serde::Serialize, serde::Deserialize)]
pub struct Counter(u64);

#[entity("counter", key = u64)]
impl Counter {
    fn apply(&mut self, amount: u64) {
        self.0 += amount;
    }

    pub fn add(this: &mut This<Self>, amount: u64) -> u64 {
        this.persist(amount);
        this.0
    }
}

roles! { system "counters": "counts" { "counter" => Entities<Counter> } }

struct Running(Child);

impl Running {
    fn start(command: &mut Command) -> Running {
        Running(command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap())
    }

    fn peak_memory(&self) -> String {
        let status = std::fs::read_to_string(format!("/proc/{}/status", self.0.id())).unwrap();
        status.lines().find_map(|line| line.strip_prefix("VmHWM:")).unwrap().trim().to_owned()
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        self.0.kill().unwrap();
        self.0.wait().unwrap();
    }
}

fn agent() -> ureq::Agent {
    ureq::Agent::config_builder().proxy(None).build().into()
}

fn syncs(metrics: SocketAddr) -> f64 {
    // A node's metrics lag behind its work.
    std::thread::sleep(Duration::from_secs(2));
    let page = agent().get(format!("http://{metrics}/metrics")).call().unwrap().body_mut().read_to_string().unwrap();
    let counts = page.lines().filter(|line| line.starts_with("host_fsync_seconds_count"));
    counts.map(|line| line.rsplit(' ').next().unwrap().parse::<f64>().unwrap()).sum()
}

/// Adds one to each of so many counters. Returns the requests a second.
async fn ours(folder: &Path, entities: u64) -> f64 {
    let ports = [(); 2].map(|()| ReservedPort::on_loopback().unwrap());
    let ([address, metrics], file) = (ports.each_ref().map(ReservedPort::address), folder.join("cluster.toml"));
    let text =
        format!("name = 'b'\ndata = '{entities}'\nnodes.counters-0 = '{address}'\nmetrics.counters-0 = '{metrics}'");
    std::fs::write(&file, text).unwrap();
    let mut command = Command::new(std::env::current_exe().unwrap());
    command.args(["node", "--all", "--config"]).arg(&file);
    let (node, client) = (Running::start(&mut command), Client::new(&Cluster::read(&file).unwrap()));
    client.ask(Add { key: 0, amount: 0 }, RETRY).await.unwrap();
    let (synced, began, mut callers) = (syncs(metrics), Instant::now(), tokio::task::JoinSet::new());
    for caller in 0..CALLERS {
        let client = client.clone();
        callers.spawn(async move {
            for key in (caller..entities).step_by(CALLERS as usize) {
                assert_eq!(client.ask(Add { key, amount: 1 }, RETRY).await.unwrap(), 1);
            }
        });
    }
    callers.join_all().await;
    let (rate, shared) = (entities as f64 / began.elapsed().as_secs_f64(), entities as f64 / (syncs(metrics) - synced));
    println!("{entities} entities: {rate:.0} requests a second, {shared:.1} for each sync, {}", node.peak_memory());
    drop(node);
    let (began, node) = (Instant::now(), Running::start(&mut command));
    while agent().get(format!("http://{metrics}/readyz")).call().is_err() {
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
    let client = Client::new(&Cluster::read(&file).unwrap());
    assert_eq!(client.ask(Add { key: entities - 1, amount: 1 }, RETRY).await.unwrap(), 2);
    println!("  after a kill, the first reply takes {:.2?}, {}", began.elapsed(), node.peak_memory());
    rate
}

/// The same work, with an idempotency key for each request.
fn restate(folder: &Path, installed: &Path, entities: u64) -> f64 {
    let ports = [(); 4].map(|()| ReservedPort::on_loopback().unwrap());
    let [ingress, admin, fabric, service] = ports.each_ref().map(ReservedPort::address);
    let mut node = Command::new("node");
    node.current_dir(installed).args(["--input-type=module", "-e", RESTATE_COUNTER, &service.port().to_string()]);
    let mut server =
        Command::new(installed.join("node_modules/@restatedev/restate-server-linux-x64/bin/restate-server"));
    server.current_dir(folder).env("RESTATE_DISABLE_TELEMETRY", "true").env("RESTATE_LISTEN_MODE", "tcp");
    for (part, address) in [("INGRESS__", ingress), ("ADMIN__", admin), ("", fabric)] {
        server.env(format!("RESTATE_{part}BIND_ADDRESS"), address.to_string());
    }
    server.env("RESTATE_ADVERTISED_ADDRESS", format!("http://{fabric}/"));
    let _running = [node.env("RESTATE_LOGGING", "ERROR"), &mut server].map(Running::start);
    let post = |agent: &ureq::Agent, url: String, id: u64, body: &str| {
        let request = agent.post(url).content_type("application/json").header("Idempotency-Key", id.to_string());
        request.send(body)?.body_mut().read_to_string()
    };
    let add = |agent: &ureq::Agent, key: u64| post(agent, format!("http://{ingress}/counter/{key}/add"), key, "1");
    let deployment = format!(r#"{{"uri": "http://{service}"}}"#);
    let is_up = (0..600).any(|_| {
        std::thread::sleep(Duration::from_millis(100));
        post(&agent(), format!("http://{admin}/deployments"), 0, &deployment).is_ok()
    });
    assert!(is_up, "Restate has not started");
    let rate_of = |keys: std::ops::Range<u64>| {
        let (began, count) = (Instant::now(), keys.end - keys.start);
        std::thread::scope(|scope| {
            for caller in 0..CALLERS {
                let (own, agent) = ((keys.start + caller..keys.end).step_by(CALLERS as usize), agent());
                scope.spawn(move || own.for_each(|key| assert_eq!(add(&agent, key).unwrap(), "1")));
            }
        });
        count as f64 / began.elapsed().as_secs_f64()
    };
    // Its partitions and Node's compiler have to warm up.
    rate_of(entities..entities + 5_000);
    rate_of(0..entities)
}

fn main() -> ExitCode {
    let argument = std::env::args().nth(1).filter(|it| it != "--bench");
    if argument.as_deref() == Some("node") {
        return node::main(&Catalog { roles: roles(), ..Catalog::default() });
    }
    let folder = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let [rate, _] = [10_000, 100_000].map(|entities| runtime.block_on(ours(folder.path(), entities)));
    if let Some(installed) = argument {
        let theirs = restate(folder.path(), Path::new(&installed), 10_000);
        println!(
            "Restate, 10000 objects: {theirs:.0} requests a second; entities serve {:.1} times that",
            rate / theirs
        );
    }
    ExitCode::SUCCESS
}
