//! Measures how many acknowledged events per second the workspace takes, compared with the disk's own fsync rate and
//! with SQLite doing the same: `make bench-workspace`.
//!
//! Everything is measured in one run, in alternating rounds, so that a disk that slows down affects all contestants
//! alike. Workspace and SQLite get the same events from the same number of threads, and acknowledge an event only when
//! it is durable: SQLite runs in WAL mode with `synchronous = FULL`.
//!
//! | contestant | what it does for each event or batch |
//! |---|---|
//! | fsync | appends a line of the same length to a file and syncs it: what the disk can do one at a time |
//! | workspace | `Workspace::append` of one event; threads share syncs |
//! | sqlite | one transaction per event; threads take turns on SQLite's single writer |
//! | sqlite, batches | the workspace's own group commit in front of SQLite, one transaction per batch |
//!
//! On a virtual machine an idle CPU may wake up late after disk I/O. Then one thread syncs more slowly than a busy
//! machine would, and ratios to `fsync` exceed the number of threads. The ratios to SQLite compare like with like.
//!
//! `STORMPROOF_BENCH_DIR` selects the disk; the default is the temporary directory. Ratios are medians over rounds.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    clippy::unwrap_used,
    reason = "a benchmark reads the clock, and fails by panicking"
)]

use local::group::Group;
use local::{NewEvent, Workspace};
use rusqlite::{Connection, params};
use std::fs::{File, OpenOptions};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::time::{Duration, Instant};

const THREADS: [usize; 3] = [1, 8, 64];
const ROUNDS: usize = 60;
/// How long each contestant runs in each round.
const SPAN: Duration = Duration::from_millis(100);
const PAYLOAD: &str = r#"{"from":"alice","to":"bob","sum":12345,"memo":"one hundred bytes or so, as an event has"}"#;

fn main() {
    let parent = std::env::var_os("STORMPROOF_BENCH_DIR").map_or_else(std::env::temp_dir, PathBuf::from);
    std::fs::create_dir_all(&parent).unwrap();
    let folder = tempfile::tempdir_in(parent).unwrap();
    println!("events of {} bytes, rounds of {SPAN:?}, medians of {ROUNDS}; acknowledged events a second", line().len());
    println!("ratios of the workspace to the others: median over rounds (and quartiles)");
    let heads = ["fsync", "workspace", "sqlite", "batches"].map(|head| format!("{head:>9}")).join("  ");
    let ratios = ["to fsync", "to sqlite", "to sqlite, batches"].map(|head| format!("{head:>24}")).join("  ");
    println!("threads  {heads}  {ratios}");
    for threads in THREADS {
        compare(folder.path(), threads);
    }
}

fn compare(folder: &Path, threads: usize) {
    let file = OpenOptions::new().create(true).append(true).open(folder.join("lines")).unwrap();
    let workspace = Workspace::init(&folder.join(format!("w{threads}"))).unwrap();
    let sqlite = |name: &str| Mutex::new(Sqlite::new(&folder.join(format!("{name}{threads}.sqlite"))));
    let (alone, batched, group) = (sqlite("one"), sqlite("batches"), Group::default());
    let mut rates: [Vec<f64>; 4] = Default::default();
    for round in 0..=ROUNDS {
        let measured = [
            rate(1, &|| sync_a_line(&file)),
            rate(threads, &|| assert!(workspace.append(&[event()]).is_ok())),
            rate(threads, &|| alone.lock().unwrap().insert(&[event()])),
            rate(threads, &|| insert_together(&group, &batched)),
        ];
        // The first round warms up: it creates files and fills caches.
        if round > 0 {
            for (all, rate) in rates.iter_mut().zip(measured) {
                all.push(rate);
            }
        }
    }
    let [sync, ours, one, batch] = rates.each_ref().map(|rates| median(rates.clone()));
    let ratio = |other: &[f64]| {
        let mut ratios: Vec<f64> = rates[1].iter().zip(other).map(|(ours, other)| ours / other).collect();
        ratios.sort_by(f64::total_cmp);
        let at = |quarter: usize| ratios[quarter * (ratios.len() - 1) / 4];
        format!("{:.2} ({:.2} .. {:.2})", at(2), at(1), at(3))
    };
    let [to_sync, to_one, to_batch] = [&rates[0], &rates[2], &rates[3]].map(|other| ratio(other));
    println!(
        "{threads:>7}  {sync:>9.0}  {ours:>9.0}  {one:>9.0}  {batch:>9.0}  {to_sync:>24}  {to_one:>24}  {to_batch:>24}"
    );
}

/// Calls of `work` per second, from that many threads.
fn rate(threads: usize, work: &(dyn Fn() + Sync)) -> f64 {
    let start = Instant::now();
    let done: u64 = std::thread::scope(|scope| {
        let worker = || {
            let mut done = 0;
            while start.elapsed() < SPAN {
                work();
                done += 1;
            }
            done
        };
        let workers: Vec<_> = (0..threads).map(|_| scope.spawn(worker)).collect();
        workers.into_iter().map(|worker| worker.join().unwrap()).sum::<u64>()
    });
    done as f64 / start.elapsed().as_secs_f64()
}

fn event() -> NewEvent {
    NewEvent { domain: "tx".to_owned(), key: "order-7".to_owned(), payload: PAYLOAD.to_owned() }
}

/// A line as long as one of the ledger.
fn line() -> Vec<u8> {
    let mut line = Vec::new();
    ::workspace::ledger::line::write(&event(), 100_000, 1_700_000_000_000, (1, 8), &mut line).unwrap();
    line
}

fn sync_a_line(mut file: &File) {
    file.write_all(&line()).unwrap();
    file.sync_all().unwrap();
}

fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    values[values.len() / 2]
}

/// A table in WAL mode whose commits are durable.
struct Sqlite(Connection);

impl Sqlite {
    fn new(path: &Path) -> Sqlite {
        let connection = Connection::open(path).unwrap();
        connection.execute_batch("PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL;").unwrap();
        let table = "CREATE TABLE events (id INTEGER PRIMARY KEY, domain TEXT, at INTEGER, key TEXT, payload TEXT)";
        connection.execute(table, []).unwrap();
        Sqlite(connection)
    }

    fn insert<'e>(&mut self, events: impl IntoIterator<Item = &'e NewEvent>) {
        let transaction = self.0.transaction().unwrap();
        {
            let sql = "INSERT INTO events (domain, at, key, payload) VALUES (?, ?, ?, ?)";
            let mut row = transaction.prepare_cached(sql).unwrap();
            for event in events {
                row.execute(params![event.domain, 1_700_000_000_000_i64, event.key, event.payload]).unwrap();
            }
        }
        transaction.commit().unwrap();
    }
}

/// Adds an event to SQLite through the workspace's own group commit.
fn insert_together(group: &Group<NewEvent, ()>, sqlite: &Mutex<Sqlite>) {
    let lead = || {
        let batch = group.take(|_| true);
        sqlite.lock().unwrap().insert(batch.iter().map(|waiting| &waiting.job));
        for waiting in batch {
            waiting.end(());
        }
    };
    group.join(event(), lead).unwrap();
}
