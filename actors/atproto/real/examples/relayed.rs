//! Ten thousand servers, which another process plays, behind a relay in a cluster as people run it. Measures how long an event takes from
//! its server through the relay to a consumer, and what the processes need.
//!
//! `make relayed` runs it.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "it measures the real world")]

mod support;

use atproto::identity::syntax::Tid;
use atproto::message::Crawl;
use atproto::testing::server::account::Account;
use atproto::wire::Frame;
use client::{Client, Cluster};
use contract::calls::Retry;
use firehose::dial::{Dialer, Reach};
use firehose::upstream::{News, Server, follow};
use futures_util::SinkExt;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};
use support::usage::{SURPRISE, memory_kib, processor_seconds};
use tokio::net::TcpStream;
use tokio::sync::{Mutex, mpsc};
use tokio_websockets::{Message, ServerBuilder, WebSocketStream};

const SERVERS_PORT: u16 = 9_320;
const DIRECTORY_PORT: u16 = 9_321;
const ACCOUNTS: usize = 1_000;
const RATES: [u64; 2] = [600, 2_000];
/// Time until everything is connected and looked up.
const WARM: Duration = Duration::from_secs(5);

fn main() {
    let args: Vec<String> = std::env::args().collect();
    let number = |at: usize, default: u64| args.get(at).and_then(|it| it.parse().ok()).unwrap_or(default);
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build().expect(SURPRISE);
    if args.get(1).is_some_and(|it| it == "serve") {
        runtime.block_on(serve(number(2, 10_000) as usize, number(3, 600), number(4, 30)));
    } else {
        runtime.block_on(measure(number(1, 10_000) as usize, number(2, 30)));
    }
}

/// Each server has an address of its own on this machine.
fn address(server: usize) -> Ipv4Addr {
    Ipv4Addr::new(127, 1, (server / 250) as u8, (server % 250 + 1) as u8)
}

/// Most accounts are on a few servers.
fn home(account: usize, servers: usize) -> usize {
    (servers as f64 * (account as f64 / ACCOUNTS as f64).powi(3)) as usize
}

/// Plays the servers.
async fn serve(servers: usize, rate: u64, seconds: u64) {
    let (mut accounts, documents) = accounts(servers);
    let frames = commits(&mut accounts, (rate * (seconds + 2 * WARM.as_secs())) as usize);
    support::directory(DIRECTORY_PORT, documents).await;
    let sockets = Arc::new(Mutex::new(BTreeMap::<Ipv4Addr, (u64, WebSocketStream<TcpStream>)>::new()));
    let opened = Arc::clone(&sockets);
    support::listen("0.0.0.0", SERVERS_PORT, move |stream| {
        let opened = Arc::clone(&opened);
        async move {
            let std::net::SocketAddr::V4(at) = stream.local_addr().expect(SURPRISE) else { return };
            if let Ok((_, socket)) = ServerBuilder::new().accept(stream).await {
                opened.lock().await.insert(*at.ip(), (0, socket));
            }
        }
    })
    .await;
    while sockets.lock().await.len() < servers {
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    println!("connected");
    let (began, mut sent) = (Instant::now(), 0);
    while sent < frames.len() {
        tokio::time::sleep(Duration::from_millis(2)).await;
        let due = ((began.elapsed().as_secs_f64() * rate as f64) as usize).min(frames.len());
        let mut sockets = sockets.lock().await;
        for (server, frame) in &frames[sent..due] {
            let Some((seq, socket)) = sockets.get_mut(&address(*server)) else { continue };
            *seq += 1;
            let Ok(Frame::Commit(mut event)) = Frame::decode(frame) else { unreachable!() };
            let now = micros().to_string();
            (event.seq, event.time) = (*seq, &now);
            let _ = socket.send(Message::binary(Frame::Commit(event).encode())).await;
        }
        sent = due;
    }
    tokio::time::sleep(Duration::from_secs(3_600)).await;
}

fn micros() -> u64 {
    SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).expect(SURPRISE).as_micros() as u64
}

