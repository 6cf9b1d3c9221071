//! Nodes refuse missing, foreign and outdated disks, on one machine and on several.

use crate::running::Running;
use host::disk_fill::SmallDisk;
use std::fs;
use std::process::Command;
use std::time::{Duration, SystemTime};
use stormproof_systems::consensus;

/// Each of them is ready without the other.
const NODES: [&str; 2] = ["rcs-0", "primary-0"];

/// A cluster on one machine. The files `a.toml` and `b.toml` describe it with data directories of their own.
struct Site(Running);

impl Site {
    fn new(test: &str, nodes: &[&str]) -> Site {
        let running = Running::prepare(&format!("identity-{test}"), nodes, "");
        let text = fs::read_to_string(running.folder.join("cluster.toml")).unwrap();
        for machine in ["a", "b"] {
            fs::write(running.folder.join(format!("{machine}.toml")), format!("data = '{machine}'\n{text}")).unwrap();
        }
        Site(running)
    }

    /// Runs subcommands of `cluster`, which are separated by semicolons.
    #[track_caller]
    fn cluster(&self, lines: &str) {
        for line in lines.split("; ") {
            self.0.expect(&format!("cluster {line}"), 0, "");
        }
    }

    #[track_caller]
    fn refused(&self, line: &str, reason: &str) {
        self.0.expect(&format!("cluster {line}"), 1, reason);
    }

    /// Starts the primary, and gives it data in the place of an edge.
    fn start_primary(&self, file: &str, data: &str) {
        self.cluster(&format!("up {file} primary-0; down {file} primary-0"));
        self.shell(&format!("touch {data}/primary-0/disk/records"));
        self.cluster(&format!("up {file} primary-0"));
    }

    #[track_caller]
    fn shell(&self, line: &str) {
        assert!(Command::new("sh").args(["-ec", line]).current_dir(&self.0.folder).status().unwrap().success());
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        for file in ["a.toml", "b.toml"] {
            let _ = self.0.command(&["cluster", "kill", file]).args(&self.0.nodes).output();
        }
    }
}

#[test]
fn a_node_without_its_volume_starts_only_after_a_replacement() {
    let site = Site::new("missing", &["rcs-0", "primary-0", "rls-0", "bookie-0"]);
    site.start_primary("cluster.toml", "data");
    site.cluster("up; down");
    site.shell("mv data/primary-0/disk volume; mkdir data/primary-0/disk; mv data/rcs-0 member; rm -r data/rls-0");
    site.refused("up primary-0", "`stormproof cluster replace primary-0`");
    site.refused("up rcs-0", "lacks the data that rcs-0 had");
    site.refused("replace rcs-0", "restore a backup");
    site.shell("rm -r data/rcs-0; mv member data/rcs-0");
    site.cluster("replace primary-0; up");
    site.refused("replace primary-0", "stop it first");
    site.cluster("down primary-0");
    site.shell("rm -r data/primary-0/disk; mv volume data/primary-0/disk");
    site.refused("up", "is not the current disk of primary-0");
    site.cluster("replace primary-0 --keep-data; up");
}

#[test]
fn peers_know_a_disk_before_its_first_write_is_acknowledged() {
    let site = Site::new("first", &["edge-0", "primary-0"]);
    site.cluster("up");
    site.0.check(&["edge", "put", "reading"], 0);
    site.cluster("kill edge-0");
    site.shell("rm -r data/edge-0");
    site.refused("up", "lacks the data that edge-0 had");
}

#[test]
fn a_folder_or_backup_of_an_earlier_cluster_is_refused() {
    let site = Site::new("foreign", &NODES);
    site.start_primary("cluster.toml", "data");
    site.cluster("up; down; backup saved");
    site.shell("mv data trial");
    site.start_primary("cluster.toml", "data");
    site.cluster("up; down primary-0");
    site.shell("rm -r data/primary-0; mv trial/primary-0 data");
    site.refused("up", "is not from the same cluster as rcs-0");
    site.cluster("status rcs-0; replace primary-0; up; down");
    site.shell("test -d data/primary-0/replaced-1/disk");
    site.refused("restore saved", "another cluster");
    site.cluster("restore saved --force; up");
}

#[test]
fn a_machine_without_its_data_is_refused_by_the_others() {
    let site = Site::new("machines", &NODES);
    site.start_primary("b.toml", "b");
    site.cluster("up a.toml rcs-0; up b.toml primary-0; down b.toml");
    site.shell("mv b volume; (echo 'existing = true'; cat b.toml) > existing.toml");
    site.refused("up b.toml primary-0", "according to rcs-0");
    site.cluster("down a.toml");
    site.refused("up existing.toml primary-0", "mount the volume");
    // With no peer in reach, it runs until one returns.
    site.cluster("up b.toml primary-0; up a.toml rcs-0");
    site.shell("timeout 60 flock b/primary-0/lock true; rm -r b; mv volume b");
    site.cluster("up existing.toml primary-0; status a.toml rcs-0");
}

