//! Healing: the core works again, what is broken outside it stays broken forever, and nothing new breaks.

use crate::probe;

use crate::strength::{with_amount, with_chance};
use contract::{Duration, NodeId, Observed, Time};
use kernel::{FaultKind, FaultSpec, Scope, Settings, Span, World};

const SECOND: u64 = 1_000_000_000;

/// A fault on node 2 that begins after a second and lasts for two.
fn fault(kind: FaultKind) -> FaultSpec {
    let seconds = |n| Span::exactly(Duration::from_secs(n));
    let chance_ppm = if kind == FaultKind::ClockDrift { 100_000 } else { 1_000_000 };
    with_chance(FaultSpec { every: seconds(1), lasts: seconds(2), ..kind.usual(vec![NodeId(2)]) }, chance_ppm)
}

fn nodes(ids: &[u32]) -> Vec<NodeId> {
    ids.iter().copied().map(NodeId).collect()
}

/// Runs five probes with a fault and heals them at `heal_at`. Returns their facts from 2 s to 22 s after that.
fn healed(spec: FaultSpec, core: &[u32], heal_at: u64) -> (World, Vec<Observed>) {
    let settings = Settings { faults: vec![spec], ..Settings::default() };
    let mut world = World::new(probe::plan(5), &settings, 7);
    world.run_until(Time(heal_at));
    world.heal_core(&nodes(core));
    world.run_until(Time(heal_at + 2 * SECOND));
    let mut facts = Vec::new();
    world.take_facts(&mut facts);
    facts.clear();
    world.run_until(Time(heal_at + 22 * SECOND));
    world.take_facts(&mut facts);
    (world, facts)
}

fn count(facts: &[Observed], process: u32, kind: &str) -> usize {
    facts.iter().filter(|seen| seen.process.0 == process && seen.mark.kind == kind).count()
}

/// In the middle of the occurrence.
const MIDST: u64 = 2 * SECOND;

#[test]
fn a_world_that_is_whole_around_its_core_runs_like_a_fully_healed_one() {
    let (core, mut whole) = (nodes(&[0, 1, 3]), [0, 0]);
    for kind in FaultKind::ALL {
        // Within the fault on a node outside the core, just after it, and in its second occurrence.
        for heal_at in [MIDST, 3 * SECOND, 3 * SECOND + SECOND / 2, 4 * SECOND + 1] {
            let settings = Settings { faults: vec![fault(kind)], ..Settings::default() };
            let mut partly = World::new(probe::plan(5), &settings, 7);
            partly.run_until(Time(heal_at));
            let mut fully = partly.clone();
            partly.heal_core(&core);
            fully.heal();
            let is_whole = partly.is_whole_around(&core.iter().copied().collect());
            whole[usize::from(is_whole)] += 1;
            for world in [&mut partly, &mut fully] {
                world.run_until(Time(heal_at + 3 * SECOND));
            }
            assert!(!is_whole || partly.fingerprint() == fully.fingerprint(), "{kind:?} at {heal_at}");
        }
    }
    assert!(whole.iter().all(|count| *count > FaultKind::ALL.len()), "{whole:?}");
}

#[test]
fn a_cut_around_a_node_outside_stays_for_ever_and_no_other_link_is_touched() {
    for kind in [FaultKind::Partition, FaultKind::Loss, FaultKind::Clog] {
        let (world, facts) = healed(fault(kind), &[0, 1, 3, 4], MIDST);
        let heard: Vec<usize> = (0..5).map(|process| count(&facts, process, "probe.heard")).collect();
        assert_eq!((heard[2], heard[3]), (0, 0), "{kind:?}: from 1 to 2, and from 2 to 3");
        assert!([0, 1, 4].iter().all(|process| heard[*process] > 600), "{kind:?}: {heard:?}");
        assert!((0..5).all(|process| count(&facts, process, "probe.round") > 600), "{kind:?}: nobody is down");
        let traffic = world.traffic(Time(MIDST + 2 * SECOND));
        assert!(traffic.iter().any(|it| (it.from.0, it.to.0) == (1, 2) && it.lost + it.held > 100), "{kind:?}");
        let why = world.obstacle(contract::ProcessId(1), contract::ProcessId(2)).expect("something is in the way");
        assert!(why.contains(kind.name()), "{why}");
        assert_eq!(world.obstacle(contract::ProcessId(0), contract::ProcessId(1)), None);
    }
}

