//! Reads the formats that are new in 1ecfe18 and 0.2.0, where a transcript cannot.

use super::libraries::{RETRY, client_of};
use super::sandbox::Sandbox;
use super::{FIFTH, FIXTURES, THIRD, TIMEOUT, files, transcript};
use contract::codec;
use edge::cursor::{Cursor, Follow, Followed};
use host::disk_fill::SmallDisk;
use runner::cover;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::{MetadataExt, symlink};
use std::time::{Duration, Instant};
use territory::entry::Entry;
use territory::planted::Planted;
use territory::state::State;

fn bytes(file: &str) -> Vec<u8> {
    fs::read(format!("{FIXTURES}/{THIRD}/{file}")).unwrap()
}

fn text(file: &str) -> String {
    String::from_utf8(bytes(file)).unwrap()
}

/// The payload in a line of `log read --json`.
fn payload(line: &str) -> Vec<u8> {
    let line: Value = serde_json::from_str(line).unwrap();
    match line["record_hex"].as_str() {
        Some(hex) => (0..hex.len()).step_by(2).map(|at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap()).collect(),
        None => line["record"].as_str().unwrap().into(),
    }
}

/// The logs have outages with a `decay_time`, a feed's change and its repetition, and a migration in fragments.
/// A host would skip most of them, because it starts from a snapshot.
#[test]
fn log_entries_of_version_3_give_the_exported_graph() {
    let mut edges = BTreeSet::new();
    for log in ["graph/log-0.jsonl", "graph/log-1.jsonl"] {
        let mut state = State::default();
        for (lsn, line) in (1..).zip(text(log).lines()) {
            state.apply_entry(lsn, Entry::decode(lsn, &payload(line)).unwrap(), Planted::default());
        }
        let own = state.subgraphs.values().flat_map(|subgraph| subgraph.graph.edges());
        edges.extend(own.map(|edge| format!("{},{},{}", edge.from, edge.to, edge.weight)));
    }
    assert_eq!(edges, text("graph/edges.csv").lines().skip(1).map(str::to_owned).collect());
}

/// An outage has made three edges decay, of which the lightest must stay.
#[test]
fn a_log_entry_of_version_4_gives_the_exported_graph() {
    let text = |file| fs::read_to_string(format!("{FIXTURES}/{FIFTH}/graph/{file}")).unwrap();
    let mut state = State::default();
    for (lsn, line) in (1..).zip(text("log-0.jsonl").lines()) {
        state.apply_entry(lsn, Entry::decode(lsn, &payload(line)).unwrap(), Planted::default());
    }
    let edges = state.subgraphs[&0].graph.edges().map(|edge| format!("{},{},{}", edge.from, edge.to, edge.weight));
    assert_eq!(Vec::from_iter(edges), Vec::from_iter(text("edges.csv").lines().skip(1)));
}

/// A command that cannot read `failure.json` only does the work again, so no transcript would notice.
#[test]
fn a_failure_keeps_the_diagnosis_of_its_disk() {
    let results = format!("{FIXTURES}/{FIFTH}/simulator/results");
    let lines = fs::read_to_string(format!("{results}/results.jsonl")).unwrap();
    let mut shrunk_run: scenario::Verdict = serde_json::from_str(lines.lines().next().unwrap()).unwrap();
    shrunk_run.fingerprint = Some(0x32df_97ba_ee27_3cf5);
    let folder = format!("{results}/failures/delivery_e3_acknowledged_message_lost-81d1b7b1");
    assert!(search::sweep::Diagnosis::kept(folder.as_ref(), &shrunk_run).unwrap().needs.is_some());
}

#[test]
fn the_slices_of_a_snapshot_are_joined() {
    let mut state = State::default();
    assert!(state.decode(&bytes("graph/snapshot.bin")));
    let subgraph = &state.subgraphs[&3];
    assert!(subgraph.head.recent.iter().copied().eq(0..4_000));
    assert_eq!(subgraph.graph.weight(1, 2), 7);
}

/// No host runs, so only the key `posts/handover` says that all hosts are upgraded, and how long they have been down.
#[test]
fn a_manager_continues_the_handover_of_its_predecessor() {
    const STORED_TOKEN: u64 = 98;
    const STORED_DOWNTIME_MS: u64 = 8_102;
    let mut sandbox = Sandbox::copy_of(THIRD, "territories");
    sandbox.spawn("node --node rcs-0");
    sandbox.spawn("node --node manager-0");
    let deadline = Instant::now() + TIMEOUT;
    let handover = loop {
        let stored: Value =
            serde_json::from_str(&sandbox.run("rcs get posts/handover").unwrap().body).unwrap_or_default();
        if stored["token"].as_u64() > Some(STORED_TOKEN) {
            break stored;
        }
        assert!(Instant::now() < deadline, "the manager writes no handover\n{}", sandbox.background_log());
        std::thread::sleep(Duration::from_millis(500));
    };
    assert!(handover["format"].as_u64() >= Some(3), "{handover}");
    assert!(handover["down_ms"]["0"]["3"].as_u64() >= Some(STORED_DOWNTIME_MS), "{handover}");
}

