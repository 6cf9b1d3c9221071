//! The models of ext4, XFS and btrfs.

use super::{Desk, State, act, all_states, drawn, op, state};
use contract::ProcessId;
use contract::machine::{ALL_BYTES, LinuxFs, Update};
use kernel::Profile;
use kernel::disk::{Doer, ROOT};
use proptest::prelude::*;

const SECOND: u64 = 1_000_000_000;
const ALL: &str = "ext4 xfs btrfs";

fn desk_of(linux: LinuxFs) -> Desk {
    Desk::new(Profile::Linux(linux))
}

/// Runs a script on a disk with the durable files `old` and `log`, each with two sectors of ones.
fn after(mut desk: Desk, script: &str) -> Desk {
    desk.durable("old", &[1; 1_024]);
    desk.durable("log", &[1; 1_024]);
    run(&mut desk, script);
    desk
}

fn run(desk: &mut Desk, script: &str) {
    for line in script.split("; ") {
        match line.split(' ').collect::<Vec<_>>()[..] {
            ["create", path] => desk.create(path),
            ["mkdir", path] => desk.mkdir(path),
            ["append", path] => desk.append(path, &[2]),
            ["write", path, offset] => desk.write(path, offset.parse().unwrap(), &[2]),
            ["truncate", path] => desk.resize(path, 0),
            ["truncate", path, len] => desk.resize(path, len.parse().unwrap()),
            ["rename", from, to] => desk.rename(from, to),
            ["unlink", path] => desk.unlink(path),
            ["sync", path] => desk.sync(desk.ino(path)),
            ["interrupted-sync", path] => {
                let began = desk.now;
                desk.sync(desk.ino(path));
                desk.disk.cut(ProcessId(0), began);
            }
            ["chmod", path] => {
                let doer = desk.doer();
                desk.disk.set_attributes(desk.ino(path), crate::real_disks::PRIVATE, Update::Explicit, doer);
            }
            ["datasync", path] => {
                let doer = desk.doer();
                desk.disk.sync_range(desk.ino(path), ALL_BYTES, doer).unwrap();
            }
            ["wait", seconds] => desk.now += seconds.parse::<u64>().unwrap() * SECOND,
            _ => panic!("{line}"),
        }
    }
}

/// Checks on which file systems a power loss after `script` can leave a bad state. `posix-min` always can.
#[track_caller]
fn check(script: &str, is_bad: fn(&State) -> bool, expected: &str) {
    let allows = |desk| {
        let desk = after(desk, script);
        all_states(&desk.disk, desk.now).iter().any(is_bad)
    };
    assert!(allows(Desk::new(Profile::PosixMin)), "{script}");
    let found: Vec<&str> = LinuxFs::ALL.into_iter().filter(|it| allows(desk_of(*it))).map(LinuxFs::name).collect();
    assert_eq!(found.join(" "), expected, "{script}");
}

fn lacks_new(state: &State) -> bool {
    !state.contains_key("new")
}

#[test]
fn a_sync_covers_the_names_of_its_file() {
    check("create new; append new", lacks_new, ALL);
    check("create new; append new; sync new", lacks_new, "");
    check("create new; sync new", lacks_new, "");
    check("rename old new; append new; sync new", lacks_new, "");
    check("rename old new; sync new", lacks_new, "");
    check("rename old new; datasync new", lacks_new, "ext4");
    check("create new; datasync new", lacks_new, "");
    check("create tmp; sync tmp; rename tmp new", lacks_new, ALL);
    check("mkdir a; mkdir a/b; create a/b/c; sync a/b/c", |it| !it.contains_key("a/b/c"), "");
    check("rename old new; create old; sync old", lacks_new, "");
    check("create new; append new; sync .", |it| it["new"].is_empty(), ALL);
}

#[test]
fn only_a_journal_commits_other_names_and_only_for_a_changed_file() {
    check("rename old new; append log; sync log", lacks_new, "btrfs");
    check("rename old new; sync log", lacks_new, ALL);
    check("append log; rename old new; sync log", lacks_new, ALL);
    check("rename old new; append log; datasync log", lacks_new, "btrfs");
    check("wait 1; rename old new; write log 0; datasync log", lacks_new, ALL);
    check("wait 1; rename old new; write log 0; sync log", lacks_new, "btrfs");
    check("rename old new; write log 0; sync log", lacks_new, ALL);
    check("truncate old; append log; sync log", |it| !it["old"].is_empty(), "btrfs");
    check("append old; append log; sync log", |it| it["old"].len() == 1_024, ALL);
}

#[test]
fn names_and_sizes_survive_in_order() {
    check("mkdir a; sync .; rename old a/old", |it| it.len() != 2, "");
    check("create new; unlink old", |it| it.len() == 1, "");
    check("rename old new; truncate log", |it| lacks_new(it) && it["log"].is_empty(), "");
    check("rename old new; append log", |it| lacks_new(it) && it["log"].len() > 1_024, "");
    check("rename old new; write log 0", |it| lacks_new(it) && it["log"][0] == 2, "ext4 xfs");
    check("truncate old; append old", |it| it["old"].starts_with(&[2, 1]), "");
    check("truncate old; append old", |it| it["old"].is_empty(), ALL);
    check("truncate old 600", |it| it["old"].contains(&0), "ext4 xfs");
}

#[test]
fn only_the_log_of_btrfs_reorders_names_and_never_loses_a_file() {
    let overtakes = |it: &State| !it.contains_key("a/new") && !it.contains_key("old");
    check("mkdir a; sync .; create a/new; unlink old; append log; sync .", overtakes, "btrfs");
    check("mkdir a; sync .; create a/new; unlink old", overtakes, "");
    check("mkdir a; sync .; rename old a/old; sync a", |it| it.len() == 3, "btrfs");
    check("mkdir a; sync .; rename old a/old; sync .", |it| it.len() != 2, "");
    check("mkdir a; sync .; rename old a/old; sync a/old", |it| it.len() != 2, "");
}

