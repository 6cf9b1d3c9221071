//! The commands that print and trim the primary's ledger, and a long outage of the primary.

use crate::running::Running;
use std::fmt::Write;
use std::fs::{self, File};
use std::io::{BufRead, BufReader};
use std::ops::Range;
use std::process::Stdio;
use std::time::{Duration, Instant};

const NODES: &[&str] = &["edge-0", "primary-0"];
const SETTINGS: &str = "[settings.edge]\ndrain_every = '50ms'\nsubmit_first = '100ms'\n";
/// An outage has this many kills of the edge, and the delivery after it as many of either node.
const KILLS: usize = 4;
/// With fewer records, the time of a start is only noise.
const MEASURED_FROM: usize = 100_000;

#[test]
fn the_ledger_is_printed_and_trimmed() {
    let setup = Running::start("ledger", NODES, &format!("{SETTINGS}[settings.primary]\nscan_records = 2\n"));
    let ids = setup.expect("edge put one two th\nree", 0, "");
    await_delivered(&setup, 3);
    let all = setup.expect("edge ledger", 0, &format!(" {} th\\nree\n", ids.lines().last().unwrap()));
    let lines = Vec::from_iter(all.split_inclusive('\n'));
    assert_eq!(setup.expect("edge ledger --from 2 --limit 1", 0, ""), lines[1]);
    setup.expect("edge trim --before 4", 5, "ends before LSN 4");
    setup.expect("edge trim --before 3", 0, "begins at LSN 3");
    assert_eq!(setup.expect("edge ledger", 0, ""), lines[2]);
    setup.expect("edge ledger --from 1", 0, "LSN 1 to 2 are trimmed");
    setup.expect("edge ledger --json", 0, "\"lsn\":3");
    setup.expect(&format!("edge status {}", ids.trim().replace('\n', " ")), 0, "");
    setup.expect("cluster kill primary-0", 0, "");
    setup.expect("edge status 0000000000000007", 1, "0000000000000007 unknown");
}

/// `make kills` is the long form. `STORMPROOF_RUN_IN` names the folder for the data, in which each record takes one sync.
#[test]
fn an_offline_edge_delivers_each_record_once_and_the_primary_starts_as_fast_with_ten_times_as_many() {
    let records = std::env::var("STORMPROOF_EDGE_RECORDS").map_or(200, |count| count.parse().unwrap());
    let setup = Running::start("outage", NODES, &format!("{SETTINGS}records_max = {records}\n"));
    let total = records / 10 + records;
    if records < MEASURED_FROM {
        outage(&setup, &(0..records));
        return assert_each_once(&setup, records);
    }
    let [small, large] = [0..records / 10, records / 10..total].map(|numbers| {
        outage(&setup, &numbers);
        measure_start(&setup, "primary-0", numbers.end)
    });
    assert_each_once(&setup, total);
    assert!(large.peak_kib <= 2 * small.peak_kib, "the memory grew from {small:?} to {large:?}");
    assert!(large.processor <= 2 * small.processor, "the processor time grew from {small:?} to {large:?}");
    assert!(large.wall <= 2 * small.wall, "the wall time grew from {small:?} to {large:?}");
}

fn assert_each_once(setup: &Running, total: usize) {
    let printed = setup.expect("edge ledger", 0, "");
    let mut numbers: Vec<usize> =
        printed.lines().map(|line| line.rsplit(' ').next().unwrap().parse().unwrap()).collect();
    numbers.sort_unstable();
    assert!(numbers.into_iter().eq(0..total), "each record is in the ledger once");
}

/// Hands the records in while the primary is down, and then has them delivered.
fn outage(setup: &Running, numbers: &Range<usize>) {
    setup.expect("cluster kill primary-0", 0, "");
    let part = numbers.len().div_ceil(KILLS);
    for first in numbers.clone().step_by(part) {
        let mut lines = String::new();
        for number in first..numbers.end.min(first + part) {
            writeln!(lines, "{number:0100}").unwrap();
        }
        let input = setup.folder.join("input");
        fs::write(&input, lines).unwrap();
        let mut put = setup.command(&["edge", "put", "--deadline", "120"]);
        let mut put = put.stdin(File::open(input).unwrap()).stdout(Stdio::null()).spawn().unwrap();
        std::thread::sleep(Duration::from_millis(200));
        restart(setup, "edge-0");
        assert!(put.wait().unwrap().success());
    }
    if numbers.len() >= MEASURED_FROM / 10 {
        measure_start(setup, "edge-0", numbers.len());
    }
    setup.expect("cluster up primary-0", 0, "");
    for (first, node) in numbers.clone().step_by(part).zip(NODES.iter().cycle()) {
        await_delivered(setup, first + part / 2);
        restart(setup, node);
    }
    await_delivered(setup, numbers.end);
}