#[test]
fn a_cut_around_a_node_inside_stays_only_towards_the_nodes_outside() {
    for kind in [FaultKind::Partition, FaultKind::Loss] {
        let (_, facts) = healed(fault(kind), &[0, 1, 2], MIDST);
        assert!(count(&facts, 2, "probe.heard") > 600, "{kind:?}: 1 reaches 2, both are sound");
        assert_eq!(count(&facts, 3, "probe.heard"), 0, "{kind:?}: 2 does not reach 3, which stays broken");
        assert!(count(&facts, 4, "probe.heard") > 600, "{kind:?}: 3 reaches 4: nothing new breaks");
    }
}

#[test]
fn with_everybody_in_the_core_nothing_stays() {
    for kind in FaultKind::on_fixed_machines() {
        let (world, facts) = healed(fault(kind), &[0, 1, 2, 3, 4], MIDST);
        for process in 0..5 {
            assert!(count(&facts, process, "probe.heard") > 600, "{kind:?}: {:?}", world.waiting());
            assert_eq!(count(&facts, process, "probe.error"), 0, "{kind:?}");
        }
        assert!(world.waiting().iter().all(|line| line.contains("busy")), "{kind:?}: {:?}", world.waiting());
    }
}

#[test]
fn what_is_down_outside_stays_down_and_what_is_down_inside_starts() {
    for kind in [FaultKind::ProcessCrash, FaultKind::PowerLoss] {
        let (world, facts) = healed(fault(kind), &[0, 1, 3, 4], MIDST);
        let down = world.waiting().iter().any(|line| line.contains("probe-2") && line.contains("is down"));
        assert!(down, "{kind:?}: the crash has happened, even if it was deferred: {:?}", world.waiting());
        assert!(facts.iter().all(|seen| seen.process.0 != 2), "{kind:?}");
        assert_eq!(count(&facts, 3, "probe.heard"), 0);
        let (_, facts) = healed(fault(kind), &[2], MIDST);
        assert!(count(&facts, 2, "probe.round") > 600, "{kind:?}");
    }
}

#[test]
fn what_stands_still_outside_stands_still_and_what_does_inside_resumes() {
    // Heals at many moments. Some are within a handler's span, whose other effects must not happen either.
    for moment in (0..40).map(|step| SECOND + step * 47_000_000) {
        let (world, facts) = healed(fault(FaultKind::Pause), &[0, 1, 3, 4], moment + 1);
        assert!(facts.iter().all(|seen| seen.process.0 != 2), "healed at {moment}");
        assert!(world.waiting().iter().any(|line| line.contains("probe-2")), "healed at {moment}");
        let held = world.traffic(Time(moment + 2 * SECOND)).into_iter().find(|it| it.to.0 == 2).map(|it| it.held);
        assert!(held.is_some_and(|held| held > 600), "what is sent to it waits: {held:?}");
    }
    let (_, facts) = healed(fault(FaultKind::Pause), &[2], MIDST);
    assert!(count(&facts, 2, "probe.round") > 600);
}

#[test]
fn disk_faults_and_wrong_clocks_stay_outside_and_end_inside() {
    for (kind, inside) in [(FaultKind::DiskError, false), (FaultKind::ReadOnly, false), (FaultKind::DiskError, true)] {
        let core: &[u32] = if inside { &[0, 1, 2, 3, 4] } else { &[0, 1, 3, 4] };
        let (_, facts) = healed(fault(kind), core, MIDST);
        assert_eq!(count(&facts, 2, "probe.error") > 300, !inside, "{kind:?}");
        assert!([0, 1, 3, 4].iter().all(|process| count(&facts, *process, "probe.error") == 0), "{kind:?}");
    }
    for core in [&[0, 1, 3, 4][..], &[2]] {
        let amount = Span::exactly(Duration::from_secs(3_600));
        let (_, facts) = healed(with_amount(fault(FaultKind::ClockSkew), amount), core, MIDST);
        let dates = |process: u32| {
            let rounds = facts.iter().filter(move |seen| seen.process.0 == process && seen.mark.kind == "probe.round");
            rounds.filter_map(|seen| Some((seen.mark.number("wall")?, seen.at.0)))
        };
        let epoch = dates(0).next().map(|(wall, at)| wall - at).expect("the first probe has rounds");
        let off = |process: u32| dates(process).any(|(wall, at)| wall.abs_diff(epoch + at) > SECOND);
        assert!(!off(0) && off(2) != core.contains(&2), "core {core:?}");
    }
}

