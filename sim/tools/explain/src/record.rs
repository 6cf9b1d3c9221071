//! Repeats a run with notes and builds its model for a report.

use crate::course::{Course, narrating};
use crate::model::{
    Deed, Effect, Event, Message, Process, Run, TEXT_MAX, WAKE_UP, Window, WindowKind, index, is_hosted,
};
use crate::{idle, operations, touched};
use contract::plan::{Plan, ProcessPlan, RoleKind};
use contract::report::ProcessEvent;
use contract::timer::Alarm;
use contract::{NodeId, Time};
use kernel::{FaultSpec, Happening, Note, What, World};
use scenario::{CHECKED, Drawn, Mask, Registry, Scenario};
use std::collections::{BTreeMap, BTreeSet};

/// Runs `drawn` with notes.
pub(crate) fn with_notes(scenario: &Scenario, registry: &Registry, drawn: &Drawn) -> Run {
    along(&Course::whole(scenario, registry, drawn), scenario, registry, drawn)
}

/// Records the events of a course. Repeats them unless the course has their notes.
pub(crate) fn along(course: &Course, scenario: &Scenario, registry: &Registry, drawn: &Drawn) -> Run {
    let mut outline = oracles::Outline::default();
    let repeated = course.noted().is_none().then(|| {
        let mut engine = narrating(scenario, registry, drawn).along(course.end.route());
        while course.continues(&engine) {
            course.advance(&mut engine);
            engine.take_history().iter().for_each(|seen| outline.see(seen));
        }
        engine
    });
    let ended = course.end.clone().ended();
    let noted = course.noted().unwrap_or(&course.end);
    let (engine, last) = repeated.as_ref().map_or((noted, course.last), |engine| (engine, u64::MAX));
    if repeated.is_none() {
        ended.history.iter().filter(|seen| seen.event <= last).for_each(|seen| outline.see(seen));
    }
    let healed = engine.healed_at().map(|at| at.0);
    let last_check =
        ended.history.iter().rfind(|seen| seen.event <= last && seen.mark.kind == CHECKED).map(|it| it.event);
    let mut verdict = scenario.finish(drawn.seed, ended).verdict;
    if let Some(check) = last_check.filter(|_| course.is_abridged()) {
        verdict.end_evidence_at(check);
    }
    let world = engine.world();
    let plan = world.plan();
    let end = world.happenings().find(|it| it.event == last && last < world.events()).map_or(world.now(), |it| it.at);
    let mut builder = Builder { run: empty(verdict, plan, healed, end, scenario.mask()), kinds: BTreeMap::new() };
    for happening in world.happenings().take_while(|it| it.event <= last) {
        builder.event(&happening);
    }
    let mut run = builder.run;
    for event in run.events.iter_mut().filter(|event| event.what == What::Timer && is_hosted(plan, event)) {
        if event.tag != Alarm::NOTICE {
            event.tag = WAKE_UP;
        }
    }
    run.tree = outline.lines(plan, None);
    run.left_out = run.events.first().map_or(0, |first| first.number - 1);
    windows(&mut run, drawn, world, &engine.core());
    undo_effects(&mut run);
    link_messages(&mut run);
    touched::tie(&mut run, world, &touched::touches(engine, drawn));
    idle::mark(&mut run, world);
    run.operations = operations::of(&run, world);
    run
}

fn empty(verdict: scenario::Verdict, plan: &Plan, healed: Option<u64>, end: Time, mask: Mask) -> Run {
    let process = |it: &ProcessPlan| {
        let node = it.node.0 as usize;
        Process { name: it.name.clone(), node, client: plan.nodes[node].kind == RoleKind::Workload }
    };
    Run {
        verdict,
        nodes: plan.nodes.iter().map(|node| node.name.clone()).collect(),
        processes: plan.processes.iter().map(process).collect(),
        kinds: Vec::new(),
        events: Vec::new(),
        windows: Vec::new(),
        operations: Vec::new(),
        healed,
        end: end.0,
        left_out: 0,
        tree: Vec::new(),
        mask,
    }
}

