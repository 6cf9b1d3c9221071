//! What the library promises on a real file system.

use super::common::{Scratch, append_to, event, keys};
use ::workspace::format::Status;
use ::workspace::ledger::Unfit;
use contract::Duration;
use host::disk_fill::SmallDisk;
use std::assert_matches;
use std::collections::BTreeSet;
use stormproof_systems::workspace;
use stormproof_systems::workspace::real::{Error, Options, Workspace};

fn short_timeout() -> Options {
    let mut options = Options::default();
    options.limits.patience = Duration::from_millis(50);
    options
}

#[test]
fn threads_and_programs_append_at_once_and_every_event_has_its_own_number() {
    let scratch = Scratch::new();
    Workspace::init(&scratch.workspace()).unwrap();
    let programs: Vec<Workspace> = (0..2).map(|_| Workspace::open(&scratch.workspace()).unwrap()).collect();
    let mut acked = BTreeSet::new();
    std::thread::scope(|scope| {
        let threads: Vec<_> = (0..8)
            .map(|thread| {
                let program = &programs[thread % 2];
                scope.spawn(move || {
                    let keys = (0..20).map(|nth| format!("{thread}-{nth}"));
                    keys.map(|key| (program.append(&[event(&key)]).unwrap().start, key)).collect::<Vec<_>>()
                })
            })
            .collect();
        for thread in threads {
            acked.extend(thread.join().unwrap());
        }
    });
    let found: BTreeSet<(u64, String)> = (1..).zip(keys(&programs[0])).collect();
    assert_eq!((found.len(), &found), (160, &acked));
}

#[test]
fn an_append_is_all_or_nothing_and_one_that_does_not_fit_hurts_nobody() {
    let scratch = Scratch::new();
    let workspace = Workspace::init(&scratch.workspace()).unwrap();
    let bad = workspace::real::NewEvent { payload: "{".to_owned(), ..event("bad") };
    assert_eq!(workspace.append(&[event("a"), bad]), Err(Error::Unfit(Unfit::Payload)));
    assert_eq!(workspace.append(&[]), Err(Error::Unfit(Unfit::Batch)));
    assert_eq!(workspace.append(&[event("b"), event("c")]), Ok(1..3));
    assert_eq!(keys(&workspace), ["b", "c"]);
}

#[test]
fn a_torn_tail_is_cut_and_what_was_acknowledged_stays() {
    let scratch = Scratch::new();
    let workspace = Workspace::init(&scratch.workspace()).unwrap();
    workspace.append(&[event("a")]).unwrap();
    append_to(&scratch.workspace().join("events.jsonl"), b"{\"eventId\":2,\"domain\":\"tx\"");
    assert_eq!(workspace.verify().unwrap()[0].found.as_deref(), Ok("1 events, 108 bytes"));
    assert_eq!(workspace.repair().unwrap().cut, 26);
    assert_eq!(workspace.append(&[event("b")]), Ok(2..3));
    assert_eq!(keys(&workspace), ["a", "b"]);
    let telemetry = std::fs::read_to_string(scratch.workspace().join("telemetry.jsonl")).unwrap();
    assert_eq!(telemetry.matches("CORRUPT_TAIL_RECOVERY").count(), 1);
}

#[test]
fn a_lock_that_is_held_is_refused_by_name_and_free_when_it_is_dropped() {
    let scratch = Scratch::new();
    let one = Workspace::init(&scratch.workspace()).unwrap();
    let two = Workspace::open_with(&scratch.workspace(), short_timeout()).unwrap();
    let lock = one.lock("report").unwrap();
    match two.lock("report").err() {
        Some(Error::Contention(_, holder)) => assert_eq!(holder.owner.pid.0, std::process::id()),
        other => panic!("held, but: {other:?}"),
    }
    assert!(two.lock("other").is_ok());
    drop(lock);
    assert!(!two.lock("report").unwrap().recovered());
    assert_eq!(two.lock("../x").err(), Some(Error::Name("../x".to_owned())));
}

#[test]
fn a_snapshots_name_cannot_be_a_path() {
    let scratch = Scratch::new();
    let workspace = Workspace::init(&scratch.workspace()).unwrap();
    workspace.snapshot(Some("s")).unwrap();
    let path = "../snapshots/s";
    let refusal = Some(Error::SnapshotName(path.to_owned()));
    assert_eq!(workspace.snapshot(Some(path)).err(), refusal);
    assert_eq!(workspace.restore(path).err(), refusal);
    assert_eq!(workspace.remove_snapshot(path).err(), refusal);
}

