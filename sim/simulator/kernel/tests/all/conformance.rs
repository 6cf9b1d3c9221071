//! The simulator keeps what every host promises.

use crate::strength::with_chance;
use contract::plan::{NodePlan, Plan, ProcessPlan, RoleKind};
use contract::{Duration, NodeId, Time};
use kernel::fault::{FaultKind, FaultSpec};
use kernel::settings::{Settings, Span};
use kernel::world::World;
use local_kit::conformance;
use local_kit::conformance::{Case, Next, PATIENCE, Run, Strike};
use std::sync::Arc;

/// Time between two looks at the facts.
const LOOK: u64 = 1_000_000;

#[test]
fn the_simulator_keeps_what_every_host_promises() {
    for case in conformance::cases() {
        for seed in 0..2 {
            // With 1, all messages travel as bytes.
            let settings = Settings { codec_sample: seed % 2, ..Settings::default() };
            let ended = run(&case, &mut World::new(Arc::new(plan(&case)), &settings, seed), PATIENCE);
            assert_eq!(ended, Ok(()), "seed {seed}: {}", case.promise);
        }
    }
}

/// A case that cannot fail shows nothing.
#[test]
fn a_host_that_loses_all_messages_fails_every_case_with_messages() {
    let cases = conformance::cases();
    let across_nodes = |case: &&Case| case.nodes.len() > 1;
    for case in cases.iter().filter(across_nodes) {
        let all = (0..case.nodes.len() as u32).map(NodeId).collect();
        let loss = with_chance(fault(FaultKind::Loss, all, PATIENCE), 1_000_000);
        let mut world = World::new(Arc::new(plan(case)), &Settings::default(), 0);
        assert!(world.inject(loss));
        assert_eq!(
            run(case, &mut world, Duration::from_secs(2)),
            Err("it takes too long".to_owned()),
            "{}",
            case.promise
        );
    }
}

fn run(case: &Case, world: &mut World, timeout: Duration) -> Result<(), String> {
    let mut run = Run::of(case);
    while world.now() < Time(0) + timeout {
        let mut facts = Vec::new();
        world.take_facts(&mut facts);
        match run.see(&facts)? {
            Next::Passed => return Ok(()),
            Next::Strike(injection) => apply(case, injection, world),
            Next::Wait => drop(world.run_until(Time(world.now().0 + LOOK))),
        }
    }
    Err("it takes too long".to_owned())
}

fn apply(case: &Case, injection: Strike, world: &mut World) {
    match injection {
        Strike::Kill { node } => {
            let victims = case.processes().filter(|(_, on, _)| *on == node);
            for (process, _, _) in victims {
                world.crash(process, Duration::from_millis(30));
            }
        }
        Strike::Cut { node, lasts } => {
            assert!(world.inject(fault(FaultKind::Partition, vec![NodeId(node as u32)], lasts)));
        }
    }
}

fn fault(kind: FaultKind, targets: Vec<NodeId>, lasts: Duration) -> FaultSpec {
    FaultSpec { lasts: Span::exactly(lasts), ..kind.usual(targets) }
}

fn plan(case: &Case) -> Plan {
    let node = |number: usize| NodePlan { name: format!("node-{number}"), role: "case", kind: RoleKind::System };
    let processes = case.processes().map(|(process, node, blueprint)| ProcessPlan {
        name: format!("node-{node}/{}", process.0),
        node: NodeId(node as u32),
        blueprint: Arc::clone(blueprint),
    });
    let nodes = (0..case.nodes.len()).map(node).collect();
    Plan { nodes, processes: processes.collect(), ..Plan::default() }
}
