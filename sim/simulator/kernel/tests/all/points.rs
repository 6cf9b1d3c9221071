//! Crashes at the points at which a process holds a step.

use crate::probe::{Inbox, Note};
use contract::cell::blueprint;
use contract::history::INVOKE;
use contract::plan::{Directory, NodePlan, Plan, ProcessPlan, RoleKind};
use contract::{Actor, Context, Duration, Fact, Halt, NodeId, Open, ProcessId, Time};
use kernel::FaultKind::{PowerLoss, ProcessCrash};
use kernel::{EffectKind, FaultKind, FaultSpec, SHARES, Settings, Span, World};
use std::collections::BTreeSet;
use std::sync::Arc;

const STEPS: u64 = 16;
const SERVER: NodeId = NodeId(1);
const BYSTANDER: NodeId = NodeId(2);

#[derive(Clone, Copy, Debug, PartialEq)]
enum Role {
    /// Takes a step every 100 ms, with or without its id in the request.
    Client { sends_id: bool },
    /// Writes two files for each request, syncs the second, and replies.
    Server,
    /// Appends to a file at each tick, and never hears of a step.
    Bystander,
}

#[derive(Clone, Debug)]
struct Shop {
    role: Role,
    steps: u64,
}

fn append(ctx: &mut Context<'_, Shop>, path: &str, syncs: bool) {
    let mut disk = ctx.disk();
    let file = disk.open(path, Open::Create).unwrap();
    disk.append(file, b"entry").unwrap();
    if syncs {
        disk.sync(file).unwrap();
    }
    disk.close(file);
}

impl Actor for Shop {
    type Config = Role;
    type Inbox = Inbox;
    type Timer = ();

    fn boot(role: &Role, ctx: &mut Context<'_, Self>) -> Result<Self, Halt> {
        append(ctx, "payments", false);
        append(ctx, "done", true);
        ctx.set_timer((), Duration::from_millis(100));
        Ok(Shop { role: *role, steps: 0 })
    }

    fn on_message(&mut self, from: ProcessId, _: Inbox, ctx: &mut Context<'_, Self>) -> Result<(), Halt> {
        if self.role == Role::Server {
            append(ctx, "payments", false);
            append(ctx, "done", true);
            ctx.send(Directory::known(from), Note { serial: 0, text: "accepted".to_owned() });
        }
        Ok(())
    }

    fn on_timer(&mut self, (): (), ctx: &mut Context<'_, Self>) -> Result<(), Halt> {
        match self.role {
            Role::Client { sends_id } if self.steps < STEPS => {
                self.steps += 1;
                let id = 7_000_000 + self.steps;
                ctx.mark(Fact::new(INVOKE).with("id", id));
                let order = Note { serial: if sends_id { id } else { 0 }, text: "order".to_owned() };
                ctx.send(Directory::known(ProcessId(SERVER.0)), order);
            }
            Role::Bystander => append(ctx, "log", true),
            _ => {}
        }
        ctx.set_timer((), Duration::from_millis(100));
        Ok(())
    }
}

fn aimed(kind: FaultKind, targets: &[NodeId]) -> FaultSpec {
    let mut spec = FaultSpec { lasts: Span::millis(5, 50), ..kind.usual(targets.to_vec()) };
    spec.fault_mut().unwrap().at_points = true;
    spec
}

fn run(sends_id: bool, faults: &[FaultSpec], seed: u64) -> World {
    let mut plan = Plan::default();
    for (node, role) in (0..).zip([Role::Client { sends_id }, Role::Server, Role::Bystander]) {
        let (name, kind) = (format!("shop-{node}"), if node == 0 { RoleKind::Workload } else { RoleKind::System });
        plan.nodes.push(NodePlan { name: name.clone(), role: "shop", kind });
        plan.processes.push(ProcessPlan { name, node: NodeId(node), blueprint: blueprint::<Shop>(role) });
    }
    let mut world = World::new(Arc::new(plan), &Settings { faults: faults.to_vec(), ..Settings::default() }, seed);
    world.run_until(Time::ZERO + Duration::from_secs(3));
    world
}

fn cut_effects(world: &World) -> impl Iterator<Item = (EffectKind, u8)> {
    let cuts = world.decisions().iter().map(|decision| world.cut_effect(decision).unwrap());
    cuts.map(|cut| (cut.effect.kind, cut.effect.skipped))
}

#[test]
fn each_round_crashes_at_every_point_and_no_run_twice_at_one() {
    let faults = [ProcessCrash, PowerLoss].map(|kind| aimed(kind, &[SERVER, BYSTANDER]));
    for (first, sends_id) in (0..32).step_by(4).flat_map(|first| [(first, true), (first, false)]) {
        let (mut seen, mut crashed, mut effects) = (BTreeSet::new(), BTreeSet::new(), BTreeSet::new());
        for seed in first..first + SHARES {
            let world = run(sends_id, &faults, seed);
            let coverage = world.point_coverage().unwrap();
            assert_eq!(coverage.crashed.len(), world.decisions().len(), "seed {seed}");
            assert!(world.decisions().iter().all(|it| it.node == SERVER), "seed {seed}");
            seen.extend(coverage.seen);
            crashed.extend(coverage.crashed);
            effects.extend(cut_effects(&world));
        }
        // Without ids, the first request after a start has points of its own, which get fewer rounds.
        assert!(seen == crashed || !sends_id, "from seed {first}");
        let expected = [(EffectKind::Send, 0), (EffectKind::Write, 0), (EffectKind::Write, 1), (EffectKind::Sync, 0)];
        assert_eq!(effects, expected.into(), "from seed {first}");
    }
}

#[test]
fn crashes_keep_to_the_kinds_targets_and_limits_of_the_faults() {
    for seed in 0..8 {
        let kills = run(true, &[aimed(ProcessCrash, &[SERVER])], seed);
        assert!(cut_effects(&kills).all(|(kind, _)| kind != EffectKind::Sync), "seed {seed}");
        assert!(run(true, &[aimed(ProcessCrash, &[BYSTANDER])], seed).decisions().is_empty());
        let once = FaultSpec { limit: 1, ..aimed(PowerLoss, &[SERVER]) };
        assert_eq!(run(true, &[once], seed).decisions().len(), 1, "seed {seed}");
    }
}

#[test]
fn a_listed_or_scripted_crash_comes_at_the_same_moment_without_the_others() {
    let fault = aimed(PowerLoss, &[SERVER]);
    let first_crash = |world: &World| world.happenings().find(|it| it.what == kernel::What::Crash).unwrap().at;
    for seed in 0..8 {
        let whole = run(true, std::slice::from_ref(&fault), seed);
        for decision in whole.decisions() {
            let listed = FaultSpec { occurrences: Some(Arc::new([decision.key as u32].into())), ..fault.clone() };
            let alone = run(true, &[listed], seed);
            assert_eq!(Vec::from_iter(alone.decisions().iter().map(|it| it.key)), [decision.key], "seed {seed}");
            let cut = alone.cut_effect(&alone.decisions()[0]).unwrap();
            let every = Span::exactly(Duration::from_nanos(cut.due));
            let mut scripted = FaultSpec { every, limit: 1, ..PowerLoss.usual(vec![SERVER]) };
            scripted.fault_mut().unwrap().before = Some(cut.effect);
            assert_eq!(first_crash(&run(true, &[scripted], seed)), first_crash(&alone), "seed {seed}");
        }
    }
}
