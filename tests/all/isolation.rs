//! Checks that runs do not affect each other: the same runs have the same verdicts in order, shuffled, and on two
//! threads, even if runs in between panic or violate an invariant.
//!
//! State that a run leaves behind in its process (a static, a thread-local, a poisoned lock) would make a verdict
//! depend on earlier runs.

#![allow(clippy::disallowed_methods)] // a test reads the scenario files

use contract::cell::{Blueprint, blueprint};
use contract::plan::{Core, PlanError, Role, RoleKind, Site};
use contract::{Actor, Context, Duration, Halt, ProcessId, inbox, mark, message};
use kernel::draw::{StreamFor, stream};
use rand_core::Rng;
use runner::{Exit, Registry, Scenario};
use scenario::Verdict;
use scenario::run::{Keep, conclude};
use serde::{Deserialize, Serialize};
use std::path::Path;
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};
use std::sync::{Arc, LazyLock};

/// The fewest runs to compare. Each scenario has at least one.
const RUNS_MIN: usize = 230;

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Nothing;
message!(Nothing = "test.isolation/1");
inbox! { enum Inbox { Nothing(Nothing) } }

/// State outside any world, which actors must never have.
static SHARED: AtomicU32 = AtomicU32::new(0);

/// Panics about once in two virtual seconds. The leaky variant also counts its steps in a static.
#[derive(Clone, Debug)]
struct Bomb {
    leaky: bool,
    steps: u64,
}

impl Actor for Bomb {
    type Config = bool;
    type Inbox = Inbox;
    type Timer = ();
    fn boot(leaky: &bool, ctx: &mut Context<'_, Self>) -> Result<Self, Halt> {
        ctx.set_timer((), Duration::from_millis(10));
        Ok(Bomb { leaky: *leaky, steps: 0 })
    }
    fn on_message(&mut self, _: ProcessId, _: Inbox, _: &mut Context<'_, Self>) -> Result<(), Halt> {
        Ok(())
    }
    fn on_timer(&mut self, (): (), ctx: &mut Context<'_, Self>) -> Result<(), Halt> {
        self.steps += 1;
        let shared = if self.leaky { u64::from(SHARED.fetch_add(1, Relaxed)) } else { 0 };
        ctx.mark(mark!("bomb.step", steps = self.steps, shared = shared));
        assert!(ctx.random_below(200) != 0, "step {} was the last", self.steps);
        ctx.set_timer((), Duration::from_millis(10));
        Ok(())
    }
}

const BOMB: Role = Role {
    name: "bomb",
    about: "panics sooner or later",
    kind: RoleKind::System,
    core: Core::All,
    knobs: &[],
    processes: |_| vec!["main".to_owned()],
    build: |_: &Site<'_>| -> Result<Arc<dyn Blueprint>, PlanError> { Ok(blueprint::<Bomb>(false)) },
    other_build: None,
};

const LEAKY: Role = Role {
    name: "leaky",
    build: |_: &Site<'_>| -> Result<Arc<dyn Blueprint>, PlanError> { Ok(blueprint::<Bomb>(true)) },
    ..BOMB
};

fn registry() -> Registry {
    let mut registry = scenarios::registry();
    registry.roles.extend([BOMB, LEAKY]);
    registry
}

/// A scenario with two nodes of `role` and nothing else.
fn of(role: &str, registry: &Registry) -> Scenario {
    let text = format!(
        "title = \"two that panic\"\nnodes = {{ {role} = 2 }}\nlimits = {{ safety = \"2s\", liveness = \"1s\" }}\n\
         [expect]\noracles = [\"convergence\"]\n"
    );
    Scenario::parse("two.toml", &text, registry).unwrap_or_else(|errors| panic!("{:?}", errors.errors))
}

/// All scenarios of the project, and one whose actors panic.
fn all(registry: &Registry) -> Vec<Scenario> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let mut paths = Vec::new();
    for folder in ["scenarios/fast", "scenarios/negative"] {
        let files = std::fs::read_dir(root.join(folder)).expect("the folder exists");
        paths.extend(files.map(|file| file.expect("the folder can be read").path().to_string_lossy().into_owned()));
    }
    paths.sort();
    let load = |path: &String| Scenario::load(path, registry).unwrap_or_else(|_| panic!("{path} is sound"));
    let mut scenarios: Vec<Scenario> = paths.iter().filter(|path| path.ends_with(".toml")).map(load).collect();
    // Twice, so that enough runs panic.
    scenarios.extend([of("bomb", registry), of("bomb", registry)]);
    scenarios
}

