//! Whole clusters in the simulator, checked by the oracles: without faults, in storms, and with each planted defect.

use contract::NodeId;
use kit::Rig;

const REQUESTS: u64 = 100;

/// Three replicas of the routing service, which stay healthy, then four bookies and two servers.
pub fn rig() -> Rig {
    Rig {
        roles: [consensus::roles(), rls::roles()].concat(),
        counts: vec![("rcs", 3), ("bookie", 4), ("rls", 2), ("rls_client", 1)],
        struck: (3..9).map(NodeId).collect(),
        requests: REQUESTS,
        judges: [rls::oracles(), oracles::all()].concat(),
        pid_max: 4_096,
        survives: |kind| !kind.damages(),
        choices: vec![
            ("bookie.group_wait", [0, 20_000_000]),
            ("bookie.file_bytes", [4_096, 65_536]),
            ("rls.ledger_records", [4, 100]),
            ("rls.window", [2, 64]),
            ("rls.window_bytes", [1_024, 262_144]),
            ("rls.patience", [300_000_000, 1_000_000_000]),
            ("rls.lost_after", [500_000_000, 10_000_000_000]),
            ("rls_client.move_every", [500_000_000, 8_000_000_000]),
            ("rls_client.lanes", [1, 8]),
            ("rls_client.batch", [1, 16]),
            ("rls_client.record_bytes", [64, 1_000]),
        ],
        seconds: (20, 240),
    }
}

#[test]
fn a_quiet_log_takes_every_record_once() {
    for seed in 0..3 {
        let mut run = rig().quiet(seed);
        assert!(run.run(120, true).unwrap(), "seed {seed}: {}", run.explain());
        run.panel.finish().unwrap();
        let acked = run.facts.iter().filter(|seen| seen.mark.kind == "rls.acked").count();
        assert_eq!(acked as u64, REQUESTS);
    }
}

#[test]
fn faulty_runs_break_nothing_converge_when_healed_and_reach_every_rare_path() {
    // Without damage no journal loses anything.
    rig().storms(150, &RARE, &["rls.journal_damaged"]);
}

/// Facts of rare paths.
const RARE: [&str; 10] = [
    "rls.add_fenced",
    "rls.bookie_replaced",
    "rls.copied",
    "rls.ensemble_changed",
    "rls.journal_compacted",
    "rls.rolled",
    "rls.sent_again",
    "rls.trimmed",
    "rls.window_full",
    "rls.write_refused",
];

#[test]
fn the_same_seed_gives_the_same_run() {
    rig().same_twice(11);
}

#[cfg(feature = "planted")]
#[test]
fn random_faults_find_each_planted_defect() {
    // P26 needs a takeover during an append, so the work must last through many faults.
    Rig { requests: 5 * REQUESTS, ..rig() }.finds_from(54, "P26", "territory_log");
    for (defect, seed) in [("P27", 0), ("P28", 40), ("P29", 0), ("P30", 14)] {
        rig().finds_from(seed, defect, "territory_log");
    }
}
