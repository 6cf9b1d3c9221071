//! Every comparison of two runs sees the values that the fingerprint leaves out.

use crate::fixture::{self, Folder, TellerInbox, command};
use contract::cell::blueprint;
use contract::plan::Role;
use contract::{Actor, Context, Duration, Halt, ProcessId, mark};
use explain::recording::{self, Recording, SAMPLES_MAX};
use runner::test::Test;
use runner::{Exit, Registry, Scenario};
use scenario::run::Keep;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};

/// Each role is named after the fact in which its runs differ.
const FACTS: [&str; 2] = ["flag", "number"];

/// State outside any world, which actors must never have.
static BOOTS: AtomicU32 = AtomicU32::new(0);

/// Leaks `BOOTS` into its facts, one bit in each, so that no two runs are equal. It panics after its last tick.
#[derive(Clone, Debug)]
struct Leaky {
    leaks_into_flag: bool,
    ticks: usize,
}

impl Actor for Leaky {
    type Config = Leaky;
    type Inbox = TellerInbox;
    type Timer = ();

    fn boot(config: &Leaky, ctx: &mut Context<'_, Self>) -> Result<Self, Halt> {
        let boots = BOOTS.fetch_add(1, Relaxed);
        for position in 0..u32::BITS {
            let bit = (boots >> position) & 1;
            if config.leaks_into_flag {
                ctx.mark(mark!("leaky.bit", flag = bit == 1));
            } else {
                ctx.mark(mark!("leaky.bit", number = 6 + bit));
            }
        }
        ctx.set_timer((), Duration::from_micros(1));
        Ok(config.clone())
    }

    fn on_message(&mut self, _: ProcessId, _: TellerInbox, _: &mut Context<'_, Self>) -> Result<(), Halt> {
        Ok(())
    }

    fn on_timer(&mut self, (): (), ctx: &mut Context<'_, Self>) -> Result<(), Halt> {
        self.ticks -= 1;
        assert!(self.ticks > 0, "only a failure can be shrunk or recorded");
        ctx.set_timer((), Duration::from_micros(1));
        Ok(())
    }
}

fn registry<const TICKS: usize>() -> Registry {
    let mut registry = fixture::registry();
    registry.roles.push(Role {
        name: "flag",
        build: |_| Ok(blueprint::<Leaky>(Leaky { leaks_into_flag: true, ticks: TICKS })),
        ..fixture::UNRELATED
    });
    registry.roles.push(Role {
        name: "number",
        build: |_| Ok(blueprint::<Leaky>(Leaky { leaks_into_flag: false, ticks: TICKS })),
        ..fixture::UNRELATED
    });
    registry
}

fn scenario(fact: &str) -> String {
    format!("title = \"leaks\"\nnodes = {{ {fact} = 1 }}\n")
}

fn assert_names_both_values(fact: &str, report: &str) {
    let values = if fact == "flag" { ["false", "true"] } else { ["6", "7"] };
    for value in values {
        assert!(report.contains(&format!("leaky.bit {fact}={value}")), "{report}");
    }
    assert!(report.contains(&format!("differs first at event 1 of {fact}-0/main, in a fact")), "{report}");
}

fn assert_reported_by(subcommand: &str, flags: &[&str]) {
    let folder = Folder::new(&format!("leaky-{subcommand}"));
    for fact in FACTS {
        let file = folder.write("leaky.toml", &scenario(fact));
        let printed = command(&registry::<1>(), &[&[subcommand, &file], flags].concat());
        let report = printed.out + &printed.err;
        assert_eq!(printed.exit, Exit::NotDeterministic, "{report}");
        assert_names_both_values(fact, &report);
    }
}

#[test]
fn the_fingerprint_stays_blind_to_flags_and_lowest_bits_because_tokens_store_it() {
    let registry = registry::<1>();
    for fact in FACTS {
        let scenario = Scenario::parse("leaky.toml", &scenario(fact), &registry).unwrap();
        let verdict = || scenario.run(&registry, 0, Keep::LITTLE).unwrap().verdict;
        assert_eq!(verdict(), verdict());
    }
}

#[test]
fn lock_step_names_the_differing_value() {
    assert_reported_by("run", &["--check-determinism"]);
}

#[test]
fn the_recheck_of_a_sweep_names_the_differing_value() {
    assert_reported_by("sweep", &["--seeds", "0..1"]);
}

#[test]
fn the_check_of_a_shrunk_file_names_the_differing_value() {
    assert_reported_by("shrink", &["--seed", "0", "--effort", "0"]);
}

#[test]
fn a_cargo_test_names_the_differing_value() {
    // A process has one name, and the other tests expect this one.
    scenario::program::is_called("stormproof");
    for fact in FACTS {
        let test = || Test::text(&registry::<1>(), &scenario(fact)).seeds(0..1).run();
        let panic = catch_unwind(AssertUnwindSafe(test)).unwrap_err();
        assert_names_both_values(fact, panic.downcast_ref::<String>().unwrap());
    }
}

#[test]
fn a_run_with_a_differing_value_is_not_recorded() {
    let folder = Folder::new("leaky-record");
    for fact in FACTS {
        let file = folder.write("leaky.toml", &scenario(fact));
        let printed = command(&registry::<1>(), &["run", &file, "--record", &folder.path("leaky.recording")]);
        assert_eq!(printed.exit, Exit::NotDeterministic, "{}", printed.err);
        assert!(printed.err.contains(&format!("leaky.bit {fact}=")), "{}", printed.err);
    }
}

#[test]
fn a_recording_names_the_differing_fact_even_between_its_samples() {
    for registry in [registry::<1>(), registry::<{ SAMPLES_MAX as usize }>()] {
        for fact in FACTS {
            let text = scenario(fact);
            let scenario = Scenario::parse("leaky.toml", &text, &registry).unwrap();
            let bytes = Recording::make(&scenario, &text, &registry, 0).unwrap().encode().unwrap();
            let again = scenario.run(&registry, 0, recording::KEEP).unwrap();
            let divergence = Recording::decode(&bytes).unwrap().divergence(&scenario, &again.world).unwrap();
            assert_eq!(divergence.field, "facts stated");
            assert!(divergence.happened.contains("leaky.bit"), "{}", divergence.happened);
        }
    }
}
