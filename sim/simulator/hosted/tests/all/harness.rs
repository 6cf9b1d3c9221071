//! Runs single seeds of a test, and collects what its programs say.

use contract::{Fact, mark};
use facade::hosted::Sim;
use scenario::Scenario;
use scenario::engine::{End, Ended};

/// Tells the test something.
pub fn say(what: impl std::fmt::Debug) {
    hosted::mark(&mark!("test.said", what = format!("{what:?}")));
}

/// One run with its liveness checks, which replay the programs.
pub fn ended(sim: &Sim, seed: u64) -> Ended {
    let registry = sim.registry();
    let scenario = Scenario::parse("test.toml", &sim.scenario(), &registry).unwrap_or_else(|error| panic!("{error}"));
    scenario::run::conclude(scenario.checked_engine(&registry, &scenario.draw(seed, 16, false).unwrap()).recording())
        .ended()
}

/// What the programs of a passing run said, in order.
#[track_caller]
pub fn said(sim: &Sim, seed: u64) -> Vec<String> {
    let Ended { end, history, world, .. } = ended(sim, seed);
    assert_eq!(end, End::Converged, "seed {seed}: {:?}", world.waiting());
    let text = |fact: &Fact| fact.text("what").filter(|_| fact.kind == "test.said").map(str::to_owned);
    history.iter().filter_map(|seen| text(&seen.mark)).collect()
}

/// The message of a run that a program ended.
#[track_caller]
pub fn failure(sim: &Sim) -> String {
    let End::Panicked(caught) = ended(sim, 0).end else { panic!("the run did not fail in a program") };
    caught.to_string()
}

/// One client that runs `main`, beside a server that does nothing.
pub fn alone<F: hosted::Main<K>, K>(main: F) -> Sim {
    Sim::new().servers("idle", 1, || ()).nodes(1, hosted::client("program", "the program", main))
}
