//! Runs a replicated log as operators do, and kills its bookies and log processes while clients append: nothing that was
//! acknowledged is lost, nothing is repeated, and the order has no gaps. `make kills` is the long form.

use crate::running::Running;
use std::collections::BTreeMap;
use std::io::Write;
use std::process::Stdio;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use stormproof_systems::rls;
use stormproof_systems::rls::real::blocking::{Log, Owner};

/// The nodes that are killed; the routing service stays.
const VICTIMS: [&str; 6] = ["bookie-0", "bookie-1", "bookie-2", "bookie-3", "rls-0", "rls-1"];
/// Nothing takes longer unless it hangs.
const TIMEOUT: Duration = Duration::from_secs(60);
/// Threads that append.
const WRITERS: usize = 8;

fn start(test: &str) -> Running {
    // Short ledgers, so that kills also hit changes from one to the next.
    let settings = "[settings.rls]\nledger_records = 2000\npatience = \"300ms\"\n";
    Running::start(test, &[&["rcs-0"], &VICTIMS[..]].concat(), settings)
}

#[test]
fn commands_append_read_trim_and_show_a_log() {
    let setup = start("log-commands");
    let lines: String = (1..=5_000).map(|number| format!("line {number}\n")).collect();
    assert_eq!(setup.feed(&["log", "append"], &lines, 0), "5000 records, the last at LSN 5000\n");
    assert_eq!(setup.check(&["log", "append", "--json", "a", "b"], 0), "{\"lsn\":5001}\n{\"lsn\":5002}\n");
    let numbered: String = (1..=5_000).map(|number| format!("{number}\tline {number}\n")).collect();
    assert_eq!(setup.check(&["log", "read"], 0), numbered + "5001\ta\n5002\tb\n");
    assert_eq!(setup.check(&["log", "read", "--from", "5002", "--json"], 0), "{\"lsn\":5002,\"record\":\"b\"}\n");
    let status = setup.check(&["log", "status"], 0);
    assert!(status.contains(" 5003 ") && status.contains("rls-"), "{status}");
    setup.check(&["log", "trim", "4500"], 0);
    let began = Instant::now();
    let first = loop {
        let status: serde_json::Value = serde_json::from_str(&setup.check(&["log", "status", "--json"], 0)).unwrap();
        match status["logs"][0]["first"].as_u64().unwrap() {
            1 => assert!(began.elapsed() < TIMEOUT, "the first ledgers are removed"),
            first => break first,
        }
    };
    assert!(first <= 4_500, "LSN 4500 is still needed");
    // The process that served the log before may still show removed records for a moment.
    let error = loop {
        let read = setup.command(&["log", "read", "--from", "1"]).output().unwrap();
        match read.status.code() {
            Some(0) => assert!(began.elapsed() < TIMEOUT, "nobody reads what is removed"),
            code => break (code, String::from_utf8(read.stderr).unwrap()),
        }
    };
    assert!(error.0 == Some(5) && error.1.contains(&format!("begins with LSN {first}")), "{error:?}");
}

#[test]
fn an_idle_log_survives_the_replacement_of_every_bookie() {
    let bookies = &VICTIMS[..3];
    let settings = "[settings.rls]\nledger_records = 100\npatience = \"300ms\"\nlook_every = \"50ms\"\n";
    let setup = Running::start("log-replace", &[&["rcs-0", "rls-0"], bookies].concat(), settings);
    // A closed ledger, and an open one that is too long to be carried over.
    setup.feed(&["log", "append"], &"closed\n".repeat(100), 0);
    setup.feed(&["log", "append"], &"open\n".repeat(90), 0);
    let records = setup.check(&["log", "read"], 0);
    for bookie in bookies {
        let verdict = setup.check(&["log", "copies", "--wait", "--deadline", "60"], 0);
        assert_eq!(verdict, "every record has 3 copies: one bookie may be replaced now\n");
        setup.check(&["cluster", "kill", "rls-0", bookie], 0);
        std::fs::remove_dir_all(setup.folder.join("data").join(bookie)).unwrap();
        setup.check(&["cluster", "replace", bookie], 0);
        let report: serde_json::Value = serde_json::from_str(&setup.check(&["log", "copies", "--json"], 1)).unwrap();
        let (shortfall, others) = (&report["under_replicated"][0], bookies.iter().filter(|other| *other != bookie));
        assert_eq!(shortfall["first"], 1, "{report}");
        assert_eq!(shortfall["bookies"], serde_json::json!(others.collect::<Vec<_>>()));
        setup.check(&["cluster", "up", "rls-0", bookie], 0);
    }
    assert_eq!(setup.check(&["log", "read"], 0), records);
}

