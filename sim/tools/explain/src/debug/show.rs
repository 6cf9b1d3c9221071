//! Formats what the debugger shows as lines of text.

use super::command::{Error, count, help, node, process};
use super::{Debugger, hex};
use contract::{NodeId, ProcessId, Time};
use kernel::{TraceLine, World};
use scenario::engine::{End, Phase};
use scenario::units::{counted, show_ppm};
use scenario::verdict;
use std::ops::Range;

/// Events that `trace` shows by default.
const TRACED: u64 = 20;
/// Maximum number of facts listed per move. If a run was judged on a copy, all facts of the copy arrive in one move.
const FACTS_SHOWN: usize = 8;

/// The output of a command that only shows something, at least one line; `None` for other commands.
pub fn look(debugger: &Debugger, words: &[&str]) -> Result<Option<Vec<String>>, Error> {
    let world = debugger.timeline.here.engine.world();
    let plan = world.plan();
    let second = words.get(1).copied();
    let name = second.unwrap_or_default();
    let (lines, none) = match words[0] {
        "trace" => {
            let count = count(second, TRACED)? as usize;
            (world.last_events_in_brief(count).iter().map(event).collect(), "no event yet")
        }
        "processes" => (processes(world), "no process"),
        "state" => (state(world, process(plan, name)?), "the process is down: its state is gone"),
        "disk" => match words.get(2) {
            Some(path) => (file(world, node(plan, name)?, path), "the file is empty, or there is none"),
            None => (disk(world, node(plan, name)?), "the disk is empty"),
        },
        "queue" => {
            let process = second.map(|name| process(plan, name)).transpose()?;
            (queue(world, process), "no message is in flight")
        }
        "tree" => {
            let process = second.map(|name| process(plan, name)).transpose()?;
            let lines = debugger.timeline.here.outline.lines(plan, process);
            (lines.into_iter().map(|line| line.text).collect(), "no children")
        }
        "clocks" => (clocks(world), "no node"),
        "oracles" => (oracles(debugger), "no oracle waits for anything"),
        "faults" => (faults(debugger), "no fault in this run"),
        "acts" => (debugger.script(), "nothing was done by hand"),
        "help" => (help(), ""),
        _ => return Ok(None),
    };
    Ok(Some(if lines.is_empty() { vec![none.to_owned()] } else { lines }))
}

/// The position in the run, the verdict if it is over, the last event, and the facts of the last move.
pub fn standing(debugger: &Debugger) -> Vec<String> {
    let timeline = &debugger.timeline;
    let world = timeline.here.engine.world();
    let mut lines = vec![position(debugger)];
    if let Some(verdict) = debugger.verdict() {
        lines.extend(verdict.signature().iter().map(|signature| format!("  {signature}")));
        lines.extend(verdict.lines().iter().map(|fact| format!("  {fact}")));
    }
    lines.extend(world.last_events_in_brief(1).iter().map(|line| format!("  {}", event(line))));
    let name = |process: ProcessId| world.plan().processes.get(process.0 as usize).map_or("?", |it| &it.name);
    let facts = timeline.here.facts.iter().take(FACTS_SHOWN);
    lines.extend(facts.map(|seen| format!("  fact at {} by {}: {}", seen.at, name(seen.process), seen.mark)));
    if let Some(more) = timeline.here.facts.len().checked_sub(FACTS_SHOWN).filter(|more| *more > 0) {
        lines.push(format!("  and {}", counted(more, "more fact")));
    }
    lines
}

/// The headline with the fingerprint.
pub fn position(debugger: &Debugger) -> String {
    let fingerprint = debugger.timeline.here.engine.world().fingerprint();
    format!("{}  fingerprint {}", headline(debugger), verdict::hex(fingerprint))
}

/// Event, time and phase in one line.
pub fn headline(debugger: &Debugger) -> String {
    let engine = &debugger.timeline.here.engine;
    let phase = match engine.phase() {
        Phase::Storm(until) => format!("safety phase until {until}"),
        Phase::Calm(until) if engine.check.is_some() => format!("healed copy, must converge by {until}"),
        Phase::Calm(until) => format!("healed, must converge by {until}"),
        Phase::Over(end) => format!("OVER: {}", end_in_words(end)),
    };
    let world = engine.world();
    format!("event {}  move {}  {}  {phase}", world.events(), debugger.timeline.here.moves, world.now())
}

fn end_in_words(end: &End) -> &'static str {
    match end {
        End::Converged => "converged",
        End::Hopeless => "unrecoverable",
        End::Violated => "an invariant is broken",
        End::NotConverged => "not converged",
        End::Exhausted => "too many events",
        End::Late => "out of time",
        End::Panicked(_) => "an actor panicked",
    }
}

/// One event in a line.
pub fn event(line: &TraceLine) -> String {
    format!("{:>5} {} {:<7} {} {}", line.event, line.at, line.what, line.process, line.detail)
}

