//! Experiments with faults of processes and machines.

use super::run::{SECOND, injected};
use super::{Experiment, Run, Shown, neighbour, parent, usual};
use kernel::{FaultKind, FaultSpec, FaultVariant, Span};
use std::collections::BTreeSet;

pub const ALL: &[Experiment] = &[
    usual(FaultKind::ProcessCrash, process_crash),
    usual(FaultKind::PowerLoss, power_loss),
    usual(FaultKind::Pause, pause),
    usual(FaultKind::Zombie, zombie),
    usual(FaultKind::VersionSkew, version_skew),
    Experiment { kind: FaultKind::VersionSkew, how: "stays", show: lasting_upgrade },
    usual(FaultKind::ProcessLoss, process_loss),
    usual(FaultKind::OtherUsers, other_users),
    usual(FaultKind::ChildCrash, child_crash),
    usual(FaultKind::NodeJoin, node_join),
    usual(FaultKind::NodeLeave, node_leave),
];

fn process_crash() -> Shown {
    let run = Run::of(FaultKind::ProcessCrash, 1, |_| {});
    assert!(run.numbers(0, "probe.boot", "host_boot").iter().all(|boot| *boot == 1), "the machine stays up");
    let pids = run.numbers(0, "probe.boot", "pid");
    assert!(pids.len() as u64 >= run.count.fired && pids.windows(2).all(|pair| pair[0] != pair[1]), "{pids:?}");
    assert_eq!(run.facts(0, "system.exit").count() as u64, run.count.fired);
    run.others_are_well();
    run.shown(format!("{} starts of one process on one boot of its machine", pids.len()))
}

fn power_loss() -> Shown {
    let run = Run::of(FaultKind::PowerLoss, 1, |_| {});
    let boots = run.numbers(0, "probe.boot", "host_boot");
    assert!(boots.windows(2).all(|pair| pair[1] == pair[0] + 1), "{boots:?}");
    let mono = run.numbers(0, "probe.round", "mono");
    let anew = mono.windows(2).filter(|pair| pair[1] < pair[0]).count();
    assert!(anew > 0, "the monotonic clock starts again");
    let told = run.world.trace().iter().filter(|line| line.detail.contains("unsynced changes")).count();
    assert_eq!(told as u64, run.count.fired, "each says what became of unsynced changes");
    run.others_are_well();
    run.shown(format!("{} boots of the machine, the monotonic clock back {anew} times", boots.len()))
}

/// The pauses of the affected probe: gaps between two rounds that only a pause explains, in milliseconds.
fn stops(run: &Run) -> Vec<u64> {
    let rounds: Vec<u64> = run.facts(0, "probe.round").map(|seen| seen.at.0).collect();
    let gaps = rounds.windows(2).map(|pair| (pair[1] - pair[0]) / 1_000_000);
    gaps.filter(|gap| *gap >= 200).collect()
}

/// Whether the probe received everything that was sent to it.
fn heard_all(run: &Run, process: u32) -> bool {
    let serials: BTreeSet<u64> = run.heard(process).into_iter().collect();
    serials.last().is_some_and(|last| serials.len() as u64 == *last)
}

fn pause() -> Shown {
    let run = Run::of(FaultKind::Pause, 14, |_| {});
    let stops = stops(&run);
    assert!(!stops.is_empty(), "no round for a while");
    assert_eq!(run.facts(0, "probe.boot").count(), 1, "it is not started again");
    let heard = run.heard(0);
    assert!(heard.windows(2).all(|pair| pair[1] == pair[0] + 1), "what arrived meanwhile is heard later");
    run.others_are_well();
    run.shown(format!("{} stops of up to {} ms, nothing lost", stops.len(), stops.iter().max().unwrap_or(&0)))
}

/// How long each note of the affected probe took to arrive, in milliseconds. Usually at most 5.
fn under_way(run: &Run) -> Vec<u64> {
    let left: Vec<u64> = run.facts(0, "probe.round").map(|seen| seen.at.0).collect();
    let heard = run.facts(1, "probe.heard").filter_map(|seen| Some((seen.mark.number("serial")?, seen.at.0)));
    heard.map(|(serial, at)| (at - left[serial as usize - 1]) / 1_000_000).collect()
}

