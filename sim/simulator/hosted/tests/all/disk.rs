//! What the simulated disk does to a program: crashes, power losses and faults, and where it differs from Linux.

use crate::harness::{alone, ended, said, say};
use facade::hosted::Sim;
use rustix::fs::{Mode, OFlags};
use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::{self, BufWriter, Write};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{FileExt, MetadataExt, OpenOptionsExt};
use std::path::Path;
use std::thread::sleep;
use std::time::{Duration, SystemTime};

const SEEDS: std::ops::Range<u64> = 0..40;
const LONG: Duration = Duration::from_secs(1_000);

/// A server that meets a fault after two seconds, for five. `more` has further keys and tables.
pub fn struck(server: impl Fn() + Copy + 'static, fault: &str, more: &str) -> Sim {
    let client = hosted::client("client", "waits", || sleep(Duration::from_secs(60)));
    let toml = format!(
        "[swarm]\nfaults = false\nsafety = false\n[[fault]]\nkind = {fault:?}\nat = \"2s\"\nlasts = \"5s\"\n{more}"
    );
    Sim::new().servers("server", 1, server).nodes(1, client).with(&toml)
}

/// The different things that the runs said. Some say nothing: a crash that waits for a write spares an idle server.
pub fn outcomes(sim: &Sim) -> Vec<String> {
    let all: BTreeSet<String> = SEEDS.map(|seed| said(sim, seed).join(" ")).collect();
    all.into_iter().filter(|text| !text.is_empty()).collect()
}

pub fn sync(path: &str) {
    File::open(path).unwrap().sync_all().unwrap();
}

/// Creates the file `data` durably, and returns whether it was there.
pub fn has_restarted() -> bool {
    let is_there = File::create_new("data").is_err();
    sync(".");
    is_there
}

pub fn number<T>(result: io::Result<T>) -> i32 {
    result.map_or_else(|error| error.raw_os_error().unwrap(), |_| 0)
}

#[test]
fn a_power_loss_keeps_what_was_synced_and_may_lose_the_rest() {
    fn server<const FLAGS: i32, const SYNCS: bool>() {
        if has_restarted() {
            return say(fs::read("data").unwrap() == b"value");
        }
        let mut file = File::options().write(true).custom_flags(FLAGS).open("data").unwrap();
        file.write_all(b"value").unwrap();
        if SYNCS {
            file.sync_data().unwrap();
        }
    }
    assert_eq!(outcomes(&struck(server::<0, true>, "power_loss", "")), ["true"]);
    assert_eq!(outcomes(&struck(server::<{ libc::O_SYNC }, false>, "power_loss", "")), ["true"]);
    assert_eq!(outcomes(&struck(server::<{ libc::O_DSYNC }, false>, "power_loss", "")), ["true"]);
    assert_eq!(outcomes(&struck(server::<0, false>, "power_loss", "")), ["false", "true"]);
    assert_eq!(outcomes(&struck(server::<0, false>, "process_crash", "")), ["true"], "the page cache survives");
}

#[test]
fn a_change_of_names_needs_a_sync_of_the_directory() {
    fn server<const SYNCS: bool>() {
        if has_restarted() {
            return say(fs::exists("old").unwrap());
        }
        fs::create_dir("old").unwrap();
        sync("/");
        fs::remove_dir("old").unwrap();
        if SYNCS {
            sync("/");
        }
    }
    assert_eq!(outcomes(&struck(server::<true>, "power_loss", "")), ["false"]);
    assert_eq!(outcomes(&struck(server::<false>, "power_loss", "")), ["false", "true"]);
}

#[test]
fn a_crash_runs_no_destructor_and_releases_locks() {
    let server = || {
        let is_restart = has_restarted();
        let file = File::options().append(true).open("data").unwrap();
        file.try_lock().unwrap();
        if is_restart {
            return say(file.metadata().unwrap().len());
        }
        let mut writer = BufWriter::new(file);
        writer.write_all(b"buffered").unwrap();
        sleep(LONG);
    };
    assert_eq!(outcomes(&struck(server, "process_crash", "")), ["0"]);
}

