//! Prints reports for the terminal: the drawn plan of a run, its verdict, its faults.

use crate::console::{Console, Tone};
use contract::Time;
use contract::fact::Name;
use contract::knobs::{Knob, Knobs};
use contract::time::nanos;
use explain::determinism;
use kernel::{FaultCount, FaultKind, FaultSpec, TraceLine};
use scenario::file::procedure::Procedure;
use scenario::file::{Hardware, knob};
use scenario::units::{counted, show_nanos, show_span};
use scenario::verdict::hex;
use scenario::{Blame, Drawn, Exit, FaultEntry, NodeGroup, Scenario, Verdict};
use std::collections::{BTreeMap, BTreeSet};

/// Prints everything that the seed decides before the run starts.
pub fn plan(console: &mut Console<'_>, scenario: &Scenario, drawn: &Drawn, oracles: &[&str]) {
    let scenario = &*scenario.sized(drawn.seed);
    console.row("scenario", format!("{}  {}", scenario.path, scenario.title));
    console.row("seed", drawn.seed);
    console.row("nodes", scenario.node_names().join(" "));
    for (index, line) in knob_lines(scenario, drawn).into_iter().enumerate() {
        console.row(if index == 0 { "knobs" } else { "" }, line);
    }
    if let Some(refused) = &drawn.refused {
        console.say(format!("          the drawn knobs were rejected: {refused}"));
    }
    if let Some(tempo) = scenario.tempo(drawn.seed).filter(|_| !scenario.faults.is_empty()) {
        console.row("tempo", tempo.name);
    }
    for (slot, spec) in drawn.settings.faults.iter().enumerate() {
        let line = fault_line(scenario, &scenario.faults[slot], spec, drawn.present[slot]);
        console.row(if slot == 0 { "faults" } else { "" }, line);
    }
    let early = if drawn.safety < scenario.limits.safety { " (healed early)" } else { "" };
    let limits = format!(
        "{}, safety {}{early}, liveness {}, restart {}, choices {}{}",
        counted(scenario.limits.requests, "request"),
        show_nanos(nanos(drawn.safety)),
        show_nanos(nanos(scenario.limits.liveness)),
        show_span(scenario.limits.restart),
        if drawn.settings.choices { "on" } else { "off" },
        if scenario.lowers_limits(drawn.seed) { ", some limits lowered" } else { "" }
    );
    console.row("limits", limits);
    console.row("hardware", hardware_line(scenario, drawn));
    console.row("oracles", oracles.join(" "));
    if let (Some(defect), Some(catcher)) = (scenario.expect.defect, scenario.expect.caught_by) {
        console.row("planted", format!("defect {defect}, to be caught by {catcher}"));
    }
    console.say("");
}

/// The main properties of machines, disks and links, and all that differ from their defaults.
fn hardware_line(scenario: &Scenario, setup: &Drawn) -> String {
    /// Keys that are shown even at their default.
    const ALWAYS: [&str; 6] = ["latency", "local", "read", "write", "sync", "profile"];
    let mut drawn = Scenario::default();
    drawn.hardware = Hardware::of(&setup.settings);
    drawn.set_profile(setup.settings.disk.profile);
    let mut items = Vec::new();
    for ((key, value), (_, usually)) in drawn.hardware_rows().into_iter().zip(Scenario::default().hardware_rows()) {
        let Some((value, usually)) = value.zip(usually) else { continue };
        let who = if scenario.hardware.said.contains(key)
            || (key == "profile" && !scenario.swarm.capacities)
            || value == usually
        {
            ""
        } else {
            " (drawn)"
        };
        if ALWAYS.contains(&key) || value != usually {
            items.push(format!("{key} {}{who}", value.trim_matches('"')));
        }
    }
    items.join(", ")
}

/// For each role, the knobs that are not at their default; marks those that the seed drew.
fn knob_lines(scenario: &Scenario, drawn: &Drawn) -> Vec<String> {
    let line = |(group, knobs): (&NodeGroup, &Knobs)| {
        let turned = |knob: &&Knob| group.set.contains_key(knob.name) || knobs.get(knob.name) != knob.default;
        let show = |knob: &Knob| {
            let is_written = group.set.get(knob.name).is_some_and(|set| set.least == set.most);
            let who = if is_written { "" } else { " (drawn)" };
            format!("{} = {}{who}", knob.name, knob::show(knob, knobs.get(knob.name)))
        };
        let shown: Vec<String> = group.role.knobs.iter().filter(turned).map(show).collect();
        (!shown.is_empty()).then(|| format!("{}: {}", group.role.name, shown.join(", ")))
    };
    scenario.groups.iter().zip(&drawn.knobs).filter_map(line).collect()
}

/// A fault with the values that the seed drew, as in a scenario file.
fn fault_line(scenario: &Scenario, ask: &FaultEntry, spec: &FaultSpec, present: bool) -> String {
    let name = spec.name();
    if !present {
        return format!("{name:<18} left out by this seed");
    }
    let rows = scenario.slot_rows(&ask.drawn(spec)).into_iter().skip(1);
    let said = rows.filter_map(|(key, value)| Some(format!("{key} {}", value?.replace('"', ""))));
    format!("{name:<18} {}", said.collect::<Vec<_>>().join(", "))
}