fn restart(setup: &Running, node: &str) {
    setup.check(&["cluster", "kill", node], 0);
    setup.check(&["cluster", "up", node], 0);
}

fn await_delivered(setup: &Running, count: usize) {
    let began = Instant::now();
    loop {
        let status = setup.expect("edge status", 0, "");
        if status.split_whitespace().last().unwrap().parse().is_ok_and(|delivered: usize| delivered >= count) {
            return;
        }
        assert!(began.elapsed() < Duration::from_secs(60 + count as u64 / 1_000), "{status}");
        std::thread::sleep(Duration::from_millis(200));
    }
}

/// The cost of a node's start, up to the end of its recovery.
#[derive(Clone, Copy, Debug)]
struct Start {
    wall: Duration,
    processor: Duration,
    peak_kib: u64,
}

impl Start {
    fn least(self, other: Start) -> Start {
        Start {
            wall: self.wall.min(other.wall),
            processor: self.processor.min(other.processor),
            peak_kib: self.peak_kib.min(other.peak_kib),
        }
    }
}

/// Returns the least cost of several starts, because other programs can only add to it.
fn measure_start(setup: &Running, node: &str, records: usize) -> Start {
    setup.check(&["cluster", "kill", node], 0);
    let starts = (0..15).map(|_| {
        let (output, writer) = std::io::pipe().unwrap();
        let began = Instant::now();
        let mut child = (setup.command(&["node", "--node", node]).env("RUST_LOG", "debug"))
            .stdout(writer.try_clone().unwrap())
            .stderr(writer)
            .spawn()
            .unwrap();
        assert!(BufReader::new(&output).lines().any(|line| line.unwrap().contains("custody.recovered")));
        let (wall, processor) = (began.elapsed(), processor_time(child.id()));
        let status = fs::read_to_string(format!("/proc/{}/status", child.id())).unwrap();
        child.kill().unwrap();
        child.wait().unwrap();
        let peak = status.split_whitespace().skip_while(|word| *word != "VmHWM:").nth(1);
        Start { wall, processor, peak_kib: peak.unwrap().parse().unwrap() }
    });
    let shortest = starts.reduce(Start::least).unwrap();
    println!("{node} with {records} records: {shortest:.1?}");
    setup.check(&["cluster", "up", node], 0);
    shortest
}

/// Adds up the running time of a process's threads. `schedstat` has it in nanoseconds, and `stat` only in ticks of 10 ms.
fn processor_time(pid: u32) -> Duration {
    let threads = fs::read_dir(format!("/proc/{pid}/task")).unwrap();
    let counters = threads.filter_map(|thread| fs::read_to_string(thread.ok()?.path().join("schedstat")).ok());
    counters.map(|line| Duration::from_nanos(line.split(' ').next().unwrap().parse().unwrap())).sum()
}

#[test]
fn a_real_edge_keeps_its_uplink_up_and_an_old_recording_keeps_its_settings() {
    use stormproof::node::{Cluster, recordings};
    let setup = Running::prepare("real-defaults", NODES, "");
    let (file, catalog) = (setup.folder.join("cluster.toml"), scenarios::services());
    let settings = |cluster: Cluster| ["down", "records_max"].map(|name| cluster.setting("edge", name).unwrap());
    assert_eq!(settings(Cluster::load(&file, &catalog).unwrap()), [0, 1_000_000]);
    let label = format!("edge-0/uplink\n{}", std::fs::read_to_string(&file).unwrap());
    assert_eq!(settings(recordings::subject(&label, &catalog).unwrap().0), [1_000_000_000, 4_096]);
}