#[test]
fn a_spare_file_lets_the_routing_service_start_on_a_full_disk() {
    let mut disk = match SmallDisk::new(2 << 20) {
        Ok(disk) => disk,
        Err(why) => return skip::because(why),
    };
    let mut sandbox = Sandbox::copy_of(THIRD, "spare");
    let folder = sandbox.folder.join("data/rcs-0/disk");
    files::copy(&folder, &disk.data_dir());
    fs::remove_dir_all(&folder).unwrap();
    symlink(disk.data_dir(), folder).unwrap();
    let spare_bytes = |disk: &SmallDisk| disk.data_dir().join("cache.spare").metadata().map_or(0, |file| file.len());
    let before = spare_bytes(&disk);
    disk.fill().unwrap();
    transcript::replay(&mut sandbox).unwrap_or_else(|error| panic!("{error}"));
    assert!(spare_bytes(&disk) < before, "the member has not used the spare file's space");
}

/// The primary restarted after record 2. Record 4 was damaged, and a filler has taken its place.
#[test]
fn a_ledger_keeps_its_timelines_and_fillers_and_accepts_a_stored_cursor() {
    let mut sandbox = Sandbox::copy_of(THIRD, "ledger");
    transcript::replay(&mut sandbox).unwrap_or_else(|error| panic!("{error}"));
    let primary = client_of(&sandbox, "primary");
    let follow = |cursor| {
        let reply = primary.ask(Follow::new(cursor, 9), RETRY).unwrap();
        let Followed::Rows { page, timeline, .. } = reply else { panic!("{cursor:?} is refused") };
        let rows = page.rows.iter().map(|(lsn, record)| format!("{lsn} {}", String::from_utf8_lossy(&record.payload)));
        format!("{timeline:x}: {}", Vec::from_iter(rows).join(", "))
    };
    let stored: Cursor = codec::decode(&bytes("ledger/cursor.bin")).unwrap();
    assert_eq!(stored, serde_json::from_str(&text("ledger/cursor.json")).unwrap());
    assert_eq!(follow(Cursor::START), "134506d6f694fdeb: 1 first, 2 second");
    assert_eq!(follow(stored), "169792a6b057f989: 3 third, 5 fifth");
}

#[test]
fn a_workspace_accepts_a_cursor_with_a_checksum() {
    let sandbox = Sandbox::copy_of(THIRD, "workspace");
    let workspace = stormproof_systems::workspace::real::Workspace::open(&sandbox.folder.join("w")).unwrap();
    workspace.repair().unwrap();
    // The cursor has the checksum XOR the ledger's inode, and the copy has another inode.
    let stored: Value = serde_json::from_str(&text("workspace/cursor.json")).unwrap();
    let mut cursor = stored["cursor"].clone();
    let checksum = cursor["inode"].as_u64().unwrap() ^ stored["ledger_inode"].as_u64().unwrap();
    cursor["inode"] = json!(checksum ^ sandbox.folder.join("w/events.jsonl").metadata().unwrap().ino());
    let page = workspace.read(serde_json::from_value(cursor).unwrap(), 1 << 20).unwrap();
    assert_eq!(Vec::from_iter(page.events.iter().map(|event| &*event.key)), ["rewritten"]);
}

/// After a gap, the archive has surveyed all accounts, marked six as out of step, and repaired three of them.
#[test]
fn an_archive_keeps_its_pending_repairs() {
    let sandbox = Sandbox::copy_of(THIRD, "repairs");
    let archive = stormproof_systems::archive::real::folder::Folder::open(&sandbox.folder.join("archive")).unwrap();
    assert_eq!((archive.last_gap(), archive.store().is_surveyed()), (45, true));
    assert_eq!(
        Vec::from_iter(archive.out_of_step()),
        ["did:plc:kui42gmq4dmfniguiq23fww2", "did:plc:wgspsea7g7zhjpujcegjhr5h", "did:plc:xxtz7i2munasjcsuswkf5cet"]
    );
}

#[test]
fn the_tests_reports_and_stories_of_mutants_open() {
    let file = format!("{FIXTURES}/{THIRD}/cover/mutants.jsonl").into();
    let mutants = cover::mutants::Journal { file, basis: "50ad22818d79c69c".to_owned() }.judgements().unwrap();
    let tested = &mutants["9778ca8c0e13"];
    assert_eq!(tested.tests.as_ref().unwrap().found.as_deref(), Some("a_transfer_is_booked_once"));
    assert_eq!(tested.reported.as_deref(), Some("bank.booked is no longer reached"));
    let story = mutants["823d30368d56"].reading.as_ref().unwrap();
    assert_eq!(
        (story.event, story.steps, story.rank, story.is_on_screen, story.lines),
        (Some(41), 9, Some(2), true, Some(12))
    );
}