#[test]
fn a_long_list_of_ledgers_takes_appends_and_trims_after_a_restart() {
    let settings = "[settings.rls]\nledger_records = 4\nwindow = 1\n[settings.rcs]\nanswer_bytes = 16384\n";
    let setup = Running::start("log-full", &[&["rcs-0"], &VICTIMS[..]].concat(), settings);
    let is_reported = || {
        let text = |node| std::fs::read_to_string(setup.folder.join("data").join(node).join("node.log")).unwrap();
        ["rls-0", "rls-1"].map(text).concat().contains("the list of ledgers is full")
    };
    let mut command = setup.command(&["log", "append", "--json", "--deadline", "60"]);
    let acks = setup.folder.join("acks");
    let mut writer = command.stdin(Stdio::piped()).stdout(std::fs::File::create(&acks).unwrap()).spawn().unwrap();
    let began = Instant::now();
    while !is_reported() {
        assert!(began.elapsed() < TIMEOUT, "the list fills up");
        writer.stdin.as_mut().unwrap().write_all(b"a\nb\nc\nd\n").unwrap();
        std::thread::sleep(Duration::from_millis(5));
    }
    writer.kill().unwrap();
    writer.wait().unwrap();
    let last_d = (std::fs::read_to_string(acks).unwrap().lines().count() / 4 * 4).to_string();
    setup.check(&["cluster", "restart", "rls-0", "rls-1"], 0);
    setup.check(&["log", "append", "more", "--deadline", "60"], 0);
    setup.check(&["log", "copies", "--wait", "--deadline", "60"], 0);
    setup.check(&["log", "trim", &last_d, "--deadline", "60"], 0);
    let read = setup.check(&["log", "read", "--from", &last_d], 0);
    assert!(read.starts_with(&format!("{last_d}\td\n")) && read.ends_with("\tmore\n"), "{read}");
}

#[test]
fn readers_notice_a_restore_and_commands_spare_the_log_of_a_service() {
    let setup = Running::start("log-restore", &[&["rcs-0", "rls-0"], &VICTIMS[..3]].concat(), "");
    let while_down = |verb| {
        setup.check(&["cluster", "down"], 0);
        setup.check(&["cluster", verb, "monday"], 0);
        setup.check(&["cluster", "up"], 0);
    };
    let log = log(&setup);
    log.open().unwrap().append("kept").unwrap();
    let mut tail = log.tail(1);
    assert_eq!(tail.next().unwrap().unwrap().len(), 1);
    while_down("backup");
    setup.check(&["log", "append", "foreign", "--deadline", "60"], 5);
    setup.check(&["log", "append", "lost", "--force", "--deadline", "60"], 0);
    assert_eq!(&*tail.next().unwrap().unwrap()[0].payload, b"lost");
    while_down("restore");
    assert_eq!(tail.next(), Some(Err(rls::real::Error::Replaced)));
    setup.check(&["log", "read", "--from", "3", "--epoch", &tail.epoch().unwrap().to_string()], 5);
    setup.check(&["log", "append", "foreign", "--deadline", "60"], 5);
    assert_eq!(setup.check(&["log", "read"], 0), "1\tkept\n");
}

fn log(setup: &Running) -> Log {
    Log::new(&rls::real::Cluster::read(setup.folder.join("cluster.toml")).unwrap(), 0, TIMEOUT).unwrap()
}

/// Appends until it is stopped; returns the LSN of each record.
fn append(writer: usize, owner: &Owner, stop: &AtomicBool) -> BTreeMap<u64, String> {
    let mut acknowledged = BTreeMap::new();
    for number in 0.. {
        let record = format!("{writer} {number}");
        let lsn = owner.append(&record).unwrap();
        assert_eq!(acknowledged.insert(lsn, record), None, "two records at LSN {lsn}");
        if stop.load(Ordering::Relaxed) {
            break;
        }
    }
    acknowledged
}

/// Kills some nodes at once, and starts them again after a while.
fn kill_some(setup: &Running, random: u64) -> usize {
    let victims: Vec<&str> =
        VICTIMS.into_iter().enumerate().filter(|(n, _)| random >> n & 3 == 0).map(|it| it.1).collect();
    if victims.is_empty() {
        return 0;
    }
    setup.check(&[&["cluster", "kill"], &victims[..]].concat(), 0);
    std::thread::sleep(Duration::from_millis(random >> 32 & 511));
    setup.check(&[&["cluster", "up"], &victims[..]].concat(), 0);
    victims.len()
}

#[test]
fn kills_lose_and_repeat_nothing() {
    let least = std::env::var("STORMPROOF_LOG_KILLS").map_or(10, |kills| kills.parse().unwrap());
    let setup = start("log-kills");
    let (log, mut random) = (log(&setup), u64::from(std::process::id()));
    let (mut acknowledged, mut kills, mut owners) = (BTreeMap::new(), 0, 0);
    while kills < least {
        // The program that appends is replaced now and then, too.
        owners += 1;
        let (owner, stop) = (Arc::new(log.open().unwrap()), Arc::new(AtomicBool::new(false)));
        let start = |number: usize| {
            let (owner, stop) = (Arc::clone(&owner), Arc::clone(&stop));
            std::thread::spawn(move || append(WRITERS * owners + number, &owner, &stop))
        };
        let writers: Vec<_> = (0..WRITERS).map(start).collect();
        for _ in 0..5 {
            // The numbers of a well-known linear congruential generator; its high bits are the better ones.
            random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            kills += kill_some(&setup, random >> 16);
        }
        stop.store(true, Ordering::Relaxed);
        for writer in writers {
            acknowledged.append(&mut writer.join().unwrap());
        }
    }
    let count = acknowledged.len() as u64;
    assert!(acknowledged.keys().copied().eq(1..=count), "the order has a gap, or a record that nobody appended");
    let read = setup.check(&["log", "read"], 0);
    let expected: String = acknowledged.iter().map(|(lsn, record)| format!("{lsn}\t{record}\n")).collect();
    assert!(read == expected, "the log has other records than were acknowledged");
    println!("{kills} kills, {owners} owners, {count} records: none lost, none repeated, no gap");
}