fn processes(world: &World) -> Vec<String> {
    let all = world.plan().processes.iter().enumerate();
    all.map(|(id, it)| format!("{:<24} {}", it.name, world.standing(ProcessId(id as u32)))).collect()
}

fn state(world: &World, process: ProcessId) -> Vec<String> {
    world.inspect(process).map_or_default(|text| text.lines().map(str::to_owned).collect())
}

fn disk(world: &World, node: NodeId) -> Vec<String> {
    let unsynced = world.unsynced(node);
    let entry = |(path, len, synced): (String, u64, bool)| {
        // A running handler may have requested a sync that has not ended yet.
        let synced = synced && !unsynced.iter().any(|it| it.path.as_deref().map(bare) == Some(bare(&path)));
        format!("{} {len:>8}  {}", if synced { "durable " } else { "unsynced" }, path.trim_start_matches('/'))
    };
    let mut lines: Vec<String> = world.files(node).into_iter().filter(|file| file.0 != "/").map(entry).collect();
    for change in &unsynced {
        let path = bare(change.path.as_deref().unwrap_or("(unlinked)"));
        lines.push(format!("pending  {}: {}", if path.is_empty() { "." } else { path }, change.text));
    }
    lines
}

/// A path without the slashes around it, as programs write it.
fn bare(path: &str) -> &str {
    path.trim_matches('/')
}

fn file(world: &World, node: NodeId, path: &str) -> Vec<String> {
    const BYTES_MAX: usize = 1 << 30;
    let Some(bytes) = world.read_file_start(node, path, BYTES_MAX) else { return Vec::new() };
    let pending = world.unsynced(node).into_iter();
    let here = pending.filter(|it| it.path.as_deref().is_some_and(|it| bare(it) == path));
    let ranges: Vec<Range<u64>> = here.filter_map(|it| it.bytes).map(|(from, to)| from..to).collect();
    hex::dump(&bytes, &ranges)
}

fn queue(world: &World, process: Option<ProcessId>) -> Vec<String> {
    let name = |id: ProcessId| world.plan().processes.get(id.0 as usize).map_or("nobody", |it| &it.name);
    let all = world.on_the_way().into_iter();
    let wanted = all.filter(|it| process.is_none_or(|process| it.from == process || it.to == process));
    let line = |it: kernel::Transit| {
        let when = it.arrives.map_or_else(|| "waiting".to_owned(), |at| at.to_string());
        format!("{when:>12} {} -> {}: {}", name(it.from), name(it.to), it.text)
    };
    wanted.map(line).collect()
}

fn clocks(world: &World) -> Vec<String> {
    let mut lines = vec![format!("true time {}", world.now())];
    for (id, node) in world.plan().nodes.iter().enumerate() {
        let Some(it) = world.clocks(NodeId(id as u32)) else { continue };
        let sign = if it.wall_ahead < 0 { "behind" } else { "ahead" };
        let off = Time(it.wall_ahead.unsigned_abs());
        let slow = if it.drift_ppm < 0 { "-" } else { "+" };
        let drift = show_ppm(it.drift_ppm.unsigned_abs());
        let name = &node.name;
        let monotonic = it.monotonic;
        let boot = it.boot;
        lines.push(format!("{name:<12} boot {boot}  monotonic {monotonic}  wall {off} {sign}  drift {slow}{drift}"));
    }
    lines
}

fn oracles(debugger: &Debugger) -> Vec<String> {
    let judge = &debugger.timeline.here.engine.judge;
    let mut lines = Vec::new();
    if let Some(violation) = judge.violation() {
        lines.push(format!("BROKEN {}", violation.signature()));
        lines.extend(violation.description.lines().map(|fact| format!("  {fact}")));
        lines.push(format!("  events {:?}", violation.events));
    }
    lines.extend(judge.panel.pending().into_iter().map(|(oracle, sentence)| format!("{oracle} waits: {sentence}")));
    for (oracle, count) in judge.panel.undecided() {
        lines.push(format!("{oracle} left {} open", counted(count, "fact")));
    }
    lines
}

fn faults(debugger: &Debugger) -> Vec<String> {
    let world = debugger.timeline.here.engine.world();
    let names = |nodes: &[NodeId]| {
        let names: Vec<&str> = nodes.iter().map(|node| &*world.plan().nodes[node.0 as usize].name).collect();
        names.join(" ")
    };
    let mut lines = Vec::new();
    lines.extend(debugger.timeline.acts.iter().map(|(at, act)| format!("by hand   move {at}: {act}")));
    lines.extend(world.in_force().iter().map(|(kind, nodes)| format!("in force  {kind} on {}", names(nodes))));
    for (kind, count) in world.fault_counts() {
        lines.push(format!("{:<18} asked {}, fired {}", kind.name(), count.asked, count.fired));
    }
    lines
}
