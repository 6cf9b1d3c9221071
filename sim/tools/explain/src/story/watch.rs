//! Repeats a run event by event, and looks at each actor after its handlers.

use super::state::{self, Change};
use super::subject::Subject;
use super::watched::{self, Watched};
use super::{conversations, ids};
use crate::course::Course;
use crate::model::without_main;
use crate::model::{Event, Run, is_hosted};
use contract::report::{Style, View, Wait};
use contract::{ProcessId, Time};
use kernel::{What, World};
use oracles::Panel;
use scenario::{Drawn, Registry, Scenario};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The bytes of `Debug` text that are compared: about a second of work. Of a longer run, only the end is watched.
const TEXT_BYTES_MAX: usize = 32 << 20;
/// This many changes fit on a screen, and keep the order of their fields.
const CHANGES_IN_ORDER: usize = 3;

/// The last two views of a process.
#[derive(Clone, Default)]
struct Past {
    last: Option<View>,
    /// The last state, which all events that leave it unchanged share.
    shared: Option<Arc<str>>,
    /// The state before the last handler, if a crash cut that handler short.
    before_cut: Option<String>,
}

/// The number of the first event whose states fit the budget, judged by their sizes at the end.
pub(super) fn first_event(course: &Course, run: &Run) -> u64 {
    let world = course.end.healed().filter(|_| course.is_abridged()).unwrap_or(course.end.world());
    let mut sizes = vec![None; run.processes.len()];
    let mut bytes = 0;
    for event in run.events.iter().rev().filter(|event| is_handler(event) && !is_hosted(world.plan(), event)) {
        let Some(process) = event.process else { continue };
        bytes += *sizes[process].get_or_insert_with(|| view(world, process).map_or(0, |view| view.state.len()));
        if bytes > TEXT_BYTES_MAX {
            return event.number;
        }
    }
    run.left_out + 1
}

/// An entry for each event of `run`, and its subject. The events before the number `first` have no states.
pub(super) fn watch(
    course: &Course,
    scenario: &Scenario,
    registry: &Registry,
    drawn: &Drawn,
    run: &Run,
    first: u64,
) -> (Vec<Watched>, Subject) {
    let mut subject = Subject::of(run, &course.end);
    let has_actors = run.events.iter().any(|event| is_handler(event) && !is_hosted(&drawn.plan, event));
    let mut all = if let Some(noted) = course.noted().filter(|_| !has_actors) {
        from_notes(noted.world(), run, &mut subject)
    } else {
        from_repetition(course, scenario, registry, drawn, run, first, &mut subject)
    };
    follow(&mut all, run, &mut subject, &course.end.judge.panel);
    put_rare_changes_first(&mut all);
    watched::drop_routine_preemptions(&mut all);
    (all, subject)
}

/// Programs show no state, so the notes of their first pass have everything.
fn from_notes(world: &World, run: &Run, subject: &mut Subject) -> Vec<Watched> {
    let mut all = Vec::new();
    for (event, happening) in run.events.iter().zip(world.happenings()) {
        all.push(Watched { is_program: is_hosted(world.plan(), event), ..Watched::default() });
        watched::add_notes(&mut all, run, world.plan(), subject, happening.notes.to_vec());
    }
    all
}

fn from_repetition(
    course: &Course,
    scenario: &Scenario,
    registry: &Registry,
    drawn: &Drawn,
    run: &Run,
    first: u64,
    subject: &mut Subject,
) -> Vec<Watched> {
    let mut drawn = crate::course::quiet(drawn);
    drawn.settings.narrate = true;
    let mut engine = course.start(scenario, registry, &drawn);
    engine.world_mut().keep_notes(run.left_out + 1..run.left_out + 1 + run.events.len() as u64);
    let mut pasts = vec![Past::default(); run.processes.len()];
    let (mut all, mut noted) = (Vec::new(), 0);
    for event in &run.events {
        let is_program = is_hosted(&drawn.plan, event);
        let actor = event.process.filter(|_| is_handler(event) && event.number >= first && !is_program);
        if let Some(process) = actor.filter(|process| pasts[*process].last.is_none()) {
            engine.step_to(event.number - 1);
            pasts[process].last = view(engine.world(), process).filter(|_| event.what != What::Boot);
        }
        engine.step_to(event.number);
        let watched = actor.map(|process| pasts[process].advance(event, view(engine.world(), process)));
        all.push(Watched { is_program, ..watched.unwrap_or_default() });
        if engine.world().events() >= event.number {
            let notes = engine.world_mut().take_notes(event.number);
            watched::add_notes(&mut all[..=noted], run, &drawn.plan, subject, notes);
            noted += 1;
        }
    }
    // The engine has stopped at the violation, but the record covers the rest of its slice, where the last messages arrive.
    for (index, event) in run.events.iter().enumerate().skip(noted) {
        let world = engine.world_mut();
        if world.events() < event.number {
            // If a handler panics there, the record ends with it.
            _ = scenario::panics::caught(|| world.step_until(Time(event.at)));
        }
        watched::add_notes(&mut all[..=index], run, &drawn.plan, subject, world.take_notes(event.number));
    }
    all
}

