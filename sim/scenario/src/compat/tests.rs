//! The released types hold all of the model, and own what they hold.

#![allow(clippy::disallowed_methods, reason = "one test reads the size of its process")]

use crate::file::executable::ROLE;
use crate::file::keys::{FAULT, Form, Key, OPERATOR, PROGRAM, TOP, WORKLOAD};
use crate::file::settings::{FaultOptions, OperatorOptions, ProgramOptions, WorkloadOptions};
use crate::internal::{Model, RunResult};
use crate::verdict::Verdict;
use crate::{Registry, Scenario, schema};
use contract::plan::{Core, PlanError, Role, RoleKind};

const HEAD: &str = "title = 't'\nnodes = { server = '1..2' }\nprogram.server.path = './Cargo.toml'\n";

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

/// The text of a scenario, which must be the same after it has been through the released type.
fn written(keys: &str) -> String {
    let model = Model::parse("t.toml", &format!("{HEAD}{keys}"), &registry()).unwrap_or_else(|error| panic!("{error}"));
    let back = Model::from(&Scenario::from(model.clone()));
    assert_eq!((back.text(), back.fallback_warnings()), (model.text(), model.fallback_warnings()));
    assert!(back.needs_other_files());
    model.text()
}

#[test]
fn a_declared_key_is_read_written_converted_and_in_the_schema() {
    let schema = schema::schema(&registry());
    for table in TOP {
        let Form::Table(keys) = table.form else { continue };
        for Key { name, form, .. } in keys {
            assert!(schema["properties"][table.name]["properties"][name].is_object(), "{name}");
            let values = match form {
                Form::Switch => ["true", "false"],
                Form::Integer(..) | Form::Numbers(..) | Form::Sizes => ["8", "9"],
                Form::Time | Form::Span | Form::Text => ["'1s'", "'2s'"],
                _ => continue,
            };
            let [one, other] = values.map(|value| written(&format!("{}.{name} = {value}", table.name)));
            assert_ne!(one, other, "{name}");
        }
    }
}

const CLIENT: &str = "program.client.path = './Cargo.toml'\n[[workload]]\nname = 'client'\n";

#[test]
fn a_declared_key_of_a_repeated_table_is_read_written_and_converted() {
    for (table, keys, rows) in [
        ("[[fault]]\nkind = 'process_crash'\n", FAULT, FaultOptions::default().rows()),
        ("[[fault]]\nkind = 'process_crash'\nafter = 'log.synced'\n", FAULT, FaultOptions::default().rows()),
        ("[[operator]]\naction = 'stop'\n", OPERATOR, OperatorOptions::default().rows()),
        (CLIENT, WORKLOAD, WorkloadOptions::default().rows()),
        ("program.server.", PROGRAM, ProgramOptions::default().rows()),
    ] {
        for key in keys.iter().filter(|key| rows.iter().any(|(name, _)| *name == key.name)) {
            let text = written(&match key.name {
                "setup_needs" => format!("program.client.setup = ':'\nprogram.client.setup_needs = 'server'\n{CLIENT}"),
                "timeout" => "program.client.step = ':'\nprogram.client.timeout = '9s'".to_owned(),
                name => format!("{table}{name} = {}", key.expected().1),
            });
            assert!(text.contains(&format!("\n{} = ", key.name)), "no `{}` in\n{text}", key.name);
        }
    }
}

#[test]
fn declared_keys_are_written_as_the_releases_wrote_them() {
    assert_eq!(written(&format!("{CLIENT}on_demand = false\nends_bootstrap = false")), written(CLIENT));
    for table in [
        "[[fault]]\nkind = \"process_crash\"\nevery = \"1s\"\noperations = 5\nlasts = \"2s\"\n",
        "[[operator]]\naction = \"stop\"\nlimit = 2\ngrace = \"3s\"\n",
    ] {
        assert!(written(table).contains(table), "{}", written(table));
    }
}

#[test]
fn programs_and_steps_survive_the_released_type() {
    let text = written(
        "date = 2030-01-02\nbehaviour = 2\nlimits.requests = '3..9'\nswarm.preempt = [1, 5]\n\
         steps = [{ node = 'server-1', at = '1ms', draws = [7] }]\n\
         program.server.other_path = '../../Cargo.toml'\nprogram.server.core = 'one'\nprogram.server.args = ['é ']\n\
         program.server.env.A = 'b'\nprogram.server.mounts.m = '../../book'\nprogram.server.draws.key = 4\n\
         [program.server.files]\na.hex = '00ff'\nb.from = 'Cargo.toml'\nc = { from = 'gone', fallback = 'x' }",
    );
    for part in ["2030-01-02", "behaviour = 2", "3..9", "[1, 5]", "draws = [7]", "00ff", "draws.key", "mounts"] {
        assert!(text.contains(part), "no `{part}` in\n{text}");
    }
}

#[test]
fn an_unknown_behaviour_is_refused() {
    for (version, why) in [(0, "must lie in 1..="), (1_000, "upgrade Stormproof")] {
        let errors = Model::parse("t.toml", &format!("{HEAD}behaviour = {version}"), &registry()).err().unwrap();
        assert!(errors.render(false).contains(why), "{errors}");
    }
}

#[test]
fn digests_of_host_files_reach_the_token_and_both_keys_of_json() {
    let result = RunResult { host_files: Some("a-3".to_owned()), ..RunResult::default() };
    assert_eq!(result.record()["coverage"], serde_json::json!({ "system.host_files=a-3": 1 }));
    assert_eq!(result.record()["host_files"], "a-3");
    assert_eq!(RunResult::read(result.record().to_string().as_bytes(), &Model::default(), 0).as_ref(), Ok(&result));
    let released = Verdict::from(result.clone());
    assert!(released.replay().ends_with(":files=a-3"));
    assert_eq!(RunResult::from(&released), result);
}

/// The released loader parses a model and converts it, so this covers both. The programs have 5 MB together.
#[test]
#[cfg(target_os = "linux")]
fn loading_many_programs_leaves_memory_flat() {
    const ALONE: &str = "STORMPROOF_TEST_ALONE";
    if std::env::var_os(ALONE).is_none() {
        // Other tests allocate too, so this one needs a process of its own.
        let mut alone = std::process::Command::new(std::env::current_exe().unwrap());
        let output = alone.arg("leaves_memory_flat").env(ALONE, "").output().unwrap();
        return assert!(String::from_utf8_lossy(&output.stdout).contains("ok. 1 passed"), "{output:?}");
    }
    let registry = registry();
    let kib_after = |numbers: std::ops::Range<u32>| -> u64 {
        for number in numbers {
            assert!(
                Scenario::parse("t.toml", &format!("{HEAD}program.server.files.f = '{number:500}'"), &registry).is_ok()
            );
        }
        let status = std::fs::read_to_string("/proc/self/status").unwrap();
        status.split_once("VmRSS:").unwrap().1.split_whitespace().next().unwrap().parse().unwrap()
    };
    let [before, after] = [0..100, 100..10_100].map(kib_after);
    assert!(after < before + 2_500, "the process grew from {before} to {after} KiB");
}
