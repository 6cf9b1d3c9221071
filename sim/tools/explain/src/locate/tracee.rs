//! Repeats a run in a separate process, the *tracee*, that can be traced line by line.
//!
//! The process runs this same program with the same scenario and seed, so it behaves identically down to the last line.

use crate::course::Course;
use crate::tracer;
use crate::tracer::{Condition, Edit, Line, Program, Statement, Traced};
use contract::fact::Name;
use contract::time::Duration;
use scenario::draw::{Draws, below};
use scenario::{Drawn, Exit, Registry, Scenario, places, program, run, run::Keep};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;

/// The moment after which the oracles run.
const ORACLES: &str = "oracles";
/// The least time that a trial gets to converge. A file may allow too little for a repaired run.
const LIVENESS_MIN: Duration = Duration::from_secs(60);

/// For each changed file, by its absolute path, the lines that are new. An empty range is where lines were removed.
pub type Changes = BTreeMap<PathBuf, Vec<std::ops::Range<u32>>>;

/// How to start a tracee.
pub struct Tracee {
    program: PathBuf,
    arguments: Vec<String>,
    environment: Option<(&'static str, String)>,
    /// The lines to suspect first.
    pub(crate) changes: Changes,
    is_timed: bool,
}

/// A request to a tracee.
#[derive(Serialize, Deserialize)]
enum Order {
    /// Repeat the run with a moment before each event, and one before each effect or else before the oracles.
    Steps { effects: bool },
    /// Answer with the [`Trial`] of a run, which may take that many events, and that long for a slice of its time.
    Try { variant: Variant, events_max: u64, slice_max: Duration },
}

/// A run that a tracee can try.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Variant {
    /// The run that is explained.
    Own,
    /// The n-th like it: another seed, times that vary, and up to four times the work.
    Near(u64),
    /// A seed of the scenario that it was shrunk from.
    Origin(u64),
}

/// How a run of a tracee ended.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Trial {
    /// What kind of failure it had, if any.
    pub signature: Option<String>,
    /// Whether that failure is only that it did not converge.
    pub is_stalled: bool,
    /// How many events it took.
    pub events: u64,
    /// How much processor time it took.
    pub took: Duration,
    /// How often it stated each kind of fact.
    pub facts: BTreeMap<Name, u64>,
}

/// By event, the lines that ran before each effect and after the last one.
pub type Trails = BTreeMap<u64, Vec<Vec<Line>>>;

impl Tracee {
    /// A tracee of the run that this program explains when given these arguments.
    pub fn of_this(subject: Vec<String>) -> Option<Tracee> {
        let arguments = [vec!["explain".to_owned()], subject].concat();
        let program = program::FILE.get()?.clone();
        Some(Tracee { program, arguments, environment: None, changes: Changes::new(), is_timed: true })
    }

