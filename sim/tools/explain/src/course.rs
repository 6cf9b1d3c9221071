//! The part of a run that a report covers.
//!
//! The verdict may come from a healed copy, or from a second watch, so later passes follow its route. And a stalled run
//! goes on until its time limit, long after the last thing of interest. Every pass over a run uses this module, so that all
//! see the same events. The same goes for the hours in which a watch waits for a lost step.
//!
//! A pass over executables takes seconds, so the first one records all that a report needs, and usually no other follows.

use contract::{Time, Value};
use kernel::{DiskCall, Note, Target};
use scenario::engine::{Alarm, End, Engine, Phase, Route};
use scenario::liveness::Check;
use scenario::run::{Keep, conclude, conclude_observed};
use scenario::{Drawn, Registry, Scenario, places, step_ids};

/// Maximum number of events recorded per run; of longer runs, the last ones are kept.
pub(crate) const EVENTS_MAX: usize = 100_000;
/// How many events are kept after a stall has set in, to show what repeats.
const TAIL: u64 = 500;
/// For how many events after healing the onset of a stall is looked for.
const ONSET_MAX: u64 = 20_000;

/// The way from the start of a run to its verdict.
#[derive(Clone)]
pub(crate) struct Course {
    /// The run when it is over.
    pub end: Engine,
    /// The number of the last event of interest.
    pub last: u64,
    /// Whether `end` has kept notes, firings and logs.
    is_narrated: bool,
    /// The narrated run when its watch began to wait for a step, if nothing more was seen of that.
    overdue: Option<Box<Engine>>,
}

/// A run of executables that has kept all that its [report](crate::Report::of_narration) needs. It holds no processes.
#[derive(Clone)]
pub struct Narration(pub(crate) Course);

impl Narration {
    /// Takes a run to its verdict, after `prepare` has seen it. Only a run that fails has a narration.
    ///
    /// `suspect` gets a run that has failed, while further runs have [yet to confirm](Engine::unconfirmed) that.
    pub fn run(
        scenario: &Scenario,
        registry: &Registry,
        drawn: &Drawn,
        prepare: impl FnOnce(&mut Engine),
        suspect: Option<&dyn Fn(Engine, Narration)>,
    ) -> (Engine, Option<Narration>) {
        let course = Course::narrated(scenario, registry, drawn, prepare, suspect);
        let has_failed = !matches!(course.end.end(), Some(End::Converged | End::Hopeless | End::Late));
        let narration = has_failed.then(|| Narration(course.clone()));
        (course.end, narration)
    }
}

impl Course {
    /// Covers every event.
    pub fn whole(scenario: &Scenario, registry: &Registry, drawn: &Drawn) -> Course {
        let end = conclude(scenario.checked_engine(registry, &quiet(drawn)));
        Course { last: end.world().events(), end, is_narrated: false, overdue: None }
    }

    /// Covers every event, as the first pass of a report. `explains` is that of the engine.
    pub fn first(
        scenario: &Scenario,
        registry: &Registry,
        drawn: &Drawn,
        explains: bool,
        alarm: Option<Alarm>,
    ) -> Course {
        let prepare = |engine: &mut Engine| (engine.explains, engine.alarm) = (explains, alarm);
        if scenario.kind.has_executables() {
            return Course::narrated(scenario, registry, drawn, prepare, None);
        }
        let mut start = scenario.checked_engine(registry, &quiet(drawn));
        prepare(&mut start);
        let end = unattended(conclude(start));
        Course { last: end.world().events(), end, is_narrated: false, overdue: None }
    }

    fn narrated(
        scenario: &Scenario,
        registry: &Registry,
        drawn: &Drawn,
        prepare: impl FnOnce(&mut Engine),
        suspect: Option<&dyn Fn(Engine, Narration)>,
    ) -> Course {
        let mut start = narrating(scenario, registry, drawn).keeping_logs();
        start.world_mut().keep_notes(1..u64::MAX);
        prepare(&mut start);
        let mut overdue = None;
        let end = conclude_observed(start, |run| {
            if overdue.is_none() && !run.overdue_steps().is_empty() {
                overdue = Some(Box::new(unattended(run.clone())));
            }
            if let Some(suspect) = suspect
                && let Some(end) = run.unconfirmed()
            {
                let course = Course::of_narrated(end, overdue.clone());
                suspect(course.end.clone(), Narration(course));
            }
        });
        Course::of_narrated(end, overdue)
    }

    fn of_narrated(end: Engine, mut overdue: Option<Box<Engine>>) -> Course {
        let end = unattended(end);
        overdue.take_if(|overdue| !is_lost_by(overdue, &end));
        Course { last: end.world().events(), end, is_narrated: true, overdue }
    }

    /// The whole course, [abridged](Course::abridge).
    pub fn abridged(scenario: &Scenario, registry: &Registry, drawn: &Drawn) -> Course {
        Course::abridge(Course::whole(scenario, registry, drawn), scenario, registry, drawn)
    }