#[test]
fn a_process_outside_the_core_still_starts_for_the_first_time_unless_a_fault_prevents_it() {
    for kind in [FaultKind::PowerLoss, FaultKind::Pause] {
        // With this scope and no limit, a power loss waits neither for an effect of its victim nor for its start.
        let at_once = FaultSpec { every: Span::exactly(Duration::from_nanos(1)), scope: Scope::All, ..fault(kind) };
        let (_, facts) = healed(at_once, &[0], 2);
        let running: Vec<u32> = (0..5).filter(|process| count(&facts, *process, "probe.round") > 0).collect();
        assert_eq!(running, [0, 1, 3, 4], "{kind:?}");
    }
}

#[test]
fn nothing_breaks_after_healing_whatever_was_broken_before() {
    for seed in 0..30 {
        let all = FaultKind::on_fixed_machines().map(|kind| {
            let every = Span::millis(100, 900);
            FaultSpec { every, ..kind.usual((0..5).map(NodeId).collect()) }
        });
        let settings = Settings { faults: all.collect(), ..Settings::default() };
        let mut world = World::new(probe::plan(5), &settings, seed);
        world.run_until(Time(9 * SECOND + seed * 77_777_777));
        let occurrences = |world: &World| world.fault_counts().iter().map(|(_, count)| count.asked).sum::<u64>();
        let before = occurrences(&world);
        let core: Vec<u32> = (0..5).filter(|node| (seed >> node) & 1 == 0).collect();
        world.heal_core(&nodes(&core));
        // Messages that were held back before healing arrive within the length of the longest occurrence.
        world.run_until(Time(world.now().0 + 60 * SECOND));
        let mut facts = Vec::new();
        world.take_facts(&mut facts);
        facts.clear();
        world.run_until(Time(world.now().0 + 10 * SECOND));
        world.take_facts(&mut facts);
        for &node in &core {
            let error = facts.iter().find(|seen| seen.process.0 == node && seen.mark.kind == "probe.error");
            let context = || format!("seed {seed}, core {core:?}, node {node}: {error:?}, {:?}", world.waiting());
            assert!(count(&facts, node, "probe.round") > 250, "{}", context());
            assert_eq!(count(&facts, node, "probe.error"), 0, "{}", context());
            let sender = (node + 4) % 5;
            if core.contains(&sender) {
                assert!(count(&facts, node, "probe.heard") > 250, "{}", context());
            }
        }
        assert_eq!(occurrences(&world), before, "seed {seed}");
    }
}

#[test]
fn healing_is_healing_the_core_of_everybody_and_copies_go_the_same_way() {
    let spec = fault(FaultKind::Partition);
    let settings = Settings { faults: vec![spec, fault(FaultKind::Pause)], ..Settings::default() };
    let mut world = World::new(probe::plan(5), &settings, 3);
    world.run_until(Time(MIDST));
    let (mut all, mut core, mut part) = (world.clone(), world.clone(), world.clone());
    all.heal();
    core.heal_core(&nodes(&[4, 3, 2, 1, 0]));
    part.heal_core(&nodes(&[0, 1]));
    let mut copy = part.clone();
    for world in [&mut all, &mut core, &mut part, &mut copy] {
        world.run_until(Time(20 * SECOND));
    }
    assert_eq!(all.fingerprint(), core.fingerprint());
    assert_eq!(part.fingerprint(), copy.fingerprint());
    assert_ne!(part.fingerprint(), all.fingerprint());
}

#[test]
fn latencies_are_at_their_least_after_healing() {
    let (_, facts) = healed(fault(FaultKind::DelayTail), &[0, 1, 2, 3, 4], MIDST);
    let sent = facts.iter().filter(|seen| seen.process.0 == 1 && seen.mark.kind == "probe.round");
    let sent: std::collections::BTreeMap<u64, Time> =
        sent.filter_map(|seen| Some((seen.mark.number("serial")?, seen.at))).collect();
    let heard = facts.iter().filter(|seen| seen.process.0 == 2 && seen.mark.kind == "probe.heard");
    let mut judged = 0;
    for seen in heard {
        let Some(sent) = seen.mark.number("serial").and_then(|serial| sent.get(&serial)) else { continue };
        let took = seen.at.since(*sent);
        // Half a millisecond in transit, and at most one round of disk calls before the receiver is free.
        assert!(took >= Duration::from_micros(400) && took < Duration::from_millis(4), "{took:?}");
        judged += 1;
    }
    assert!(judged > 600);
}
