//! What real runs are given: the faults that a scenario plans for them, and the cluster files of `deploy/`.

use host::{Strike, drive};
use std::collections::BTreeSet;
use std::path::Path;

#[test]
fn every_fault_that_real_machines_support_is_planned() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("slow/graph.toml");
    let scenario = runner::Scenario::load(&path.display().to_string(), &scenarios::registry()).unwrap();
    let mut planned = BTreeSet::new();
    for seed in 0..2 {
        let storm = stormproof::real::strikes::plan(&runner::draw::draw(&scenario, seed, 0, false).unwrap());
        assert!(storm.skipped.iter().all(|skipped| drive::SUPPORTED.iter().all(|kind| !skipped.0.starts_with(kind))));
        planned.extend(storm.strikes.iter().map(|planned| match &planned.strike {
            Strike::Crash { .. } => "process_crash",
            Strike::Pause { .. } => "pause",
            Strike::DiskFull { .. } => "disk_full",
            Strike::Outage(outage) => outage.kind,
            Strike::Ailment(ailment) => ailment.kind,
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
        service::Cluster::load(&file, &scenarios::services()).unwrap_or_else(|error| panic!("{error}"));
    }
}