/// Decodes the packets, and finds the subject's other names and its events.
fn follow(all: &mut [Watched], run: &Run, subject: &mut Subject, panel: &Panel) {
    let oracle = panel.names().iter().position(|name| Some(*name) == run.verdict.oracle());
    let kinds = BTreeSet::from_iter(all.iter().flat_map(|watched| &watched.facts).map(|fact| fact.kind.clone()));
    let judged = Vec::from_iter(kinds.iter().filter(|kind| oracle.is_none_or(|it| panel.readers(kind).contains(&it))));
    conversations::annotate(all, run, subject);
    let packets = ids::follow(all, run, subject, &|kind| judged.iter().any(|judged| *judged == kind));
    // Which headers and raw packets are shown depends on the names.
    conversations::annotate(all, run, subject);
    conversations::finish(all, subject, &packets);
}

/// A counter that every event changes says least, and a screen has room for few changes.
fn put_rare_changes_first(all: &mut [Watched]) {
    let mut counts = BTreeMap::<String, usize>::new();
    for watched in all.iter() {
        for field in watched.changes.iter().map(Change::field).collect::<BTreeSet<_>>() {
            *counts.entry(field).or_default() += 1;
        }
    }
    for watched in all.iter_mut().filter(|watched| watched.changes.len() > CHANGES_IN_ORDER) {
        watched.changes.sort_by_cached_key(|change| counts[&change.field()]);
    }
}

/// Where the threads and tasks of the programs wait at the end of a stall, as far as their own lines are known. A wait
/// that few processes share comes first.
pub(super) fn waits(course: &Course) -> Vec<String> {
    let world = course.end.world();
    let mut waits = Vec::<(Wait, Vec<&str>)>::new();
    for (id, process) in (0..).map(ProcessId).zip(&world.plan().processes) {
        let name = without_main(&process.name);
        for wait in world.cell(id).map_or_default(|cell| cell.waits()) {
            match waits.iter_mut().find(|(known, _)| *known == wait) {
                Some((_, names)) => names.push(name),
                None if wait.call_chain.is_none() => {}
                None => waits.push((wait, vec![name])),
            }
        }
    }
    waits.sort_by_key(|(_, names)| names.len());
    waits.iter().map(|(wait, names)| format!("{}: {wait}", names.join(", "))).collect()
}

pub(super) fn is_handler(event: &Event) -> bool {
    matches!(event.what, What::Deliver | What::Timer | What::Boot)
}

impl Past {
    /// `now` is `None` if the handler has halted or panicked.
    fn advance(&mut self, event: &Event, now: Option<View>) -> Watched {
        let mut watched = Watched::default();
        let handlers = now.as_ref().or(self.last.as_ref()).and_then(|view| view.handlers);
        watched.handler = handlers.and_then(|handlers| match event.what {
            What::Boot => Some(handlers.boot),
            // A service that has set no timer of its own names only `hear`.
            What::Timer => Some(handlers.timer).filter(|timer| *timer != handlers.message),
            _ => Some(handlers.message),
        });
        let timers = self.last.as_ref().filter(|_| event.what != What::Boot).map_or(&[][..], |last| &last.timers);
        if event.what == What::Timer {
            watched.timer = timers.iter().find(|timer| timer.alarm.slot == event.tag).cloned();
        }
        let Some(now) = now else { return watched };
        watched.is_driver = now.is_driver;
        watched.timers_set = now.timers.iter().filter(|it| !timers.contains(it)).cloned().collect();
        if let Some(last) = &self.last {
            watched.changes = state::changes(&last.state, &now.state);
        }
        // A recovery that returns to the state before an unfinished handler has forgotten nothing.
        if let Some(before) = self.before_cut.take().filter(|_| event.what == What::Boot) {
            let others = state::changes(&before, &now.state);
            watched.changes.retain(|change| others.iter().any(|other| other.path == change.path));
        }
        self.shared.take_if(|shared| **shared != now.state);
        watched.state = Some(Arc::clone(self.shared.get_or_insert_with(|| now.state.as_str().into())));
        let is_cut = event.effects.iter().any(|effect| effect.taken_back);
        self.before_cut = self.last.replace(now).map(|last| last.state).filter(|_| is_cut);
        watched
    }
}

fn view(world: &World, process: usize) -> Option<View> {
    Some(world.cell(ProcessId(process as u32))?.view(Style::Story))
}