#[test]
fn faults_have_their_error_numbers_and_spare_absent_paths() {
    let server = || {
        let mut file = File::create("data").unwrap();
        file.write_all(b"unsynced").unwrap();
        sleep(Duration::from_secs(3));
        for path in ["/proc/self/cgroup", "/sys/fs/cgroup", "/etc/absent"] {
            assert_eq!([number(File::open(path)), number(fs::read_dir(path))], [libc::ENOENT; 2]);
        }
        assert_eq!(fs::read_dir("/tmp").unwrap().count(), 0);
        let written = number(file.write_all(&vec![0; 1 << 20]));
        say([written, number(File::open("data")), number(file.sync_all())]);
    };
    let check = |fault, more: &str, expected: &[[i32; 3]]| {
        let expected: Vec<String> = expected.iter().map(|numbers| format!("{numbers:?}")).collect();
        assert_eq!(outcomes(&struck(server, fault, more)), expected, "{fault}");
    };
    check("disk_full", "", &[[libc::ENOSPC, 0, 0], [libc::ENOSPC, 0, libc::ENOSPC]]);
    check("read_only", "", &[[libc::EROFS, 0, libc::EROFS]]);
    check("disk_error", "chance = 1.0", &[[libc::EIO, libc::EIO, 0]]);
    check("too_many_open", "chance = 1.0", &[[0, libc::EMFILE, 0]]);
    check("fsync_failure", "chance = 1.0", &[[0, 0, libc::EIO]]);
}

#[test]
fn an_open_directory_follows_a_rename_that_only_reported_failure() {
    let server = || {
        fs::create_dir_all("old/inner").unwrap();
        let directory = File::open("old").unwrap();
        sleep(Duration::from_secs(3));
        let has_failed = fs::rename("old", "new").is_err();
        rustix::fs::statat(&directory, "inner", rustix::fs::AtFlags::empty()).unwrap();
        say((has_failed, fs::exists("new").unwrap()));
    };
    assert_eq!(outcomes(&struck(server, "disk_error", "chance = 1.0")), ["(true, false)", "(true, true)"]);
}

#[test]
fn a_disk_fills_up_and_gets_back_the_space_of_files_without_a_name() {
    let program = || {
        say(number(fs::write("large", vec![0; 12_000])));
        let large = File::options().write(true).open("large").unwrap();
        fs::remove_file("large").unwrap();
        large.set_len(0).unwrap();
        for _ in 0..5 {
            let mut scratch = File::create("scratch").unwrap();
            fs::remove_file("scratch").unwrap();
            scratch.write_all(&[0; 6_000]).unwrap();
        }
    };
    assert_eq!(said(&alone(program).with("[disk]\ncapacity = \"8KiB\""), 0), [libc::ENOSPC.to_string()]);
}

#[test]
fn a_hole_takes_no_space_until_it_is_written_or_reserved() {
    let program = || {
        let reserve = |file: &File, len| rustix::fs::fallocate(file, rustix::fs::FallocateFlags::empty(), 0, len);
        let (sparse, reserved) = (File::create("sparse").unwrap(), File::create("reserved").unwrap());
        reserved.set_len(8_192).unwrap();
        reserve(&reserved, 8_192).unwrap();
        sparse.set_len(64 << 20).unwrap();
        say([0, 1 << 20, 2 << 20, 100].map(|offset| number(sparse.write_all_at(b"data", offset))));
        say(number(reserve(&sparse, 64 << 20).map_err(io::Error::from)));
        say(number(reserved.write_all_at(&[1; 8_192], 0)));
        sparse.set_len(0).unwrap();
        say(number(File::create("gap").unwrap().write_all_at(b"data", 1 << 20)));
    };
    let full = libc::ENOSPC;
    let expected = [format!("[0, 0, {full}, 0]"), full.to_string(), "0".to_owned(), "0".to_owned()];
    assert_eq!(said(&alone(program).with("[disk]\ncapacity = \"16KiB\""), 0), expected);
}

