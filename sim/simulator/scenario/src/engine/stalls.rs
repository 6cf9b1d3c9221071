//! Explains why a run did not converge: finds the processes that keep sending without getting a reply.
//!
//! Repeats the end of the run with a full trace, and analyses that.

use crate::units::counted;
use contract::time::Duration;
use contract::{NodeId, ProcessId, Time};
use kernel::{Progress, Traffic, World};
use std::collections::BTreeSet;

/// How much of the run's end is analysed.
pub(crate) const LOOK_BACK: Duration = Duration::from_secs(10);
/// Virtual time between two checks of the number of events.
const SLICE: Duration = Duration::from_millis(100);
/// The trace keeps about this many events at most.
const EVENTS_MAX: u64 = 1 << 19;
/// The most pairs of processes, and the most processes that are down, in a report.
const LINES_MAX: usize = 8;

/// Sentences about who waits for whom. `healed` is the world earlier in the last phase, `end` the one at its end.
pub fn explain(healed: World, end: &World, core: &BTreeSet<NodeId>) -> Vec<String> {
    let lines = last_unanswered(healed, end, core).unwrap_or_default();
    [lines, not_running(end)].concat()
}

/// Sentences about the processes that are down or paused.
pub(super) fn not_running(world: &World) -> Vec<String> {
    capped(world.waiting(), "that are not running normally")
}

/// The first lines, and how many more there are.
fn capped(mut lines: Vec<String>, of: &str) -> Vec<String> {
    let more = lines.len().saturating_sub(LINES_MAX);
    lines.truncate(LINES_MAX);
    lines.extend((more > 0).then(|| format!("and {more} more {of}")));
    lines
}

/// Messages from one process to another that got no reply, or that mostly did not arrive.
struct Unanswered {
    traffic: Traffic,
    /// Whether anything came back.
    answered: bool,
}

/// Sentences about unanswered messages. `None` if the run cannot be repeated, because a fault was injected by hand.
fn last_unanswered(mut world: World, end: &World, core: &BTreeSet<NodeId>) -> Option<Vec<String>> {
    let since = Time(end.now().0.saturating_sub(LOOK_BACK.as_nanos() as u64)).max(world.now());
    let _ = world.run_until(since);
    let found = unanswered(&mut world, end.now(), core);
    if world.now() == end.now() && world.fingerprint() != end.fingerprint() {
        return None;
    }
    let span = world.now().since(since);
    if found.is_empty() && world.next_event_at().is_none() {
        return Some(vec!["nothing more can happen: no message is in flight, and no timer or retry is set".to_owned()]);
    }
    if found.is_empty() {
        return Some(vec![format!("no request of the last {} s is unanswered", span.as_secs_f64())]);
    }
    let lines = found.iter().map(|it| sentence(&world, &it.traffic, it.answered, span)).collect();
    Some(capped(lines, "pairs of processes"))
}

/// Lets a stalled world run on for a while, and returns what its core sends without getting a reply.
pub fn unanswered_from_now(mut world: World, core: &BTreeSet<NodeId>) -> Vec<Traffic> {
    let until = world.now() + LOOK_BACK;
    unanswered(&mut world, until, core).into_iter().map(|it| it.traffic).collect()
}

/// Runs the world with a full trace. The pairs with the most undelivered messages come first.
fn unanswered(world: &mut World, until: Time, core: &BTreeSet<NodeId>) -> Vec<Unanswered> {
    world.keep_whole_trace();
    let since = world.now();
    let first = world.events();
    while world.now() < until && world.events() - first < EVENTS_MAX {
        if world.run_until((world.now() + SLICE).min(until)) == Progress::Exhausted {
            break;
        }
    }
    let all = world.traffic(since);
    let replies: BTreeSet<(ProcessId, ProcessId)> =
        all.iter().filter(|it| it.delivered > 0).map(|it| (it.to, it.from)).collect();
    let of_core = all.into_iter().filter(|it| core.contains(&world.plan().processes[it.from.0 as usize].node));
    let mut found: Vec<Unanswered> = of_core
        .map(|traffic| Unanswered { traffic, answered: replies.contains(&(traffic.from, traffic.to)) })
        .collect();
    found.retain(|it| !it.answered || it.traffic.lost + it.traffic.held > it.traffic.delivered);
    found.sort_by_key(|it| std::cmp::Reverse((it.traffic.lost + it.traffic.held, it.traffic.delivered)));
    found
}

fn sentence(world: &World, traffic: &Traffic, answered: bool, span: Duration) -> String {
    let name = |process: ProcessId| &*world.plan().processes[process.0 as usize].name;
    let why = world.obstacle(traffic.from, traffic.to).map_or_default(|why| format!(" ({why})"));
    let mut ends = Vec::new();
    if traffic.lost > 0 {
        ends.push(format!("{} lost{why}", traffic.lost));
    }
    if traffic.held > 0 {
        ends.push(format!("{} in flight or waiting{}", traffic.held, if traffic.lost > 0 { "" } else { &why }));
    }
    if traffic.delivered > 0 {
        ends.push(format!("{} delivered", traffic.delivered));
    }
    ends.push(if answered { "some answered" } else { "none answered" }.to_owned());
    let count = traffic.lost + traffic.held + traffic.delivered;
    let from = name(traffic.from);
    let to = name(traffic.to);
    let span = span.as_secs_f64();
    format!("{from} sent {} to {to} in the last {span} s: {}", counted(count, "message"), ends.join(", "))
}
