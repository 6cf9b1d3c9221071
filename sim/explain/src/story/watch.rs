//! Repeats a run event by event, and looks at each actor after its handlers.

use super::state::{self, Change};
use crate::changes::own_lines;
use crate::course::Course;
use crate::debug_text::{Compound, without_main};
use crate::model::{Event, Run, is_hosted, is_program};
use contract::ProcessId;
use contract::actor::Handlers;
use contract::machine::PREEMPTED;
use contract::timer::Alarm;
use kernel::{Note, What, World};
use scenario::draw::Drawn;
use scenario::{Registry, Scenario, run};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The bytes of `Debug` text that are compared: about a second of work. Of a longer run, only the end is watched.
const TEXT_BYTES_MAX: usize = 32 << 20;
/// One step of the engine has fewer events than this, unless a whole cluster crashes in it.
const TRACE_EVENTS: usize = 256;
/// The level of a line of a log comes within so many characters, after its date.
const LEVEL_WITHIN: usize = 60;
/// So many changes fit on a screen, and keep the order of their fields.
const CHANGES_IN_ORDER: usize = 3;

/// What the model of a run lacks about an event.
#[derive(Clone, Debug, Default)]
pub(super) struct Watched {
    /// For a restart, the differences from the state before it.
    pub changes: Vec<Change>,
    /// The actor's state afterwards.
    pub state: Option<Arc<str>>,
    /// The name of the timer that fired.
    pub timer: Option<String>,
    pub timers_set: Vec<String>,
    /// Whether a request was given up.
    pub has_expired: bool,
    /// The address of the function that handled it.
    pub handler: Option<usize>,
    /// Whether a hosted program handled it.
    pub is_program: bool,
    /// A program's steps and output.
    pub sentences: Vec<Sentence>,
}

#[derive(Clone, Debug)]
pub(super) struct Sentence {
    pub text: String,
    /// How many of its event's effects came before it.
    pub effects_before: usize,
}

impl Watched {
    pub fn begins_step(&self) -> bool {
        self.sentences.iter().any(|sentence| sentence.text.starts_with(STEP))
    }

    pub fn is_preempted(&self) -> bool {
        self.sentences.iter().any(|sentence| sentence.text.starts_with(PREEMPTED))
    }

    /// The lines of a program's output that report a problem.
    pub fn warnings(&self) -> impl Iterator<Item = &str> {
        let output = self.sentences.iter().filter_map(|sentence| sentence.text.strip_prefix(PRINTS));
        output.flat_map(str::lines).filter(|line| is_warning(line))
    }
}

/// An actor between two events.
#[derive(Clone)]
struct View {
    state: Arc<str>,
    open_requests: usize,
    timers: Vec<(Alarm, String)>,
    handlers: Option<Handlers>,
}

