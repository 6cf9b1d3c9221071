//! The rows of the table "Repair". A `SmallDisk` needs the privilege to mount a tmpfs.

use super::routines::go_back;
use super::services::Service;
use super::site::{NODES, Site, eventually};
use host::disk_fill::SmallDisk;
use std::assert_matches;
use std::fs;

const HOSTS: &str = "territory-0 territory-1 territory-2";

pub(super) fn node_down(site: &mut Site) {
    for node in NODES.split(' ') {
        site.run(&format!("cluster kill {node}"));
        site.refused("cluster status", 1, node);
        site.run("cluster up");
    }
}

/// Replaces the three disks of a role in turn, as fast as `cluster check` allows.
pub(super) fn replace_each(site: &mut Site, role: &str) {
    // After this, no process has an idle log open.
    site.run("cluster restart rls-0 rls-1");
    for index in 0..3 {
        let (node, next) = (format!("{role}-{index}"), format!("{role}-{}", (index + 1) % 3));
        site.wait_until_dispensable(&node);
        site.wipe(&node);
        site.refused(&format!("cluster check {next}"), 1, "do not take away");
        site.refused(&format!("cluster check {next} --keep-disk"), 1, "do not take away");
        if node == "bookie-0" {
            site.wait_for("cluster status", 1, "under-replicated data");
        }
        site.refused(&format!("cluster up {node}"), 1, &format!("cluster replace {node}"));
        site.run(&format!("cluster replace {node}"));
        site.run(&format!("cluster up {node}"));
    }
    site.wait_for("log copies", 0, "3 copies");
}

/// Wipes the nodes that have no data, and moves the folders of those that have the only copy.
pub(super) fn replace_other_disks(site: &mut Site) {
    let answers = site.wait_for("cluster check", 1, "it has no data");
    let nodes = |reason| answers.lines().filter(move |line| line.contains(reason)).flat_map(|it| it.split(' ').next());
    for node in nodes("it has no data").chain(HOSTS.split(' ')) {
        site.wait_until_dispensable(node);
        site.wipe(node);
        site.run("cluster up");
    }
    for node in nodes("move its folder") {
        move_folder(site, node, &site.path(&format!("new-{node}")));
    }
}

fn move_folder(site: &Site, node: &str, to: &std::path::Path) {
    site.run(&format!("cluster down {node}"));
    fs::create_dir_all(to).unwrap();
    site.tool("mv", &format!("data/{node} old-{node}"));
    std::os::unix::fs::symlink(to, site.path("data").join(node)).unwrap();
    site.tool("cp", &format!("-a old-{node}/. data/{node}/"));
    site.run(&format!("cluster up {node}"));
}

/// Whole roles start without their volumes, which are then mounted.
pub(super) fn missing_volumes(site: &mut Site) {
    let nodes = ["rcs-0", "rcs-1", "rcs-2", "dss_store-0", "primary-0", "purse-0"];
    site.run(&format!("cluster down {}", nodes.join(" ")));
    for node in nodes {
        site.tool("mv", &format!("data/{node} volume-{node}"));
    }
    for node in nodes {
        site.refused(&format!("cluster up {node}"), 1, "mount the right volume");
    }
    for node in nodes {
        site.tool("rm", &format!("-r data/{node}"));
        site.tool("mv", &format!("volume-{node} data/{node}"));
    }
    site.run("cluster up");
}

/// The backup is a plain copy.
pub(super) fn lost_majority(site: &mut Site) {
    let restore = |site: &Site| {
        for node in ["rcs-0", "rcs-2", "bookie-0", "bookie-1"] {
            site.wipe(node);
        }
        site.refused("cluster restore copy", 1, "cluster down");
        site.run("cluster down");
        site.run("cluster restore copy");
    };
    go_back(site, |site| site.tool("cp", "-a data copy"), restore);
}

