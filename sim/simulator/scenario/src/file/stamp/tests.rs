//! Tests which settings a stored run gets on loading, and which stamp its tokens carry.

use super::Stamp;
use crate::file::Scenario;
use crate::file::executable::ROLE;
use crate::registry::Registry;
use crate::verdict::token::Token;
use contract::plan::{Core, PlanError, Role, RoleKind};

const HEAD: &str = "title = 't'\nnodes = { server = 1 }\nprogram.server.path = './Cargo.toml'\n";
const SHRUNK: &str = "seed = 1\nexpect.signature = 'lost'\n";

/// The executables of this registry have no processes, so any file can be one.
fn registry() -> Registry {
    let role = Role {
        name: ROLE,
        about: "",
        kind: RoleKind::System,
        core: Core::All,
        knobs: &[],
        processes: |_| Vec::new(),
        build: |_| Err(PlanError(String::new())),
        other_build: None,
    };
    Registry { roles: vec![role], ..Registry::default() }
}

fn parse(text: &str) -> Scenario {
    Scenario::parse("t.toml", text, &registry()).unwrap_or_else(|error| panic!("{error}"))
}

fn with(keys: &str) -> Scenario {
    parse(&format!("{HEAD}{keys}"))
}

/// `disk.profile`, `limits.backoff`, `swarm.rests` and `swarm.omit`.
fn settings(scenario: &Scenario) -> (&'static str, bool, bool, bool) {
    let conditions = scenario.conditions();
    let backs_off = scenario.options.limits.backoff != Some(false);
    (scenario.profile().name(), backs_off, conditions.has_rests, conditions.omits_values)
}

#[test]
fn a_stored_file_keeps_the_defaults_of_its_time_also_when_it_is_stored_again() {
    for (keys, expected) in [
        ("", ("ext4", true, true, true)),
        ("seed = 1", ("ext4", true, true, true)),
        (SHRUNK, ("posix-min", false, false, false)),
        ("behaviour = 3", ("posix-min", false, false, false)),
        ("behaviour = 4", ("ext4", false, false, false)),
        ("behaviour = 5", ("ext4", true, false, false)),
        ("behaviour = 6", ("ext4", true, false, false)),
        ("behaviour = 7", ("ext4", true, true, true)),
        ("behaviour = 7\nswarm = { faults = false, knobs = false }", ("ext4", true, false, false)),
        (
            "behaviour = 1\ndisk.profile = 'btrfs'\nlimits.backoff = true\nswarm.omit = true",
            ("btrfs", true, false, true),
        ),
    ] {
        let scenario = with(keys);
        assert_eq!(settings(&scenario), expected, "{keys}");
        let stored = parse(&scenario.stamped_text(&format!("{HEAD}{keys}")));
        assert_eq!((settings(&stored), stored.stamp()), (expected, Stamp::CURRENT), "{keys}");
        assert!(stored.has_settings_of(&scenario), "{keys}");
    }
}

#[test]
fn a_new_token_keeps_an_old_stamp_only_if_its_settings_depend_on_that() {
    for (keys, stamp, profile, next) in [
        ("", 3, "posix-min", 3),
        ("", 4, "ext4", 4),
        ("", 8, "ext4", 9),
        (SHRUNK, 3, "posix-min", 9),
        (SHRUNK, 9, "posix-min", 9),
        ("behaviour = 7", 3, "ext4", 9),
    ] {
        let mut scenario = with(keys);
        scenario.migrate_from(Stamp(stamp));
        let found = (scenario.profile().name(), Token::unfinished(&scenario, 1, "").stamp);
        assert_eq!(found, (profile, Stamp(next)), "{keys}, {stamp}");
    }
}

#[test]
fn a_file_that_only_resembles_a_stored_run_is_asked_for_its_stamp() {
    let reached = "seed = 1\nexpect.reached = ['a.b']\n";
    let warning = with(reached).stamp_warning().unwrap();
    assert!(warning.contains("(disk.profile = \"posix-min\", limits.backoff = false, "), "{warning}");
    for keys in [&format!("{reached}behaviour = 3"), &format!("{reached}behaviour = 9"), SHRUNK, "seed = 1"] {
        assert_eq!(with(keys).stamp_warning(), None, "{keys}");
    }
}