fn zombie() -> Shown {
    let run = Run::of(FaultKind::Zombie, 14, |_| {});
    assert!(!stops(&run).is_empty() && run.facts(0, "probe.boot").count() == 1, "it stands still and resumes");
    let queued: Vec<u64> = under_way(&run).into_iter().filter(|late| *late >= 200).collect();
    assert!(!queued.is_empty(), "something that it had sent leaves after the pause");
    assert!(heard_all(&run, 0) && heard_all(&run, 1), "nothing is lost in either direction");
    let paused = Run::of(FaultKind::Pause, 14, |_| {});
    assert!(under_way(&paused).iter().all(|late| *late < 200), "what a paused node had sent arrives meanwhile");
    run.others_are_well();
    let longest = queued.iter().max().unwrap_or(&0);
    run.shown(format!("{} notes sent before a stop leave after it, up to {longest} ms late, none lost", queued.len()))
}

fn version_skew() -> Shown {
    let run = Run::of(FaultKind::VersionSkew, 15, |spec| spec.lasts = Span::millis(900, 1_500));
    let exits: Vec<&str> = run.facts(0, "system.exit").filter_map(|seen| seen.mark.text("reason")).collect();
    let (upgrades, rollbacks): (Vec<&str>, Vec<&str>) = exits.iter().partition(|reason| **reason == "upgrade");
    assert!(rollbacks.iter().all(|reason| *reason == "rollback"), "{exits:?}");
    assert!(upgrades.len() > 5 && upgrades.len().abs_diff(rollbacks.len()) <= 1, "{exits:?}");
    assert!(run.numbers(0, "probe.boot", "host_boot").iter().all(|boot| *boot == 1), "the machine stays up");

    // Notes of the first protocol pass in both directions. Those of the second are refused and counted.
    let to_second = run.numbers(0, "probe.heard", "build").len();
    let spans = second_build(&run);
    let inside = |at: u64| spans.iter().any(|(from, to)| (*from..*to).contains(&at));
    let from_second = run.facts(1, "probe.heard").filter(|seen| inside(seen.at.0)).count();
    assert!(to_second > 100 && from_second > 100, "{to_second} notes to the second build, {from_second} from it");
    let refused = run.world.trace().iter().filter(|line| line.what == "refuse").count();
    assert!(refused > 20, "{refused} notes of the second protocol are refused");
    let restarts = exits.len() as u64;
    assert!(run.count.fired <= restarts + refused as u64 && run.count.fired + 20 > restarts + refused as u64);

    // Each build reads the last record that the other one wrote.
    let read = found_what_the_other_wrote(&run);
    assert!(read.0 > 4 && read.1 > 4, "{read:?}");
    run.others_are_well();
    run.shown(format!(
        "{} upgrades and {} rollbacks; {to_second} notes to and {from_second} from the second build, {refused} refused; \
         each read the other's file, {} and {} times",
        upgrades.len(),
        rollbacks.len(),
        read.0,
        read.1
    ))
}

fn lasting_upgrade() -> Shown {
    let run = Run::of(FaultKind::VersionSkew, 15, |spec| injected(spec).variant = Some(FaultVariant::Stays));
    let exits: Vec<&str> = run.facts(0, "system.exit").filter_map(|seen| seen.mark.text("reason")).collect();
    assert_eq!(exits, ["upgrade"]);
    assert!(run.count.asked > 1, "later occurrences change nothing");
    let notes = run.numbers(0, "probe.heard", "build").len();
    assert!(notes > 100, "{notes} notes to the second build");
    run.shown(format!("one upgrade and no rollback; {notes} notes to the second build"))
}

/// The periods in which the second build ran on the affected node.
fn second_build(run: &Run) -> Vec<(u64, u64)> {
    let boots: Vec<(u64, bool)> =
        run.facts(0, "probe.boot").map(|seen| (seen.at.0, seen.mark.number("build") == Some(2))).collect();
    let ends = boots.iter().skip(1).map(|boot| boot.0).chain([20 * SECOND]);
    boots.iter().zip(ends).filter(|(boot, _)| boot.1).map(|(boot, end)| (boot.0, end)).collect()
}