/// The last two views of a process.
#[derive(Clone, Default)]
struct Past {
    last: Option<View>,
    /// The state before the last handler, if a crash cut that handler short.
    before_cut: Option<Arc<str>>,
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

/// An entry for each event of `run`. Those before the number `first` are empty.
pub(super) fn watch(
    course: &Course,
    scenario: &Scenario,
    registry: &Registry,
    drawn: &Drawn,
    run: &Run,
    first: u64,
) -> Vec<Watched> {
    let mut drawn = drawn.clone();
    drawn.settings.trace_capacity = TRACE_EVENTS;
    drawn.settings.narrate = run.events.iter().any(|event| is_hosted(&drawn.plan, event));
    let mut engine = run::checked(scenario, registry, &drawn);
    let mut pasts = vec![Past::default(); run.processes.len()];
    let mut all = vec![Watched::default(); run.events.len()];
    for (event, watched) in run.events.iter().zip(&mut all) {
        let is_program = is_hosted(&drawn.plan, event);
        watched.is_program = is_program;
        let Some(process) = event.process.filter(|_| is_handler(event) && event.number >= first) else { continue };
        if pasts[process].last.is_none() && !is_program {
            engine.follow(course.check(), event.number - 1);
            pasts[process].last = view(engine.world(), process).filter(|_| event.what != What::Boot);
        }
        engine.follow(course.check(), event.number);
        if is_program {
            // The first sentence of a notice is the heading of its step.
            watched.sentences =
                sentences(engine.world(), event.number).into_iter().skip(event.is_notice().into()).collect();
        } else {
            *watched = pasts[process].advance(event, view(engine.world(), process));
        }
    }
    put_rare_changes_first(&mut all);
    drop_routine_preemptions(&mut all);
    all
}

/// A run that was not shrunk has many preemptions, which would crowd out all else.
fn drop_routine_preemptions(all: &mut [Watched]) {
    const TOLD_MAX: usize = 4;
    if all.iter().filter(|watched| watched.is_preempted()).count() > TOLD_MAX {
        for watched in all {
            watched.sentences.retain(|sentence| !sentence.text.starts_with(PREEMPTED));
        }
    }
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
    let mut waits = Vec::<(String, Vec<&str>)>::new();
    for (index, process) in world.plan().processes.iter().enumerate().filter(|(_, it)| is_program(it)) {
        let state = world.inspect(ProcessId(index as u32)).as_deref().map(on_one_line).unwrap_or_default();
        let list = Compound::of(&state).and_then(|state| Compound::of(state.field("waits")?));
        for wait in list.map(|list| list.items).unwrap_or_default() {
            let wait = wait.trim_matches('"');
            let name = without_main(&process.name);
            match waits.iter_mut().find(|(known, _)| known == wait) {
                Some((_, names)) => names.push(name),
                None if wait.ends_with("in a library") => {}
                None => waits.push((wait.to_owned(), vec![name])),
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
        watched.handler = handlers.map(|handlers| match event.what {
            What::Boot => handlers.boot,
            What::Timer => handlers.timer,
            _ => handlers.message,
        });
        let timers = self.last.as_ref().filter(|_| event.what != What::Boot).map_or(&[][..], |last| &last.timers);
        if event.what == What::Timer {
            watched.timer = timers.iter().find(|(alarm, _)| alarm.slot == event.tag).map(|(_, name)| name.clone());
        }
        let Some(mut now) = now else { return watched };
        watched.timers_set = now.timers.iter().filter(|it| !timers.contains(it)).map(|it| it.1.clone()).collect();
        if let Some(last) = &self.last {
            watched.has_expired = event.what == What::Timer && now.open_requests < last.open_requests;
            watched.changes = state::changes(&last.state, &now.state);
            if now.state == last.state {
                now.state = Arc::clone(&last.state);
            }
        }
        // A recovery that returns to the state before an unfinished handler has forgotten nothing.
        if let Some(before) = self.before_cut.take().filter(|_| event.what == What::Boot) {
            let others = state::changes(&before, &now.state);
            watched.changes.retain(|change| others.iter().any(|other| other.path == change.path));
        }
        watched.state = Some(Arc::clone(&now.state));
        let is_cut = event.effects.iter().any(|effect| effect.taken_back);
        self.before_cut = self.last.replace(now).map(|last| last.state).filter(|_| is_cut);
        watched
    }
}

fn view(world: &World, process: usize) -> Option<View> {
    let process = ProcessId(process as u32);
    let Some(glimpse) = world.glimpse(process) else {
        let state = on_one_line(&world.inspect(process)?).into();
        return Some(View { state, open_requests: 0, timers: Vec::new(), handlers: None });
    };
    let (state, requests) = glimpse.state.rsplit_once("\nAsking {").unwrap_or((&glimpse.state, ""));
    let open_requests = requests.matches(": Open {").count();
    Some(View { state: state.into(), open_requests, timers: glimpse.timers, handlers: Some(glimpse.handlers) })
}

/// Turns the output of `{:#?}` into that of `{:?}`.
fn on_one_line(state: &str) -> String {
    let mut text = String::with_capacity(state.len() / 2);
    for line in own_lines(state) {
        if line.starts_with([')', ']', '}']) {
            text.truncate(text.trim_end_matches(',').len());
        } else if text.ends_with([',', '{']) {
            text.push(' ');
        } else if line.starts_with('/') {
            // The table of open requests has taken the comma between two members of a family with it.
            text.push_str(", ");
        }
        text.push_str(line);
    }
    text
}

fn sentences(world: &World, event: u64) -> Vec<Sentence> {
    let notes = world.happenings().find(|it| it.event == event).map(|it| it.notes).unwrap_or_default();
    let mut sentences = Vec::<Sentence>::new();
    let mut effects_before = 0;
    for note in notes {
        effects_before += usize::from(matches!(note, Note::Sent { .. } | Note::Disk(_) | Note::Mark { .. }));
        let Note::Text(text) = note else { continue };
        // A program may write one line in several calls.
        match (sentences.last_mut().map(|last| &mut last.text), text.strip_prefix(PRINTS)) {
            (Some(last), Some(more)) if last.starts_with(PRINTS) && !last.ends_with('\n') => last.push_str(more),
            _ => sentences.push(Sentence { text: text.clone(), effects_before }),
        }
    }
    sentences
}

/// Whether a line of output reports a problem.
pub(super) fn is_warning(line: &str) -> bool {
    let start = line.chars().take(LEVEL_WITHIN).collect::<String>().to_lowercase();
    let mut words = start.split(|c: char| !c.is_alphabetic());
    words.any(|word| matches!(word, "error" | "warn" | "warning" | "fatal" | "panicked"))
}

/// How the sentences with a program's output begin.
pub(super) const PRINTS: &str = "prints: ";
/// How those that describe a step of a workload begin.
pub(super) const STEP: &str = "step ";
