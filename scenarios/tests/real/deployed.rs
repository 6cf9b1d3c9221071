//! What real runs are given: the faults that a scenario plans for them, and the cluster files of `deploy/`.

use host::{Injection, drive};
use std::collections::BTreeSet;
use std::path::Path;

#[test]
fn every_fault_that_real_machines_support_is_planned() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("slow/graph.toml");
    let scenario = runner::Scenario::load(&path.display().to_string(), &scenarios::registry()).unwrap();
    let mut planned = BTreeSet::new();
    for seed in 0..2 {
        let schedule = stormproof::real::faults::plan(&scenario.draw(seed, 0, false).unwrap());
        assert!(
            schedule.skipped.iter().all(|skipped| drive::SUPPORTED.iter().all(|kind| !skipped.0.starts_with(kind)))
        );
        planned.extend(schedule.strikes.iter().map(|planned| match &planned.strike {
            Injection::Crash { .. } => "process_crash",
            Injection::Pause { .. } => "pause",
            Injection::DiskFull { .. } => "disk_full",
            Injection::Outage(outage) => outage.kind,
            Injection::Node(node_fault) => node_fault.kind,
        }));
    }
    assert_eq!(planned, BTreeSet::from(drive::SUPPORTED));
}

#[test]
fn every_cluster_file_can_be_used() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../deploy");
    let files = std::fs::read_dir(folder).unwrap().map(|file| file.unwrap().path());
    let files: Vec<_> = files.filter(|file| file.extension().is_some_and(|it| it == "toml")).collect();
    assert!(files.len() > 1, "{files:?}");
    for file in files {
        stormproof::node::Cluster::load(&file, &scenarios::services()).unwrap_or_else(|error| panic!("{error}"));
    }
}
