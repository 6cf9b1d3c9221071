//! Runs commands as root, as a service without privileges, and as a user who may only read.

use crate::program::{self, PROGRAM};
use std::fs::{self, File, Permissions};
use std::os::fd::AsRawFd;
use std::os::unix::fs::{MetadataExt, PermissionsExt, chown, lchown, symlink};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use stormproof_systems::workspace;
use tempfile::TempDir;

const ROOT: u32 = 0;
const SERVICE: u32 = 65_534;
const READER: u32 = 65_533;
const APPEND: &str = "append w --domain tx --payload 1";

/// A directory of root's, with the service's workspace `w` in it.
struct Site(TempDir);

impl Site {
    fn new(parent_mode: u32) -> Option<Site> {
        let site = Site(TempDir::new().unwrap());
        fs::create_dir(site.path("w")).unwrap();
        if site.access(".").0 != ROOT || chown(site.path("w"), Some(SERVICE), Some(SERVICE)).is_err() {
            skip::because("no privilege to change the user: run as root");
            return None;
        }
        site.chmod(".", parent_mode);
        site.run(SERVICE, "init w", 0);
        site.run(SERVICE, APPEND, 0);
        site.save();
        Some(site)
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn save(&self) {
        workspace::real::Workspace::open(&self.path("w")).unwrap().save("totals", &1.into()).unwrap();
    }

    /// Makes `name` a symbolic link that belongs to `user`.
    fn link(&self, user: u32, name: &str, target: &str) {
        let _ = fs::remove_dir_all(self.path(name));
        symlink(self.path(target), self.path(name)).unwrap();
        lchown(self.path(name), Some(user), None).unwrap();
    }

    fn chmod(&self, name: &str, mode: u32) {
        fs::set_permissions(self.path(name), Permissions::from_mode(mode)).unwrap();
    }

    fn access(&self, name: &str) -> (u32, u32) {
        let found = self.path(name).metadata().unwrap();
        (found.uid(), found.mode() & 0o777)
    }

    #[track_caller]
    fn run(&self, user: u32, line: &str, code: i32) -> String {
        self.run_program(user, &format!("workspace {line}"), code)
    }

    #[track_caller]
    fn run_program(&self, user: u32, line: &str, code: i32) -> String {
        // The user may be unable to reach the program by its path.
        let program = File::open(PROGRAM).unwrap();
        let mut command = Command::new(format!("/proc/self/fd/{}", program.as_raw_fd()));
        command.current_dir(&self.0).uid(user).gid(user).args(line.split(' '));
        let output = command.output().unwrap();
        assert_eq!(output.status.code(), Some(code), "{line}: {output:?}");
        program::printed(&output)
    }
}

fn assert_owned_by_service(path: &Path) {
    assert_eq!(path.metadata().unwrap().uid(), SERVICE, "{}", path.display());
    for entry in path.read_dir().into_iter().flatten() {
        assert_owned_by_service(&entry.unwrap().path());
    }
}

#[test]
fn a_service_needs_only_its_own_directory() {
    for parent_mode in [0o755, 0o711] {
        let Some(site) = Site::new(parent_mode) else { return };
        fs::create_dir(site.path("w/snapshots/lost+found")).unwrap();
        site.chmod("w/snapshots/lost+found", 0o700);
        for line in ["snapshot w --name s", "restore s w", "project w", "verify w", "snapshot w --remove s"] {
            site.run(SERVICE, line, 0);
        }
        assert!(site.run(SERVICE, "repair w", 0).contains("kept w/snapshots/lost+found"));
    }
}

#[test]
fn a_reader_needs_no_write_access_and_changes_nothing() {
    let Some(site) = Site::new(0o755) else { return };
    site.run(SERVICE, "snapshot w --name s", 0);
    assert!(Command::new("chmod").args(["-R", "o+rX"]).arg(site.path("w")).status().unwrap().success());
    let writer = workspace::real::Workspace::open(&site.path("w")).unwrap();
    let _saving = writer.lock("state-totals").unwrap();
    let times = || ["w", "w/tmp", "w/locks"].map(|name| site.path(name).metadata().unwrap().modified().unwrap());
    let before = times();
    for line in ["log w", "status w", "verify w", "snapshot w --list"] {
        assert_eq!(site.run(READER, line, 0), site.run(ROOT, line, 0));
    }
    assert_eq!(times(), before);
    assert!(site.run(READER, APPEND, 7).contains("permission denied"));
    site.chmod("w/events.jsonl", 0o600);
    assert!(!site.run(READER, "verify w", 7).contains("damaged"));
}

#[test]
fn what_root_writes_keeps_its_owner_and_stays_private() {
    let Some(site) = Site::new(0o755) else { return };
    let ledger = site.path("w/events.jsonl");
    site.run(ROOT, "snapshot w --name public", 0);
    site.chmod("w/events.jsonl", 0o600);
    site.chmod("w/state/totals.json", 0o660);
    site.save();
    site.run(ROOT, "restore public w", 0);
    site.run(ROOT, "snapshot w --name s", 0);
    fs::remove_file(&ledger).unwrap();
    site.run(ROOT, "restore s w", 0);
    site.run(ROOT, APPEND, 0);
    fs::write(&ledger, fs::read_to_string(&ledger).unwrap().replacen("tx", "??", 1)).unwrap();
    site.run(ROOT, "repair w --salvage", 0);
    site.run(ROOT, "project w", 0);
    assert_owned_by_service(&site.path("w"));
    for private in ["w/events.jsonl", "w/snapshots/s/events.jsonl", "w/projection.sqlite"] {
        assert_eq!(site.access(private).1, 0o600, "{private}");
    }
    assert_eq!(site.access("w/state/totals.json").1, 0o660);
    site.run(SERVICE, APPEND, 0);
}

#[test]
fn root_hands_over_nothing_behind_a_link_to_its_own_directory() {
    let Some(site) = Site::new(0o755) else { return };
    fs::remove_dir(site.path("w/snapshots")).unwrap();
    symlink("..", site.path("w/snapshots")).unwrap();
    site.chmod("w/events.jsonl", 0o600);
    site.run(ROOT, "snapshot w --name s", 0);
    assert_eq!((site.access("s").0, site.access("s/events.jsonl")), (ROOT, (ROOT, 0o600)));
}

#[test]
fn root_neither_copies_nor_restores_saved_files_behind_a_link_to_its_own_directory() {
    let Some(site) = Site::new(0o755) else { return };
    site.run(SERVICE, "snapshot w --name before", 0);
    fs::create_dir(site.path("private")).unwrap();
    fs::rename(site.path("w/state/totals.json"), site.path("private/secret.json")).unwrap();
    fs::remove_dir_all(site.path("w/state")).unwrap();
    symlink("../private", site.path("w/state")).unwrap();
    site.run(ROOT, "snapshot w --name after", 7);
    assert!(!site.path("w/snapshots/after/state/secret.json").exists());
    site.run(ROOT, "restore before w", 7);
    assert!(!site.path("private/totals.json").exists() && site.path("private/secret.json").exists());
}

#[test]
fn root_follows_a_link_of_the_service_only_to_a_directory_of_the_service() {
    let Some(site) = Site::new(0o755) else { return };
    fs::create_dir(site.path("disk")).unwrap();
    site.link(ROOT, "w/snapshots", "disk");
    site.run(ROOT, "snapshot w --name s", 0);
    site.link(SERVICE, "detour", "disk");
    for (user, target) in [(SERVICE, "disk"), (ROOT, "detour")] {
        site.link(user, "w/snapshots", target);
        for line in ["restore s w", "snapshot w --remove s", "snapshot w --name new"] {
            assert!(site.run(ROOT, line, 7).contains("root follows a link only"));
        }
    }
    site.link(SERVICE, "w/projection.sqlite", "disk/new");
    site.run(ROOT, "project w", 7);
    assert!(!site.path("disk/new").exists());
    chown(site.path("disk"), Some(SERVICE), None).unwrap();
    site.run(ROOT, "restore s w", 0);
}

#[test]
fn root_reads_nothing_behind_a_link_that_appears_during_a_call() {
    let Some(site) = Site::new(0o755) else { return };
    fs::create_dir(site.path("private")).unwrap();
    fs::rename(site.path("w/state/totals.json"), site.path("private/totals.json")).unwrap();
    site.link(SERVICE, "w/link", "private");
    let workspace = workspace::real::Workspace::open(&site.path("w")).unwrap();
    let is_done = AtomicBool::new(false);
    let moves = [("w/state", "w/aside"), ("w/link", "w/state"), ("w/state", "w/link"), ("w/aside", "w/state")];
    // The first call would create a missing directory, so it comes before the moves.
    assert_eq!(workspace.load("totals"), Ok(None));
    std::thread::scope(|scope| {
        scope.spawn(|| {
            for (from, to) in moves.iter().cycle().take_while(|_| !is_done.load(Ordering::Relaxed)) {
                fs::rename(site.path(from), site.path(to)).unwrap();
            }
        });
        let leaked = (0..2_000).find_map(|_| workspace.load("totals").ok().flatten());
        is_done.store(true, Ordering::Relaxed);
        assert_eq!(leaked, None);
    });
}

#[test]
fn a_node_in_another_users_folder_is_not_reported_as_stopped() {
    let Some(site) = Site::new(0o755) else { return };
    let port = host::ReservedPort::on_loopback().unwrap();
    fs::write(site.path("cluster.toml"), format!("name = 'private'\nnodes.rcs-0 = '{}'", port.address())).unwrap();
    site.chmod("cluster.toml", 0o644);
    fs::create_dir_all(site.path("data/rcs-0")).unwrap();
    site.chmod("data/rcs-0", 0o700);
    for command in ["cluster down", "cluster status"] {
        assert!(site.run_program(READER, command, 1).contains("permission denied for data/rcs-0"));
    }
}
