//! A running relay with its archive and millions of known accounts: `scale PROGRAM [COMMITS [ACCOUNTS...]]`, or
//! `make bench NAME=relay`.
//!
//! The first half of the commits comes at once and gives the rate. The second half comes in bursts, with a kill in the middle of
//! each, and with repeats of old commits. The run fails if a commit is missing or doubled, or the directory is asked. It also
//! fails if ten times the accounts cost more than 1.5 times the processor time for a commit, or the memory of any process.
//!
//! `scale PROGRAM servers COUNT` follows that many servers instead, each over a connection of its own.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "a measurement")]

mod audit;
mod network;
mod nodes;
mod traffic;
mod usage;

use archive::message::Read;
use atproto::identity::key::SigningKey;
use atproto::message::{Crawl, Hosts};
use contract::calls::Retry;
use network::{Network, Tally};
use nodes::{ALL, ARCHIVE, AUDIT, FRONT, GATEWAY, Nodes, RELAY};
use std::collections::BTreeMap;
use std::path::Path;
use std::process::ExitCode;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};
use stormproof_systems::archive::real::folder::Folder;
use tokio::sync::watch;
use traffic::{SERVERS, Traffic};
use usage::SURPRISE;

const POLL: Duration = Duration::from_millis(20);
/// How long the run may make no progress.
const TIMEOUT: Duration = Duration::from_secs(60);
const RETRY: Retry =
    Retry { first: Duration::from_millis(100), longest: Duration::from_millis(100), deadline: Some(TIMEOUT) };
const KILLS: [&str; 5] = [RELAY, ARCHIVE, FRONT, GATEWAY, RELAY];
/// The factor by which costs may grow with ten times the accounts.
const GROWTH_MAX: f64 = 1.5;
/// The servers in one request.
const CRAWL_MAX: usize = 500;
/// For how long the idle processes are measured.
const IDLE: Duration = Duration::from_secs(10);