/// What is compared of a run.
#[derive(Clone, Debug, PartialEq)]
struct Outcome {
    verdict: Verdict,
    /// The digest of what the verdict's fingerprint leaves out.
    details: u64,
}

/// Runs the given numbers on one thread. Each number selects a scenario and a seed.
fn verdicts(scenarios: &[Scenario], registry: &Registry, order: &[usize]) -> Vec<(usize, Outcome)> {
    let one = |&number: &usize| {
        let (which, seed) = (number % scenarios.len(), (number / scenarios.len()) as u64);
        let drawn = scenarios[which].draw(seed, Keep::LITTLE.trace, false).expect("the plan can be built");
        let mut engine = scenarios[which].checked_engine(registry, &drawn);
        engine.world_mut().keep_details();
        let mut finished = scenarios[which].finish(seed, conclude(engine).ended());
        (number, Outcome { verdict: finished.verdict, details: finished.world.take_details().digest })
    };
    order.iter().map(one).collect()
}

/// The runs of all scenarios, in order. They take many seconds, so other tests also compare theirs with these.
static IN_ORDER: LazyLock<Vec<Outcome>> = LazyLock::new(|| {
    let registry = registry();
    let scenarios = all(&registry);
    let order: Vec<usize> = (0..RUNS_MIN.max(scenarios.len())).collect();
    by_number(verdicts(&scenarios, &registry, &order))
});

/// The verdict of a run of a shipped scenario, if this test has made that run. It runs seed 0 of each.
pub fn known_verdict(file: &str, seed: u64) -> Option<&'static Verdict> {
    let mut verdicts = IN_ORDER.iter().map(|outcome| &outcome.verdict);
    verdicts.find(|verdict| verdict.seed == seed && verdict.scenario.ends_with(file))
}

/// The numbers below `count`, shuffled.
fn shuffled(count: usize) -> Vec<usize> {
    let mut order: Vec<usize> = (0..count).collect();
    let mut rng = stream(7, StreamFor::Fault, 0);
    for last in (1..count).rev() {
        order.swap(last, (rng.next_u64() % (last as u64 + 1)) as usize);
    }
    order
}

fn by_number(mut verdicts: Vec<(usize, Outcome)>) -> Vec<Outcome> {
    verdicts.sort_by_key(|(number, _)| *number);
    verdicts.into_iter().map(|(_, verdict)| verdict).collect()
}

fn differences(one: &[Outcome], other: &[Outcome]) -> Vec<String> {
    assert_eq!(one.len(), other.len());
    let pairs = one.iter().zip(other).filter(|(one, other)| one != other);
    pairs
        .map(|(one, other)| format!("{} seed {}:\n{one:?}\n{other:?}", one.verdict.scenario, one.verdict.seed))
        .collect()
}

#[test]
fn a_run_is_the_same_whatever_ran_before_it_and_beside_it() {
    let registry = registry();
    let scenarios = all(&registry);
    let plain = &*IN_ORDER;
    let runs = plain.len();
    let order = shuffled(runs);
    // Both halves run at the same time, so this also compares runs on two threads.
    let (first, second) = order.split_at(runs / 2);
    let mixed = std::thread::scope(|scope| {
        let halves = [first, second].map(|half| scope.spawn(|| verdicts(&scenarios, &registry, half)));
        by_number(halves.map(|half| half.join().expect("a run's panic is caught")).concat())
    });
    assert_eq!(differences(plain, &mixed), Vec::<String>::new());
    let alone = by_number(verdicts(&scenarios, &registry, &order));
    assert_eq!(differences(plain, &alone), Vec::<String>::new());
    let ended = |exit: Exit| plain.iter().filter(|outcome| outcome.verdict.exit() == exit).count();
    let (panicked, violated) = (ended(Exit::Panicked), ended(Exit::Violated));
    assert!(panicked >= 2 && violated > 0, "{panicked} runs panicked and {violated} were violated in between");
}

#[test]
fn state_that_outlives_a_run_is_noticed() {
    let registry = registry();
    let scenarios = [of("leaky", &registry)];
    let order: Vec<usize> = (0..20).collect();
    let once = by_number(verdicts(&scenarios, &registry, &order));
    let again = by_number(verdicts(&scenarios, &registry, &order));
    assert!(!differences(&once, &again).is_empty(), "the comparison does not see a counter that all runs share");
}
