//! Follows ten thousand servers at once, which another process plays, and measures memory, processor time and how soon an event is
//! verified; then all connections break. Beside it, the same number of plain tokio-tungstenite connections.
//!
//! `make sockets` runs it.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "it measures the real world")]

mod support;

use atproto::identity::syntax::Tid;
use atproto::testing::server::account::Account;
use atproto::wire::Frame;
use firehose::dial::{Dialer, Reach};
use firehose::directory::Directory;
use firehose::follow::{Report, Told, Verdict, verify};
use firehose::upstream::{Server, follow};
use futures_util::{SinkExt, StreamExt};
use std::collections::BTreeMap;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};
use support::usage::{SURPRISE, memory_kib, processor_seconds};
use tokio::net::TcpStream;
use tokio::sync::{Mutex, Semaphore, mpsc};
use tokio_websockets::{Message, ServerBuilder, WebSocketStream};

const SERVERS_PORT: u16 = 9_310;
const DIRECTORY_PORT: u16 = 9_311;
const ACCOUNTS: u8 = 100;
/// Commits of each account. They are sent over and over.
const COMMITS: u8 = 10;
const RATES: [u64; 2] = [600, 2_000];

fn main() {
    let args: Vec<String> = std::env::args().collect();
    let number = |at: usize, default: u64| args.get(at).and_then(|it| it.parse().ok()).unwrap_or(default);
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build().expect(SURPRISE);
    if args.get(1).is_some_and(|it| it == "serve") {
        runtime.block_on(serve(number(2, 600)));
    } else {
        runtime.block_on(measure(number(1, 10_000) as usize, Duration::from_secs(number(2, 30))));
    }
}

/// Plays the servers: sends so many events a second, most of them over a few connections.
async fn serve(rate: u64) {
    let (frames, documents) = commits();
    support::directory(DIRECTORY_PORT, documents).await;
    let sockets = Arc::new(Mutex::new(Vec::<(u64, WebSocketStream<TcpStream>)>::new()));
    let opened = Arc::clone(&sockets);
    support::listen("127.0.0.1", SERVERS_PORT, move |stream| {
        let opened = Arc::clone(&opened);
        async move {
            if let Ok((_, socket)) = ServerBuilder::new().accept(stream).await {
                opened.lock().await.push((0, socket));
            }
        }
    })
    .await;
    let (began, mut sent) = (Instant::now(), 0_u64);
    loop {
        tokio::time::sleep(Duration::from_millis(2)).await;
        let due = (began.elapsed().as_secs_f64() * rate as f64) as u64;
        let mut sockets = sockets.lock().await;
        while sent < due && !sockets.is_empty() {
            let random = (sent.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 11) as f64 / (1_u64 << 53) as f64;
            let place = (sockets.len() as f64 * random.powi(3)) as usize;
            let (seq, socket) = &mut sockets[place];
            *seq += 1;
            let Ok(Frame::Commit(mut event)) = Frame::decode(&frames[sent as usize % frames.len()]) else {
                unreachable!()
            };
            event.seq = *seq;
            if socket.send(Message::binary(Frame::Commit(event).encode())).await.is_err() {
                sockets.swap_remove(place);
            }
            sent += 1;
        }
        sent = due;
    }
}

/// Signed commits, and the documents of their accounts.
fn commits() -> (Vec<Vec<u8>>, BTreeMap<String, String>) {
    let (mut frames, mut documents) = (Vec::new(), BTreeMap::new());
    let mut clock = 1_780_000_000_000_000;
    let mut rev = || {
        clock += 1;
        Tid::new(clock, 0).expect(SURPRISE)
    };
    for number in 0..ACCOUNTS {
        let secrets = [1, 2].map(|kind| std::array::from_fn(|at| 1 + number.wrapping_add(kind * at as u8 % 97)));
        let mut account = Account::new(secrets, format!("a{number}.test"), 0, rev());
        documents.insert(account.did.clone(), account.document("https://pds.test").to_json());
        for record in 0..COMMITS {
            frames.push(support::post(&mut account, record.into(), record, rev()));
        }
    }
    (frames, documents)
}

fn play(rate: u64) -> Child {
    let program = std::env::current_exe().expect(SURPRISE);
    Command::new(program).args(["serve", &rate.to_string()]).stdin(Stdio::null()).spawn().expect(SURPRISE)
}

fn resident_kib() -> f64 {
    memory_kib(std::process::id(), "VmRSS:")
}

