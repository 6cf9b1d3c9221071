//! What a program sees of its file system across a restart, and what a report says that a failure needs from it.

use crate::disk::{has_restarted, struck, sync};
use crate::harness::{alone, said, say};
use facade::hosted::Sim;
use scenario::Scenario;
use scenario::run::Keep;
use std::collections::BTreeSet;
use std::fs::{self, File, Permissions};
use std::io::Read;
use std::os::unix::fs::{FileExt, MetadataExt, PermissionsExt, symlink};
use std::thread::sleep;
use std::time::{Duration, SystemTime};

fn on_disk(server: impl Fn() + Copy + 'static, fault: &str, profile: &str) -> Sim {
    struck(server, fault, &format!("scope = 'all'\n[disk]\nprofile = '{profile}'"))
}

/// The different labels of the seeds that fail after a power loss.
fn needs(server: impl Fn() + Copy + 'static, profile: &str) -> Vec<String> {
    let sim = on_disk(server, "power_loss", profile);
    let registry = sim.registry();
    let model = Scenario::parse("test.toml", &sim.scenario(), &registry).unwrap();
    let mut labels = BTreeSet::new();
    for mut run in
        (0..24).map(|seed| model.run(&registry, seed, Keep::LITTLE).unwrap()).filter(|it| it.verdict.failed())
    {
        model.diagnose_disk(&registry, &mut run.verdict, None, &|engine| scenario::run::conclude(engine).ended());
        labels.insert(run.verdict.disk.as_ref().map_or("nothing".to_owned(), |it| it.label()));
    }
    labels.into_iter().collect()
}

#[test]
fn a_failure_that_needs_posix_min_says_so() {
    fn server() {
        if has_restarted() {
            return assert!(fs::exists("new").unwrap());
        }
        fs::write("new", "value").unwrap();
        sync("new");
        fs::write("unrelated", "value").unwrap();
    }
    assert_eq!(needs(server, "posix-min"), ["name-of-synced-file (POSIX only)"]);
}

#[test]
fn a_failure_that_also_needs_luck_after_the_loss_rules_no_file_system_out() {
    fn server() {
        if has_restarted() {
            let mut coin = [0];
            File::open("/dev/urandom").unwrap().read_exact(&mut coin).unwrap();
            return assert!(fs::exists("new").unwrap() || coin[0] < 128);
        }
        fs::write("new", "value").unwrap();
        sync("new");
    }
    assert!(needs(server, "posix-min").contains(&"name-of-synced-file (POSIX only), or just its timing".to_owned()));
}

#[test]
fn a_failure_that_also_needs_luck_after_the_loss_is_not_blamed_on_a_missing_sync() {
    fn server() {
        if has_restarted() {
            let mut coin = [0];
            File::open("/dev/urandom").unwrap().read_exact(&mut coin).unwrap();
            return assert!(fs::read("data").unwrap() == [7; 2_000] || coin[0] < 128);
        }
        fs::write("data", "").unwrap();
        sync("data");
        fs::write("data", [7; 2_000]).unwrap();
    }
    assert!(needs(server, "ext4").contains(&"unsynced-data (ext4, xfs, btrfs), or just its timing".to_owned()));
}

#[test]
fn shrink_moves_a_failure_to_the_most_usual_disk_that_has_it() {
    fn server<const SYNCS: u8>() {
        if has_restarted() {
            return assert!(fs::exists("new").unwrap());
        }
        fs::write("new", "").unwrap();
        fs::write("data", "value").unwrap();
        for path in ["data", "new"].iter().take(SYNCS.into()) {
            sync(path);
        }
    }
    let shrunk = |sim: Sim| {
        let (registry, folder) = (sim.registry(), tempfile::tempdir().unwrap());
        let model = Scenario::parse("test.toml", &sim.scenario(), &registry).unwrap();
        let seed = (0..24).find(|seed| model.run(&registry, *seed, Keep::LITTLE).unwrap().verdict.failed()).unwrap();
        let file = folder.path().join("test.toml");
        fs::write(&file, sim.scenario()).unwrap();
        let args = ["stormproof", "shrink", file.to_str().unwrap(), "--effort=0", "--json", &format!("--seed={seed}")];
        let (mut out, mut err) = (Vec::new(), Vec::new());
        let mut console = runner::Console { out: &mut out, err: &mut err, colour: false, live: false };
        runner::cli::execute(&registry, None, args.map(std::ffi::OsString::from), &mut console);
        serde_json::from_slice::<serde_json::Value>(&out).unwrap()["disk"]["profile"].take()
    };
    assert_eq!(shrunk(on_disk(server::<0>, "power_loss", "posix-min")), "ext4");
    assert_eq!(shrunk(on_disk(server::<0>, "power_loss", "btrfs-like")), "btrfs-like");
    assert_eq!(shrunk(on_disk(server::<1>, "power_loss", "posix-min")), "btrfs");
    assert_eq!(shrunk(on_disk(server::<2>, "power_loss", "posix-min")), "posix-min");
}

#[test]
fn a_missing_sync_is_not_blamed_on_the_weak_disk_that_showed_it() {
    fn server() {
        if has_restarted() {
            return assert!(fs::read("data").unwrap() == [7; 2_000]);
        }
        fs::write("unrelated", "value").unwrap();
        sync("unrelated");
        fs::write("data", [7; 2_000]).unwrap();
    }
    assert_eq!(needs(server, "posix-min"), ["unsynced-data (ext4, xfs, btrfs)"]);
}