/// A model being built from a world.
struct Builder {
    run: Run,
    kinds: BTreeMap<&'static str, usize>,
}

impl Builder {
    fn kind(&mut self, protocol: &'static str) -> usize {
        let kinds = &mut self.run.kinds;
        *self.kinds.entry(protocol).or_insert_with(|| {
            kinds.push(protocol);
            kinds.len() - 1
        })
    }

    fn event(&mut self, happening: &Happening<'_>) {
        let at = happening.at.0;
        let mut event = Event {
            number: happening.event,
            at,
            until: at,
            what: happening.what,
            process: happening.process.map(|process| process.0 as usize),
            node: happening.node.map(|node| node.0 as usize),
            cause: index(&self.run.events, happening.cause),
            message: None,
            tag: happening.tag,
            digest: happening.digest,
            text: String::new(),
            effects: Vec::new(),
            window: None,
            met: Vec::new(),
            is_idle: false,
            turns: Vec::new(),
        };
        for note in happening.notes {
            self.note(&mut event, happening, note);
        }
        event.until = event.effects.iter().map(|effect| effect.until).fold(at, u64::max);
        self.run.events.push(event);
    }

    fn note(&mut self, event: &mut Event, happening: &Happening<'_>, note: &Note) {
        let (at, until, deed, origin) = match note {
            Note::Message { identity, sent, payload } => {
                let from = happening.from.map(|from| from.0 as usize);
                let kind = self.kind(payload.name());
                event.message = Some(Message { from, kind, sent: sent.0, identity: *identity, copy: false });
                return self.add_text(event, format!("{payload:?}"));
            }
            Note::Sent { at, to, protocol, identity, origin } => {
                let kind = self.kind(protocol);
                let to = Some(to.0 as usize).filter(|to| *to < self.run.processes.len());
                (at.0, at.0, Deed::Send { to, kind, fate: None, identity: *identity, met: Vec::new() }, origin)
            }
            Note::Disk(call) => (call.at.0, call.until.0, Deed::Disk(call.clone()), &call.origin),
            Note::Fact { at, fact, origin } => {
                let text = self.run.quote(fact.to_string(), TEXT_MAX);
                (at.0, at.0, Deed::Fact { kind: fact.kind.to_string(), fields: fact.fields.clone(), text }, origin)
            }
            Note::Process(ProcessEvent::Turn(turn)) => return event.turns.push((event.effects.len(), turn.clone())),
            _ => {
                if let Some(sentence) = note.sentence() {
                    self.add_text(event, sentence);
                }
                return;
            }
        };
        event.effects.push(Effect { at, until, deed, taken_back: false, origin: origin.clone() });
    }

    fn add_text(&self, event: &mut Event, text: String) {
        if !event.text.is_empty() {
            event.text.push_str("; ");
        }
        event.text.push_str(&self.run.quote(text, TEXT_MAX));
    }
}

/// Pairs the beginning of each fault with its end.
fn windows(run: &mut Run, drawn: &Drawn, world: &World, core: &BTreeSet<NodeId>) {
    let limit = run.healed.unwrap_or(run.end);
    let mut open: BTreeMap<u32, usize> = BTreeMap::new();
    for (at, happening) in world.happenings().take(run.events.len()).enumerate() {
        let Some((slot, occurrence)) = happening.fault else { continue };
        if happening.what == What::Relief {
            if let Some(window) = open.remove(&slot) {
                run.windows[window].to = happening.at.0;
                run.events[at].window = Some(window);
            }
            continue;
        }
        if occurrence == 0 {
            // A step of the operator, which may come after healing.
            run.events[at].window = open.get(&slot).copied();
            if let Some(window) = open.get(&slot).map(|window| &mut run.windows[*window]) {
                window.to = window.to.max(happening.at.0);
            }
            continue;
        }
        let spec = &drawn.settings.faults[slot as usize];
        run.events[at].text.extend(spec.detail());
        let affected = happening.notes.iter().find_map(|note| match note {
            Note::Struck(nodes) => Some(nodes.iter().map(|node| node.0 as usize).collect()),
            _ => None,
        });
        let nodes = affected.unwrap_or_else(|| happening.node.iter().map(|node| node.0 as usize).collect());
        let kind = WindowKind::of(spec);
        let from = happening.at.0;
        let to = limit.max(happening.at.0);
        open.insert(slot, run.windows.len());
        run.events[at].window = Some(run.windows.len());
        run.windows.push(Window { kind, slot: slot as usize, occurrence, number: 0, nodes, from, to, event: at });
    }
    // Healing does not end a fault outside the core.
    for window in open.into_values() {
        if run.windows[window].nodes.iter().any(|node| !core.contains(&NodeId(*node as u32))) {
            run.windows[window].to = run.end;
        }
    }
    number(&mut run.windows, &drawn.settings.faults);
}

