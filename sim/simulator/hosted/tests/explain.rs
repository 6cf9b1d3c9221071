//! The explanation of a failure names the planted line of an async program. Tracing starts this program again.

#![cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "hosted programs use the standard library")]
#![allow(clippy::unwrap_used, reason = "these are tests")]

use component::oracle::Violation;
use component::{Oracle, facts};
use contract::Observed;
use explain::locate::tracee;
use explain::locate::tracee::Variant;
use explain::{Report, Tracee, story};
use facade::hosted::Sim;
use scenario::{Drawn, Registry, Scenario, run};
use std::cell::LazyCell;
use std::collections::BTreeSet;
use std::hint::black_box;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::fs::{File, OpenOptions};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Mutex;
use tokio::time::{sleep, timeout};

/// Tells a traced process which run it repeats.
const SEED: &str = "EXPLAINED_SEED";

#[test]
fn a_retry_that_is_booked_again() {
    let sim = shop(|| serve(Bug::BooksAgain)).with("network = { latency = \"1ms..400ms\" }");
    let story = check(&sim, "once/O1", Bug::BooksAgain, "deposit");
    let stated = format!("at tests/explain.rs:{} in deposit\n", line("tracing::info!(fact = \"shop.booked\""));
    assert!(story.contains(&stated) && story.contains("shop-0/main wakes up"), "{story}");
}

#[test]
fn an_answer_before_the_sync() {
    check(&shop(|| serve(Bug::SkipsSync)).with(&often("power_loss")), "once/O2", Bug::SkipsSync, "append");
}

#[test]
fn a_handler_that_is_cancelled_at_an_await() {
    // Finding a place takes several failing seeds, so many writes outlast the timeout, and crashes leave time to retry.
    let sim = shop(|| serve(Bug::Cancels)).with("disk = { write = \"100ms..350ms\" }").with("swarm.preempt = false");
    let sim = sim.with("[[fault]]\nkind = \"process_crash\"\nevery = \"1s..2s\"");
    check(&sim, "once/O3", Bug::Cancels, "answer");
}

#[test]
fn a_panic_is_the_failure_of_a_program() {
    let sim = Sim::new().servers("idle", 1, || ()).client("payer", || async { panic!("no money") });
    let (registry, scenario) = parse(&sim);
    let report = Report::without_passing(&scenario, &registry, &drawn(&scenario, 0));
    assert!(report.sentence.starts_with("Panicked: the program of payer-0/main failed"), "{}", report.sentence);
}

#[test]
fn a_traced_process_that_a_forced_condition_sends_into_a_loop_is_replaced() {
    let sim = Sim::new().servers("counter", 3, count).client("idle", || async { Ok(()) });
    let (registry, scenario) = parse(&sim);
    let tracee = tracee(&scenario, &registry, || 0);
    let Ok(program) = tracee.program().inspect_err(untraceable) else { return };
    let (mut lab, limit) = (tracee.lab(&program), Duration::from_millis(100));
    let statements: BTreeSet<u64> = tracee.statements(&program).unwrap().iter().map(|it| it.at).collect();
    assert_eq!(lab.reached(Variant::Own, &statements).as_ref(), Some(&statements));
    let conditions = tracee.conditions(&program).unwrap();
    let ends = conditions.iter().rfind(|it| it.lines[0].line == line("while black_box(n)")).unwrap();
    let ended = [true, false].map(|holds| lab.forced((ends, holds), Variant::Own, u64::MAX, limit).is_some());
    assert_ne!(ended[0], ended[1], "it loops if forced one way, and only then");
    assert_eq!(lab.plain(Variant::Own, u64::MAX).unwrap().signature, None);
}

fn count() {
    let mut n = 0_u64;
    while black_box(n) < 3 {
        n += 1;
    }
}

/// Explains the first run that breaks `invariant`, and returns the story. Its first place must be the line that tests for
/// `bug`, in `function`. The run is not shrunk, which would take longer than all the rest.
fn check(sim: &Sim, invariant: &str, bug: Bug, function: &str) -> String {
    let (registry, scenario) = parse(sim);
    let fails = |seed: &u64| {
        let ended = scenario::run::conclude(scenario.checked_engine(&registry, &drawn(&scenario, *seed))).ended();
        scenario.finish(*seed, ended).verdict.signature().is_some_and(|it| it.starts_with(invariant))
    };
    let seed = LazyCell::new(|| (0..200).find(fails).expect("the bug is found"));
    let tracee = tracee(&scenario, &registry, || *seed);
    let report = Report::without_passing(&scenario, &registry, &drawn(&scenario, *seed)).with_spots(Some(&tracee));
    let story = story::text(&report);
    if report.untraced.is_none() || tracee.program().inspect_err(untraceable).is_ok() {
        let planted = line(&format!("= Bug::{bug:?} {{"));
        let first = report.spots.first().map(|it| (it.place.line, &*it.place.function, it.ran.contains(&planted)));
        assert_eq!(first, Some((planted, function, true)), "{story}");
    }
    story
}

/// The traced process of the running test. In that process, this carries out the orders and does not return.
fn tracee(scenario: &Scenario, registry: &Registry, seed: impl FnOnce() -> u64) -> Tracee {
    if tracee::is_asked() {
        tracee::act(scenario, registry, &drawn(scenario, std::env::var(SEED).unwrap().parse().unwrap())).unwrap();
        std::process::exit(0);
    }
    Tracee::of_test(std::thread::current().name().unwrap(), (SEED, seed().to_string())).unwrap().untimed()
}

/// Skips the test if `ptrace` is forbidden, and fails it on any other error.
fn untraceable(why: &io::Error) {
    assert!(why.to_string().starts_with("this machine"), "{why}");
    skip::because(why);
}