fn main() -> ExitCode {
    let args: Vec<String> = std::env::args().skip(1).collect();
    if let [program, mode, count] = &args[..]
        && let ("servers", Ok(count)) = (mode.as_str(), count.parse())
    {
        runtime().block_on(follow_servers(Path::new(program), count));
        return ExitCode::SUCCESS;
    }
    let numbers: Vec<usize> = args.iter().skip(1).map(|number| number.parse().unwrap_or(0)).collect();
    let commits = numbers.first().copied().unwrap_or(100_000);
    let sizes = if numbers.len() > 1 { &numbers[1..] } else { &[1_000_000, 10_000_000] };
    let step = 2 * SERVERS * KILLS.len();
    let are_even = commits.is_multiple_of(step) && sizes.iter().all(|size| size.is_multiple_of(commits / 2));
    if args.is_empty() || numbers.contains(&0) || !are_even {
        eprintln!("usage: scale PROGRAM [COMMITS [ACCOUNTS...]], in multiples of {step} and of half the commits");
        return ExitCode::from(2);
    }
    let traffic = Traffic::new(commits / 2, SERVERS);
    let bytes: usize = traffic.commits.iter().map(|commit| commit.len()).sum();
    println!("{commits} commits of {} bytes on average, {SERVERS} servers, {} cores", bytes / commits, cores());
    let mut costs = Vec::new();
    for &accounts in sizes {
        runtime().block_on(async {
            let mut run = Run::start(Path::new(&args[0]), &traffic, accounts).await;
            assert_eq!(run.known_accounts().await, accounts as u64);
            let microseconds = run.measure_rate().await;
            run.kill_during_bursts().await;
            let mut heap = run.nodes.heap.clone();
            run.check();
            heap.insert(AUDIT, audit::peak_heap(Path::new(&args[0]), accounts as u64).await);
            costs.push(Cost { accounts, microseconds, heap });
        });
    }
    let excesses: usize = costs.windows(2).map(|pair| report_growth(&pair[0], &pair[1])).sum();
    if excesses == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn runtime() -> tokio::runtime::Runtime {
    tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().expect(SURPRISE)
}

/// Each server has one account, which commits once to show that it is connected, and again after a pause.
async fn follow_servers(program: &Path, count: usize) {
    let traffic = Traffic::new(count, count);
    let mut run = Run::start(program, &traffic, count).await;
    let before = run.nodes.processor_seconds();
    tokio::time::sleep(IDLE).await;
    let mut idle = run.nodes.processor_seconds();
    for (name, used) in &mut idle {
        *used = (*used - before[name]) * 100.0 / IDLE.as_secs_f64();
    }
    let began = Instant::now();
    run.network.publish(&traffic.commits, count..2 * count);
    run.wait_for_both(2 * count).await;
    assert_eq!(run.consumer.borrow().doubled, 0);
    println!("{count} servers: a commit of each reaches the consumer and the archive in {:.1?}", began.elapsed());
    println!("  percent of a core when idle: {}", by_process(&idle));
    println!("  peak heap in MiB: {}", by_process(&run.nodes.heap));
}

/// The processor time for a commit and the peak heap, by process.
struct Cost {
    accounts: usize,
    microseconds: BTreeMap<&'static str, f64>,
    heap: BTreeMap<&'static str, f64>,
}

/// Prints how the costs have grown, and returns how many have grown too much.
fn report_growth(small: &Cost, large: &Cost) -> usize {
    let allowed = GROWTH_MAX.powf((large.accounts as f64 / small.accounts as f64).log10().max(1.0));
    println!("\ngrowth from {} to {} accounts, of at most {allowed:.2}:", small.accounts, large.accounts);
    let total = |cost: &Cost| cost.microseconds.values().sum::<f64>();
    let mut factors = vec![
        ("time per commit".to_owned(), total(large) / total(small)),
        (format!("time per commit in {RELAY}"), large.microseconds[RELAY] / small.microseconds[RELAY]),
    ];
    factors.extend(small.heap.keys().map(|name| (format!("peak heap of {name}"), large.heap[name] / small.heap[name])));
    for (what, factor) in &factors {
        println!("  {what}: {factor:.2}{}", if *factor > allowed { ", which is too much" } else { "" });
    }
    factors.iter().filter(|(_, factor)| *factor > allowed).count()
}

fn cores() -> usize {
    std::thread::available_parallelism().expect(SURPRISE).get()
}

struct Rate {
    per_second: f64,
    per_processor_second: f64,
}

/// Checks signatures on all cores, with a parsed key, and does nothing else.
fn bare_checks() -> Rate {
    const EACH: usize = 10_000;
    let key = SigningKey::k256(&[7; 32]).expect(SURPRISE);
    let signed: Vec<_> = (0..=255).map(|byte| ([byte; 150], key.sign(&[byte; 150]))).collect();
    let (public, began, used) = (key.public(), Instant::now(), usage::processor_seconds(std::process::id()));
    let check = || {
        for (text, signature) in signed.iter().cycle().take(EACH) {
            public.verify(text, signature).expect(SURPRISE);
        }
    };
    std::thread::scope(|scope| {
        for _ in 0..cores() {
            scope.spawn(check);
        }
    });
    let (checks, used) = ((EACH * cores()) as f64, usage::processor_seconds(std::process::id()) - used);
    Rate { per_second: checks / began.elapsed().as_secs_f64(), per_processor_second: checks / used }
}

fn by_process(values: &BTreeMap<&str, f64>) -> String {
    let parts: Vec<String> = values.iter().map(|(name, value)| format!("{name} {value:.0}")).collect();
    format!("{:.0} ({})", values.values().sum::<f64>(), parts.join(", "))
}

struct Run<'t> {
    traffic: &'t Traffic,
    network: Network,
    nodes: Nodes,
    consumer: watch::Receiver<Tally>,
}