#[test]
fn nothing_is_left_in_the_temporary_folder_when_a_program_ends() {
    let scratch = Scratch::new();
    let workspace = Workspace::init(&scratch.workspace()).unwrap();
    workspace.append(&[event("a")]).unwrap();
    workspace.save("totals", &serde_json::json!({ "sum": 3 })).unwrap();
    workspace.lock("report").unwrap().release().unwrap();
    drop(workspace);
    for folder in ["tmp", "locks"] {
        assert_eq!(std::fs::read_dir(scratch.workspace().join(folder)).unwrap().count(), 0, "{folder}");
    }
}

#[test]
fn a_restore_brings_back_what_the_snapshot_had_and_keeps_what_it_replaces() {
    let scratch = Scratch::new();
    let workspace = Workspace::init(&scratch.workspace()).unwrap();
    workspace.append(&[event("a")]).unwrap();
    workspace.save("kept", &1.into()).unwrap();
    let (id, manifest) = workspace.snapshot(Some("before")).unwrap();
    assert_eq!(manifest.files.len(), 3, "ledger, format and a saved file");
    assert_eq!(workspace.snapshot(Some("before")).err(), Some(Error::SnapshotExists(id.clone())));
    workspace.append(&[event("b"), event("c")]).unwrap();
    workspace.save("kept", &2.into()).unwrap();
    workspace.save("later", &3.into()).unwrap();
    assert_eq!(workspace.project().unwrap().events, 3);

    workspace.restore(&id).unwrap();
    assert_eq!(keys(&workspace), ["a"]);
    assert_eq!(workspace.load("kept").unwrap().unwrap().data, 1);
    assert_eq!(workspace.load("later"), Ok(None));
    assert_eq!(workspace.append(&[event("d")]), Ok(2..3));
    let projected = workspace.project().unwrap();
    assert_eq!((projected.events, projected.added), (2, 2));
    workspace.remove_snapshot(&id).unwrap();
    assert_eq!(workspace.restore(&id).err(), Some(Error::SnapshotUnknown(id)));
    assert_eq!(workspace.snapshots().unwrap(), ["replaced-1"]);

    workspace.restore("replaced-1").unwrap();
    assert_eq!(keys(&workspace), ["a", "b", "c"]);
    assert_eq!(["kept", "later"].map(|name| workspace.load(name).unwrap().unwrap().data), [2, 3]);
    workspace.restore("replaced-2").unwrap();
    assert_eq!(keys(&workspace), ["a", "d"]);
}

#[test]
fn a_damaged_snapshot_is_found_and_not_restored() {
    let scratch = Scratch::new();
    let workspace = Workspace::init(&scratch.workspace()).unwrap();
    workspace.append(&[event("a")]).unwrap();
    workspace.snapshot(Some("s")).unwrap();
    let copy = scratch.workspace().join("snapshots/s/events.jsonl");
    let sound = std::fs::read(&copy).unwrap();
    for at in [0, sound.len() / 2, sound.len() - 1] {
        let mut rotten = sound.clone();
        rotten[at] ^= 4;
        std::fs::write(&copy, rotten).unwrap();
        let damaged = Error::SnapshotDamaged("s".to_owned(), vec!["events.jsonl: the hash does not match".to_owned()]);
        assert_eq!(workspace.restore("s").err(), Some(damaged), "byte {at}");
    }
    std::fs::remove_file(&copy).unwrap();
    assert!(workspace.verify().unwrap().iter().any(|checked| checked.what == "snapshot s" && checked.found.is_err()));
    assert_eq!(workspace.append(&[event("b")]), Ok(2..3));
}

#[test]
fn a_restore_that_was_cut_short_stops_appends_and_is_finished_at_the_next_opening() {
    let scratch = Scratch::new();
    let workspace = Workspace::init(&scratch.workspace()).unwrap();
    workspace.append(&[event("a")]).unwrap();
    workspace.snapshot(Some("s")).unwrap();
    workspace.append(&[event("b")]).unwrap();
    // The state that a crash right after writing the intent leaves.
    std::fs::write(scratch.workspace().join("restore.json"), "{\"snapshot\":\"s\"}").unwrap();
    assert_eq!(workspace.append(&[event("c")]), Err(Error::RestoreUnfinished));
    assert_eq!(workspace.save("x", &1.into()).err(), Some(Error::RestoreUnfinished));
    assert_eq!(workspace.remove_snapshot("s").err(), Some(Error::SnapshotInUse("s".to_owned())));
    let next = Workspace::open(&scratch.workspace()).unwrap();
    assert_eq!(keys(&next), ["a"]);
    assert_eq!(workspace.append(&[event("c")]), Ok(2..3));
}