/// The number of the last line that has this text.
fn line(text: &str) -> u32 {
    (1..).zip(include_str!("explain.rs").lines()).filter(|(_, line)| line.contains(text)).last().unwrap().0
}

fn parse(sim: &Sim) -> (Registry, Scenario) {
    let registry = sim.registry();
    let scenario = Scenario::parse("test.toml", &sim.scenario(), &registry).unwrap_or_else(|error| panic!("{error}"));
    (registry, scenario)
}

fn drawn(scenario: &Scenario, seed: u64) -> Drawn {
    scenario.draw(seed, run::Keep::ALL.trace, true).unwrap()
}

fn shop<F, R>(server: F) -> Sim
where
    F: Fn() -> R + Copy + 'static,
    R: Future<Output = hosted::Result>,
{
    Sim::new().server("shop", server).client("payer", pay).oracle::<Once>().with("limits = { safety = \"5s\" }")
}

/// A fault that strikes in most of these short runs.
fn often(kind: &str) -> String {
    format!("[[fault]]\nkind = {kind:?}\nevery = \"200ms..1s\"")
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Bug {
    BooksAgain,
    SkipsSync,
    Cancels,
}

struct Ledger {
    file: File,
    keys: BTreeSet<u64>,
}

/// A key and its checksum, which a torn write does not pass.
fn record(key: u64) -> Vec<u8> {
    [key.to_le_bytes(), (!key).wrapping_mul(0x9e37_79b9_7f4a_7c15).to_le_bytes()].concat()
}

async fn open() -> io::Result<Ledger> {
    let mut file = OpenOptions::new().read(true).append(true).create(true).open("ledger").await?;
    let mut bytes = Vec::new();
    file.read_to_end(&mut bytes).await?;
    let key = |bytes: &[u8]| Some(u64::from_le_bytes(*bytes.first_chunk()?)).filter(|key| record(*key) == bytes);
    let keys: Vec<u64> = bytes.chunks(16).map_while(key).collect();
    file.set_len(16 * keys.len() as u64).await?;
    file.sync_all().await?;
    File::open(".").await?.sync_all().await?;
    tracing::info!(fact = "shop.opened", ?keys);
    Ok(Ledger { file, keys: keys.into_iter().collect() })
}

async fn serve(bug: Bug) -> hosted::Result {
    let ledger = Arc::new(Mutex::new(open().await?));
    let listener = TcpListener::bind("0.0.0.0:80").await?;
    loop {
        let (stream, _) = listener.accept().await?;
        tokio::spawn(answer(stream, Arc::clone(&ledger), black_box(bug)));
    }
}

async fn answer(mut stream: TcpStream, ledger: Arc<Mutex<Ledger>>, bug: Bug) -> io::Result<()> {
    let key = stream.read_u64().await?;
    let booking = deposit(&ledger, key, bug);
    if bug == Bug::Cancels {
        timeout(Duration::from_millis(300), booking).await??;
    } else {
        booking.await?;
    }
    stream.write_u8(1).await
}

async fn deposit(ledger: &Mutex<Ledger>, key: u64, bug: Bug) -> io::Result<()> {
    let mut ledger = ledger.lock().await;
    if !ledger.keys.contains(&key) || bug == Bug::BooksAgain {
        append(&mut ledger.file, key, bug).await?;
        ledger.keys.insert(key);
        tracing::info!(fact = "shop.booked", key);
    }
    Ok(())
}

async fn append(file: &mut File, key: u64, bug: Bug) -> io::Result<()> {
    file.write_all(&record(key)).await?;
    file.flush().await?;
    if bug != Bug::SkipsSync {
        file.sync_data().await?;
    }
    Ok(())
}

async fn pay() -> hosted::Result {
    for key in 0..4 {
        while !matches!(timeout(Duration::from_secs(1), ask(key)).await, Ok(Ok(_))) {
            sleep(Duration::from_millis(200)).await;
        }
        tracing::info!(fact = "shop.paid", key);
        sleep(Duration::from_millis(300)).await;
    }
    Ok(())
}

async fn ask(key: u64) -> io::Result<u8> {
    let mut stream = TcpStream::connect("shop:80").await?;
    stream.write_u64(key).await?;
    stream.read_u8().await
}

facts! {
    enum Fact {
        Opened { keys: Vec<u64> } = "shop.opened",
        Booked { key: u64 } = "shop.booked",
        Paid { key: u64 } = "shop.paid",
    }
}

#[derive(Clone, Default)]
struct Once(BTreeSet<u64>);

impl Oracle for Once {
    type Fact = Fact;
    const NAME: &'static str = "once";
    const ABOUT: &'static str = "a deposit is booked once, and stays";
    const INVARIANTS: &'static [&'static str] = &["O1", "O2", "O3", "O4", Violation::MARKS];

    fn see(&mut self, fact: Fact, _: &Observed) -> Result<(), Violation> {
        match fact {
            Fact::Booked { key } if self.0.insert(key) => Ok(()),
            Fact::Booked { key } => Err(Self::broken("O1", "a deposit was booked twice", format!("key {key}"))),
            Fact::Paid { key } if self.0.contains(&key) => Ok(()),
            Fact::Paid { key } => Err(Self::broken("O4", "a deposit was paid but not booked", format!("key {key}"))),
            Fact::Opened { keys } => {
                let before = std::mem::replace(&mut self.0, keys.iter().copied().collect());
                match before.difference(&self.0).next() {
                    Some(key) => Err(Self::broken("O2", "a start forgot a deposit", format!("key {key}"))),
                    None if keys.len() == self.0.len() => Ok(()),
                    None => Err(Self::broken("O3", "the ledger has a deposit twice", format!("{keys:?}"))),
                }
            }
        }
    }
}