/// Prints the result of a run. The replay command is printed separately, as the last line.
pub fn verdict(console: &mut Console<'_>, verdict: &Verdict, trace: &[TraceLine]) {
    end(console, "", verdict);
    for warning in verdict.warnings() {
        console.say_as(Tone::Doubtful, format!("  warning: {warning}"));
    }
    for exit in &verdict.error_exits {
        console.say_as(Tone::Doubtful, format!("  error exit of {exit}").replace('\n', "\n    "));
    }
    console.say_all(verdict.unsimulated.iter().map(|answer| format!("  not simulated: {answer}")));
    if let Some(signature) = &verdict.signature() {
        console.say_as(Tone::Faint, format!("  signature {signature}"));
    }
    if let Some(blame) = verdict.blame() {
        console.say(format!("  {}", blame.line()));
    }
    console.say_all(verdict.tested.lines().iter().map(|line| format!("  {line}")));
    if verdict.exit() == Exit::Passed && !verdict.is_excused() {
        for note in verdict.tested.run_notes() {
            console.say_as(Tone::Doubtful, format!("  note: {note}"));
        }
    }
    evidence(console, verdict, trace);
    console.say("");
    counts(console, verdict.faults.iter().copied(), &verdict.coverage);
    for (oracle, facts) in &verdict.undecided {
        console.say(format!("undecided: oracle {oracle} could not decide {}", counted(facts, "fact")));
    }
    let fingerprint = verdict.fingerprint.map_or("none".to_owned(), hex);
    let time = Time(verdict.virtual_time);
    let events = verdict.events;
    console.say(format!("time {time}, {}, fingerprint {fingerprint}", counted(events, "event")));
}

/// Prints how a run ended, which oracle found the failure, and the facts.
pub fn end(console: &mut Console<'_>, indent: &str, verdict: &Verdict) {
    let tone =
        verdict.blame().map_or(if verdict.is_excused() { Tone::Doubtful } else { tone(verdict.exit()) }, blame_tone);
    let word = console.paint(tone, verdict.headline());
    let oracle = verdict.oracle().map_or_default(|oracle| format!("  by {oracle}"));
    let invariant = verdict.invariant().map_or_default(|invariant| format!(", invariant {invariant}"));
    console.say(format!("{indent}{word}{oracle}{invariant}"));
    for fact in verdict.lines() {
        console.say(format!("{indent}  {fact}"));
    }
}

/// Prints the events that show the failure. If there are none, or after a panic, also prints the last events.
fn evidence(console: &mut Console<'_>, verdict: &Verdict, trace: &[TraceLine]) {
    if !verdict.failed() || trace.is_empty() {
        return;
    }
    let wanted: BTreeSet<u64> = verdict.evidence().iter().copied().collect();
    let carried: Vec<&TraceLine> = trace.iter().filter(|line| wanted.contains(&line.event)).collect();
    if !carried.is_empty() {
        console.say("\nevents that show the failure");
        for line in carried {
            console.say(determinism::line(line));
        }
    }
    if verdict.exit() == Exit::Panicked || wanted.is_empty() {
        console.say("\nlast events");
        for line in &trace[trace.len().saturating_sub(12)..] {
            console.say(determinism::line(line));
        }
    }
}

/// Prints how often each kind of fault was asked for and fired, and how often each fact was seen.
pub fn counts(
    console: &mut Console<'_>,
    faults: impl Iterator<Item = (FaultKind, FaultCount)>,
    coverage: &BTreeMap<Name, u64>,
) {
    fault_tables(console, faults, coverage);
    if !coverage.is_empty() {
        let facts: Vec<String> = coverage.iter().map(|(kind, count)| format!("{kind} {count}")).collect();
        console.say(format!("facts {}", facts.join(", ")));
    }
}

/// Prints how often each kind of fault and each action of the operator was asked for, and how often it happened.
pub fn fault_tables(
    console: &mut Console<'_>,
    faults: impl Iterator<Item = (FaultKind, FaultCount)>,
    coverage: &BTreeMap<Name, u64>,
) {
    let (absent, occurred): (Vec<_>, Vec<_>) = faults.partition(|(_, count)| count.asked == 0 && count.fired == 0);
    for (index, (kind, count)) in occurred.into_iter().enumerate() {
        if index == 0 {
            console.say_as(Tone::Strong, format!("{:<18} {:>8} {:>8}", "fault", "asked", "fired"));
        }
        let line = format!("{:<18} {:>8} {:>8}", kind.name(), count.asked, count.fired);
        if count.asked > 0 && count.fired == 0 {
            console.say_as(Tone::Doubtful, line + "  never took effect");
        } else {
            console.say(line);
        }
    }
    if !absent.is_empty() {
        let names: Vec<&str> = absent.iter().map(|(kind, _)| kind.name()).collect();
        console.say(format!("faults that never occurred: {}", names.join(", ")));
    }
    let count = |kind: String| coverage.get(&*kind).copied().unwrap_or(0);
    for (index, (name, action)) in Procedure::ALL.iter().filter(|(_, action)| count(action.asked()) > 0).enumerate() {
        if index == 0 {
            console.say_as(Tone::Strong, format!("{:<18} {:>8} {:>8}", "operator", "asked", "done"));
        }
        console.say(format!("{name:<18} {:>8} {:>8}", count(action.asked()), count(action.done())));
    }
}

/// The colour for a failure. Only a bug in the program is red.
pub fn blame_tone(blame: Blame) -> Tone {
    if blame.is_bug() { Tone::Bad } else { Tone::Doubtful }
}

/// The colour for an exit.
pub const fn tone(exit: Exit) -> Tone {
    match exit {
        Exit::Passed => Tone::Good,
        Exit::Vacuous => Tone::Doubtful,
        _ => Tone::Bad,
    }
}