const OLD: &str = "{\"eventId\":1,\"domain\":\"tx\",\"at\":1700000000000,\"payload\":{\"sum\":3}}\n\
                   {\"eventId\":2,\"domain\":\"tx\"}\n";

fn old_workspace(scratch: &Scratch, ledger: &str) {
    std::fs::create_dir(scratch.workspace()).unwrap();
    std::fs::write(scratch.workspace().join("events.jsonl"), ledger).unwrap();
}

#[test]
fn a_workspace_of_format_1_is_refused_migrated_once_and_can_be_had_back() {
    let scratch = Scratch::new();
    old_workspace(&scratch, &format!("{OLD}{{\"eventId\":3,\"dom"));
    assert_eq!(Workspace::open(&scratch.workspace()).err(), Some(Error::Format(Status::NeedsMigration { from: 1 })));
    let migrated = Workspace::migrate(&scratch.workspace(), Options::default()).unwrap();
    assert_eq!((migrated.events, migrated.cut), (2, 17));
    assert_eq!(Workspace::migrate(&scratch.workspace(), Options::default()), Err(Error::Format(Status::Ready)));
    let workspace = Workspace::open(&scratch.workspace()).unwrap();
    assert_eq!(workspace.append(&[event("new")]), Ok(3..4));
    assert_eq!(keys(&workspace), ["", "", "new"]);
    assert!(workspace.verify().unwrap().iter().all(|checked| checked.found.is_ok()));

    workspace.restore("before-format-2").unwrap();
    assert_eq!(workspace.format(), Ok(Status::NeedsMigration { from: 1 }));
    let ledger = std::fs::read_to_string(scratch.workspace().join("events.jsonl")).unwrap();
    assert!(ledger.starts_with(OLD), "as it was: {ledger}");
}

#[test]
fn a_migration_keeps_its_hands_off_a_damaged_ledger() {
    let (one, two) = OLD.split_once('\n').unwrap();
    for (ledger, line) in [
        (format!("{one}\nrubbish\n{two}"), 2),
        (format!("{one}\nrubbish\nrubbish\n"), 2),
        (format!("{one}\nrubbish\n{{\"eventId\""), 2),
        (format!("{OLD}{{\"eventId\":3,\"domain\":\"tx\",\"note\":1}}\n"), 3),
        (format!("{two}{one}\n"), 1),
        (format!("{OLD}{{\"eventId\":4,\"domain\":\"tx\"}}\n"), 3),
    ] {
        let scratch = Scratch::new();
        old_workspace(&scratch, &ledger);
        let error = Workspace::migrate(&scratch.workspace(), Options::default()).unwrap_err().to_string();
        assert!(error.contains(&format!("LEDGER_DAMAGED: line {line} ")), "{error}");
        assert_eq!(std::fs::read_to_string(scratch.workspace().join("events.jsonl")).unwrap(), ledger);
        assert!(!scratch.workspace().join("format.json").exists(), "nothing says that it is of a newer format");
    }
}

/// Wherever a crash interrupts a migration, the next one finishes it.
#[test]
fn a_migration_that_was_cut_short_is_finished_by_the_next_one() {
    let scratch = Scratch::new();
    old_workspace(&scratch, OLD);
    Workspace::migrate(&scratch.workspace(), Options::default()).unwrap();
    let path = |name: &str| scratch.workspace().join(name);
    let (new, format) = (std::fs::read(path("events.jsonl")).unwrap(), std::fs::read(path("format.json")).unwrap());
    for ledger in [OLD.as_bytes(), &new] {
        std::fs::write(path("events.jsonl"), ledger).unwrap();
        std::fs::write(path("format.json"), "{\"format\":1,\"minimum\":2,\"tool\":\"x\"}").unwrap();
        std::fs::remove_file(path("events.watermark")).ok();
        assert_eq!(
            Workspace::open(&scratch.workspace()).err(),
            Some(Error::Format(Status::NeedsMigration { from: 1 }))
        );
        assert_eq!(Workspace::migrate(&scratch.workspace(), Options::default()).unwrap().events, 2);
        assert_eq!(std::fs::read(path("events.jsonl")).unwrap(), new);
        assert_eq!(keys(&Workspace::open(&scratch.workspace()).unwrap()), ["", ""]);
        assert_eq!(std::fs::read(path("format.json")).unwrap(), format);
    }
}