/// The accounts with their servers, and their documents.
fn accounts(servers: usize) -> (Vec<(usize, Account)>, BTreeMap<String, String>) {
    let (mut accounts, mut documents) = (Vec::new(), BTreeMap::new());
    for number in 0..ACCOUNTS {
        let secrets = [1, 2]
            .map(|kind: u8| std::array::from_fn(|at| 1 + (number >> (at % 2 * 7)) as u8 % 120 + kind * (at as u8 % 9)));
        let mut account =
            Account::new(secrets, format!("a{number}.test"), 0, Tid::new(1_780_000_000_000_000, 0).expect(SURPRISE));
        let server = format!("http://{}:{}", address(home(number, servers)), SERVERS_PORT);
        documents.insert(account.did.clone(), account.document(&server).to_json());
        accounts.push((home(number, servers), account));
    }
    assert!(documents.len() == ACCOUNTS, "each account has a name of its own");
    (accounts, documents)
}

/// Signed commits, each with its server.
fn commits(accounts: &mut [(usize, Account)], count: usize) -> Vec<(usize, Vec<u8>)> {
    let mut commits = Vec::new();
    for number in 0..count {
        let (server, account) = &mut accounts[number.wrapping_mul(7_919) % ACCOUNTS];
        let rev = Tid::new(1_780_000_000_000_001 + number as u64, 0).expect(SURPRISE);
        commits.push((*server, support::post(account, number / ACCOUNTS % 20, number as u8, rev)));
    }
    commits
}

/// The program `stormproof` that was built beside this one.
fn stormproof(args: &[&str]) -> Command {
    let here = std::env::current_exe().expect(SURPRISE);
    let mut command = Command::new(here.ancestors().nth(2).expect(SURPRISE).join("stormproof"));
    command.args(args).stdin(Stdio::null());
    command
}

/// A cluster with a relay, and the front that shows it.
struct Relay {
    file: PathBuf,
    processes: BTreeMap<String, u32>,
    front: Child,
}

impl Relay {
    fn start(folder: &Path) -> Relay {
        let file = folder.join("relay.toml");
        let text = format!(
            "name = \"load\"\ndata = \"data\"\n[nodes]\ndirectory-0 = \"127.0.0.1:7820\"\npds-0 = \"127.0.0.1:7821\"\n\
            relay-0 = \"127.0.0.1:7822\"\n[engines]\ndirectory = \"http://127.0.0.1:{}\"\npds = \"sockets://everywhere\"\n\
            [settings.relay]\nserver_accounts = 1000\nper_second = 10000\nper_hour = 100000000\nper_day = 1000000000\n",
            DIRECTORY_PORT
        );
        std::fs::write(&file, text).expect(SURPRISE);
        let path = file.display().to_string();
        let up = stormproof(&["cluster", "up", &path]).output().expect(SURPRISE);
        let said = String::from_utf8_lossy(&up.stdout).into_owned() + &String::from_utf8_lossy(&up.stderr);
        let processes = said.lines().filter_map(|line| {
            let (node, _) = line.split_once(" is ready")?;
            Some((node.to_owned(), line.rsplit(' ').next()?.parse().ok()?))
        });
        let mut processes: BTreeMap<String, u32> = processes.collect();
        assert!(processes.len() == 3, "{said}");
        let front = stormproof(&["atproto", "relay", "--cluster", &path, "--listen", "127.0.0.1:7823"])
            .spawn()
            .expect(SURPRISE);
        processes.insert("front".to_owned(), front.id());
        Relay { file, processes, front }
    }
}

impl Drop for Relay {
    fn drop(&mut self) {
        let _ = self.front.kill();
        let _ = self.front.wait();
        let _ = stormproof(&["cluster", "down", &self.file.display().to_string()]).output();
    }
}

