//! Directory and crawler in the simulator.

use crate::discovery::world;
use contract::plan::Plan;
use contract::{NodeId, Time, Value};
use kernel::fault::FaultKind;
use kernel::settings::{Settings, Span};
use kernel::world::World;
use kit::{Rig, population};
use std::collections::BTreeSet;
use std::sync::Arc;

fn rig() -> Rig {
    Rig {
        roles: world::roles(),
        counts: vec![("directory", 1), ("mesh", 1), ("author", 1)],
        struck: vec![NodeId(0), NodeId(1)],
        requests: 0,
        judges: world::oracles(),
        pid_max: 4_096,
        survives: |kind| !kind.damages(),
        choices: vec![
            ("directory.limit", [2_000_000, 500_000_000]),
            ("directory.limit_after", [1_000_000_000, 3_600_000_000_000]),
            ("directory.limit_later", [10_000_000, 100_000_000]),
            ("mesh.page", [2, 1_000]),
            ("mesh.window", [1, 64]),
            ("mesh.answer_within", [200_000_000, 5_000_000_000]),
            ("mesh.tell_every", [1_000_000_000, 30_000_000_000]),
        ],
        seconds: (20, 240),
    }
}

#[test]
fn a_quiet_crawler_finds_every_server_and_is_hardly_refused() {
    let mut run = rig().quiet(1);
    assert!(run.run(60, true).unwrap(), "{}", run.explain());
    run.panel.finish().unwrap();
    assert!(run.facts.iter().all(|seen| seen.mark.kind != "directory.too_many"));
}

#[test]
fn faults_lose_nothing_and_the_mesh_learns_of_every_server() {
    rig().storms(
        100,
        &["directory.clock_set_back", "directory.repeated", "directory.too_many", "crawler.unanswered"],
        &["crawler.bad_line", "directory.refused"],
    );
}

#[test]
fn the_same_seed_gives_the_same_run() {
    rig().same_twice(11);
}

/// A world with these knobs, in which the crawler's node loses power about once a minute.
fn restarting(set: &[(&str, u64)], seed: u64) -> World {
    let roles = world::roles();
    let populations: Vec<_> = roles.iter().map(|role| population(&roles, role.name, 1, set)).collect();
    let plan = Plan::build(&populations, &BTreeSet::new(), 0).unwrap();
    let mut crash = FaultKind::PowerLoss.usual(vec![NodeId(1)]);
    (crash.every, crash.lasts) = (Span::millis(50_000, 70_000), Span::millis(50, 500));
    World::new(Arc::new(plan), &Settings { faults: vec![crash], ..Settings::default() }, seed)
}

#[test]
fn a_crawler_that_restarts_reads_everything_again_but_never_floods_the_directory() {
    for seed in 0..3 {
        // 200 pages, of which the directory gives 40 a second.
        let knobs = [
            ("author.operations", 600),
            ("author.pause", 1_000_000),
            ("mesh.page", 3),
            ("directory.limit", 40_000_000),
        ];
        let mut world = restarting(&knobs, seed);
        world.run_until(Time(300_000_000_000));
        world.heal();
        world.run_until(Time(360_000_000_000));

        let mut facts = Vec::new();
        world.take_facts(&mut facts);
        let known = facts.iter().filter(|seen| seen.mark.kind == "mesh.known").map(|seen| seen.mark.get("servers"));
        let known: Vec<usize> =
            known.map(|list| if let Some(Value::List(all)) = list { all.len() } else { 0 }).collect();
        assert_eq!(known.last(), Some(&200));
        let starts = known.iter().filter(|servers| **servers == 0).count();
        let refused = facts.iter().filter(|seen| seen.mark.kind == "directory.too_many").count();
        assert!(starts > 2 && refused <= 4 * starts, "{refused} refused after {starts} starts");
    }
}