#[test]
fn a_workspace_of_a_newer_program_is_left_alone() {
    let scratch = Scratch::new();
    drop(Workspace::init(&scratch.workspace()).unwrap());
    let format = scratch.workspace().join("format.json");
    std::fs::write(&format, "{\"format\":7,\"minimum\":7,\"tool\":\"later\"}").unwrap();
    let refused = Some(Error::Format(Status::TooNew { minimum: 7 }));
    assert_eq!(Workspace::open(&scratch.workspace()).err(), refused);
    assert_eq!(Workspace::migrate(&scratch.workspace(), Options::default()).err(), refused);
    assert_eq!(Workspace::init(&scratch.workspace()).err(), refused);
    std::fs::write(&format, "{\"format\":7,\"minimum\":2,\"tool\":\"later\"}").unwrap();
    assert!(Workspace::open(&scratch.workspace()).is_ok(), "what the newer format adds does no harm to us");
}

#[test]
fn the_projection_is_brought_up_to_date_and_made_again_when_it_is_not_of_this_ledger() {
    let scratch = Scratch::new();
    let workspace = Workspace::init(&scratch.workspace()).unwrap();
    let project = || {
        let projected = workspace.project().unwrap();
        (projected.events, projected.added, projected.rebuilt)
    };
    assert_eq!(project(), (0, 0, false));
    workspace.append(&[event("a"), event("b")]).unwrap();
    assert_eq!(project(), (2, 2, false));
    workspace.append(&[event("c")]).unwrap();
    assert_eq!(project(), (3, 1, false));
    assert_eq!(project(), (3, 0, false));
    let path = scratch.workspace().join("projection.sqlite");
    let sqlite = rusqlite::Connection::open(&path).unwrap();
    let sum: u32 = sqlite.query_row("SELECT sum(payload ->> 'sum') FROM events", [], |row| row.get(0)).unwrap();
    assert_eq!(sum, 9);
    sqlite.execute("UPDATE applied SET crc = crc + 1", []).unwrap();
    drop(sqlite);
    assert_eq!(project(), (3, 3, true), "of another ledger");
    std::fs::write(&path, "not a database at all, and long enough to be looked at").unwrap();
    assert_eq!(project(), (3, 3, true), "damaged");
    assert!(path.with_extension("damaged-1").exists());
    std::fs::remove_file(&path).unwrap();
    assert_eq!(project(), (3, 3, false), "deleted");
}

/// The kernel itself reports a full disk: nothing is acknowledged that was not written, and nothing is lost.
#[test]
fn a_full_disk_refuses_until_space_is_freed() {
    let mut disk = match SmallDisk::new(1 << 20) {
        Ok(disk) => disk,
        Err(why) => return skip::because(why),
    };
    let path = disk.data_dir().join("w");
    let workspace = Workspace::init(&path).unwrap();
    workspace.append(&[event("before")]).unwrap();
    disk.fill().unwrap();
    let long = workspace::real::NewEvent { payload: format!("\"{}\"", "x".repeat(8_000)), ..event("refused") };
    for _ in 0..3 {
        let refused = workspace.append(std::slice::from_ref(&long)).unwrap_err().to_string();
        assert!(refused.contains("ENOSPC"), "{refused}");
    }
    let refused = workspace.save("totals", &"x".repeat(8_000).into()).unwrap_err().to_string();
    assert!(refused.contains("ENOSPC"), "{refused}");
    assert!(workspace.snapshot(Some("s")).is_err());
    assert_eq!(workspace.snapshots(), Ok(Vec::new()));
    assert_eq!(keys(&workspace), ["before"]);
    disk.heal().unwrap();
    assert_eq!(workspace.append(&[event("after")]), Ok(2..3));
    assert_eq!(keys(&workspace), ["before", "after"]);
    assert_eq!(workspace.load("totals"), Ok(None));
}

