//! The part of a run that a report covers.
//!
//! The verdict may come from a healed copy, or from a second watch, so later passes follow its route. And a stalled run
//! goes on until its time limit, long after the last thing of interest. Every pass over a run uses this module, so that all
//! see the same events.
//!
//! A pass over executables takes seconds, so the first one records all that a report needs, and usually no other follows.

use contract::Time;
use scenario::engine::{Alarm, End, Engine, Phase, Route};
use scenario::liveness::Check;
use scenario::run::{Keep, conclude};
use scenario::{Drawn, Registry, Scenario};

/// Maximum number of events recorded per run; of longer runs, the last ones are kept.
pub(crate) const EVENTS_MAX: usize = 100_000;
/// How many events are kept after a stall has set in, to show what repeats.
const TAIL: u64 = 500;
/// For how many events after healing the onset of a stall is looked for.
const ONSET_MAX: u64 = 20_000;

/// The way from the start of a run to its verdict.
pub(crate) struct Course {
    /// The run when it is over.
    pub end: Engine,
    /// The number of the last event of interest.
    pub last: u64,
    /// Whether `end` has kept notes, firings and logs.
    is_narrated: bool,
}

impl Course {
    /// Covers every event.
    pub fn whole(scenario: &Scenario, registry: &Registry, drawn: &Drawn) -> Course {
        let end = conclude(scenario.checked_engine(registry, &quiet(drawn)));
        Course { last: end.world().events(), end, is_narrated: false }
    }

    /// Covers every event, as the first pass of a report. `explains` is that of the engine.
    pub fn first(
        scenario: &Scenario,
        registry: &Registry,
        drawn: &Drawn,
        explains: bool,
        alarm: Option<Alarm>,
    ) -> Course {
        let is_narrated = scenario.kind.has_executables();
        let mut end = if is_narrated {
            let mut engine = narrating(scenario, registry, drawn).keeping_logs();
            engine.world_mut().keep_notes(1..u64::MAX);
            engine
        } else {
            scenario.checked_engine(registry, &quiet(drawn))
        };
        (end.explains, end.alarm) = (explains, alarm);
        let mut end = conclude(end);
        end.alarm = None;
        Course { last: end.world().events(), end, is_narrated }
    }

    /// The whole course, [abridged](Course::abridge).
    pub fn abridged(scenario: &Scenario, registry: &Registry, drawn: &Drawn) -> Course {
        Course::abridge(Course::whole(scenario, registry, drawn), scenario, registry, drawn)
    }

    /// Covers a stall only until shortly after its onset: when the first oracle begins to wait for what the verdict names.
    pub fn abridge(whole: Course, scenario: &Scenario, registry: &Registry, drawn: &Drawn) -> Course {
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
        Course { last, end, is_narrated: false }
    }

    /// A run that is about to repeat this one.
    pub fn start(&self, scenario: &Scenario, registry: &Registry, drawn: &Drawn) -> Engine {
        scenario.checked_engine(registry, drawn).along(self.end.route())
    }

    /// Whether `end` still has the notes of the events of interest, so that no further pass is needed for them.
    pub fn has_notes(&self) -> bool {
        self.is_narrated && (!self.is_abridged() || self.end.world().events() <= EVENTS_MAX as u64)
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

/// A run that is about to start, and keeps what its model needs.
pub(crate) fn narrating(scenario: &Scenario, registry: &Registry, drawn: &Drawn) -> Engine {
    let mut drawn = drawn.clone();
    drawn.settings.trace_capacity = EVENTS_MAX;
    drawn.settings.narrate = true;
    drawn.settings.finder = kernel::Finder(scenario::places::here);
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