#[test]
fn a_removed_directory_takes_no_space_after_a_power_loss() {
    let server = || {
        if has_restarted() {
            return say((fs::exists("old").unwrap(), number(fs::write("data", [0; 6_000]))));
        }
        fs::create_dir("old").unwrap();
        fs::write("old/file", [0; 6_000]).unwrap();
        for path in ["old/file", "old", "."] {
            sync(path);
        }
        fs::remove_dir_all("old").unwrap();
        sync(".");
    };
    assert_eq!(outcomes(&struck(server, "power_loss", "[disk]\ncapacity = \"8KiB\"")), ["(false, 0)"]);
}

#[test]
fn each_node_has_its_own_disk_and_none_is_the_real_one() {
    const PATH: &str = concat!(env!("CARGO_TARGET_TMPDIR"), "/only-simulated");
    let program = || {
        say([fs::exists(PATH).unwrap(), fs::exists(env!("CARGO_MANIFEST_DIR")).unwrap()]);
        fs::create_dir_all(PATH).unwrap();
        fs::write("only-simulated", "").unwrap();
    };
    assert_eq!(said(&alone(program).servers("server", 2, program), 0), ["[false, false]"; 3]);
    assert!(!fs::exists(PATH).unwrap() && !fs::exists("only-simulated").unwrap());
}