#[test]
fn a_volume_that_takes_the_roster_with_it_is_missed() {
    let site = Site::new("parent", &["edge-0", "primary-0"]);
    site.shell("(echo \"data = 'volume/data'\"; cat cluster.toml) > new.toml; mv new.toml cluster.toml");
    site.cluster("up edge-0");
    site.0.check(&["edge", "put", "reading"], 0);
    site.cluster("down");
    site.shell("mv volume aside; mkdir volume");
    site.refused("up edge-0", "lacks the data that edge-0 had");
    site.shell("rm -r volume; mv aside volume; rm -r volume/data");
    site.cluster("up edge-0");
}

#[test]
fn without_a_place_for_the_roster_a_first_start_is_explicit() {
    let site = Site::new("explicit", &["edge-0", "primary-0"]);
    // Root may write anywhere, so for root the file itself says that no roster lasts.
    let lock = "if [ \"$(id -u)\" = 0 ]; then sed -i '1i existing = true' cluster.toml; else chmod a-w .; fi";
    site.shell(&format!("mkdir data; {lock}"));
    site.refused("up edge-0", "stormproof node --init --node edge-0");
    site.0.expect("node --init --node edge-0", 0, "");
    site.cluster("up edge-0; down");
    site.0.expect("node --init --node edge-0", 22, "is not empty");
    site.shell("rm -r data/edge-0");
    site.refused("up edge-0", "mount the volume");
    site.shell("chmod u+w .");
}

#[test]
fn machines_must_restore_the_same_backup_together() {
    let site = Site::new("mixed", &NODES);
    site.start_primary("b.toml", "b");
    for day in ["monday", "tuesday"] {
        site.cluster("up a.toml rcs-0; up b.toml primary-0; down a.toml; down b.toml");
        site.cluster(&format!("backup a-{day} a.toml rcs-0; backup b-{day} b.toml primary-0"));
    }
    let at = SystemTime::UNIX_EPOCH.elapsed().unwrap().as_secs();
    site.cluster(&format!("restore a-tuesday a.toml rcs-0 --at {at}; up a.toml rcs-0"));
    site.refused("up b.toml primary-0", "was not restored together with rcs-0");
    site.cluster(&format!("down a.toml; restore b-monday b.toml primary-0 --at {at}; up a.toml rcs-0"));
    site.refused("up b.toml primary-0", "was not restored from the same backup as rcs-0");
    site.refused("status a.toml rcs-0", "awaits=primary-0");
    assert!(site.0.check(&["rcs", "put", "early", "write", "--deadline", "1"], 3).contains("no node could be reached"));
    let at = at + 1;
    site.cluster(&format!("down a.toml; restore a-monday a.toml rcs-0 --at {at} --without primary-0"));
    site.cluster("up a.toml rcs-0; status a.toml rcs-0");
    let at = at + 1;
    site.cluster(&format!("down a.toml; restore a-monday a.toml rcs-0 --at {at}"));
    site.cluster(&format!("restore b-monday b.toml primary-0 --at {at}; up a.toml rcs-0; up b.toml primary-0"));
    site.0.check(&["rcs", "put", "confirmed", "write", "--deadline", "60"], 0);
    site.cluster("down a.toml; kill b.toml primary-0; up b.toml primary-0; status b.toml primary-0");
    // A new disk learns of the restore, also if it starts first.
    site.cluster("down a.toml; down b.toml; replace b.toml primary-0; up b.toml primary-0; up a.toml rcs-0");
    site.shell("timeout 60 sh -c 'until cmp -s a/rcs-0/disk/RESTORED b/primary-0/disk/RESTORED; do sleep 0.1; done'");
}

#[test]
fn epochs_do_not_repeat_if_a_log_node_is_wiped_after_a_restore() {
    let site = Site::new("wiped", &["rcs-0", "rls-0", "bookie-0", "bookie-1", "bookie-2"]);
    let append = |record| site.0.check(&["log", "append", record, "--deadline", "60"], 0);
    site.cluster("up");
    append("kept");
    site.cluster("down; backup monday; up");
    append("lost");
    let status = site.0.check(&["log", "status", "--deadline", "60"], 0);
    let epoch = status.lines().nth(1).unwrap().split_whitespace().nth(2).unwrap();
    site.cluster("down; restore monday");
    site.shell("rm -r data/rls-0");
    site.cluster("up");
    append("new");
    site.0.check(&["log", "read", "--from", "2", "--epoch", epoch, "--deadline", "60"], 5);
    site.0.expect("log tail --from 2", 5, "add --epoch");
    let refusal = site.0.check(&["log", "read", "--from", "2"], 5);
    let current = refusal.split_once("--epoch ").unwrap().1.split_once(';').unwrap().0;
    site.0.expect(&format!("log read --from 2 --epoch {current}"), 0, "");
    site.0.expect("log read --from 1", 0, "new");
}