    /// Covers a stall only until shortly after its onset: when the first oracle begins to wait for what the verdict names.
    /// Covers a lost step until it was overdue.
    pub fn abridge(whole: Course, scenario: &Scenario, registry: &Registry, drawn: &Drawn) -> Course {
        if let Some(overdue) = &whole.overdue {
            return Course { last: overdue.world().events(), ..whole };
        }
        let is_stall = *whole.end.phase() == Phase::Over(End::NotConverged);
        let Some(healed) = whole.end.healed().filter(|_| is_stall).map(|world| world.events()) else { return whole };
        if whole.last <= healed + TAIL {
            return whole;
        }
        let mut engine = whole.start(scenario, registry, &quiet(drawn));
        engine.step_to(healed + 1);
        let awaited = whole.end.judge.panel.pending();
        let has_set_in = |engine: &Engine| engine.judge.panel.pending().first() == awaited.first();
        while !is_over(&engine) && !has_set_in(&engine) && engine.world().events() < healed + ONSET_MAX {
            engine.advance();
        }
        Course { last: whole.last.min(engine.world().events() + TAIL), ..whole }
    }

    /// Covers the events up to `last` of the run, or of the healed copy that is made at `copied_at`.
    pub fn until(
        scenario: &Scenario,
        registry: &Registry,
        drawn: &Drawn,
        copied_at: Option<Time>,
        last: u64,
    ) -> Course {
        let start = scenario.checked_engine(registry, &quiet(drawn));
        let check = start.checks.iter().find(|check| Some(check.at) == copied_at).cloned();
        let route = match check {
            // Only the whole run shows which watch has decided.
            None if scenario.kind.has_executables() => conclude(start.clone()).route().clone(),
            check => Route::to_check(check),
        };
        let mut end = start.along(&route);
        end.step_to(last + 1);
        Course { last, end, is_narrated: false, overdue: None }
    }

    /// A run that is about to repeat this one.
    pub fn start(&self, scenario: &Scenario, registry: &Registry, drawn: &Drawn) -> Engine {
        scenario.checked_engine(registry, drawn).along(self.end.route())
    }

    /// The run that still has the notes of the events of interest, so that no further pass is needed for them.
    pub fn noted(&self) -> Option<&Engine> {
        let has_notes = self.is_narrated && (!self.is_abridged() || self.end.world().events() <= EVENTS_MAX as u64);
        self.overdue.as_deref().filter(|_| self.is_abridged()).or(has_notes.then_some(&self.end))
    }

    /// Whether `end` has kept the logs of the nodes.
    pub fn has_logs(&self) -> bool {
        self.is_narrated
    }

    /// The liveness check whose copy failed, if one did.
    pub fn check(&self) -> Option<&Check> {
        self.end.check.as_ref()
    }

    /// Whether the run has events after the last one of interest.
    pub fn is_abridged(&self) -> bool {
        self.last < self.end.world().events()
    }

    /// Whether an engine that repeats the run has more to do.
    pub fn continues(&self, engine: &Engine) -> bool {
        !is_over(engine) && (!self.is_abridged() || engine.world().events() < self.last)
    }

    /// Handles the next event.
    pub fn step(&self, engine: &mut Engine) {
        engine.step_to(engine.world().events() + 1);
    }

    /// Runs a whole slice of time, unless that could miss the copy or pass the last event.
    pub fn advance(&self, engine: &mut Engine) {
        if self.is_abridged() || engine.check.as_ref() != self.check() { self.step(engine) } else { engine.advance() }
    }
}

fn unattended(mut engine: Engine) -> Engine {
    (engine.alarm, engine.onlooker) = (None, None);
    engine
}

/// Whether the run has ended with the loss of a step that was overdue, and that no message or file has had since.
fn is_lost_by(overdue: &Engine, end: &Engine) -> bool {
    let subject = end.judge.violation().filter(|it| it.loss).and_then(|it| it.subject.as_deref());
    let Some((_, Value::Text(id))) = subject else { return false };
    let Some(id) = id.parse().ok().filter(|id| overdue.overdue_steps().contains(id)) else { return false };
    let has_id = |note: &Note| match note {
        Note::Written(bytes) => step_ids(bytes).any(|it| it == id),
        Note::Disk(DiskCall { target: Target::Path(path), .. }) => step_ids(path.as_bytes()).any(|it| it == id),
        _ => false,
    };
    let mut later = end.world().happenings().skip_while(|it| it.event <= overdue.world().events());
    end.route().continues(overdue.route())
        && end.is_step_at_rest_since(id, overdue.world().now())
        && !later.any(|it| it.notes.iter().any(has_id))
}

/// A run that is about to start, and keeps what its model needs.
pub(crate) fn narrating(scenario: &Scenario, registry: &Registry, drawn: &Drawn) -> Engine {
    let mut drawn = drawn.clone();
    drawn.settings.trace_capacity = EVENTS_MAX;
    drawn.settings.narrate = true;
    let executables = scenario.nodes_where(|group, _| group.executable().is_some());
    let has_only_executables = drawn.plan.processes.iter().all(|process| executables.contains(&process.node));
    drawn.settings.finder = kernel::Finder(if has_only_executables { places::in_executable } else { places::here });
    scenario.checked_engine(registry, &drawn).recording().recording_firings(EVENTS_MAX as u64)
}

/// The same run, for when only its verdict is needed.
pub(crate) fn quiet(drawn: &Drawn) -> Drawn {
    let mut quiet = drawn.clone();
    quiet.settings.trace_capacity = Keep::LITTLE.trace;
    quiet.settings.narrate = false;
    quiet
}

pub(crate) fn is_over(engine: &Engine) -> bool {
    matches!(engine.phase(), Phase::Over(_))
}