#[test]
fn a_failure_names_the_file_systems_that_allow_it() {
    fn replaces() {
        if has_restarted() {
            return assert!(["old", "new"].contains(&&*fs::read_to_string("data").unwrap()));
        }
        fs::write("data", "old").unwrap();
        sync("data");
        fs::write("new", "new").unwrap();
        fs::rename("new", "data").unwrap();
        sync(".");
    }
    fn overwrites() {
        if has_restarted() {
            return assert!(BTreeSet::from_iter(fs::read("data").unwrap()).len() == 1);
        }
        fs::write("data", [1; 4_096]).unwrap();
        sync("data");
        File::options().write(true).open("data").unwrap().write_all_at(&[2; 4_096], 0).unwrap();
    }
    for profile in ["ext4", "xfs", "btrfs"] {
        assert_eq!(needs(replaces, profile), ["rename-before-data (ext4, xfs, btrfs)"]);
    }
    assert_eq!(needs(overwrites, "ext4"), ["torn-page (ext4, xfs)"]);
}

#[test]
fn only_fsync_saves_a_rename_after_an_overwrite() {
    fn server<const IS_DATA_ONLY: bool>() {
        if has_restarted() {
            return assert!(fs::exists("second").unwrap());
        }
        fs::write("log", [1; 8_192]).and_then(|()| fs::write("first", "")).unwrap();
        rustix::fs::sync();
        sleep(Duration::from_millis(20));
        fs::rename("first", "second").unwrap();
        let log = File::options().write(true).open("log").unwrap();
        log.write_all_at(b"renamed", 0).unwrap();
        if IS_DATA_ONLY { log.sync_data() } else { log.sync_all() }.unwrap();
    }
    for profile in ["ext4", "xfs"] {
        assert_eq!(needs(server::<true>, profile), ["unsynced-name (ext4, xfs, btrfs)"]);
        assert_eq!(needs(server::<false>, profile), [""; 0]);
    }
}

#[test]
fn a_failure_of_every_restart_needs_nothing_from_the_disk() {
    fn server() {
        assert!(!has_restarted());
        fs::write("data", "value").unwrap();
    }
    assert_eq!(needs(server, "ext4"), ["nothing"]);
}

#[test]
fn modes_times_and_link_counts_survive_a_restart() {
    fn server() {
        if !has_restarted() {
            sleep(Duration::from_millis(100));
            fs::write("/tmp/file", "value").unwrap();
            fs::hard_link("data", "second").unwrap();
            symlink("data", "link").unwrap();
            fs::set_permissions("data", Permissions::from_mode(0o444)).unwrap();
            File::open("data").unwrap().set_modified(SystemTime::UNIX_EPOCH).unwrap();
            rustix::fs::sync();
        }
        let [data, link] = ["data", "link"].map(|path| fs::symlink_metadata(path).unwrap());
        assert_eq!((data.mode() & 0o777, data.nlink(), data.mtime(), link.nlink()), (0o444, 2, 0, 1));
        assert!(data.ctime() > 0);
        say(["data", "link", ".", "/tmp", "/tmp/file", "/etc/hosts"].map(fs::symlink_metadata));
    }
    for (fault, profile) in [("process_crash", "ext4"), ("power_loss", "ext4"), ("power_loss", "posix-min")] {
        let seen = said(&on_disk(server, fault, profile), 0);
        assert_eq!(seen[0], seen[1], "{fault} on {profile}");
    }
}

#[test]
fn only_a_power_loss_undoes_an_unsynced_mode() {
    fn server() {
        if has_restarted() {
            return assert!(fs::metadata("data").unwrap().permissions().readonly());
        }
        fs::set_permissions("data", Permissions::from_mode(0o444)).unwrap();
    }
    said(&on_disk(server, "process_crash", "xfs"), 0);
    assert_eq!(needs(server, "xfs"), ["unsynced-attributes (ext4, xfs, btrfs)"]);
}

#[test]
fn statfs_and_the_mount_table_name_the_profile() {
    fn program() {
        say((rustix::fs::statfs("/").unwrap().f_type, fs::read_to_string("/proc/mounts").unwrap().split(' ').nth(2)));
    }
    for (profile, magic) in [("ext4", 0xef53_u32), ("xfs", 0x5846_5342), ("btrfs", 0x9123_683e)] {
        let sim = alone(program).with(&format!("[disk]\nprofile = '{profile}'"));
        assert_eq!(said(&sim, 0), [format!("({magic}, Some({profile:?}))")]);
    }
}

#[test]
fn only_executables_draw_linux_file_systems() {
    let drawn = |sim: &Sim, keys: &str| {
        let model = Scenario::parse("test.toml", &format!("{keys}\n{}", sim.scenario()), &sim.registry()).unwrap();
        let names = (0..24).map(|seed| model.draw(seed, 0, false).unwrap().settings.disk.profile.name());
        Vec::from_iter(BTreeSet::from_iter(names))
    };
    let executable = Sim::new().executable("shell", 1, "/bin/sh");
    assert_eq!(drawn(&executable, ""), ["btrfs", "ext4", "xfs"]);
    assert_eq!(drawn(&executable, "swarm.capacities = false"), ["ext4"]);
    assert_eq!(drawn(&executable, "disk.profile = 'posix-min'"), ["posix-min"]);
    assert_eq!(drawn(&executable, "disk.profile = 'ext4-ordered'"), ["ext4-ordered"]);
    assert!(drawn(&alone(|| ()), "").contains(&"posix-min"));
}