/// Numbers the windows for display: by occurrence within their slot, or across slots if several have the same kind of
/// fault. The number of a crash at a point is a hash, so those are counted too.
fn number(windows: &mut [Window], faults: &[FaultSpec]) {
    let name = |window: &Window| faults[window.slot].name();
    let mut slots: BTreeMap<&str, BTreeSet<usize>> = BTreeMap::new();
    for window in windows.iter() {
        slots.entry(name(window)).or_default().insert(window.slot);
    }
    let mut counts: BTreeMap<&str, u32> = BTreeMap::new();
    for window in windows {
        let count = counts.entry(name(window)).or_default();
        *count += 1;
        let is_counted = slots[name(window)].len() > 1 || faults[window.slot].aims_at_points();
        window.number = if is_counted { *count } else { window.occurrence };
    }
}

/// Gives an occurrence the same number in both of two compared runs.
pub fn number_like(windows: &mut [Window], others: &[Window]) {
    for window in windows {
        let same = others.iter().find(|it| (it.slot, it.occurrence) == (window.slot, window.occurrence));
        window.number = same.map_or(window.number, |same| same.number);
    }
}

/// Marks the effects that a crash undid: those that its victim's last handler would have made after the crash.
fn undo_effects(run: &mut Run) {
    let mut last: Vec<Option<usize>> = vec![None; run.processes.len()];
    for at in 0..run.events.len() {
        let what = run.events[at].what;
        let time = run.events[at].at;
        let Some(process) = run.events[at].process else { continue };
        match what {
            What::Deliver | What::Timer | What::Boot => last[process] = Some(at),
            What::Crash => {
                let Some(victim) = last[process].take() else { continue };
                for effect in &mut run.events[victim].effects {
                    effect.taken_back = moment(effect) > time;
                }
                run.events[victim].until = run.events[victim].until.min(time);
            }
            _ => {}
        }
    }
}

/// When an effect becomes visible: a sync at its end, any other disk call halfway through.
fn moment(effect: &Effect) -> u64 {
    match &effect.deed {
        Deed::Disk(call) if call.is_durable_point() => effect.until,
        Deed::Disk(_) => effect.at.midpoint(effect.until),
        _ => effect.at,
    }
}

/// Links each send to the event where its message ended, and each copy of a message to the original send.
fn link_messages(run: &mut Run) {
    for at in 0..run.events.len() {
        let event = &run.events[at];
        let (Some(message), Some(cause)) = (&event.message, event.cause) else { continue };
        let mut original = None;
        for effect in &run.events[cause].effects {
            let Deed::Send { to, kind, identity, .. } = effect.deed else { continue };
            if identity == message.identity {
                original = None;
                break;
            }
            if (to, kind, effect.at) == (event.process, message.kind, message.sent) {
                original = Some(identity);
            }
        }
        if let (Some(identity), Some(message)) = (original, &mut run.events[at].message) {
            message.identity = identity;
            message.copy = true;
        }
    }
    let mut ends: BTreeMap<u64, usize> = BTreeMap::new();
    for (at, event) in run.events.iter().enumerate() {
        if let Some(message) = &event.message {
            ends.entry(message.identity).or_insert(at);
        }
    }
    for event in &mut run.events {
        for effect in &mut event.effects {
            if let Deed::Send { fate, identity, .. } = &mut effect.deed {
                *fate = ends.get(identity).copied();
            }
        }
    }
}