#[test]
fn a_file_that_replaces_another_has_zeros_on_ext4_and_is_empty_elsewhere() {
    for end in ["", "; sync .", "; append log; sync log", "; wait 31; create other"] {
        let script = format!("create new; append new; rename new old{end}");
        check(&script, |it| it["old"].is_empty(), "xfs btrfs");
        check(&script, |it| it["old"] == [0], "ext4 btrfs");
    }
}

#[test]
fn sectors_are_atomic_and_on_btrfs_so_are_pages() {
    check("write old 0", |it| it["old"][0] > 2, "");
    check("append old; append old", |it| it["old"].contains(&0), "ext4 btrfs");
    check("append old; append old", |it| it["old"].ends_with(&[0, 2]), "");
    check("write old 0; write old 1", |it| it["old"].starts_with(&[1, 2]), "");
    check("write old 0; write old 512", |it| it["old"][0] == 1 && it["old"][512] == 2, "ext4 xfs");
}

#[test]
fn an_append_seldom_leaves_zeros_unless_it_has_had_time_to_meet_a_commit() {
    for linux in [LinuxFs::Ext4, LinuxFs::Btrfs] {
        let zeros = |script: &str| {
            let desk = after(desk_of(linux), script);
            (0..2_000).filter(|seed| drawn(&desk.disk, desk.now, *seed)["old"].ends_with(&[0])).count()
        };
        assert!((1..20).contains(&zeros("append old")));
        assert!(zeros("append old; wait 1") > 200);
        assert!(zeros("append old; append log; sync log") > 200);
    }
}

#[test]
fn an_append_that_is_synced_at_once_leaves_no_zeros() {
    let has_zeros = |it: &State| it["old"].contains(&0);
    for end in ["", "; wait 1", "; append log; sync log"] {
        check(&format!("append old; interrupted-sync old{end}"), has_zeros, "");
        check(&format!("append old; interrupted-sync old{end}"), |it| it["old"].len() == 1_024, ALL);
    }
    check("append old; wait 1; interrupted-sync old", has_zeros, "ext4 btrfs");
    check("append old; append log; sync log; interrupted-sync old", has_zeros, "ext4 btrfs");
    check("append old; interrupted-sync old; append old", has_zeros, "ext4 btrfs");
}

#[test]
fn changes_become_durable_with_time() {
    check("create new; wait 6", lacks_new, ALL);
    check("create new; wait 7", lacks_new, "xfs btrfs");
    check("create new; wait 35", lacks_new, "");
    check("append old; wait 43", |it| it["old"].len() == 1_024, ALL);
    check("append old; wait 44", |it| it["old"].len() == 1_024, "xfs btrfs");
    check("append old; wait 72", |it| it["old"].len() == 1_024, "");
}

#[test]
fn an_unsynced_mode_does_not_keep_the_undo_data_of_synced_writes() {
    let mut desk = after(Desk::new(Profile::PosixMin), "chmod log");
    for _ in 0..100 {
        run(&mut desk, "append log; datasync log");
    }
    assert_eq!(desk.disk.pending().map(|(_, changes)| changes.len()).max(), Some(2));
}

#[test]
fn a_failed_sync_loses_only_what_was_not_written_back() {
    let mut desk = after(desk_of(LinuxFs::Ext4), "append old; wait 45; append old");
    desk.disk.abandon(desk.ino("old"), desk.now).unwrap();
    assert!(all_states(&desk.disk, desk.now + 99 * SECOND).iter().all(|it| it["old"].len() == 1_025));
}

#[test]
fn a_sync_that_a_crash_interrupts_commits_nothing() {
    for linux in LinuxFs::ALL {
        let mut desk = after(desk_of(linux), "create new");
        desk.disk.sync(desk.ino("new"), Doer { process: ProcessId(0), stamp: desk.now + 9, event: desk.now }).unwrap();
        desk.disk.cut(ProcessId(0), desk.now + 1);
        assert!(all_states(&desk.disk, desk.now + 99).iter().any(lacks_new), "{linux:?}");
    }
}

/// `shrink` relies on this when it moves a failure to a stronger disk.
#[test]
fn a_stronger_profile_leaves_no_other_states() {
    let changes = ["append old", "write old 0", "truncate old", "truncate old 1000", "sync old"];
    let pairs = changes.iter().flat_map(|first| changes.map(|second| format!("create new; {first}; {second}")));
    for script in pairs.map(|start| format!("{start}; rename old log")) {
        let states = |profile: Profile| all_states(&after(Desk::new(profile), &script).disk, SECOND);
        let all: Vec<_> = Profile::all().map(|profile| (profile, states(profile))).collect();
        for (weaker, allowed) in &all {
            for (stronger, left) in all.iter().filter(|(it, _)| it.is_at_least(*weaker)) {
                assert!(left.is_subset(allowed), "{stronger:?} and {weaker:?} after {script}");
            }
        }
    }
}

proptest! {
    #[test]
    fn a_synced_file_keeps_its_name_and_contents(ops in prop::collection::vec(op(6_000, true), 1..25), seed: u64) {
        for linux in LinuxFs::ALL {
            let mut desk = desk_of(linux);
            for op in &ops { act(&mut desk, op); }
            desk.sync(desk.disk.resolve("a").unwrap_or(ROOT));
            prop_assert_eq!(drawn(&desk.disk, desk.now, seed).remove("a"), state(&desk.disk).remove("a"));
        }
    }
}