pub(super) fn lost_store(site: &mut Site) {
    eventually("trimming the graph's logs", || {
        site.clients.write();
        if site.first_lsn(0) > 1 && site.first_lsn(1) > 1 { Ok(()) } else { Err("a log is still whole") }
    });
    site.refused("cluster check dss_store-0", 1, "do not take away");
    site.run("cluster kill dss_store-0");
    // The new disk is full at first, so that the hosts cannot store new snapshots.
    let (mut disk, path) = (SmallDisk::new(8 << 20).unwrap(), site.path("data/dss_store-0/disk"));
    fs::remove_dir_all(&path).unwrap();
    std::os::unix::fs::symlink(disk.data_dir(), path).unwrap();
    site.refused("cluster up", 1, "cluster replace dss_store-0");
    site.run("cluster replace dss_store-0");
    disk.fill().unwrap();
    site.run("cluster up");
    site.refused(&format!("cluster restart {HOSTS}"), 1, "only copy");
    site.wait_for("cluster status", 1, "reported by territory-");
    site.refused("cluster status dss_store-0", 1, "its disk is full");
    site.refused("cluster down", 1, "only copy");
    disk.heal().unwrap();
    site.disks.push(disk);
    // At once, so the command has to wait for the new snapshots.
    site.run(&format!("cluster restart {HOSTS}"));
    site.wait_for("snapshot verify", 0, "correct");
}

pub(super) fn full_disks(site: &mut Site) {
    for node in NODES.split(' ') {
        // These nodes store every commit, and a slow run under load must not fill their disks for good.
        let stores_commits = matches!(node, "pds-0" | "relay-0" | "mesh-0" | "archive-0");
        let disk = SmallDisk::new(if stores_commits { 64 << 20 } else { 8 << 20 }).unwrap();
        move_folder(site, node, &disk.data_dir());
        site.disks.push(disk);
    }
    for disk in &mut site.disks {
        disk.fill().unwrap();
    }
    let put = site.running.command(&["rcs", "put", "large", &"x".repeat(20_000), "--deadline", "5"]).output().unwrap();
    assert_matches!(put.status.code(), Some(3 | 4), "{put:?}");
    // Nodes restart and report their state without a free byte.
    site.run("cluster down rls-0 edge-0 primary-0");
    for disk in &mut site.disks {
        disk.fill().unwrap();
    }
    site.run("cluster up rls-0 edge-0 primary-0");
    for disk in &mut site.disks {
        disk.heal().unwrap();
    }
    site.wait_for("cluster status", 0, "");
}

pub(super) fn unreachable_primary(site: &mut Site) {
    site.run("cluster kill primary-0 --signal stop");
    site.clients.write();
    site.wait_for("cluster check edge-0", 1, "it has the only copy");
    site.run("cluster kill primary-0 --signal cont");
}

pub(super) fn damaged_edge(site: &mut Site) {
    site.run("cluster down primary-0");
    site.clients.write();
    site.run("cluster down edge-0");
    let files = fs::read_dir(site.path("data/edge-0/disk")).unwrap().map(|entry| entry.unwrap().path());
    let logs = files.filter(|file| !file.ends_with("stormproof-stamp"));
    let largest = logs.max_by_key(|file| file.metadata().unwrap().len()).unwrap();
    let mut bytes = fs::read(&largest).unwrap();
    let middle = bytes.len() / 2;
    // More than a seal between two appends, whose loss would cost no record.
    for byte in &mut bytes[middle..middle + 40] {
        *byte ^= 0xff;
    }
    fs::write(largest, bytes).unwrap();
    site.run("cluster up");
    site.wait_for("cluster logs edge-0 --grep damaged", 0, "stored data is damaged");
    let records = site.clients.acknowledged().clone().into_iter().filter(|write| write.service == Service::Edge);
    let ids = Vec::from_iter(records.map(|write| format!("{:016x}", write.number))).join(" ");
    let places = site.wait_for(&format!("edge status {ids}"), 1, "not found");
    for id in places.lines().filter_map(|line| line.strip_suffix(" not found")) {
        site.clients.send_again(u32::from_str_radix(id, 16).unwrap());
    }
    site.wait_until_dispensable("edge-0");
    site.replace("edge-0");
    site.run("cluster up");
}
