//! Whole clusters in the simulator, checked by the oracles: quiet, under random faults, and with planted defects.

use contract::NodeId;
use kit::Rig;

fn rig() -> Rig {
    let general = |kind: &oracles::OracleKind| ["fold", "convergence"].contains(&kind.name);
    Rig {
        roles: [consensus::roles(), dss::roles()].concat(),
        counts: vec![("rcs", 3), ("dss_store", 1), ("dss_controller", 1), ("dss_host", 3), ("dss_client", 1)],
        struck: (0..8).map(NodeId).collect(),
        requests: 30,
        judges: [dss::oracles(), oracles::all().into_iter().filter(general).collect()].concat(),
        pid_max: 4_096,
        // There is one object store, and its disk has the only copy.
        survives: |kind| !kind.damages(),
        choices: vec![
            ("dss_host.read_bytes", [100, 65_536]),
            ("dss_host.part_weights", [10, 200]),
            ("dss_host.renew_every", [50_000_000, 1_000_000_000]),
            ("dss_host.territories", [1, 3]),
            ("dss_controller.stale", [2_000_000_000, 10_000_000_000]),
            ("dss_controller.grace", [0, 1_000_000_000]),
            ("dss_store.list_keys", [3, 1_000]),
            ("dss_store.mangled", [0, 5]),
            ("dss_client.ttl", [500_000_000, 5_000_000_000]),
        ],
        seconds: (20, 120),
    }
}

#[test]
fn a_quiet_cluster_leaves_nothing_behind() {
    for seed in 0..5 {
        let mut run = rig().quiet(seed);
        assert!(run.run(120, true).unwrap(), "seed {seed}: {}", run.explain());
        run.panel.finish().unwrap();
    }
}

#[test]
fn faulty_runs_break_nothing_converge_when_healed_and_reach_every_rare_path() {
    // Only a build with planted defects mangles objects.
    let rare = Vec::from_iter(RARE.into_iter().filter(|fact| cfg!(feature = "planted") || *fact != "objects.mangled"));
    // A healthy disk never damages an object.
    rig().storms(100, &rare, &["objects.damaged"]);
}

#[test]
fn a_run_is_a_function_of_its_seed() {
    for seed in 0..3 {
        rig().same_twice(seed);
    }
}

/// Facts of rare code paths.
const RARE: [&str; 10] = [
    "dss.collected",
    "dss.commit_raced",
    "dss.log_was_trimmed",
    "dss.orphans",
    "dss.overtaken",
    "dss.recovery_failed",
    "dss.upload_given_up",
    "objects.delete_refused",
    "objects.mangled",
    "objects.put_refused",
];
