//! Planned work on a healthy cluster.

use super::services::{LOG, Service};
use super::site::{NODES, Site, eventually};
use std::fs;
use std::time::SystemTime;

pub(super) fn restart(site: &mut Site) {
    site.run("cluster restart");
}

/// The nodes were started with the program of the last release, the only one from which a cluster rolls.
pub(super) fn upgrade(site: &mut Site) {
    restart(site);
    site.clients.read_back();
    site.wait_until_dispensable("rcs-0 rcs-1 rcs-2");
    change_settings(site);
}

/// Keeps both programs running side by side, and writes to every service and reads it back after each step.
pub(super) fn upgrade_slowly(site: &mut Site) {
    // Every third node, so that the nodes of a role are upgraded in different steps.
    for step in 0..3 {
        let nodes = Vec::from_iter(NODES.split(' ').skip(step).step_by(3));
        site.run(&format!("cluster restart {}", nodes.join(" ")));
        site.clients.write();
        site.clients.read_back();
    }
    assert_eq!(site.run("cluster logs --grep system.exit"), "", "an actor halted or panicked");
    // The migrated folders are protected like new ones.
    super::repairs::missing_volumes(site);
}

/// Only the primary restarts with the new cluster file. The first edge and its clients keep the old one.
pub(super) fn add_edge(site: &mut Site) {
    site.running.add_node("edge-1");
    for step in ["down primary-0", "up primary-0", "up edge-1"] {
        site.run(&format!("cluster {step}"));
    }
    site.clients.write();
    site.clients.read_back();
    site.wait_for("cluster status", 0, "edge-1");
    // A client with the new file has to use the new edge while the first one is down.
    site.run("cluster down edge-0");
    site.clients.put_through(&site.path("cluster.toml"));
    site.run("cluster up edge-0");
}

/// Lowers limits, and then raises them beyond their defaults.
pub(super) fn change_settings(site: &mut Site) {
    let original = fs::read_to_string(site.path("cluster.toml")).unwrap();
    let changes = [
        ("rcs", ["answer_bytes = '64KiB'", "answer_bytes = '384KiB'"]),
        ("rcs", ["history = 20\nsessions = 64", "history = 50000\nsessions = 4096"]),
        ("rls", ["record_bytes = '32KiB'", "record_bytes = '128KiB'"]),
        ("territory", ["part_pieces = 1", "part_pieces = 32"]),
        ("edge", ["segment_bytes = '16KiB'\nrecords_max = 64", "segment_bytes = '1MiB'\nrecords_max = 9000"]),
    ];
    for round in 0..2 {
        let text = changes.iter().fold(original.clone(), |text, (role, lines)| {
            let heading = format!("[settings.{role}]\n");
            assert!(text.contains(&heading));
            text.replace(&heading, &format!("{heading}{}\n", lines[round]))
        });
        site.run("cluster down");
        fs::write(site.path("cluster.toml"), text).unwrap();
        site.run("cluster up");
        site.clients.read_back();
        site.clients.write();
    }
}

pub(super) fn trim(site: &mut Site) {
    const BELOW: u64 = 14;
    for line in ["log trim 1000", "log append stray", "rcs delete logs/0"] {
        site.refused(line, 5, "--force");
    }
    site.clients.acknowledged().retain(|write| write.service != Service::Log || write.position >= BELOW);
    eventually("trimming", || {
        site.wait_for(&format!("log trim {BELOW} --log {LOG}"), 0, "");
        if site.first_lsn(LOG) > 1 { Ok(()) } else { Err("no ledger was removed") }
    });
}

pub(super) fn snapshots(site: &mut Site) {
    let state = |lsn: u32| Vec::from_iter((lsn..100_000).flat_map(u32::to_le_bytes));
    for lsn in 1..=3 {
        fs::write(site.path("state.bin"), state(lsn)).unwrap();
        site.run(&format!("snapshot put territory-042 state.bin --lsn {lsn} --deadline 60"));
    }
    site.refused("snapshot put territory-0 state.bin --lsn 9999", 5, "--force");
    site.wait_for("cluster check dss_store-0", 1, "territory-042");
    site.run("cluster restart dss_store-0 dss_controller-0");
    site.wait_for("snapshot list territory-042", 0, "COMMITTED");
    site.wait_for("snapshot verify", 0, "territory-042");
    site.wait_for("snapshot restore territory-042 restored.bin", 0, "log entry 3");
    assert!(fs::read(site.path("restored.bin")).unwrap() == state(3));
}

pub(super) fn back_up_and_restore(site: &mut Site) {
    site.refused("cluster check primary-0", 1, "no other copy");
    site.wait_until_dispensable("rcs-0 bookie-0 territory-0 territory-1");
    let restore = |site: &Site| {
        site.run("cluster down");
        site.refused("cluster restore monday rcs-0", 1, "restored together");
        site.refused("cluster restore monday --at 1", 1, "within a day");
        assert!(site.run("cluster restore monday").contains("replaced-1"));
    };
    go_back(site, |site| drop(site.run("cluster backup monday")), restore);
}

/// Each machine has every other node, and sees only their folders.
pub(super) fn restore_two_machines(site: &mut Site) {
    let on_each = |site: &Site, command: &str| {
        for machine in 0..2 {
            let nodes = Vec::from_iter(NODES.split(' ').skip(machine).step_by(2));
            let root = format!("machine-{machine}");
            site.tool("mkdir", &format!("-p {root}/data"));
            site.tool("cp", &format!("cluster.toml {root}"));
            for node in &nodes {
                site.tool("mv", &format!("data/{node} {root}/data"));
            }
            site.run(&format!("cluster {command} {root}/monday {root}/cluster.toml {}", nodes.join(" ")));
            for node in &nodes {
                site.tool("mv", &format!("{root}/data/{node} data"));
            }
        }
    };
    let restore = |site: &Site| {
        site.run("cluster down");
        on_each(site, &format!("restore --at {}", SystemTime::UNIX_EPOCH.elapsed().unwrap().as_secs()));
    };
    go_back(site, |site| on_each(site, "backup"), restore);
}

/// Takes a backup, writes more, and restores it. Clients keep running throughout.
pub(super) fn go_back(site: &mut Site, back_up: impl Fn(&Site), restore: impl Fn(&Site)) {
    let token = |site: &Site| -> u64 {
        let said = site.wait_for("rcs lock chores -- printenv STORMPROOF_TOKEN", 0, "");
        said.lines().next().unwrap().parse().unwrap()
    };
    site.run("cluster down");
    back_up(site);
    let saved = site.clients.acknowledged().len();
    site.run("cluster up");
    site.clients.write();
    site.wait_for("rcs put discarded yes", 0, "");
    let before = token(site);
    restore(site);
    site.clients.acknowledged().truncate(saved);
    site.run("cluster up");
    assert!(token(site) > before, "a fencing token was repeated");
    site.wait_for("rcs get discarded", 1, "");
}