    /// A tracee of a run that a test makes: the test program with this test alone, and with a variable that names the run.
    pub fn of_test(name: &str, subject: (&'static str, String)) -> Option<Tracee> {
        let arguments = [name, "--exact", "--nocapture", "--include-ignored"].map(str::to_owned).to_vec();
        let program = std::env::current_exe().ok()?;
        Some(Tracee { program, arguments, environment: Some(subject), changes: Changes::new(), is_timed: true })
    }

    /// The same tracee, with the lines that have changed since the run passed. They are suspected first.
    #[must_use]
    pub fn with_changes(self, changes: Changes) -> Tracee {
        Tracee { changes, ..self }
    }

    /// The same tracee, whose searches are bounded only by counts of runs, so that a slow machine finds the same places.
    #[must_use]
    pub fn untimed(self) -> Tracee {
        Tracee { is_timed: false, ..self }
    }

    /// Whether a search that has `spent` so much of its `budget` must end.
    pub(crate) fn is_out_of_time(&self, spent: Duration, budget: Duration) -> bool {
        self.is_timed && spent > budget
    }

    fn command(&self) -> Command {
        let mut command = Command::new(&self.program);
        // The seed comes from the arguments or the scenario, not from the environment.
        command
            .args(&self.arguments)
            .env_remove("STORMPROOF_SEED")
            .envs(self.environment.clone())
            .env(program::TWIN, "true");
        command
    }

    /// Reads the lines of the program's components.
    pub fn program(&self) -> io::Result<Program> {
        Program::of(&mut self.command(), |file| places::is_component(Path::new(file)))
    }

    /// Traces the lines that run in these events.
    pub fn follow(&self, program: &Program, events: &BTreeSet<u64>) -> io::Result<Trails> {
        let mut trails = Trails::new();
        let mut now = 0;
        program.start(&mut self.command())?.follow(&Order::Steps { effects: true }.line(), &mut |name, lines| {
            if events.contains(&now) {
                trails.entry(now).or_default().push(lines.into_iter().cloned().collect());
            }
            now = name.parse().unwrap_or(now);
            events.contains(&now)
        })?;
        Ok(trails)
    }

    /// The conditions that handlers evaluate. [`Condition::after`] is the number of the event in which one first does.
    pub fn conditions(&self, program: &Program) -> io::Result<Vec<Condition>> {
        self.editable(program, &[Edit::Holds(true)])
    }

    /// The same for the instructions that one of these edits applies to.
    pub(crate) fn editable(&self, program: &Program, edits: &[Edit]) -> io::Result<Vec<Condition>> {
        let all = program.start(&mut self.command())?.editable(&Order::Steps { effects: false }.line(), edits)?;
        // An oracle may share its file with the actors, and any run passes if the oracle is changed.
        Ok(all.into_iter().filter(|condition| condition.after != ORACLES).collect())
    }

    /// The statements that handlers run.
    pub fn statements(&self, program: &Program) -> io::Result<Vec<Statement>> {
        let all = program.start(&mut self.command())?.statements(&Order::Steps { effects: false }.line())?;
        Ok(all.into_iter().filter(|statement| statement.after != ORACLES).collect())
    }

    /// A place for trials on this thread.
    pub fn lab<'t>(&'t self, program: &'t Program) -> Lab<'t> {
        Lab { tracee: self, program, child: None }
    }
}

impl Order {
    fn line(&self) -> String {
        serde_json::json!(self).to_string()
    }
}

/// Runs trials in one tracee, and starts another when that has crashed.
pub struct Lab<'t> {
    pub(super) tracee: &'t Tracee,
    program: &'t Program,
    child: Option<Traced<'t>>,
}

impl Lab<'_> {
    /// Runs a variant as the program is; `None` if there is no such variant.
    pub fn plain(&mut self, variant: Variant, events_max: u64) -> Option<Trial> {
        self.ask(&Order::Try { variant, events_max, slice_max: Duration::ZERO }, None)
    }

    /// Runs a variant with a condition forced; `None` if the tracee crashes, or a slice of its time takes more than `slice_max`.
    /// A run that takes many times that as a whole is ended, and counts as stalled.
    pub fn forced(
        &mut self,
        forced: (&Condition, bool),
        variant: Variant,
        events_max: u64,
        slice_max: Duration,
    ) -> Option<Trial> {
        self.edited((forced.0, Edit::Holds(forced.1)), variant, events_max, slice_max)
    }

    /// The same with any edit.
    pub(crate) fn edited(
        &mut self,
        edited: (&Condition, Edit),
        variant: Variant,
        events_max: u64,
        slice_max: Duration,
    ) -> Option<Trial> {
        self.ask(&Order::Try { variant, events_max, slice_max }, Some(edited))
    }

    /// Runs a variant as the program is, and says which of these statements ran.
    pub fn reached(&mut self, variant: Variant, among: &BTreeSet<u64>) -> Option<BTreeSet<u64>> {
        let order = Order::Try { variant, events_max: u64::MAX, slice_max: Duration::ZERO };
        self.with_child(|child| child.reached(&order.line(), among).ok())
    }

    fn ask(&mut self, order: &Order, edited: Option<(&Condition, Edit)>) -> Option<Trial> {
        self.with_child(|child| serde_json::from_str(&child.ask_edited(&order.line(), edited).ok()?).ok())?
    }

    /// A tracee that gives no result is not used again.
    fn with_child<T>(&mut self, work: impl FnOnce(&mut Traced<'_>) -> Option<T>) -> Option<T> {
        let mut child = self.child.take().or_else(|| self.program.start(&mut self.tracee.command()).ok())?;
        let result = work(&mut child)?;
        self.child = Some(child);
        Some(result)
    }
}

/// Whether this process is a tracee.
pub fn is_asked() -> bool {
    program::is_twin()
}