#[test]
fn an_old_copy_is_refused_after_many_restarts_without_a_witness() {
    let site = Site::new("restarts", &NODES);
    site.start_primary("b.toml", "b");
    site.cluster("up a.toml rcs-0; down b.toml");
    site.shell("cp -a b copy");
    site.cluster("up b.toml primary-0; down a.toml; down b.toml");
    site.shell("rm -r b b.roster; mv copy b");
    for _ in 0..10 {
        site.cluster("up b.toml primary-0; down b.toml");
    }
    site.cluster("up a.toml rcs-0");
    site.refused("up b.toml primary-0", "is an old copy");
}

#[test]
fn a_client_sends_nothing_to_a_later_cluster_at_the_same_address() {
    let site = Site::new("client", &["rcs-0"]);
    let cluster = consensus::real::Cluster::read(site.0.folder.join("cluster.toml")).unwrap();
    let client = consensus::real::blocking::Client::new(&cluster, Duration::from_secs(2)).unwrap();
    let is_served = || (0..30).any(|_| client.put("key", "value").is_ok());
    site.cluster("up a.toml");
    assert!(is_served());
    site.cluster("down a.toml; up b.toml");
    assert!((0..30).any(|_| client.put("key", "value").unwrap_err().to_string().contains("first met")));
    site.cluster("down b.toml; up a.toml");
    assert!(is_served());
}

#[test]
fn copies_return_only_through_a_restore() {
    let site = Site::new("copies", &NODES);
    site.start_primary("cluster.toml", "data");
    site.cluster("up; kill rcs-0 primary-0");
    site.shell("cp -a data unclean");
    site.cluster("up; down; backup saved");
    site.shell("cp -a data copy");
    site.cluster("up; down");
    site.shell("rm -r data/rcs-0; cp -a copy/rcs-0 data; cp -a data mixed");
    site.refused("up rcs-0", "is an old copy");
    site.refused("restore mixed", "same cluster and moment");
    site.shell("rm -r data; cp -a copy data");
    for _ in 0..2 {
        site.refused("up", "is an old copy");
    }
    site.shell("rm -r data data.roster; cp -a saved data");
    site.refused("up", "copied from a backup by hand");
    site.refused("restore unclean", "was running or had crashed");
    site.cluster("restore copy; up");
}

#[test]
fn a_node_restarts_and_reports_without_a_free_byte() {
    let mut disk = match SmallDisk::new(1 << 20) {
        Ok(disk) => disk,
        Err(why) => return skip::because(&why.0),
    };
    let site = Site::new("full", &["primary-0"]);
    std::os::unix::fs::symlink(disk.data_dir(), site.0.folder.join("data")).unwrap();
    site.start_primary("cluster.toml", "data");
    for command in ["down", "up", "kill primary-0", "up", "status", "restart"] {
        disk.fill().unwrap();
        site.cluster(command);
    }
}

#[test]
fn members_keep_their_number_and_a_checked_one_may_be_wiped() {
    let site = Site::new("members", &["rcs-0", "rcs-1", "rcs-2"]);
    site.cluster("up; check rcs-2 --wait --deadline 60; kill rcs-2");
    site.shell("rm -r data/rcs-2");
    site.cluster("up; down");
    site.shell("rm -r data/rcs-2; grep -v rcs-2 cluster.toml > fewer.toml");
    site.refused("up rcs-2", "lacks the data");
    site.refused("up fewer.toml", "list 3 again");
}

#[test]
fn a_volume_for_the_disk_alone_serves_through_a_restore_and_the_loss_of_its_folder() {
    let disk = match SmallDisk::new(8 << 20) {
        Ok(disk) => disk,
        Err(why) => return skip::because(&why.0),
    };
    let site = Site::new("volume", &["primary-0"]);
    let volume = disk.data_dir().display().to_string();
    site.shell(&format!("mkdir -p data/primary-0 {volume}/lost+found; ln -s {volume} data/primary-0/disk"));
    site.start_primary("cluster.toml", "data");
    site.cluster("down; backup saved");
    site.shell(&format!("mv {volume}/records {volume}/later"));
    site.cluster("restore saved");
    site.shell(&format!(
        "cd data/primary-0; test -f replaced-1/disk/later; test ! -e {volume}/later; rm node.toml roster"
    ));
    site.refused("up", "--keep-data");
    site.cluster("replace primary-0 --keep-data; up");
    site.shell(&format!("test -f {volume}/records"));
}

#[test]
fn a_lone_node_refuses_an_empty_volume_but_starts_anew_in_a_removed_directory() {
    let site = Site::new("lone", &["primary-0"]);
    site.start_primary("cluster.toml", "data");
    site.cluster("down");
    // Under another supervisor, only the node itself notes its disk.
    site.shell("rm data.roster");
    let mut node = site.0.command(&["node", "--config", "cluster.toml", "--node", "primary-0"]).spawn().unwrap();
    site.shell("timeout 60 sh -c 'until test -s data.roster; do sleep 0.1; done'");
    node.kill().unwrap();
    node.wait().unwrap();
    site.shell("mv data volume; mkdir data");
    site.0.expect("node --config cluster.toml --node primary-0", 22, "lacks the data that primary-0 had");
    site.refused("up", "data.roster");
    site.cluster("replace primary-0; up; down");
    site.shell("rm -r data");
    site.cluster("up");
}
