//! An incomplete copy of an archive does not bring deleted records back.

use crate::archive::network::World;
use crate::running::Running;
use std::fs;

fn ingest(setup: &Running, events: &[Vec<u8>], flags: &[&str]) {
    fs::write(setup.folder.join("stream"), events.concat()).unwrap();
    let said = setup.check(&[&["archive", "ingest", "stream"], flags].concat(), 0);
    assert!(said.contains(&format!("added {} messages", events.len())), "{said}");
}

/// An archive with two sealed records of the world's only account.
fn archive(test: &str) -> (Running, World) {
    let (setup, mut world) = (Running::prepare(test, &[], ""), World::new(1));
    ingest(&setup, &["1", "2"].map(|key| world.commit(0, key, Some(key))), &["--seal"]);
    (setup, world)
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
    assert_eq!(setup.check(&["archive", "scan", "--limit", "0", "--json"], 0), "");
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
    let deletions: [fn(&mut World) -> Vec<u8>; 4] = [
        |world| world.commit(0, "1", None),
        |world| world.commit(0, "1", Some("changed")),
        |world| world.status(0, Some("deleted")),
        |world| {
            world.commit(0, "1", None);
            world.sync(0)
        },
    ];
    for deletion in deletions {
        let (setup, mut world) = archive("no-tombstones");
        ingest(&setup, &[deletion(&mut world)], &["--seal"]);
        // Replaying an unsealed deletion starts a new log.
        ingest(&setup, &[world.commit(0, "2", None)], &[]);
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
    let (setup, mut world) = archive("no-deletions");
    ingest(&setup, &[world.sync(0)], &["--seal"]);
    move_log(&setup, "tombstones.log", "archive", "lost");
    is_refused_until_restored(&setup, "archive.log");
}

#[test]
fn tombstones_that_are_older_than_the_segments_are_refused() {
    let (setup, mut world) = archive("old-tombstones");
    setup.check(&["archive", "verify"], 0);
    move_log(&setup, "tombstones.log", "archive", "old");
    ingest(&setup, &[world.commit(0, "1", None)], &["--seal"]);
    move_log(&setup, "tombstones.log", "archive", "lost");
    move_log(&setup, "tombstones.log", "old", "archive");
    for command in ["scan", "verify", "ingest"] {
        assert!(setup.check(&["archive", command], 4).contains("tombstones.log is damaged"), "{command}");
    }
    // Earlier releases did not write this file.
    move_log(&setup, "archive.deletions", "archive", "lost");
    assert!(setup.check(&["archive", "verify"], 4).contains("tombstones.log is damaged"));
}
