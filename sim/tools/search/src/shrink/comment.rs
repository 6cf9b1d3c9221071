//! Writes the comments of a shrunk file: what fails, where it comes from, and what each fault does.

use super::failure::STALL_FACTOR;
use super::{Shrunk, step_list};
use contract::time::nanos;
use kernel::{Decision, FaultKind, Step, What, World};
use scenario::file::procedure::Procedure;
use scenario::file::write::Comments;
use scenario::units::counted;
use scenario::{Finished, Scenario};

/// Comments are wrapped at this width.
const WIDTH: usize = 116;

/// The file with its comments; `last` is the run of the shrunk scenario.
pub(super) fn text(shrunk: &Shrunk, last: &Finished, taken: &[Step]) -> String {
    let faults = (0..shrunk.scenario.faults.len()).map(|slot| fault(&shrunk.scenario, last, slot as u32)).collect();
    let comments = Comments { head: head(shrunk, last), faults };
    let listed = shrunk.scenario.steps().unwrap_or_default();
    let steps: Vec<Vec<String>> = listed.iter().map(|listed| step(listed, taken)).collect();
    shrunk.scenario.shrunk_text(&comments, &steps)
}

fn step(listed: &Step, taken: &[Step]) -> Vec<String> {
    match taken.iter().find(|it| step_list::is_same(listed, it)) {
        None => vec!["The run ends before it.".to_owned()],
        Some(step) if step.words.is_empty() => Vec::new(),
        Some(step) if step.words.chars().count() < WIDTH - 4 => vec![step.words.clone()],
        Some(step) => vec![format!("{:.1$}...", step.words, WIDTH - 8)],
    }
}

/// Says whether a stall outlasts the longer limit.
pub fn stall(origin: &Scenario, is_stuck: Option<bool>) -> String {
    let longer = seconds(nanos(origin.limits.liveness).saturating_mul(STALL_FACTOR.into()));
    let Some(is_stuck) = is_stuck else {
        return format!(
            "Stuck or slow: a run with {longer} to converge exceeded --time or --run-limit, so this is the original run."
        );
    };
    if is_stuck {
        format!("Stuck, not slow: it also fails with {longer} to converge.")
    } else {
        format!(
            "Slow, not stuck: the original run converges within {longer}. If that is acceptable, raise `limits.liveness`."
        )
    }
}

fn head(shrunk: &Shrunk, last: &Finished) -> Vec<String> {
    let mut lines = vec![format!("Fails: {}", shrunk.signature)];
    lines.extend(last.verdict.lines().iter().flat_map(|fact| wrapped(fact)));
    lines.extend(shrunk.stall.as_deref().into_iter().flat_map(wrapped));
    let mut sizes = Vec::new();
    for (name, before, after) in shrunk.rows() {
        match before {
            0 => {}
            _ if before == after => sizes.push(format!("{name} {before}")),
            _ => sizes.push(format!("{name} {before} -> {after}")),
        }
    }
    lines.extend(wrapped(&format!("Shrunk from seed {}: {}.", shrunk.seed, sizes.join(", "))));
    let runs = counted(shrunk.runs, "run");
    lines.extend(wrapped(&if shrunk.minimal {
        let work = if shrunk.scenario.steps().is_some() { "step" } else { "last request" };
        format!(
            "Certified 1-minimal by {runs}: no single fault, occurrence, message, {work}, client or knob can go \
             without losing the failure, lengthening the run or leaving what the original scenario allows."
        )
    } else {
        format!("Not certified 1-minimal: the search was stopped after {runs}. This is the smallest so far.")
    }));
    lines
}

fn fault(scenario: &Scenario, last: &Finished, slot: u32) -> Vec<String> {
    if scenario.faults[slot as usize].is_disabled() {
        return wrapped("Never occurs. It only keeps the times of the liveness checks unchanged.");
    }
    let world = &last.world;
    let mine: Vec<&Decision> = world.decisions().iter().filter(|decision| decision.slot == slot).collect();
    if let Some(action) = scenario.faults[slot as usize].procedure() {
        let wait = if action == Procedure::FillDisk { "" } else { " once all is ready," };
        let line = |it: &&Decision| format!("From {},{wait} {}.", seconds(it.at), action.about());
        return mine.iter().map(line).collect();
    }
    let fired = world.slot_counts()[slot as usize].fired;
    let Some(kind) = scenario.faults[slot as usize].fault_kind() else { return Vec::new() };
    let mut lines = Vec::new();
    for decision in &mine {
        let at = seconds(decision.at);
        let node = &world.plan().nodes[decision.node.0 as usize].name;
        if !decision.message {
            let lasts = nanos(world.lasting(decision));
            let healed = nanos(scenario.limits.safety);
            let end = if decision.at.saturating_add(lasts) > healed
                && !scenario.swarm.liveness
                && !scenario.kind.has_executables()
            {
                "until the run is healed".to_owned()
            } else {
                format!("for {}", seconds(lasts))
            };
            let about = scenario.faults[slot as usize].variant().map_or(kind.about(), |variant| variant.about());
            let at = kill_time(world, kind, decision).map_or(at, seconds);
            lines.extend(wrapped(&format!("At {at} on {node}, {end}: {about}.")));
        } else if scenario.faults[slot as usize].messages.is_some() {
            lines.push(format!("At {at} it affects message {:016x} from {node}.", decision.key));
        }
    }
    lines.push(match fired {
        1 => "It takes effect once.".to_owned(),
        fired => format!("It takes effect {fired} times."),
    });
    lines
}

/// When a crash or a power loss ended its first process. It may have waited for that process to do something.
fn kill_time(world: &World, kind: FaultKind, decision: &Decision) -> Option<u64> {
    if !matches!(kind, FaultKind::ProcessCrash | FaultKind::PowerLoss) {
        return None;
    }
    let is_own =
        |it: &kernel::Happening<'_>| it.at.0 == decision.at && it.fault.is_some_and(|it| it.0 == decision.slot);
    let mut later = world.happenings().skip_while(|it| !is_own(it));
    later.find(|it| it.what == What::Crash && it.node == Some(decision.node)).map(|it| it.at.0)
}

/// Nanoseconds as seconds, to the microsecond.
fn seconds(nanos: u64) -> String {
    let text = format!("{}.{:06}", nanos / 1_000_000_000, nanos / 1_000 % 1_000_000);
    format!("{}s", text.trim_end_matches('0').trim_end_matches('.'))
}

/// Wraps a text to the width of a comment.
fn wrapped(text: &str) -> Vec<String> {
    let mut lines = vec![String::new()];
    for word in text.split_whitespace() {
        match lines.last_mut() {
            Some(line) if line.is_empty() => line.push_str(word),
            Some(line) if line.len() + 1 + word.len() <= WIDTH => *line += &format!(" {word}"),
            _ => lines.push(word.to_owned()),
        }
    }
    lines
}