async fn measure(count: usize, lasts: Duration) {
    let empty = resident_kib();
    let mut servers = play(RATES[0]);
    let ((news, waiting), (reports, mut told)) = (mpsc::channel(1_000), mpsc::channel(1_000));
    tokio::time::sleep(Duration::from_secs(2)).await;
    let began = Instant::now();
    let address = format!("ws://127.0.0.1:{}", SERVERS_PORT);
    let dialer = Dialer::new(Reach::Everywhere).expect(SURPRISE);
    follow(vec![Server { address, cursor: None }; count], &dialer, &news);
    let directory = Directory::new(&format!("http://127.0.0.1:{}", DIRECTORY_PORT), dialer).expect(SURPRISE);
    tokio::spawn(verify(waiting, directory, reports));
    let mut open = 0;
    while open < count {
        open += usize::from(matches!(told.recv().await, Some(Report::Open(_))));
    }
    println!("{count} connections within {:.1} s", began.elapsed().as_secs_f64());
    println!(
        "{:>9} {:>9} {:>12} {:>11} {:>9} {:>9} {:>7}",
        "events/s", "MiB", "KiB a socket", "processor", "p50 ms", "p99 ms", "wrong"
    );
    for (at, rate) in RATES.into_iter().enumerate() {
        if at > 0 {
            servers.kill().expect(SURPRISE);
            servers.wait().expect(SURPRISE);
            servers = play(rate);
            open = wait_for_all(&mut told, count).await;
        }
        let cpu = processor_seconds(std::process::id());
        let began = Instant::now();
        let (mut times, mut wrong) = (Vec::new(), 0);
        while let Ok(Some(report)) = tokio::time::timeout(lasts.saturating_sub(began.elapsed()), told.recv()).await {
            if let Report::Event(Told { verdict, took, .. }) = report {
                times.push(took);
                wrong += usize::from(!matches!(verdict, Verdict::Right { .. }));
            }
        }
        let memory = resident_kib();
        let end = processor_seconds(std::process::id());
        let seconds = began.elapsed().as_secs_f64();
        times.sort_unstable();
        let at = |part: f64| times.get((times.len() as f64 * part) as usize).map_or(0.0, |it| it.as_secs_f64() * 1e3);
        println!(
            "{:>9.0} {:>9.0} {:>12.1} {:>9.0} % {:>9.2} {:>9.2} {wrong:>7}",
            times.len() as f64 / seconds,
            memory / 1_024.0,
            (memory - empty) / open as f64,
            100.0 * (end - cpu) / seconds,
            at(0.5),
            at(0.99)
        );
    }
    servers.kill().expect(SURPRISE);
    servers.wait().expect(SURPRISE);
    drop(told);
    drop(news);
    plain(count).await;
}

/// All servers have failed and come back. Returns how many are connected.
async fn wait_for_all(told: &mut mpsc::Receiver<Report>, count: usize) -> usize {
    let (began, mut open) = (Instant::now(), count);
    let mut lost = 0;
    while lost < count || open < count {
        match told.recv().await.expect(SURPRISE) {
            Report::Closed(..) if open > 0 && lost < count => (open, lost) = (open - 1, lost + 1),
            Report::Open(_) => open += 1,
            _ => {}
        }
    }
    println!("all servers have failed at once: connected again after {:.1} s", began.elapsed().as_secs_f64());
    open
}

/// A task with a tokio-tungstenite connection for each server.
async fn plain(count: usize) {
    tokio::time::sleep(Duration::from_secs(2)).await;
    let (empty, mut servers) = (resident_kib(), play(RATES[0]));
    tokio::time::sleep(Duration::from_secs(2)).await;
    let (open, dials) = (Arc::new(AtomicUsize::new(0)), Arc::new(Semaphore::new(200)));
    for _ in 0..count {
        let (open, dials) = (Arc::clone(&open), Arc::clone(&dials));
        tokio::spawn(async move {
            let place = dials.acquire().await.expect(SURPRISE);
            let stream = TcpStream::connect(("127.0.0.1", SERVERS_PORT)).await.expect(SURPRISE);
            let (mut socket, _) = tokio_tungstenite::client_async(format!("ws://127.0.0.1:{}/", SERVERS_PORT), stream)
                .await
                .expect(SURPRISE);
            drop(place);
            open.fetch_add(1, Ordering::Relaxed);
            while let Some(Ok(_)) = socket.next().await {}
        });
    }
    while open.load(Ordering::Relaxed) < count {
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    let memory = resident_kib();
    println!(
        "plain tokio-tungstenite: {:.0} MiB, {:.1} KiB a socket",
        memory / 1_024.0,
        (memory - empty).max(0.0) / count as f64
    );
    servers.kill().expect(SURPRISE);
    servers.wait().expect(SURPRISE);
}