impl<'t> Run<'t> {
    async fn start(program: &Path, traffic: &'t Traffic, accounts: usize) -> Run<'t> {
        let (network, began) = (Network::start(traffic.servers).await, Instant::now());
        let mut nodes = Nodes::new(program, &network.directory, cores());
        nodes.start(RELAY);
        for servers in network.servers.chunks(CRAWL_MAX) {
            nodes.client("relay").ask(Crawl { servers: servers.to_vec() }, RETRY).await.expect(SURPRISE);
        }
        nodes.kill(RELAY);
        traffic.preload(accounts, &network.servers, &nodes.disk(RELAY));
        let files = std::fs::read_dir(nodes.disk(RELAY)).expect(SURPRISE);
        let each =
            files.map(|file| file.expect(SURPRISE).metadata().expect(SURPRISE).len()).sum::<u64>() / accounts as u64;
        println!("\n{accounts} known accounts: {each} bytes each on disk, loaded in {:.0?}", began.elapsed());
        for name in ALL {
            nodes.start(name);
        }
        let mut run = Run { traffic, network, consumer: network::consume(&nodes.front), nodes };
        run.network.publish(&traffic.commits, 0..traffic.servers);
        run.wait_for_both(traffic.servers).await;
        run
    }

    async fn known_accounts(&self) -> u64 {
        let hosts =
            self.nodes.client("relay").ask(Hosts { from: String::new(), count: 100 }, RETRY).await.expect(SURPRISE);
        hosts.iter().map(|host| host.accounts).sum()
    }

    async fn wait_for_consumer(&mut self, commits: usize) {
        let (mut seen, mut since) = (0, Instant::now());
        while seen < commits {
            assert!(since.elapsed() < TIMEOUT, "the consumer has {seen} of {commits} commits");
            assert_eq!(self.network.lookups.load(Ordering::Relaxed), 0, "known accounts were looked up");
            tokio::time::sleep(POLL).await;
            self.nodes.sample_heap();
            let now_seen = self.consumer.borrow().seen.len();
            if now_seen > seen {
                (seen, since) = (now_seen, Instant::now());
            }
        }
    }

    async fn wait_for_both(&mut self, commits: usize) {
        self.wait_for_consumer(commits).await;
        let (last, since) = (self.consumer.borrow().last_seq, Instant::now());
        let archive = self.nodes.client("archive");
        while let reached = archive.ask(Read::Proof { seq: 0 }, RETRY).await.expect(SURPRISE).as_of
            && reached < last
        {
            assert!(since.elapsed() < TIMEOUT, "the archive has {reached} of {last} events");
            tokio::time::sleep(POLL).await;
            self.nodes.sample_heap();
        }
    }

    /// From the servers' sockets until both the consumer and the archive have everything. Returns the processor time per commit.
    async fn measure_rate(&mut self) -> BTreeMap<&'static str, f64> {
        let (numbers, bare) = (SERVERS..self.traffic.commits.len() / 2, bare_checks());
        let (count, began, before) = (numbers.len() as f64, Instant::now(), self.nodes.processor_seconds());
        self.network.publish(&self.traffic.commits, numbers.clone());
        self.wait_for_both(numbers.end).await;
        let (per_second, mut micros) = (count / began.elapsed().as_secs_f64(), self.nodes.processor_seconds());
        for (name, used) in &mut micros {
            *used = (*used - before[name]) * 1e6 / count;
        }
        let show = |unit: &str, rate: f64, bare: f64| {
            println!("  commits per {unit}: {rate:.0}, or {:.2} of {bare:.0} bare signature checks", rate / bare);
        };
        show("second", per_second, bare.per_second);
        show("processor second", 1e6 / micros.values().sum::<f64>(), bare.per_processor_second);
        println!("  processor microseconds per commit: {}", by_process(&micros));
        micros
    }

    async fn kill_during_bursts(&mut self) {
        let commits = &self.traffic.commits;
        let (half, burst) = (commits.len() / 2, commits.len() / 2 / KILLS.len());
        for (from, name) in (half..).step_by(burst).zip(KILLS) {
            self.network.publish(commits, from..from + burst - SERVERS);
            self.wait_for_consumer(from + burst / 3).await;
            self.nodes.kill(name);
            let killed = Instant::now();
            self.nodes.start(name);
            match name {
                RELAY => _ = self.known_accounts().await,
                ARCHIVE => _ = self.nodes.client("archive").ask(Read::Proof { seq: 0 }, RETRY).await.expect(SURPRISE),
                _ => {}
            }
            let replied = matches!(name, RELAY | ARCHIVE).then(|| format!("ready after {:.1?}, ", killed.elapsed()));
            // Each server ends with a new commit, so the relay has processed the repeats once the burst is through.
            self.network.publish(commits, (0..from).step_by(101).chain(from + burst - SERVERS..from + burst));
            self.wait_for_both(from + burst).await;
            println!("  {name} killed: {}caught up after {:.1?}", replied.unwrap_or_default(), killed.elapsed());
        }
    }

    fn check(mut self) {
        println!("  peak heap in MiB: {}", by_process(&self.nodes.heap));
        for name in ALL {
            self.nodes.kill(name);
        }
        let mut archived = Tally::default();
        let scanned = Folder::open(&self.nodes.disk(ARCHIVE)).expect(SURPRISE).scan(1, None, &mut |message| {
            archived.count(&message.bytes);
            true
        });
        scanned.expect(SURPRISE);
        let mut faults = self.network.lookups.load(Ordering::Relaxed) as usize;
        println!("  lookups in the directory: {faults}");
        for (name, tally) in [("consumer", &*self.consumer.borrow()), ("archive", &archived)] {
            let missing = self.traffic.commits.len() - tally.seen.len();
            println!("  {name}: {missing} missing, {} doubled", tally.doubled);
            faults += missing + tally.doubled;
        }
        assert_eq!(faults, 0);
    }
}
