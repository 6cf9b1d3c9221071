//! Faults that only hosted programs notice.

use super::run::{WHOLE, injected};
use super::scripted::{Input, Scripted, set_timer};
use super::{Experiment, Run, Shown, probe};
use contract::machine::{Notice, OutsideError};
use contract::plan::Plan;
use contract::program::RECREATED;
use contract::{Duration, Halt, NodeId, ProcessId, Time, mark};
use kernel::{FaultKind, FaultSpec, FaultVariant, Settings, Span, World};
use std::collections::BTreeSet;
use std::sync::Arc;

pub const ALL: &[Experiment] = &[
    Experiment { kind: FaultKind::Partition, how: "dns_failure", show: dns_failure },
    Experiment { kind: FaultKind::ProcessCrash, how: "sigterm", show: sigterm },
    Experiment { kind: FaultKind::Partition, how: "unreachable", show: unreachable },
    Experiment { kind: FaultKind::ProcessCrash, how: "child", show: child },
    Experiment { kind: FaultKind::ProcessCrash, how: "recreate", show: recreate },
    Experiment { kind: FaultKind::Pause, how: "late_start", show: late_start },
    Experiment { kind: FaultKind::OutsideError, how: "each way", show: outside_error },
];

fn plan(script: Scripted) -> Arc<Plan> {
    let mut plan = Arc::unwrap_or_clone(probe::plan(4));
    for process in &mut plan.processes {
        process.blueprint = Arc::new(script);
    }
    Arc::new(plan)
}

fn run(variant: FaultVariant, script: Scripted) -> Run {
    Run::on(plan(script), variant.kind(), 1, |spec| injected(spec).variant = Some(variant), |_| {})
}

fn dns_failure() -> Shown {
    let script = Scripted(|_, host| {
        let fails = host.machine().is_some_and(|machine| machine.fails_lookup());
        host.mark(if fails { mark!("lookup.failed") } else { mark!("lookup.answered") });
        set_timer(host, 50);
        Ok(())
    });
    let run = run(FaultVariant::DnsFailure, script);
    let failed = run.facts(0, "lookup.failed").count();
    let answered = run.facts(0, "lookup.answered").count();
    assert_eq!(failed as u64, run.count.fired);
    assert!(answered > failed, "lookups work between the occurrences");
    assert_eq!(run.facts(1, "lookup.failed").count(), 0, "other nodes are spared");
    run.shown(format!("{failed} of {} lookups failed", failed + answered))
}

fn sigterm() -> Shown {
    let script = Scripted(|input, host| {
        if input == Input::Notice(Notice::Terminate) {
            host.mark(mark!("program.drained"));
            return Err(Halt::new("it has shut down"));
        }
        Ok(())
    });
    let run = run(FaultVariant::Sigterm, script);
    let drained = run.facts(0, "program.drained").count();
    assert_eq!(drained as u64, run.count.fired);
    assert!(run.facts(0, "system.exit").all(|seen| seen.mark.text("reason") == Some("stop")));
    run.shown(format!("the program shut down in order {drained} times"))
}

fn child() -> Shown {
    let script = Scripted(|input, host| {
        if input == Input::Notice(Notice::KillChild) {
            host.mark(mark!("child.killed"));
        }
        set_timer(host, 50);
        Ok(())
    });
    let run = run(FaultVariant::Child, script);
    let killed = run.facts(0, "child.killed").count();
    assert_eq!(killed as u64, run.count.fired);
    assert_eq!(run.facts(0, "system.exit").count(), 0, "the program goes on");
    run.shown(format!("the program lost a child {killed} times"))
}

/// A container may meet a fault only once, which is too seldom for [`Run::on`].
fn run_containers(variant: FaultVariant) -> Run {
    let script = Scripted(|input, host| match input {
        Input::Notice(Notice::Terminate) => Err(Halt::new("it has shut down")),
        _ => {
            host.mark(mark!("program.runs"));
            Ok(())
        }
    });
    let (kind, often) = (variant.kind(), Span::millis(200, 600));
    let mut spec = FaultSpec { every: often, lasts: often, ..kind.usual(vec![NodeId(0)]) };
    injected(&mut spec).variant = Some(variant);
    let mut world = World::new(plan(script), &Settings { faults: vec![spec], ..Settings::default() }, 1);
    (0..4).for_each(|node| world.add_container(NodeId(node), Duration::from_secs(10), None));
    let mut facts = Vec::new();
    world.run_until(Time(WHOLE));
    world.take_facts(&mut facts);
    let count = world.fault_counts().iter().find(|(asked, _)| *asked == kind).map_or_default(|(_, count)| *count);
    Run { world, facts, count }
}

fn recreate() -> Shown {
    let run = run_containers(FaultVariant::Recreate);
    let [replaced, spared] = [0, 1].map(|process| run.facts(process, RECREATED).count());
    assert!(replaced > 5 && spared == 0, "{replaced} and {spared} recreations");
    run.shown(format!("the container was replaced {replaced} times"))
}

fn late_start() -> Shown {
    let run = run_containers(FaultVariant::LateStart);
    let [late, other] = [0, 1].map(|process| run.facts(process, "program.runs").next().expect("it starts").at);
    assert!(late.since(other) > Duration::from_millis(100), "it started at {late}, and another at {other}");
    run.shown(format!("the program started at {late}"))
}

fn outside_error() -> Shown {
    let script = Scripted(|_, host| {
        let error = host.machine().and_then(|machine| machine.outside_error());
        host.mark(error.map_or(mark!("request.served"), |(error, _)| mark!("request.failed", how = error as u64)));
        set_timer(host, 50);
        Ok(())
    });
    let run = Run::on(plan(script), FaultKind::OutsideError, 1, |_| {}, |_| {});
    let ways = BTreeSet::from_iter(run.facts(0, "request.failed").map(|seen| seen.mark.number("how")));
    let failed = run.facts(0, "request.failed").count();
    assert_eq!((failed as u64, ways.len()), (run.count.fired, OutsideError::ALL.len()));
    assert!(run.facts(0, "request.served").count() > failed, "the service works between the occurrences");
    assert_eq!(run.facts(1, "request.failed").count(), 0, "other nodes are spared");
    run.shown(format!("{failed} requests failed, in {} ways", ways.len()))
}

#[derive(Clone, Debug, serde::Serialize, serde::Deserialize)]
struct Knock;
contract::message!(Knock = "probe.knock/1");

fn unreachable() -> Shown {
    let script = Scripted(|_, host| {
        host.send(ProcessId(0), Box::new(Knock));
        let is_reported = host.machine().is_some_and(|machine| machine.is_cut_off(ProcessId(0)));
        host.mark(if is_reported { mark!("route.missing") } else { mark!("route.found") });
        set_timer(host, 50);
        Ok(())
    });
    let run = run(FaultVariant::Unreachable, script);
    let missing = run.facts(1, "route.missing").count();
    assert!(missing > 0 && run.facts(1, "route.found").count() > missing);
    run.shown(format!("a peer had no route to the node {missing} times"))
}
