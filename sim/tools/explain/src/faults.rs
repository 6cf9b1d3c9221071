//! Describes what each fault did in a sentence: which messages it stopped, which calls it made fail, which processes it
//! ended.

use crate::causes::Slice;
use crate::difference::rounded;
use crate::model::{Deed, Effect, Event, Run, Window, WindowKind};
use kernel::{FaultKind, FaultVariant, What};

/// Maximum number of pairs of nodes listed separately.
const PAIRS_MAX: usize = 3;

/// A fault that may have mattered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fault {
    /// The event that began it.
    pub event: usize,
    /// What it did.
    pub did: String,
}

/// The faults of the causal cone, oldest first.
pub fn faults(run: &Run, slice: &Slice) -> Vec<Fault> {
    let all = run.windows.iter().enumerate().filter(|(_, window)| slice.holds(window.event));
    all.map(|(index, window)| Fault { event: window.event, did: sentence(run, index) }).collect()
}

/// A message affected by a fault.
struct Met {
    from: Option<usize>,
    to: Option<usize>,
    kind: usize,
    /// How long it took, in nanoseconds; `None` if it never arrived.
    took: Option<u64>,
}

pub(crate) fn sentence(run: &Run, index: usize) -> String {
    let window = &run.windows[index];
    if let Some(action) = window.action() {
        let name = window.name(run);
        let from = moment(window.from);
        let to = moment(window.to);
        return format!("{name}, {from} to {to}, {}{}", action.about(), action_details(run, index));
    }
    let events: Vec<&Event> = run.events.iter().filter(|event| event.met.contains(&index)).collect();
    let mut did = messages(run, index, &events);
    let mut ended: Vec<&str> =
        events.iter().filter(|event| event.what == What::Crash).map(|event| run.place(event)).collect();
    // A fault can end a process again after its restart.
    ended.dedup();
    if !ended.is_empty() {
        did.push(format!("ended {}", listed(&ended)));
    }
    let affected = events.iter().filter(|event| event.message.is_none() || !window.affects_messages());
    let affected: Vec<&Event> = affected.filter(|event| event.what != What::Crash).copied().collect();
    if let Some(first) = affected.first() {
        did.push(local(run, window, first, &affected));
    }
    if did.is_empty() {
        did.push("never took effect".to_owned());
    }
    let outlasts_healing = run.healed.is_some_and(|healed| healed < window.to) && window.to == run.end;
    // A crash may wait for its victim to do something, so the window says nothing about its time.
    let kill = events.iter().find(|event| event.what == What::Crash);
    if let Some(kill) = kill.filter(|_| !outlasts_healing) {
        return format!("{}, at {}, {}", window.name(run), moment(kill.at), did.join("; it "));
    }
    let from = kill.map_or(window.from, |kill| kill.at);
    let to = if outlasts_healing { "the end".to_owned() } else { moment(window.to) };
    format!("{}, {} to {to}, {}", window.name(run), moment(from), did.join("; it "))
}

/// The facts of what the operator changed, such as `; operator.reconfigured knob="history" value=10`.
fn action_details(run: &Run, index: usize) -> String {
    const CHANGES: [&str; 3] = ["operator.reconfigured", "operator.disk_filled", "operator.volume_swapped"];
    let mut details = Vec::new();
    for effect in run.events.iter().filter(|event| event.window == Some(index)).flat_map(|event| &event.effects) {
        if let Deed::Fact { kind, text, .. } = &effect.deed
            && CHANGES.contains(&kind.as_str())
        {
            details.push(format!("; {text}"));
        }
    }
    details.dedup();
    details.concat()
}

/// What a fault did to messages.
fn messages(run: &Run, index: usize, events: &[&Event]) -> Vec<String> {
    let window = &run.windows[index];
    if !window.affects_messages() {
        return Vec::new();
    }
    let ends = events.iter().filter_map(|event| {
        let message = event.message.as_ref()?;
        let took = (event.what != What::Drop).then(|| event.at.saturating_sub(message.sent));
        Some(Met { from: message.from, to: event.process, kind: message.kind, took })
    });
    let held = run.events.iter().flat_map(|event| {
        event.effects.iter().filter(|effect| !effect.taken_back).filter_map(|effect| match &effect.deed {
            Deed::Send { to, kind, fate: None, met, .. } if met.contains(&index) => {
                Some(Met { from: event.process, to: *to, kind: *kind, took: None })
            }
            _ => None,
        })
    });
    let (late, lost): (Vec<Met>, Vec<Met>) = ends.chain(held).partition(|met| met.took.is_some());
    let slowest = rounded(late.iter().filter_map(|met| met.took).max().unwrap_or_default());
    let mut did = Vec::new();
    if !lost.is_empty() {
        did.push(format!("kept {}", counted(run, &lost, " from ")));
    }
    if !late.is_empty() {
        let copies = matches!(window.fault(), Some(FaultKind::Duplication | FaultKind::LateReplay));
        let verb = if copies { "duplicated" } else { "held back" };
        did.push(format!("{verb} {}, and the slowest took {slowest}", counted(run, &late, " to ")));
    }
    did
}