/// Carries out the orders of the process that has started this tracee.
pub fn act(scenario: &Scenario, registry: &Registry, drawn: &Drawn) -> io::Result<Exit> {
    act_in_test(scenario, registry, drawn, None)
}

/// The same in a test that was `written` for that scenario. A test may have no file for it, so it stands in for an
/// origin that cannot be read.
pub fn act_in_test(
    scenario: &Scenario,
    registry: &Registry,
    drawn: &Drawn,
    written: Option<Scenario>,
) -> io::Result<Exit> {
    let origin = scenario.expect.origin.as_ref().and_then(|path| Scenario::load(path, registry).ok().or(written));
    program::ON_COPY.get_or_init(|| tracer::copied);
    tracer::serve(&mut |order| match serde_json::from_str(order) {
        Ok(Order::Steps { effects }) => {
            steps(scenario, registry, drawn, effects);
            String::new()
        }
        Ok(Order::Try { variant, events_max, slice_max }) => {
            tracer::limit(slice_max);
            let run = match variant {
                Variant::Own => Some((scenario.clone(), drawn.seed)),
                Variant::Near(nth) => Some((near(scenario, nth), drawn.seed.wrapping_add(nth))),
                Variant::Origin(seed) => origin.clone().zip(Some(seed)),
            };
            let trial = run.and_then(|(scenario, seed)| trial(scenario, registry, seed, events_max, slice_max));
            serde_json::json!(trial).to_string()
        }
        Err(error) => error.to_string(),
    })?;
    Ok(Exit::Passed)
}

fn steps(scenario: &Scenario, registry: &Registry, drawn: &Drawn, effects: bool) {
    let mut drawn = drawn.clone();
    drawn.settings.narrate = effects;
    drawn.settings.finder = kernel::Finder(|| {
        tracer::moment("effect");
        kernel::Origin::default()
    });
    let course = Course::abridged(scenario, registry, &drawn);
    let mut engine = course.start(scenario, registry, &drawn);
    if !effects {
        engine.around_steps = |event| tracer::moment(&event.map_or(ORACLES.to_owned(), |event| event.to_string()));
    }
    while course.continues(&engine) {
        let next = engine.world().events() + 1;
        if effects {
            tracer::moment(&next.to_string());
        }
        course.step(&mut engine);
    }
    tracer::moment("0");
}

/// The scenario of [`Variant::Near`].
fn near(scenario: &Scenario, nth: u64) -> Scenario {
    let mut near = scenario.loosened();
    near.limits.requests +=
        below(&mut Draws { seed: nth }.stream("near"), 3 * scenario.limits.requests + 2) * (nth % 2);
    for fault in near.faults.iter_mut().filter(|fault| fault.scripted && nth % 4 >= 2) {
        for span in [&mut fault.every, &mut fault.lasts].into_iter().flatten() {
            span.loosen();
        }
    }
    near
}

fn trial(
    mut scenario: Scenario,
    registry: &Registry,
    seed: u64,
    events_max: u64,
    slice_max: Duration,
) -> Option<Trial> {
    let begun = tracer::processor_time();
    scenario.limits.liveness = scenario.limits.liveness.max(LIVENESS_MIN);
    let mut drawn = scenario.draw(seed, Keep::LITTLE.trace, false).ok()?;
    drawn.settings.events_max = drawn.settings.events_max.min(events_max);
    let mut engine = scenario.checked_engine(registry, &drawn);
    engine.explains = false;
    // A forced condition can make every slice slow, and a stall has hundreds of them.
    let time_max = Duration::from_millis(250) + 8 * slice_max;
    engine.alarm = Some(Arc::new(move |_| {
        tracer::limit(slice_max);
        !slice_max.is_zero() && tracer::processor_time().saturating_sub(begun) > time_max
    }));
    let verdict = scenario.finish(seed, run::conclude(engine).ended()).verdict;
    let took = tracer::processor_time().saturating_sub(begun);
    let is_stalled = verdict.exit() == Exit::NotConverged;
    let mut facts = verdict.coverage.clone();
    // It tells when the faults came, not what the code did.
    facts.remove(run::UNDER_FAULTS);
    Some(Trial { signature: verdict.signature().map(str::to_owned), is_stalled, events: verdict.events, took, facts })
}
