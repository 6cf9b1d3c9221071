//! A requested fault happens, and the end of one fault does not cancel another.

use crate::{probe, scripted};
use contract::cell::blueprint;
use contract::plan::Plan;
use contract::{Actor, Context, Duration, Halt, NodeId, ProcessId, Time};
use kernel::{FaultKind, FaultKind::*, FaultSpec};
use kernel::{FaultVariant, Scope, Settings, Span, World};
use std::sync::Arc;

fn millis(count: u64) -> Span {
    Span::exactly(Duration::from_millis(count))
}

/// One occurrence on node 0. Times are in milliseconds.
fn timed(kind: FaultKind, at: u64, lasts: u64) -> FaultSpec {
    let mut slot = FaultSpec { key: Some(at as u32), ..kind.usual(vec![NodeId(0)]) };
    slot.every = millis(at);
    slot.lasts = millis(lasts);
    slot.limit = 1;
    slot
}

fn with(mut slot: FaultSpec, change: impl FnOnce(&mut FaultSpec)) -> FaultSpec {
    change(&mut slot);
    slot
}

/// Two nodes whose processes do nothing.
fn idle() -> Arc<Plan> {
    let script: scripted::Script = Arc::new(|_| Ok(()));
    Arc::new(scripted::world(vec![script; 2], &Settings::default()).plan().clone())
}

fn run_to(world: &mut World, millis: u64) -> &mut World {
    world.run_until(Time(millis * 1_000_000));
    world
}

fn all_fired(world: &World) -> bool {
    world.slot_counts().iter().all(|count| count.asked > 0 && count.fired >= count.asked)
}

/// Checks that `holds` is true of every seed.
#[track_caller]
fn check(plan: &Arc<Plan>, slots: &[FaultSpec], holds: impl Fn(&mut World) -> bool) {
    for seed in 0..16 {
        let mut world = World::new(Arc::clone(plan), &Settings { faults: slots.to_vec(), ..Settings::default() }, seed);
        assert!(holds(&mut world), "seed {seed}: {slots:?}");
    }
}

#[test]
fn a_crash_hits_an_idle_node_by_its_deadline_or_before_healing() {
    for kind in [ProcessCrash, PowerLoss] {
        check(&idle(), &[timed(kind, 100, 50)], |world| all_fired(run_to(world, 200)));
        check(&idle(), &[with(timed(kind, 5_000, 50), |it| it.limit = 2)], |world| all_fired(run_to(world, 6_000)));
        check(&idle(), &[with(timed(kind, 30, 50), |it| it.limit = 9)], |world| all_fired(run_to(world, 900)));
        check(&idle(), &[timed(kind, 100, 50)], |world| {
            run_to(world, 101).heal();
            all_fired(world) && run_to(world, 102).is_running(ProcessId(0))
        });
    }
}

#[test]
fn no_timed_crash_replaces_another() {
    let kinds = |at| {
        let sigterm = |slot: &mut FaultSpec| slot.fault_mut().unwrap().variant = Some(FaultVariant::Sigterm);
        [timed(ProcessCrash, at, 50), timed(PowerLoss, at, 50), with(timed(ProcessCrash, at, 50), sigterm)]
    };
    for first in kinds(10) {
        for second in kinds(11) {
            for plan in [idle(), probe::plan(1)] {
                check(&plan, &[first.clone(), second.clone()], |world| all_fired(run_to(world, 300)));
            }
        }
    }
}

#[test]
fn a_short_outage_does_not_end_a_long_one() {
    for kind in [ProcessCrash, PowerLoss] {
        let slots = [with(timed(kind, 100, 900), |it| it.scope = Scope::All), timed(HostLoss, 200, 50)];
        check(&idle(), &slots, |world| {
            [999, 1_000].map(|at| run_to(world, at).is_running(ProcessId(0))) == [false, true]
        });
    }
}

#[test]
fn overlapping_drifts_add_up() {
    check(&probe::plan(1), &[timed(ClockDrift, 10, 90), timed(ClockDrift, 50, 100)], |world| {
        let [first, both, second, none] =
            [20, 60, 120, 160].map(|at| run_to(world, at).clocks(NodeId(0)).unwrap().drift_ppm);
        second != 0 && both == first + second && none == 0 && all_fired(world)
    });
}

/// Sets a timer for each second of its own clock, all at its start. Counts those that fire on time.
#[derive(Clone, Debug)]
struct Sleeper {
    began: Time,
    on_time: u32,
}

impl Actor for Sleeper {
    type Config = ();
    type Inbox = probe::Inbox;
    type Timer = u64;

    fn boot((): &(), ctx: &mut Context<'_, Self>) -> Result<Self, Halt> {
        (1..=3).for_each(|second| ctx.set_timer(second, Duration::from_secs(second)));
        Ok(Sleeper { began: ctx.now(), on_time: 0 })
    }

    fn on_message(&mut self, _: ProcessId, _: probe::Inbox, _: &mut Context<'_, Self>) -> Result<(), Halt> {
        Ok(())
    }

    fn on_timer(&mut self, second: u64, ctx: &mut Context<'_, Self>) -> Result<(), Halt> {
        let late = ctx.now().since(self.began).checked_sub(Duration::from_secs(second));
        self.on_time += u32::from(late.is_some_and(|late| late < Duration::from_micros(1)));
        Ok(())
    }
}

#[test]
fn timers_follow_a_clock_whose_drift_begins_or_ends() {
    let mut plan = Plan::clone(&idle());
    plan.processes[0].blueprint = blueprint::<Sleeper>(());
    let plan = Arc::new(plan);
    let is_on_time = |world: &mut World| run_to(world, 4_000).inspect(ProcessId(0)).unwrap().contains("on_time: 3");
    check(&plan, &[timed(ClockDrift, 500, 2_000)], is_on_time);
    check(&plan, &[timed(ClockDrift, 500, 9_000)], |world| {
        run_to(world, 1_500).heal();
        is_on_time(world)
    });
}

#[test]
fn a_node_runs_its_other_build_until_the_last_skew_ends() {
    check(&probe::plan(1), &[timed(VersionSkew, 10, 90), timed(VersionSkew, 50, 2_000)], |world| {
        let state = run_to(world, 2_000).inspect(ProcessId(0));
        state.is_some_and(|state| state.starts_with("Second")) && all_fired(world)
    });
}

#[test]
fn each_occurrence_joins_or_removes_another_node() {
    for kind in [NodeJoin, NodeLeave] {
        let mut slot = timed(kind, 10, 1);
        slot.targets.push(NodeId(1));
        slot.limit = 2;
        check(&idle(), &[slot], |world| all_fired(run_to(world, 100)));
    }
}

#[test]
fn a_timed_reset_and_a_short_leap_second_take_effect() {
    for kind in [Reset, LeapSecond] {
        check(&probe::plan(2), &[timed(kind, 15, 50)], |world| all_fired(run_to(world, 100)));
    }
}

#[test]
fn a_message_can_be_both_duplicated_and_replayed() {
    let always = |kind| with(timed(kind, 15, 10), |it| it.fault_mut().unwrap().chance_ppm = 1_000_000);
    check(&probe::plan(2), &[always(Duplication), always(LateReplay)], |world| {
        run_to(world, 30).deliveries() as usize + world.on_the_way().len() == 6
    });
}