async fn measure(servers: usize, seconds: u64) {
    println!(
        "{:>9} {:>9} {:>9} {:>9} {:>7}  MiB and processor of each process",
        "events/s", "p50 ms", "p99 ms", "max ms", "missing"
    );
    for rate in RATES {
        let folder = tempfile::tempdir().expect(SURPRISE);
        let program = std::env::current_exe().expect(SURPRISE);
        let arguments = ["serve".to_owned(), servers.to_string(), rate.to_string(), seconds.to_string()];
        let mut player = Command::new(program).args(arguments).stdin(Stdio::null()).spawn().expect(SURPRISE);
        let relay = Relay::start(folder.path());
        let cluster = Cluster::read(&relay.file).expect(SURPRISE).role("relay").expect(SURPRISE);
        let all: Vec<String> =
            (0..servers).map(|server| format!("http://{}:{}", address(server), SERVERS_PORT)).collect();
        let retry = Retry {
            first: Duration::from_secs(5),
            longest: Duration::from_secs(5),
            deadline: Some(Duration::from_secs(60)),
        };
        let client = Client::new(&cluster);
        while TcpStream::connect(("127.0.0.1", SERVERS_PORT)).await.is_err() {
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        for some in all.chunks(1_000) {
            client.ask(Crawl { servers: some.to_vec() }, retry).await.expect(SURPRISE);
        }
        let (news, mut heard) = mpsc::channel(10_000);
        let front = Server { address: "ws://127.0.0.1:7823".to_owned(), cursor: Some(0) };
        follow(vec![front], &Dialer::new(Reach::Everywhere).expect(SURPRISE), &news);
        run(&mut heard, &relay, seconds).await;
        player.kill().expect(SURPRISE);
        player.wait().expect(SURPRISE);
    }
}

async fn run(heard: &mut mpsc::Receiver<News>, relay: &Relay, seconds: u64) {
    // The first event comes when all servers are connected.
    while !matches!(heard.recv().await, Some(News::Message(..))) {}
    let began = Instant::now();
    let (mut times, mut events, mut before) = (Vec::new(), BTreeMap::<u64, u64>::new(), None);
    let ends = WARM + Duration::from_secs(seconds);
    while let Ok(Some(news)) = tokio::time::timeout(ends.saturating_sub(began.elapsed()), heard.recv()).await {
        let News::Message(_, _, payload) = news else { continue };
        let now = micros();
        if began.elapsed() < WARM {
            continue;
        }
        if before.is_none() {
            before = Some((
                Instant::now(),
                relay
                    .processes
                    .iter()
                    .map(|(name, id)| (name.clone(), processor_seconds(*id)))
                    .collect::<BTreeMap<_, _>>(),
            ));
        }
        let Ok(Frame::Commit(event)) = Frame::decode(&payload) else { continue };
        times.push(now.saturating_sub(event.time.parse().expect(SURPRISE)));
        // Revisions were given out one by one.
        let rev = Tid::parse(event.rev).expect(SURPRISE).microseconds();
        events.insert(rev, event.seq);
    }
    let (since, cpu) = before.expect(SURPRISE);
    let lasted = since.elapsed().as_secs_f64();
    let processes = relay.processes.iter().map(|(name, id)| {
        let memory = memory_kib(*id, "VmRSS:") / 1_024.0;
        format!("{name} {memory:.0} {:.0} %", 100.0 * (processor_seconds(*id) - cpu[name]) / lasted)
    });
    let processes: Vec<String> = processes.collect();
    // Those at the edges may be on their way.
    let edge = events.len() as u64 / 20;
    let (first, last) =
        (events.first_key_value().expect(SURPRISE).0 + edge, events.last_key_value().expect(SURPRISE).0 - edge);
    let missing = (first..last).filter(|rev| !events.contains_key(rev)).count();
    times.sort_unstable();
    let at = |part: f64| times[((times.len() - 1) as f64 * part) as usize] as f64 / 1e3;
    println!(
        "{:>9.0} {:>9.1} {:>9.1} {:>9.1} {:>7}  {}",
        times.len() as f64 / lasted,
        at(0.5),
        at(0.99),
        at(1.0),
        missing,
        processes.join(", ")
    );
}