#[test]
fn the_working_directory_starts_at_the_root_and_follows_renames() {
    let program = || {
        let here = || say(std::env::current_dir().map_err(|error| error.kind()));
        here();
        fs::create_dir_all("../a/b").unwrap();
        std::env::set_current_dir("a/b").unwrap();
        fs::rename("/a", "../../c").unwrap();
        here();
        fs::remove_dir("../b").unwrap();
        here();
    };
    assert_eq!(said(&alone(program), 0), [r#"Ok("/")"#, r#"Ok("/c/b")"#, "Err(NotFound)"]);
}

#[test]
fn the_temporary_directory_exists_before_the_disk_has_it() {
    let program = || {
        let folder = std::env::temp_dir();
        let (before, began) = (folder.metadata().unwrap(), std::time::Instant::now());
        sync("/tmp");
        assert_eq!(number(fs::create_dir(&folder)), libc::EEXIST);
        assert_eq!(number(fs::remove_dir(&folder)), libc::EBUSY);
        let unnamed = rustix::fs::open(&folder, OFlags::TMPFILE | OFlags::RDWR, Mode::RUSR);
        assert_eq!(unnamed.unwrap_err(), rustix::io::Errno::OPNOTSUPP);
        // Only the reading of the clock takes time.
        say((began.elapsed(), fs::read_dir("/").unwrap().count()));
        fs::write(folder.join("file"), "x").unwrap();
        say((folder.metadata().unwrap().ino() == before.ino(), fs::read_dir(folder).unwrap().count()));
    };
    assert_eq!(said(&alone(program), 0), ["(1µs, 0)", "(true, 1)"]);
}

#[test]
fn a_client_that_ends_after_long_disk_calls_is_done() {
    let program = || {
        let began = std::time::Instant::now();
        while began.elapsed() < Duration::from_secs(2) {
            fs::write("file", "x").unwrap();
            sync("file");
        }
        say("done");
    };
    assert_eq!(said(&alone(program), 0), [r#""done""#]);
}

#[test]
fn the_seed_orders_a_listing() {
    let sim = alone(|| {
        for name in ["a", "b", "c"] {
            fs::write(name, "").unwrap();
        }
        say(fs::read_dir(".").unwrap().map(|entry| entry.unwrap().file_name()).collect::<Vec<_>>());
    });
    assert_eq!(outcomes(&sim).len(), 6);
    assert_eq!(said(&sim, 3), said(&sim, 3));
}

#[test]
fn modes_follow_the_umask_and_times_the_wall_clock() {
    let program = || {
        say(format_args!("{:o}", rustix::process::umask(Mode::RWXG | Mode::RWXO).bits()));
        fs::write("file", "x").unwrap();
        sleep(Duration::from_secs(3));
        fs::write("file", "y").unwrap();
        sleep(Duration::from_secs(2));
        let file = Path::new("file").metadata().unwrap();
        let age = |time: io::Result<SystemTime>| time.unwrap().elapsed().unwrap().as_secs_f64().round();
        say(format_args!("{:o} {} {}", file.mode(), age(file.created()), age(file.modified())));
    };
    assert_eq!(said(&alone(program), 0), ["22", "100600 5 2"]);
}

#[test]
fn a_name_need_not_be_utf_8_and_a_file_may_have_a_large_hole() {
    let program = || -> std::io::Result<()> {
        let name = OsStr::from_bytes(b"a\xff");
        File::create(name)?.set_len(1 << 31)?;
        say((fs::read_dir(".")?.flatten().any(|entry| entry.file_name() == name), fs::metadata(name)?.len()));
        Ok(())
    };
    assert_eq!(said(&alone(program), 0), ["(true, 2147483648)"]);
}

#[test]
fn the_debugger_shows_each_open_file() {
    let server = || {
        let (mut log, _root) = (File::create("log").unwrap(), File::open("/").unwrap());
        log.lock().and(log.write_all(b"abc")).and(fs::remove_file("log")).unwrap();
        sleep(LONG);
    };
    let world = ended(&struck(server, "slow_disk", ""), 0).world;
    let shown = world.inspect(contract::ProcessId(0)).unwrap();
    assert!(shown.contains(" /log (offset 3, removed, locked),\n") && shown.contains(" / (directory),\n"), "{shown}");
}

#[test]
fn a_synced_file_in_tmp_survives() {
    let server = || {
        if has_restarted() {
            return say(fs::read_to_string("/tmp/kept").ok());
        }
        fs::write("/tmp/kept", "value").unwrap();
        sync("/tmp/kept");
        sync("/tmp");
    };
    assert_eq!(outcomes(&struck(server, "power_loss", "[disk]\nprofile = \"posix-min\"")), ["Some(\"value\")"]);
}

#[test]
fn the_free_space_is_that_of_the_disk() {
    let program = || {
        let free = || rustix::fs::statvfs("/").map(|it| (it.f_bavail * it.f_frsize) >> 10).unwrap();
        let before = free();
        fs::write("data", vec![0; 256 << 10]).unwrap();
        say([before, free()]);
    };
    assert_eq!(said(&alone(program).with("disk.capacity = \"1MiB\""), 0), ["[1024, 768]"]);
}

#[test]
#[allow(unsafe_code, reason = "the standard library waits only on the monotonic clock")]
fn a_wait_for_a_date_does_not_time_out_before_it() {
    let server = || {
        let until = SystemTime::now() + Duration::from_secs(4);
        let since_epoch = until.duration_since(SystemTime::UNIX_EPOCH).unwrap();
        let deadline =
            libc::timespec { tv_sec: since_epoch.as_secs() as i64, tv_nsec: since_epoch.subsec_nanos().into() };
        let operation = libc::FUTEX_WAIT_BITSET | libc::FUTEX_CLOCK_REALTIME;
        // SAFETY: the word and the deadline outlive the call.
        while unsafe { libc::syscall(libc::SYS_futex, &0, operation, 0, &deadline, 0, -1) } == 0 {}
        say(SystemTime::now() >= until);
    };
    assert_eq!(outcomes(&struck(server, "clock_jump", "")), ["true"]);
}