/// `3 messages of rcs-0 from rcs-2 and 1 of rcs-2 from rcs-0; the first was consensus.raft/1`.
fn counted(run: &Run, met: &[Met], towards: &str) -> String {
    let node = |process: Option<usize>| process.map_or("nobody", |process| &run.nodes[run.processes[process].node]);
    let mut pairs: Vec<((&str, &str), usize)> = Vec::new();
    for it in met {
        let pair = (node(it.from), node(it.to));
        match pairs.iter_mut().find(|(known, _)| *known == pair) {
            Some((_, count)) => *count += 1,
            None => pairs.push((pair, 1)),
        }
    }
    pairs.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
    let told = |(nth, ((from, to), count)): (usize, &((&str, &str), usize))| {
        let messages = match (nth, count) {
            (0, 1) => " message",
            (0, _) => " messages",
            _ => "",
        };
        format!("{count}{messages} of {from}{towards}{to}")
    };
    let mut words: Vec<String> = pairs.iter().enumerate().take(PAIRS_MAX).map(told).collect();
    let more: usize = pairs.iter().skip(PAIRS_MAX).map(|(_, count)| count).sum();
    if more > 0 {
        words.push(format!("{more} more"));
    }
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    let first = met.first().map_or("", |met| run.kinds[met.kind]);
    format!("{}; the first was {first}", listed(&words))
}

/// What a fault did to its nodes, illustrated by one disk call if there is one.
fn local(run: &Run, window: &Window, first: &Event, affected: &[&Event]) -> String {
    use FaultKind as F;
    let whom = run.place(first);
    let is = |variant| matches!(window.kind, WindowKind::Fault(_, Some(it)) if it == variant);
    match window.fault() {
        _ if is(FaultVariant::LateStart) => {
            return format!("kept the program of {whom} from starting for {}", rounded(window.to - window.from));
        }
        _ if is(FaultVariant::Recreate) => return format!("replaced {whom} with a new container"),
        Some(F::Pause | F::Zombie) => return format!("stopped {whom} for {}", rounded(window.to - window.from)),
        Some(F::SlowMachine) => return format!("slowed {whom} down for {}", rounded(window.to - window.from)),
        Some(F::ClockSkew | F::ClockDrift | F::ClockJump | F::ClockFreeze | F::LeapSecond) => {
            return format!("showed {whom} a wrong time, first in event {}", first.number);
        }
        _ => {}
    }
    let failed = |effect: &&Effect| effect.error().is_some();
    let calls =
        affected.iter().flat_map(|event| event.effects.iter().filter(failed).map(move |effect| (event, effect)));
    let calls: Vec<(&&Event, &Effect)> = calls.collect();
    if let Some((event, effect)) = calls.first() {
        let count = if calls.len() == 1 { String::new() } else { format!(" (the first of {})", calls.len()) };
        let failed = format!("made a disk call of {} fail{count}: {}", run.place(event), effect.words(run));
        let lie = if window.fault() == Some(F::FsyncLie) { lie(run, window, event) } else { None };
        return failed + &lie.unwrap_or_default();
    }
    let all = affected.iter().flat_map(|event| event.effects.iter().map(move |effect| (event, effect)));
    let slowest = all.max_by_key(|(_, effect)| effect.until - effect.at);
    match slowest.filter(|_| matches!(window.fault(), Some(F::SlowDisk | F::HungDisk))) {
        Some((event, effect)) => {
            let took = rounded(effect.until - effect.at);
            format!("made disk calls of {} slow, the slowest took {took}: {}", run.place(event), effect.words(run))
        }
        None => format!("reached {whom} in event {}", first.number),
    }
}

/// The first sync that reported success after the device had given up writes in `failed`.
fn lie(run: &Run, window: &Window, failed: &Event) -> Option<String> {
    let later = run.events.iter().filter(|event| event.number >= failed.number);
    let here = later.filter(|event| event.process.is_some_and(|it| window.nodes.contains(&run.processes[it].node)));
    let mut syncs = here.flat_map(|event| event.effects.iter().map(move |effect| (event, effect)));
    let (event, sync) = syncs.find(|(_, effect)| !effect.taken_back && effect.missing() > 0)?;
    Some(format!("; in event {}, {}", event.number, sync.words(run)))
}

/// `a, b and c`.
fn listed(words: &[&str]) -> String {
    match words {
        [] => String::new(),
        [one] => (*one).to_owned(),
        [most @ .., last] => format!("{} and {last}", most.join(", ")),
    }
}

/// A time in seconds, to the millisecond.
fn moment(nanos: u64) -> String {
    format!("{:.3} s", nanos as f64 / 1e9)
}