/// How often the second build found the first one's last record in its file, and vice versa.
fn found_what_the_other_wrote(run: &Run) -> (usize, usize) {
    let (mut read, mut wrote) = ((0, 0), (0, 0));
    for seen in run.facts.iter().filter(|seen| seen.process.0 == 0) {
        let (kind, build) = (seen.mark.kind.as_ref(), seen.mark.number("build").unwrap_or(1));
        if kind == "probe.round" {
            wrote = (build, seen.mark.number("serial").unwrap_or(0));
        } else if kind == "probe.found" && build != wrote.0 {
            // A build that was rolled back before it started has written nothing.
            let last = seen.mark.number("last").unwrap_or(u64::MAX);
            // The last round may have been interrupted before its write.
            assert!([wrote.1 & 255, (wrote.1 - 1) & 255].contains(&last), "{last} after {wrote:?}");
            if build == 2 { read.0 += 1 } else { read.1 += 1 }
        }
    }
    read
}

/// Runs three processes on the affected node and one on each of the others.
fn neighbours(kind: FaultKind, adjust: impl FnOnce(&mut FaultSpec)) -> Run {
    Run::on(neighbour::plan(), kind, 16, adjust, |_| {})
}

fn process_loss() -> Shown {
    let run = neighbours(FaultKind::ProcessLoss, |_| {});
    assert_eq!(run.count.fired, 2, "the last of its kind is spared");
    let last_round = |process| run.facts(process, "neighbour.round").last().map_or(0, |seen| seen.at.0);
    let lives = (0..3).filter(|process| last_round(*process) > 19 * SECOND).count();
    assert_eq!((lives, run.world.lost().count()), (1, 2), "what is lost never comes back");
    let alone = run.facts.iter().filter(|seen| seen.mark.number("dead") == Some(2)).count();
    assert!(alone > 100, "and is dead to who asks");
    run.shown(format!("2 of 3 processes of a kind gone for good; the third finds them dead {alone} times"))
}

fn other_users() -> Shown {
    let run = neighbours(FaultKind::OtherUsers, |_| {});
    let sum = |process, fact| run.numbers(process, "neighbour.round", fact).iter().sum::<u64>();
    let kept: u64 = (0..3).map(|process| sum(process, "kept")).sum();
    let seen: u64 = (0..3).map(|process| sum(process, "alive")).sum();
    assert!(kept > 500 && seen > 500, "{kept} answers kept back, {seen} given");
    assert_eq!((0..3).map(|process| sum(process, "dead")).sum::<u64>(), 0, "nobody who runs is called dead");
    run.shown(format!("{kept} times `not permitted` about a process that runs, {seen} times its start"))
}

fn child_crash() -> Shown {
    let run = Run::on(parent::plan(), FaultKind::ChildCrash, 1, |_| {}, |_| {});
    let victims: Vec<&str> = run.facts(0, "actor.decided").filter_map(|seen| seen.mark.text("path")).collect();
    assert_eq!((victims.len() as u64, BTreeSet::from_iter(&victims).len()), (run.count.fired, 3));
    assert_eq!(run.facts(0, "system.boot").count(), 1, "their process goes on");
    run.shown(format!("{} failures among 3 children, in one start of their process", victims.len()))
}

fn node_join() -> Shown {
    let run = Run::of(FaultKind::NodeJoin, 1, |_| {});
    let boots: Vec<u64> = run.facts(0, "probe.boot").map(|seen| seen.at.0).collect();
    assert!(matches!(boots[..], [at] if at >= SECOND / 5) && run.count.fired == 1, "{boots:?}");
    run.others_are_well();
    run.shown(format!("the node starts for the first time after {} ms", boots[0] / 1_000_000))
}

fn node_leave() -> Shown {
    let mut run = Run::of(FaultKind::NodeLeave, 1, |_| {});
    run.world.heal();
    run.world.run_until(contract::Time(30 * SECOND));
    run.world.take_facts(&mut run.facts);
    let last = run.facts(0, "probe.round").last().map_or(0, |seen| seen.at.0);
    assert!((1..=SECOND).contains(&last) && run.count.fired == 1, "{last}");
    run.others_are_well();
    run.shown(format!("the node is last heard of after {} ms, and healing does not bring it back", last / 1_000_000))
}
