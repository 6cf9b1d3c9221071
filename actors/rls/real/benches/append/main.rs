//! Acknowledged appends a second, and their latency, beside a bare tokio program that does the least that is needed: it
//! sends each record to three programs, which append it to a file, share syncs, and answer; two answers acknowledge it.
//!
//! With the feature `s2`, the S2 at `STORMPROOF_S2` takes part too.
//!
//! Run `make bench-log`, or `cargo bench -p stormproof-logbook -- [--rounds N] [--seconds N] [--bytes N] [--writers N]`. The
//! contestants take turns.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    clippy::unwrap_used,
    reason = "a benchmark of the real world uses it, and ends at the first surprise"
)]

mod bare;
mod nodes;
#[cfg(feature = "s2")]
mod s2;

use futures_util::future::BoxFuture;
use nodes::Nodes;
use std::path::PathBuf;
use std::process::{Child, Command};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

const SIZES: [usize; 2] = [128, 4_096];
const WRITERS: [usize; 3] = [1, 16, 256];
/// Records of the first moments are not counted.
const WARM_UP: Duration = Duration::from_millis(500);

/// The measurements for one contestant, size and number of writers.
#[derive(Clone, Copy, Debug)]
struct Measured {
    per_second: f64,
    p50_ms: f64,
    p99_ms: f64,
}

fn main() {
    let args: Vec<String> = std::env::args().skip(1).filter(|arg| arg != "--bench").collect();
    match args.first().map(String::as_str) {
        Some("node") => nodes::run(&args[1..]),
        Some("file") => bare::keep(args[1].as_ref()),
        _ => {
            let only = |name, all: &[usize]| number(&args, name).map_or(all.to_vec(), |one| vec![one]);
            let (sizes, writers) = (only("--bytes", &SIZES), only("--writers", &WRITERS));
            let cases: Vec<_> = sizes.iter().flat_map(|size| writers.iter().map(|writers| (*size, *writers))).collect();
            let lasts = Duration::from_secs(number(&args, "--seconds").unwrap_or(3) as u64);
            compare(number(&args, "--rounds").unwrap_or(5), lasts, &cases);
        }
    }
}

fn number(args: &[String], name: &str) -> Option<usize> {
    let at = args.iter().position(|arg| arg == name)?;
    let value = args.get(at + 1).and_then(|value| value.parse().ok());
    Some(value.unwrap_or_else(|| panic!("write {name} NUMBER")))
}

/// A program of this benchmark, which ends with it.
struct Program(Child);

impl Program {
    fn start(args: &[String]) -> Program {
        Program(Command::new(std::env::current_exe().unwrap()).args(args).spawn().unwrap())
    }
}

