//! An incomplete copy of an archive does not bring deleted records back.

use crate::running::Running;
use atproto::wire::Frame;
use atproto::wire::frame::{AccountEvent, Action, CommitEvent, SyncEvent};
use std::fs;

const COMMIT: &[u8] = include_bytes!("../../released/a085d81/archive/next.cbor");

fn template() -> CommitEvent<'static> {
    let Ok(Frame::Commit(event)) = Frame::decode(COMMIT) else { panic!("not a commit") };
    event
}

fn commit(seq: u64, action: Action, path: &'static str) -> Frame<'static> {
    let mut event = CommitEvent { seq, ..template() };
    (event.ops[0].action, event.ops[0].path) = (action, path);
    event.ops[0].cid.take_if(|_| action == Action::Delete);
    Frame::Commit(event)
}

fn ingest(setup: &Running, frames: &[Frame<'_>], flags: &[&str]) {
    fs::write(setup.folder.join("stream"), frames.iter().flat_map(Frame::encode).collect::<Vec<_>>()).unwrap();
    setup.check(&[&["archive", "ingest", "stream"], flags].concat(), 0);
}

/// An archive with two sealed records.
fn archive(test: &str) -> Running {
    let setup = Running::prepare(test, &[], "");
    ingest(&setup, &[commit(1, Action::Create, "a.b.c/1"), commit(2, Action::Create, "a.b.c/2")], &["--seal"]);
    setup
}

fn move_log(setup: &Running, log: &str, from: &str, to: &str) {
    fs::create_dir_all(setup.folder.join(to)).unwrap();
    let files = fs::read_dir(setup.folder.join(from)).unwrap().map(Result::unwrap);
    for file in files.filter(|file| file.file_name().to_string_lossy().starts_with(log)) {
        fs::rename(file.path(), setup.folder.join(to).join(file.file_name())).unwrap();
    }
}

fn is_refused_until_restored(setup: &Running, log: &str) {
    let before = setup.check(&["archive", "scan"], 0);
    assert_eq!(setup.check(&["archive", "scan", "--limit", "0"], 0), "");
    move_log(setup, log, "archive", "aside");
    for command in ["scan", "verify", "ingest"] {
        assert!(setup.check(&["archive", command], 4).contains(&format!("{log} is missing")), "{command}");
    }
    move_log(setup, log, "aside", "archive");
    assert_eq!(setup.check(&["archive", "scan"], 0), before);
    setup.check(&["archive", "verify"], 0);
}

#[test]
fn a_copy_without_tombstones_is_refused_after_each_kind_of_deletion() {
    let CommitEvent { repo: did, time, rev, .. } = template();
    for deletion in [
        commit(3, Action::Delete, "a.b.c/1"),
        commit(3, Action::Update, "a.b.c/1"),
        Frame::Account(AccountEvent { seq: 3, did, time, active: false, status: Some("deleted") }),
        Frame::Sync(SyncEvent { seq: 3, did, blocks: &[], rev, time }),
    ] {
        let setup = archive("no-tombstones");
        ingest(&setup, &[deletion], &["--seal"]);
        // Replaying an unsealed deletion starts a new log.
        ingest(&setup, &[commit(4, Action::Delete, "a.b.c/2")], &[]);
        is_refused_until_restored(&setup, "tombstones.log");
        // Earlier releases did not write this file.
        move_log(&setup, "archive.deletions", "archive", "lost");
        is_refused_until_restored(&setup, "tombstones.log");
        setup.check(&["archive", "compact"], 0);
        move_log(&setup, "archive.deletions", "archive", "lost");
        is_refused_until_restored(&setup, "tombstones.log");
    }
}

#[test]
fn an_archive_without_deletions_needs_only_its_log_of_messages() {
    let setup = archive("no-deletions");
    let CommitEvent { repo: did, time, rev, blocks, .. } = template();
    ingest(&setup, &[Frame::Sync(SyncEvent { seq: 3, did, blocks, rev, time })], &["--seal"]);
    move_log(&setup, "tombstones.log", "archive", "lost");
    is_refused_until_restored(&setup, "archive.log");
}

#[test]
fn tombstones_that_are_older_than_the_segments_are_refused() {
    let setup = archive("old-tombstones");
    setup.check(&["archive", "verify"], 0);
    move_log(&setup, "tombstones.log", "archive", "old");
    ingest(&setup, &[commit(3, Action::Delete, "a.b.c/1")], &["--seal"]);
    move_log(&setup, "tombstones.log", "archive", "lost");
    move_log(&setup, "tombstones.log", "old", "archive");
    for command in ["scan", "verify", "ingest"] {
        assert!(setup.check(&["archive", command], 4).contains("tombstones.log is damaged"), "{command}");
    }
    // Earlier releases did not write this file.
    move_log(&setup, "archive.deletions", "archive", "lost");
    assert!(setup.check(&["archive", "verify"], 4).contains("tombstones.log is damaged"));
}
