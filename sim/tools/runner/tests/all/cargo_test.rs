//! A `Test` has the safeguards of the command `sweep`. Each test here runs itself again, under the harness's capture.

#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "the tests start processes")]

use crate::upgrades::Heard;
use component::{Ctx, Service};
use contract::{Fact, Halt, mark};
use runner::Registry;
use runner::test::Test;
use std::process::Command;
use std::sync::Arc;

/// Says how the actor behaves. Only the inner test has it.
const MANNER: &str = "CARGO_TEST_MANNER";

#[derive(Clone, Debug)]
pub struct Actor;

impl Service for Actor {
    type Config = ();
    type Heard = Heard;
    type Timer = ();

    fn boot(_: &Arc<()>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        match &*std::env::var(MANNER).unwrap() {
            "panics" => panic!("a bug"),
            "promises" => ctx.mark(Fact::new("delivery.acked")),
            "invents" => ctx.mark(mark!("delivery.received", consumer = "user", message = 1u64)),
            _ => {}
        }
        ctx.mark(Fact::new("workload.done"));
        Ok(Actor)
    }

    fn hear(&mut self, _: Heard, _: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        Ok(())
    }
}

component::roles! {
    system "server": "" { "main" => Actor }
    client "user": "" { "main" => Actor }
}

/// Sweeps if this is the inner test, and returns whether it is.
fn sweep_if_inner(more: &str) -> bool {
    let text = format!("title = 'a'\nnodes = {{ server = 1 }}\nworkload = [{{ name = 'user' }}]\n{more}");
    let run = |_| Test::text(&Registry::of(roles(), []), &text).seeds(0..4).run();
    std::env::var_os(MANNER).map(run).is_some()
}

/// Whether the inner test passes, and all that a user sees of it.
fn inner(manner: &str, variables: &[(&str, &str)]) -> (bool, String) {
    let mut command = Command::new(std::env::current_exe().unwrap());
    command.args([std::thread::current().name().unwrap(), "--exact"]).env_remove("RUST_TEST_NOCAPTURE");
    let output = command.env(MANNER, manner).envs(variables.iter().copied()).output().unwrap();
    (output.status.success(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

#[test]
fn a_passing_test_shows_its_warnings() {
    if !sweep_if_inner("expect.oracles = ['convergence']") {
        let (has_passed, said) = inner("promises", &[]);
        assert!(has_passed && said.contains("warning: `delivery.acked` is not checked"), "{said}");
    }
}

#[test]
fn deliveries_are_checked_if_the_scenario_names_no_oracles() {
    if !sweep_if_inner("") {
        let (has_passed, said) = inner("invents", &[]);
        assert!(!has_passed && said.contains("delivery/E2"), "{said}");
        assert!(inner("works", &[]).0);
    }
}

#[test]
fn an_inconclusive_sweep_fails_and_a_single_seed_says_so() {
    if !sweep_if_inner("fault = [{ kind = 'version_skew', at = '1ms' }]") {
        let (has_passed, said) = inner("works", &[]);
        assert!(!has_passed && said.contains("the sweep is inconclusive"), "{said}");
        let (has_passed, said) = inner("works", &[("STORMPROOF_SEED", "1")]);
        assert!(has_passed && said.contains("this seed alone is inconclusive"), "{said}");
    }
}

#[test]
fn a_stored_failure_is_retried_until_it_is_fixed() {
    if !sweep_if_inner("") {
        assert!(!inner("panics", &[]).0);
        let (has_passed, said) = inner("panics", &[("STORMPROOF_SEEDS", "50..51")]);
        assert!(!has_passed && said.contains("it still fails the same way"), "{said}");
        let report = said.lines().find_map(|line| line.strip_prefix("the whole story: ")).unwrap();
        assert!(std::fs::exists(report).unwrap());
        let (has_passed, said) = inner("works", &[]);
        assert!(has_passed && !std::fs::exists(report).unwrap(), "{said}");
    }
}