impl Drop for Program {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// A new folder for the data of one contestant, on the disk of the build.
fn folder(name: &str) -> PathBuf {
    let folder = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(format!("{name}-{}", std::process::id()));
    let _ = std::fs::remove_dir_all(&folder);
    std::fs::create_dir_all(&folder).unwrap();
    folder
}

/// Appends a record, and returns when it is acknowledged.
type Append = Arc<dyn Fn(Arc<[u8]>) -> BoxFuture<'static, ()> + Send + Sync>;

/// Measures each case with all contestants, one right after the other, so that other load on the machine hits all.
fn compare(rounds: usize, lasts: Duration, cases: &[(usize, usize)]) {
    let mut all: Vec<Vec<Vec<Measured>>> = vec![Vec::new(); cases.len()];
    let mut names = Vec::new();
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build().unwrap();
    for round in 0..rounds {
        let (nodes, files) = (Nodes::start(folder("log")), Files::start(folder("bare")));
        let contestants: Vec<(&str, Append)> = runtime.block_on(async {
            let owner = Arc::new(logbook::Log::new(&nodes.cluster, 0).unwrap().open().await.unwrap());
            let sender = Arc::new(bare::Sender::connect(&files.paths).await);
            let log = move |payload| -> BoxFuture<'static, ()> { Box::pin(append_to_log(Arc::clone(&owner), payload)) };
            let bare =
                move |payload| -> BoxFuture<'static, ()> { Box::pin(append_to_files(Arc::clone(&sender), payload)) };
            vec![
                ("log", Arc::new(log) as Append),
                ("bare", Arc::new(bare)),
                #[cfg(feature = "s2")]
                ("s2", s2::connect(round).await),
            ]
        });
        names = contestants.iter().map(|(name, _)| *name).collect();
        for (&(size, writers), measured) in cases.iter().zip(&mut all) {
            measured.resize(names.len(), Vec::new());
            for turn in 0..names.len() {
                let who = (round + turn) % names.len();
                let append = Arc::clone(&contestants[who].1);
                measured[who].push(runtime.block_on(phase(size, writers, lasts, &append)));
            }
        }
        eprintln!("round {} of {rounds}", round + 1);
    }
    println!("acknowledged appends; medians of {rounds} rounds of {} s", lasts.as_secs());
    let heads: String =
        names.iter().map(|name| format!(" {:>10} {:>8} {:>8}", format!("{name} /s"), "p50 ms", "p99 ms")).collect();
    println!("{:>6} {:>8}{heads}  log/bare", "bytes", "writers");
    for ((size, writers), measured) in cases.iter().zip(&all) {
        let medians: Vec<Measured> = measured.iter().map(|one| median(one)).collect();
        let columns: String = medians
            .iter()
            .map(|one| format!(" {:>10.0} {:>8.2} {:>8.2}", one.per_second, one.p50_ms, one.p99_ms))
            .collect();
        println!("{size:>6} {writers:>8}{columns} {:>8.0}%", 100.0 * medians[0].per_second / medians[1].per_second);
    }
}

fn median(measured: &[Measured]) -> Measured {
    let middle = |value: fn(&Measured) -> f64| {
        let mut values: Vec<f64> = measured.iter().map(value).collect();
        values.sort_by(f64::total_cmp);
        values[values.len() / 2]
    };
    Measured {
        per_second: middle(|one| one.per_second),
        p50_ms: middle(|one| one.p50_ms),
        p99_ms: middle(|one| one.p99_ms),
    }
}

async fn append_to_log(owner: Arc<logbook::Owner>, payload: Arc<[u8]>) {
    owner.append(payload).await.unwrap();
}

async fn append_to_files(sender: Arc<bare::Sender>, payload: Arc<[u8]>) {
    sender.append(payload).await;
}

/// The programs of the bare contestant.
struct Files {
    paths: Vec<PathBuf>,
    _programs: Vec<Program>,
    folder: PathBuf,
}

impl Files {
    fn start(folder: PathBuf) -> Files {
        let paths: Vec<PathBuf> = (0..3).map(|file| folder.join(file.to_string())).collect();
        let start = |path: &PathBuf| Program::start(&["file".to_owned(), path.display().to_string()]);
        Files { _programs: paths.iter().map(start).collect(), paths, folder }
    }
}

impl Drop for Files {
    fn drop(&mut self) {
        self._programs.clear();
        let _ = std::fs::remove_dir_all(&self.folder);
    }
}

/// Appends records of one size with so many writers, each of which waits for its last record.
async fn phase(size: usize, writers: usize, lasts: Duration, append: &Append) -> Measured {
    let stop = Arc::new(AtomicBool::new(false));
    let counts_from = Instant::now() + WARM_UP;
    let tasks: Vec<_> = (0..writers)
        .map(|writer| {
            let (append, stop) = (Arc::clone(append), Arc::clone(&stop));
            tokio::spawn(async move {
                let (payload, mut waits) = (Arc::from(vec![writer as u8; size]), Vec::new());
                while !stop.load(Ordering::Relaxed) {
                    let began = Instant::now();
                    append(Arc::clone(&payload)).await;
                    if began >= counts_from {
                        waits.push(began.elapsed());
                    }
                }
                waits
            })
        })
        .collect();
    tokio::time::sleep(WARM_UP + lasts).await;
    stop.store(true, Ordering::Relaxed);
    let mut waits: Vec<Duration> = Vec::new();
    for task in tasks {
        waits.extend(task.await.unwrap());
    }
    waits.sort();
    let at = |part: usize| waits[waits.len() * part / 100].as_secs_f64() * 1e3;
    Measured { per_second: waits.len() as f64 / lasts.as_secs_f64(), p50_ms: at(50), p99_ms: at(99) }
}
