//! The largest values that a scenario file may hold do not overflow in the simulator.

use crate::fixture::registry;
use kernel::FaultKind;
use runner::{Exit, Scenario};
use scenario::run::Keep;

const BASE: &str = "title = 't'\nnodes.teller = 2\nworkload = [{ name = 'burst' }]\nswarm.faults = false
budget = { unsurvivable = true, damage.teller = 2 }
expect.oracles = 'answered'\nlimits.requests = 10\nlimits.events = 2000\n";
const BRIEF: &str = "limits.safety = '1s'\nlimits.liveness = '1s'\n";
const LONGEST: [&str; 2] = ["'18446744073709551615ns'", "'0s..18446744073709551615ns'"];

#[track_caller]
fn assert_runs(more: &str) {
    let registry = registry();
    let scenario = Scenario::parse("s.toml", &format!("{BASE}{more}"), &registry);
    let scenario = scenario.unwrap_or_else(|errors| panic!("{}", errors.render(false)));
    for seed in 0..4 {
        let verdict = scenario.run(&registry, seed, Keep::LITTLE).unwrap().verdict;
        assert_ne!(verdict.exit(), Exit::Panicked, "seed {seed} of\n{more}\n{:?}", verdict.lines());
    }
}

#[test]
fn limits_and_hardware() {
    let crash = "fault = [{ kind = 'process_crash', at = '5ms' }]";
    for key in ["limits.restart", "network.latency", "network.local", "disk.read", "disk.write", "disk.sync"] {
        for time in &LONGEST {
            assert_runs(&format!("{BRIEF}{key} = {time}\n{crash}"));
        }
    }
    assert_runs(&format!("limits.safety = {0}\nlimits.liveness = {0}", LONGEST[0]));
    assert_runs(&format!("{BRIEF}disk.capacity = '0B..{}B'\ndisk.inodes = '1..{}'", u64::MAX, i64::MAX));
}

#[test]
fn every_fault_even_if_many_overlap() {
    // Actors have no outside service.
    for kind in FaultKind::ALL.into_iter().filter(|kind| *kind != FaultKind::OutsideError) {
        let (name, usual) = (kind.name(), kind.usual_fault());
        let chance = if usual.chance_ppm > 0 { "chance = 1.0" } else { "" };
        for time in LONGEST {
            let amount = if usual.amount.most.is_zero() { String::new() } else { format!("amount = {time}") };
            let fault = format!("[[fault]]\nkind = '{name}'\nscope = 'all'\nlasts = {time}\n{chance}\n{amount}\n");
            let overlapping = format!("{fault}every = '1ms..20ms'\n").repeat(10);
            assert_runs(&format!("{BRIEF}{overlapping}{fault}every = {time}"));
        }
    }
}