#[test]
fn on_a_full_disk_reads_locks_and_the_removal_of_snapshots_go_on() {
    let mut disk = match SmallDisk::new(1 << 20) {
        Ok(disk) => disk,
        Err(why) => return skip::because(why),
    };
    let path = disk.data_dir().join("w");
    let long = [workspace::real::NewEvent { payload: format!("\"{}\"", "x".repeat(20_000)), ..event("long") }];
    let before = Workspace::init(&path).unwrap();
    before.append(&long).unwrap();
    before.save("totals", &1.into()).unwrap();
    before.snapshot(Some("s")).unwrap();
    drop(before);
    disk.fill().unwrap();

    let workspace = Workspace::open_with(&path, short_timeout()).unwrap();
    assert!(workspace.verify().unwrap().iter().all(|checked| checked.found.is_ok()));
    let lock = workspace.lock("report").unwrap();
    assert_matches!(workspace.lock("report").err(), Some(Error::Contention(..)));
    lock.release().unwrap();
    assert!(workspace.append(&long).is_err());
    assert!(workspace.restore("s").is_err());
    workspace.remove_snapshot("s").unwrap();
    assert_eq!(workspace.append(&long), Ok(2..3));
}

#[test]
fn the_kernel_says_whether_a_holder_in_another_container_runs() {
    let scratch = Scratch::new();
    drop(Workspace::init(&scratch.workspace()).unwrap());
    let workspace = Workspace::open_with(&scratch.workspace(), short_timeout()).unwrap();
    let me = host::identity::identity().unwrap();
    for (host, is_blank) in [(me.host, false), (!me.host, false), (me.host, true)] {
        let token = format!("{host:x}-{:x}-7fffffff-1-0000000000000005", me.boot);
        let note = format!(r#"{{"pid":1,"started":1,"boot":1,"host":1,"token":"{token}","since":0,"flock":true}}"#);
        let ticket = scratch.workspace().join(format!("tmp/{token}.ticket"));
        std::fs::write(&ticket, if is_blank { "\0".to_owned() } else { note + "\n" }).unwrap();
        let holder = std::fs::File::open(&ticket).unwrap();
        holder.lock_shared().unwrap();
        std::fs::hard_link(&ticket, scratch.workspace().join("locks/report.lock")).unwrap();
        workspace.repair().unwrap();
        assert!(ticket.exists() && workspace.overview().unwrap().locks[0].alive);
        assert_matches!(workspace.lock("report").err(), Some(Error::Contention(..)));
        drop(holder);
        assert!(workspace.lock("report").unwrap().recovered());
        workspace.repair().unwrap();
        assert!(!ticket.exists());
    }
}

#[test]
fn readers_see_all_events_although_an_old_watermark_was_copied_back() {
    let scratch = Scratch::new();
    let workspace = Workspace::init(&scratch.workspace()).unwrap();
    let watermark = scratch.workspace().join("events.watermark");
    workspace.append(&[event("a")]).unwrap();
    let old = std::fs::read(&watermark).unwrap();
    workspace.append(&[event("b")]).unwrap();
    std::fs::write(&watermark, old).unwrap();
    assert_eq!(keys(&workspace), ["a", "b"]);
    assert_eq!(workspace.append(&[event("c")]), Ok(3..4));
}

#[test]
fn a_salvage_takes_events_only_from_snapshots_of_the_same_history() {
    let scratch = Scratch::new();
    let workspace = Workspace::init(&scratch.workspace()).unwrap();
    workspace.append(&[event("A"), event("B")]).unwrap();
    workspace.snapshot(Some("common")).unwrap();
    workspace.append(&[event("X"), event("Y")]).unwrap();
    workspace.snapshot(Some("abandoned")).unwrap();
    workspace.restore("common").unwrap();
    workspace.append(&[event("C"), event("D")]).unwrap();
    assert_eq!(workspace.salvage(), Ok(None));
    let ledger = scratch.workspace().join("events.jsonl");
    std::fs::write(&ledger, std::fs::read_to_string(&ledger).unwrap().replace(['A', 'C'], "?")).unwrap();
    let salvaged = workspace.salvage().unwrap().unwrap();
    let third = 3..=3;
    assert_eq!((salvaged.recovered, salvaged.lost), (1, vec![third]));
    assert_eq!(workspace.append(&[event("E")]), Ok(5..6));
    assert_eq!(keys(&workspace), ["A", "B", "", "D", "E"]);
}

#[test]
fn no_operation_deletes_or_reverts_foreign_files() {
    let scratch = Scratch::new();
    let path = |name: &str| scratch.workspace().join(name);
    let write = |names: &[&str], text: &str| {
        for name in names {
            std::fs::create_dir_all(path(name).parent().unwrap()).unwrap();
            std::fs::write(path(name), text).unwrap();
        }
    };
    let early = [".touched", "../.touched", "state/notes.json", "state/My Notes.json", "state/folder.json/a"];
    write(&early, "old");
    let workspace = Workspace::init(&scratch.workspace()).unwrap();
    workspace.append(&[event("a")]).unwrap();
    workspace.snapshot(Some("s")).unwrap();
    let late = "tmp/replacement tmp/replace.txt locks/coffee.break state/new.json snapshots/old.tar snapshots/s/README \
                snapshots/s/state/added.json snapshots/packed/manifest.json.gz snapshots/copy/events.jsonl snapshots/torn/README";
    let foreign: Vec<&str> = late.split(' ').chain(early).collect();
    write(&foreign, "{\"version\":1}");
    write(&["snapshots/torn/manifest.draft", "snapshots/torn/events.jsonl", "tmp/replace.0"], "");
    std::os::unix::fs::symlink("s", path("snapshots/latest")).unwrap();

    let repaired = workspace.repair().unwrap();
    assert_eq!((repaired.unfinished_snapshots, repaired.residue_left, path("tmp/replace.0").exists()), (1, 0, false));
    for taken in ["packed", "copy", "old.tar"] {
        assert_eq!(workspace.snapshot(Some(taken)).err(), Some(Error::SnapshotExists(taken.to_owned())));
    }
    assert!(workspace.remove_snapshot("latest").is_err());
    workspace.restore("latest").unwrap();
    workspace.remove_snapshot("s").unwrap();
    assert!(!path("snapshots/s/events.jsonl").exists());
    for name in foreign {
        assert_eq!(std::fs::read_to_string(path(name)).ok().as_deref(), Some("{\"version\":1}"), "{name}");
    }
}

#[test]
fn a_users_tables_in_the_projection_survive_a_rebuild() {
    let scratch = Scratch::new();
    let workspace = Workspace::init(&scratch.workspace()).unwrap();
    let sqlite = || rusqlite::Connection::open(scratch.workspace().join("projection.sqlite")).unwrap();
    let rows = |table| sqlite().query_row(&format!("SELECT count(*) FROM {table}"), [], |row| row.get::<_, u32>(0));
    workspace.append(&[event("a")]).unwrap();
    workspace.snapshot(Some("s")).unwrap();
    sqlite().execute_batch("CREATE TABLE events AS SELECT 1 AS id, 2 AS domain, 3 AS key").unwrap();
    assert_matches!(workspace.project(), Err(Error::Projection(_)));
    workspace.restore("s").unwrap();
    sqlite().execute_batch("ALTER TABLE events RENAME TO notes").unwrap();
    workspace.project().unwrap();
    sqlite().execute_batch("DROP TABLE events").unwrap();
    assert!(workspace.project().unwrap().rebuilt);
    workspace.restore("s").unwrap();
    assert_eq!(["notes", "events"].map(rows), [Ok(1), Ok(0)]);
}

#[test]
fn snapshots_and_saved_files_can_be_on_another_disk() {
    for folder in ["snapshots", "state"] {
        let disk = match SmallDisk::new(1 << 20) {
            Ok(disk) => disk,
            Err(why) => return skip::because(why),
        };
        let scratch = Scratch::new();
        std::fs::create_dir(scratch.workspace()).unwrap();
        std::os::unix::fs::symlink(disk.data_dir(), scratch.workspace().join(folder)).unwrap();
        let workspace = Workspace::init(&scratch.workspace()).unwrap();
        workspace.save("totals", &1.into()).unwrap();
        workspace.snapshot(Some("s")).unwrap();
        workspace.save("totals", &2.into()).unwrap();
        workspace.restore("s").unwrap();
        assert_eq!(workspace.load("totals").unwrap().unwrap().data, 1);
        assert_eq!(disk.data_dir().read_dir().unwrap().count(), if folder == "state" { 1 } else { 2 });
    }
}
